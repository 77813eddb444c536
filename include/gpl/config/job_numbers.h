#pragma once

#include <string>
#include <utility>
#include <vector>

#include "gpl/core/id.h"
#include "gpl/core/result.h"

namespace gpl::config {

/// The counter STATE/jobs/last. It numbers the private queue's jobs, and those that the queue
/// imports.
class JobNumbers {
 public:
  explicit JobNumbers(const std::string& state_directory) : directory_(state_directory + "/jobs") {}

  /// Takes the next number. Without `waits`, Code::busy means that another process has the lock.
  Result<JobId> take(JobId at_least = {}, bool waits = true) const;
  /// Takes a number for a queue's next job, which would otherwise get `next`. Returns the lowest
  /// number above all that others have taken. It does not wait.
  Result<JobId> reserve_for_queue(JobId next);

 private:
  std::string directory_;
  JobId last_reserved_;
  JobId above_others_;
};

/// Returns the paths of STATE/jobs/NUMBER and STATE/scratch/NAME. Some may still be in use.
std::vector<std::string> list_jobs_to_import(const std::string& state_directory);
inline bool has_jobs_to_import(const std::string& state_directory) {
  return !list_jobs_to_import(state_directory).empty();
}

}  // namespace gpl::config
