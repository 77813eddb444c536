#pragma once

#include <functional>
#include <map>
#include <memory>
#include <tuple>
#include <utility>
#include <vector>

#include "gpl/core/cluster_state.h"
#include "gpl/core/id.h"
#include "gpl/core/result.h"
#include "peer/base/pool.h"
#include "peer/cluster/cluster_events.h"
#include "peer/execution/input_resolution.h"
#include "peer/execution/preparation/attempt_tree.h"

namespace gpl::peer {

/// Provides the tree to stage for jobs that have inputs from other jobs. All tasks of a job that
/// start from the same tree share one InputResolution, and its result until the job ends. Used on
/// the loop's thread.
class JobInputs {
 public:
  using Resolved = InputResolution::Resolved;
  /// Errors as in InputResolution::Done.
  using Done = std::function<void(const Result<Resolved>&)>;

  JobInputs(const InputResolution::Dependencies& deps, ClusterEvents& events);

  /// Calls `done` with `base` plus the job's inputs for `target`: at once if that is known,
  /// otherwise in the order of the calls. `again` discards a known tree, part of which has turned
  /// out to be damaged.
  void resolve(const JobRecord& job, InputTarget target, const ContentId& base, bool again,
               Done done);
  /// Starts an AttemptTree.
  std::unique_ptr<AttemptTree> for_attempt(const JobRecord& job, const Fence& attempt,
                                           const ContentId& base, Done done) {
    return std::make_unique<AttemptTree>(deps_, task_files_, listings_, job, attempt, base,
                                         std::move(done));
  }
  /// Starts a separate resolution, so that no attempt sees its errors or its listing. Requires
  /// `base` and the job's own tree to be stored. Only the background pin `pin` keeps the result.
  std::unique_ptr<InputResolution> prefetch(const JobRecord& job, const ContentId& base,
                                            std::uint64_t pin, Done done) {
    InputResolution::Dependencies deps = deps_;
    deps.prefetch_pin = pin;
    return std::make_unique<InputResolution>(deps, job, InputTarget::directory, base, false,
                                             std::move(done));
  }
  /// Cancels the work for the job. Its callbacks are not called.
  void cancel(JobId job);

 private:
  using Key = std::tuple<JobId, InputTarget, ContentId>;
  struct Pending {
    std::unique_ptr<InputResolution> resolution;
    std::vector<Done> waiters;
  };

  void resolved(const Key& key, const Result<Resolved>& tree);

  InputResolution::Dependencies deps_;
  TaskFiles task_files_;
  std::shared_ptr<TreeListings> listings_ = std::make_shared<TreeListings>(deps_.store);
  std::map<Key, Pending> pending_;
  std::map<Key, Result<Resolved>> known_;  ///< trees, and errors that are permanent
  Ticket ticket_;
};

}  // namespace gpl::peer
