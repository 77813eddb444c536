#pragma once

#include <algorithm>

#include "gpl/core/job.h"
#include "gpl/core/job_paths.h"

namespace gpl {

/// How many levels above the submitted directory the stored paths of a job's options reach.
inline std::size_t reach_of(const JobDescription& job) {
  std::size_t levels = 0;
  const auto add = [&](std::string_view path) {
    levels = std::max(levels, split_level(path).level);
  };
  for (const std::string& pattern : job.spec.outputs) add(pattern);
  for (const JobInput& input : *job.spec.inputs) add(input.name);
  if (job.checkpoint) add(job.checkpoint->folder);
  if (*job.requirement.locked) add((*job.requirement.locked)->file);
  return levels;
}

/// Code::invalid unless the job's layout has room for its options. `reach` is that of its files.
inline Status check_layout(const JobDescription& job, std::size_t reach = 0) {
  if (job.spec.staging != StagingMode::copy) return success();
  reach = std::max(reach, reach_of(job));
  if (reach > depth_of(layout_of(job.spec).directory) ||
      (*job.requirement.same_path && !*job.spec.layout))
    return Error{Code::invalid,
                 "--same-path and paths with ../ need a copy of the project, which this job lacks. "
                 "Submit it again from its directory"};
  if (*job.requirement.same_path && reach > project_levels(job.spec))
    return Error{
        Code::invalid,
        "--same-path mounts only the project, so no option can name a place in the job above it. "
        "Make the parent directory the project, with 'git init' or an empty .gpl.toml"};
  return success();
}

}  // namespace gpl
