#pragma once

#include <functional>
#include <utility>
#include <vector>

#include "peer/base/local_peer.h"
#include "peer/cluster/cluster_events.h"
#include "peer/cluster/links/mesh.h"
#include "peer/cluster/replicated_state.h"

namespace gpl::peer {

/// Keeps the mesh's roster current, and stores it. The log alone is not enough: a peer needs the
/// roster to reach the leader, and must refuse former members before it has replayed its log.
/// Used on the loop's thread. The arguments must outlive it.
class RosterSync {
 public:
  using Saved = std::function<void(const Status&)>;

  /// `excluded` is called when the roster no longer admits this machine.
  RosterSync(const LocalPeer& local, Pool& pool, Mesh& mesh, ReplicatedState& replicated,
             ClusterEvents& events, std::function<void(const Error&)> excluded);

  /// Handles AskRoster and RosterIs. Returns false for other messages.
  bool take(PeerId from, const wire::LinkMessage& message);
  /// Fails if the roster does not admit this machine.
  Status check_own_access() const;
  /// Calls `done` when the current roster is on disk, or an attempt to save it has failed. That may
  /// be before this function returns.
  void when_saved(Saved done);

 private:
  void request_from(PeerId peer);
  void state_changed();
  void adopt(const Roster& roster);
  void save();
  void notify_waiters(RosterVersion version, const Status& saved);
  void repeat_revocations(const Roster& recovered);
  void enforce();
  void tick();

  const LocalPeer& local_;
  Strand saves_;
  Mesh& mesh_;
  ReplicatedState& replicated_;
  ClusterEvents& events_;
  std::function<void(const Error&)> excluded_;
  bool is_saved_ = true;
  bool has_save_failed_ = false;
  bool is_adoption_due_ = false;
  std::vector<command::ChangeRoster> lost_revocations_;
  std::vector<std::pair<RosterVersion, Saved>> waiters_;  ///< in ascending order
  posix::Timer exit_;
  Ticket ticket_;
};

}  // namespace gpl::peer
