#pragma once

#include <string>
#include <vector>

namespace gpl::posix {

/// Runs a system utility in the C locale, and returns its standard output. Returns "" if it cannot
/// be run, is killed, or exits with more than `max_exit_code`. The output goes through a pipe,
/// because it can hold secrets.
std::string read_utility(std::vector<std::string> arguments, int max_exit_code = 0);
bool has_utility(const std::string& name);

}  // namespace gpl::posix
