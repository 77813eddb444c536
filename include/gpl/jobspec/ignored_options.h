#pragma once

#include <cstdint>

#include "gpl/jobspec/job_request.h"

namespace gpl::jobspec {

enum class RunMode : std::uint8_t {
  attached,  ///< in a cluster, while the command waits for the job
  detached,
};

/// Warns once of each option that has no effect on this job, except for the project's defaults.
void warn_of_ignored_options(const JobRequest& request, RunMode mode);

/// Whether the option has a value other than the project's default.
bool is_given_by_user(const JobRequest& request, std::string_view name);

}  // namespace gpl::jobspec
