#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "gpl/core/result.h"

namespace gpl::slurm {

/// Reads the file of `srun --multi-prog FILE [ARG...]`, and returns the command of each rank. See
/// MULTIPLE PROGRAM CONFIGURATION in srun(1).
Result<std::vector<std::vector<std::string>>> read_multi_program(
    const std::vector<std::string>& arguments, std::uint32_t tasks);

}  // namespace gpl::slurm
