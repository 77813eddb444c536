#pragma once

#include <cstdint>

#include "gpl/core/cluster_state.h"
#include "gpl/core/command.h"
#include "gpl/core/coordinator.h"
#include "gpl/core/id.h"
#include "gpl/net/secure_socket.h"
#include "peer/base/event.h"

namespace gpl::peer {

/// The events that Cluster publishes. Components subscribe in their constructors, so each event
/// reaches storage first, then execution, then the client sessions.
struct ClusterEvents {
  // For each command that was not refused, in this order, while the state is ready. The state
  // already contains the whole log entry.
  Event<const Command&, const Applied&> command_applied;
  Event<JobId> job_forgotten;
  Event<JobId> job_ended;
  Event<> state_changed;

  /// The state was loaded or replaced as a whole. Commands that led to it were not published.
  Event<const ClusterState&> state_restored;
  /// The log is about to be replaced. `state_restored` or `log_closed` follows.
  Event<> state_suspended;
  /// The log cannot be written. `state_restored` follows when it has been reopened.
  Event<> log_closed;
  /// Precedes `epoch_joined`, with the log closed. A subscriber that sets an error stops the peer,
  /// and the log stays in place.
  Event<std::uint64_t, Status&> joining_epoch;
  /// This peer discards its log and joins a cluster that was recovered without it.
  Event<std::uint64_t> epoch_joined;
  Event<> leader_changed;
  /// Consensus::is_catching_up has become false.
  Event<> caught_up;
  /// The leader's response to Consensus::ask.
  Event<const Renewed&> lease_renewed;

  /// Also published when a peer becomes reachable on demand (Mesh::is_up).
  Event<PeerId> link_up;
  Event<PeerId> link_down;
  /// Mesh::roster has changed, or a membership may have expired.
  Event<> access_changed;
  /// An authenticated connection for requests. The only subscriber takes the socket.
  Event<net::SecureSocket&> client_connected;

  /// Every two seconds. Components poll on it, so that a missed event delays work but never blocks
  /// it.
  Event<> tick;
};

}  // namespace gpl::peer
