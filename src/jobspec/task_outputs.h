#pragma once

#include <string>
#include <vector>

#include "gpl/jobspec/job_request.h"

namespace gpl::jobspec {

/// The --out patterns of an array whose tasks have placeholders.

/// Returns the paths that match the glob, sorted. A directory that matches is not searched.
Result<std::vector<std::string>> expand_glob(const std::string& pattern);

/// Replaces the placeholders by wildcards, so that the pattern matches the files of all tasks.
std::string output_pattern(const std::string& pattern, LineUse use);

/// Refuses tasks that declare the same output, and applies --skip-existing. `lines` is empty for a
/// grid. It loses the skipped lines if the array cannot have that many gaps.
Status settle_task_outputs(JobRequest& request, std::vector<std::string>& lines,
                           bool skips_existing);

}  // namespace gpl::jobspec
