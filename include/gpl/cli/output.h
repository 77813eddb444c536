#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "gpl/cli/json_output.h"
#include "gpl/client/voice.h"

namespace gpl::cli {

/// Writes `text` to standard output. Returns an exit code: 0; 141 when the reader is gone, as for a
/// program that SIGPIPE ended; `failed` when it cannot be written, with a word on standard error.
int write_output(std::string_view text, int failed);

/// Prints a command's result with `write_output`, or passes it to `hold_json` under --json.
int print(std::string_view text, int failed = 1);

/// Says on standard error what went wrong, "gpl: " in front, made printable. `words` may be several
/// lines.
void complain(std::string_view words);

/// The exit codes of commands whose own are a job's: the words were wrong, and gpl itself failed.
inline constexpr int exit_usage = 2;
inline constexpr int exit_failed = 125;

/// Complains of the words that `command` was given. Returns exit_usage.
int usage_error(const std::string& command, const std::string& what);

using client::printable;
using client::shell_words;

/// The columns of the terminal that standard output is; 80 where it does not say; nothing: it is
/// none.
std::optional<std::size_t> terminal_width();

/// Whether standard output takes colours: a terminal, and NO_COLOR (no-color.org) is not set.
bool takes_colour();

}  // namespace gpl::cli
