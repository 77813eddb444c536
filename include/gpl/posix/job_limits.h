#pragma once

#include <sys/resource.h>

namespace gpl::posix {

/// The soft resource limits of the jobs that this process starts. RLIM_INFINITY is no limit.
struct JobLimits {
  /// The limit from before `raise_open_files`. Only the system's default, which is too low for data
  /// loaders, is raised; any other value is someone's choice.
  rlim_t open_files = 0;
  /// The hard limit, because NCCL and MPI lock memory for InfiniBand.
  rlim_t locked_bytes = 0;
};
JobLimits job_limits();

/// Sets those limits in a forked child.
void apply_job_limits();

}  // namespace gpl::posix
