#pragma once

#include <string>

#include "commands.h"

namespace gpl::cmd {

/// Returns the page of `gpl COMMAND --help`.
std::string full_help(const Command& command);
/// Returns the page of `gpl COMMAND -h`, which fits a terminal of 24 lines with its prompt.
std::string brief_help(const Command& command);

}  // namespace gpl::cmd
