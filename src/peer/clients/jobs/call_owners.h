#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <vector>

#include "gpl/core/id.h"
#include "gpl/posix/loop.h"
#include "peer/base/local_peer.h"
#include "peer/cluster/links/far_sessions.h"
#include "peer/cluster/replicated_state.h"

namespace gpl::peer {

/// Cancels function calls and plain runs whose client has died. It knows them by their
/// requests, because a client can die before its job has a number.
class CallOwners {
 public:
  CallOwners(const LocalPeer& local, ReplicatedState& replicated, FarSessions& far)
      : local_(local), replicated_(replicated), far_(far) {}

  void add(std::uint64_t session, const RequestId& call) { calls_[session].insert(call); }
  void remove(std::uint64_t session, const RequestId& call);
  /// The client has closed its connection. Its calls are cancelled unless it follows them again.
  void abandon(std::uint64_t session, bool is_remote);
  /// The session has ended in any way. Loss of contact cancels nothing.
  void forget(std::uint64_t session) { calls_.erase(session); }
  /// Whether the job's caller is connected to this peer.
  bool has_owner(JobId job) const;

 private:
  struct Abandoned {
    std::set<RequestId> calls;
    bool is_remote = false;  ///< the client may have reconnected to another peer
    bool was_missed = false;
    std::size_t awaited_peers = 0;
    posix::Timer timer = {};
    Ticket round = {};
  };

  void check(std::uint64_t session);
  std::vector<JobId> orphans_of(const Abandoned& client) const;
  void cancel(std::uint64_t session);

  const LocalPeer& local_;
  ReplicatedState& replicated_;
  FarSessions& far_;
  std::map<std::uint64_t, std::set<RequestId>> calls_;  ///< by session
  std::map<std::uint64_t, Abandoned> abandoned_;
};

}  // namespace gpl::peer
