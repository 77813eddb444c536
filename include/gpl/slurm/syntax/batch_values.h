#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

/// The value formats of sbatch(1). Each function returns nothing for text in another format.
namespace gpl::slurm {

/// A number of MiB, or a number with K, M, G or T (powers of 1024), in bytes.
std::optional<std::uint64_t> parse_slurm_memory(std::string_view text);

/// TYPE:JOB[:JOB...][,...] as arguments of --after. TYPE is afterok, afterany, afternotok or
/// aftercorr.
std::optional<std::vector<std::string>> parse_slurm_dependencies(std::string_view text);

}  // namespace gpl::slurm
