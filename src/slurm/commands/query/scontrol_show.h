#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "gpl/core/result.h"

namespace gpl::slurm_commands {

/// Whether `word` is `keyword` or at least `min_size` letters of it, in any case.
bool is_keyword(std::string_view word, std::string_view keyword, std::size_t min_size);

/// `operands` follow the keyword show. Requires at least one. Returns the exit code.
Result<int> scontrol_show(std::vector<std::string> operands, bool on_one_line);
Result<int> scontrol_ping();

}  // namespace gpl::slurm_commands
