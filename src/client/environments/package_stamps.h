#pragma once

#include <filesystem>
#include <string>

#include "gpl/core/job.h"
#include "gpl/core/result.h"

/// The part of a locked environment's key that stands for a local package. uv has no query for it,
/// because the submitting machine need not have an environment to compare with.
namespace gpl::client {

/// Returns a text that changes whenever uv would install the editable package again.
std::string editable_stamps(const std::filesystem::path& directory, const JobSpec& spec);

/// Returns a text that changes with any source of a package that is built into the environment.
Result<std::string> source_stamps(const std::filesystem::path& directory);

}  // namespace gpl::client
