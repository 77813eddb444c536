#pragma once

#include <functional>
#include <map>
#include <string>
#include <vector>

#include "gpl/core/cluster_state.h"
#include "peer/base/pool.h"
#include "peer/cluster/cluster_events.h"
#include "peer/cluster/links/far_sessions.h"
#include "peer/cluster/links/mesh.h"
#include "peer/cluster/log_keys.h"
#include "peer/cluster/replicated_state.h"

namespace gpl::peer {

/// Provides the decrypted variables and calls of the jobs that run here. A machine that lacks the
/// key requests them from a trusted peer. They stay in memory until the job ends, so that later
/// tasks start without contact. Used on the loop's thread.
class JobValues {
 public:
  struct Dependencies {
    ReplicatedState& replicated;
    const Mesh& mesh;
    FarSessions& far;
    LogKeys& keys;
  };
  /// Receives the input of `restore_values`.
  using Found = std::function<void(const Result<std::string>&)>;

  JobValues(Dependencies deps, ClusterEvents& events);

  /// Requires a known state. Callbacks for one job run in order, possibly from within this call.
  void find(const JobRecord& job, Found found);

 private:
  void finish(const RequestId& request, const Result<std::string>& values);
  void drop_ended();

  Dependencies deps_;
  // By request, because a recovered cluster may give a job's number to another job.
  std::map<RequestId, std::vector<Found>> waiting_;
  std::map<RequestId, std::string> known_;
  Ticket ticket_;
};

}  // namespace gpl::peer
