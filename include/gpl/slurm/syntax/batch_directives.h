#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include "gpl/core/result.h"
#include "gpl/slurm/syntax/slurm_options.h"

namespace gpl::slurm {

struct BatchDirective {
  slurm::Option option;
  std::size_t line = 0;  ///< from 1
};

struct BatchDirectives {
  std::vector<BatchDirective> active;
  /// #SBATCH lines that are indented or follow the first command. sbatch ignores them too.
  std::vector<std::size_t> ignored_lines;
};

/// Whether any line starts with #SBATCH.
bool has_batch_directives(std::string_view text);

/// Reads the #SBATCH lines of a decoded script. Errors start with `file` and the line number.
Result<BatchDirectives> parse_batch_directives(std::string_view text, const std::string& file);

}  // namespace gpl::slurm
