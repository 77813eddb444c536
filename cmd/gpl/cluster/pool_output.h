#pragma once

#include <string>

#include "gpl/wire/pool_message.h"

namespace gpl::cmd {

/// The table of `gpl pool list`, followed by the errors of failed starts.
std::string format_pools(const wire::Pools& list);
/// Escapes the control characters in each line, and indents it.
std::string printable_lines(std::string_view text, std::string_view indent = "");

}  // namespace gpl::cmd
