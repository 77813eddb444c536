#pragma once

#include <functional>
#include <optional>
#include <string>
#include <string_view>

namespace gpl::slurm {

/// Replaces the symbols of sbatch(1), "filename pattern". A symbol without a value is kept.
std::string expand_file_pattern(std::string_view pattern,
                                const std::function<std::optional<std::string>(char)>& value_of);

}  // namespace gpl::slurm
