#pragma once

#include <algorithm>
#include <string_view>

#include "gpl/core/text.h"
#include "gpl/jobspec/rerun_request.h"

/// How the options for arrays, grids and gangs combine with the shape of the job that is rerun.
namespace gpl::jobspec {

/// `names` are separated by spaces.
inline bool has_any_of(const cli::ParsedOptions& options, std::string_view names) {
  return std::ranges::any_of(split(names, ' '),
                             [&](std::string_view name) { return options.has(name); });
}

/// Before `read_job`: refuses changes that do not fit the job, and adapts the others to the reader.
Status prepare_shape(JobRequest& request, cli::ParsedOptions& options, const Rerun& rerun);

/// After `read_job`: restores the parts of the old shape that `changes` do not name.
Status merge_shape(JobRequest& request, const JobDescription& old,
                   const cli::ParsedOptions& changes, const Rerun& rerun);

}  // namespace gpl::jobspec
