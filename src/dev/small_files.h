#pragma once

#include <sys/types.h>

#include <string>
#include <string_view>
#include <vector>

#include "gpl/core/result.h"

namespace gpl::dev {

/// Returns "" for a variable that is not set.
std::string variable(const char* name);

/// Atomically replaces the file at an absolute path, and creates missing directories with mode
/// 0700.
Status put_file(const std::string& path, std::string_view text, mode_t mode = 0600);
/// Reads a file of up to 16 MiB.
Result<std::string> read_file(const std::string& path);

/// Returns an absolute path, or "".
std::string find_executable(const std::string& name, const std::string& directories);
/// Runs a program to its end. An error contains what it wrote to standard error.
Status run_program(const std::vector<std::string>& arguments);

/// Returns the public half of the ssh key at `path`, which is created if it is missing.
Result<std::string> ensure_ssh_key(const std::string& path);
/// Protects text from the expansion of % tokens in ssh_config(5) and sshd_config(5).
std::string escape_ssh_tokens(std::string_view text);
/// Quotes one argument for those files.
std::string quote_for_ssh(std::string_view text);

}  // namespace gpl::dev
