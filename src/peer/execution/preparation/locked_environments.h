#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "gpl/attempt/job_cache.h"
#include "peer/base/local_peer.h"
#include "peer/base/pool.h"
#include "peer/cluster/replicated_state.h"

namespace gpl::peer {

/// Looks for jobs' locked environments in their owners' caches. It protects a cache from eviction
/// from then until the job is neither assigned to this peer nor waiting for a build here. Used on
/// the loop's thread. The arguments must outlive it.
class LockedEnvironments {
 public:
  struct Found {
    std::shared_ptr<attempt::JobCache> cache;
    bool is_complete = false;
    std::string error = {};  ///< of the last build
    std::string key = {};    ///< LockedEnvironment::key with this machine's toolchain
  };
  using Callback = std::function<void(const Result<Found>&)>;

  LockedEnvironments(const LocalPeer& local, Pool& pool, ReplicatedState& replicated)
      : local_(local), replicated_(replicated), lookups_(pool) {}

  /// Requires an unfinished job with a locked environment. Callbacks run in the order of the calls.
  void find(const JobRecord& job, const std::optional<Isolation>& isolation, Callback callback);
  /// Stops protecting the environments that no job needs. A timer calls this too.
  void release_pins();

 private:
  struct Pin {
    std::shared_ptr<attempt::JobCache> cache;
    std::map<JobId, Moment> needed_at;
  };

  const LocalPeer& local_;
  ReplicatedState& replicated_;
  std::map<std::string, Pin> pins_;  ///< by the cache's path and the environment's key
  posix::Timer release_;
  Strand lookups_;
};

}  // namespace gpl::peer
