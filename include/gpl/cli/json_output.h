#pragma once

#include <string_view>

#include "gpl/core/result.h"

// Standard output under --json (gpl(1), JSON). A command's object stays open until the command
// ends, so that a failure can be added to it. Without --json, the `report` functions do nothing.
// Only the main thread may call these.
namespace gpl::cli {

/// Turns --json on for this process, but not for its forked children.
void begin_json();
bool wants_json();

/// Takes the output of `print`. A JSON object becomes the open one. Other text goes to standard
/// error. Returns an exit code, as `print` does.
int hold_json(std::string_view text, int failed);

/// Adds a member to the object. `json` is its encoded value.
void report(std::string_view key, std::string_view json);

/// Adds an array to the object. `report_item` appends an encoded value to it.
void report_list(std::string_view key);
/// Returns an exit code, as `print` does, because a long array is written as it grows.
int report_item(std::string_view json);

/// Prints `text`, or with --json reports it as the string `key`, without its last newline.
int print_result(std::string_view key, std::string_view text);

/// Remembers the first failure, which is reported if the exit code is not 0.
void report_failure(const Error& error);

/// Writes the open object, for a command that keeps running. Returns an exit code, as `print` does.
int flush_json();

/// Completes the output of a command that returned `code`. Returns the process's exit code.
int end_json(int code);

}  // namespace gpl::cli
