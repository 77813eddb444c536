#pragma once

#include <cstddef>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "gpl/core/cluster_state.h"
#include "gpl/core/id.h"
#include "gpl/core/result.h"
#include "gpl/core/time.h"
#include "gpl/probe/machine.h"

namespace gpl::peer {

/// How long ago jobs have ended, in time that this machine was up: dates are of several machines,
/// any of which may be wrong, and must not decide when a person's files go. STATE/peer/ended has
/// it.
class JobAges {
 public:
  explicit JobAges(const std::string& state_folder) : folder_(state_folder + "/peer") {}

  /// Takes down what has ended since it was last called: once an hour, and not on the loop. `kept`:
  /// jobs of which files are here, which may be forgotten already. Without a state only time
  /// passes.
  Status look(const std::optional<FrozenState>& state, const std::vector<JobId>& kept,
              const probe::BootMoment& now = probe::boot_moment());
  /// Returns 0 for a job that is not known to have ended.
  Duration of(JobId job) const;
  bool is_old(JobId job, Duration age = HistoryLimits().age) const { return of(job) >= age; }

 private:
  Status load(int folder);
  Status save(int folder) const;

  std::string folder_;
  bool loaded_ = false;
  Duration uptime_;
  std::map<JobId, Duration> ended_;  ///< by uptime
};

}  // namespace gpl::peer
