#pragma once

#include <functional>
#include <map>
#include <vector>

#include "gpl/core/attempt.h"
#include "gpl/core/cluster_state.h"
#include "gpl/core/id.h"
#include "gpl/core/result.h"
#include "gpl/core/time.h"
#include "gpl/posix/loop.h"
#include "gpl/wire/client_message.h"
#include "peer/base/local_peer.h"
#include "peer/base/pool.h"
#include "peer/cluster/links/far_sessions.h"
#include "peer/cluster/links/mesh.h"
#include "peer/cluster/replicated_state.h"

namespace gpl::peer {

/// Whether the attempt's outcome may be reported although its hand-over fails. That is so if its
/// job is cancelled, which gives users a way to release the worker, or if it is no longer assigned.
bool may_skip_handover(const ClusterState& state, const Fence& attempt);

/// Has a permanent peer adopt the output and files of this ephemeral worker's ended attempts. Each
/// job has one request in progress, which is repeated until a peer accepts it. Used on the loop's
/// thread.
class Handover {
 public:
  struct Dependencies {
    const LocalPeer& local;
    ReplicatedState& replicated;
    const Mesh& mesh;
    FarSessions& far;
    /// The attempt's end may be reported. The results name no holder if the hand-over was skipped.
    std::function<void(const Fence&, TaskResults)> finished;
  };

  explicit Handover(Dependencies dependencies);

  /// Queues an attempt. A repeated call only repeats `finished`, if that has been called.
  void add(JobId job, const wire::HandedAttempt& attempt, TaskResults results);
  bool has(const Fence& attempt) const { return entries_.contains(attempt); }
  /// Whether a permanent peer holds all that the attempt left.
  bool is_adopted(const Fence& attempt) const;
  void forget(const Fence& attempt) { entries_.erase(attempt); }

 private:
  struct Entry {
    TaskResults results;
    bool is_finished = false;
  };
  struct Queue {
    std::vector<wire::HandedAttempt> waiting;
    std::vector<wire::HandedAttempt> sent;
    bool is_urgent = false;  ///< an assignment's resources are idle until `waiting` is handed over
    int failures = 0;        ///< in a row
    posix::Timer next_request;
  };

  void schedule(JobId job);
  void send(JobId job);
  void accepted(JobId job, PeerId holder);
  void failed(JobId job, const Error& error);
  void finish(const Fence& attempt, PeerId holder);

  Dependencies deps_;
  std::map<Fence, Entry> entries_;
  std::map<JobId, Queue> queues_;
  Ticket ticket_;
};

}  // namespace gpl::peer
