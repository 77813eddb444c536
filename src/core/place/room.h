#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <vector>

#include "gpl/core/attempt.h"
#include "gpl/core/cluster_state.h"
#include "gpl/core/id.h"
#include "gpl/core/peer_view.h"

/// The scheduler's views of a peer: as it is during a pass, and as it will be when jobs have ended.
namespace gpl {

/// A peer that takes work, as the placing goes on: what has been placed there counts, though the
/// state does not show it yet. Must not outlive the state, nor a change of it.
class Room {
 public:
  /// Requires a known peer.
  Room(const ClusterState& state, PeerId peer)
      : state_(&state),
        peer_(peer),
        rules_(&*state.find_peer(peer)->rules),
        free_cpus_(state.free_cpus(peer)) {}

  PeerId peer() const { return peer_; }
  const AccessRules& rules() const { return *rules_; }
  std::int64_t free_cpus() const { return free_cpus_; }
  /// How often something was placed there.
  std::uint64_t changes() const { return changes_; }
  /// Made when it is asked for: a full peer is passed over without.
  const PeerView& view();
  void take(JobId job, const Allocation& allocation);
  /// Whether a job with this fixed port is assigned there.
  bool uses_port(std::uint16_t port) const;
  /// Whether the job cannot go there even if it fits. `counts_permanent`: also if the peer has
  /// reported that it can never start the job.
  bool refuses(const JobRecord& job, Instant now, bool counts_permanent) const;
  /// Whether the machine's access rules keep the job out. If cards have rules, only `judge` can
  /// decide about a job with GPUs, and needs its claimant for that.
  bool bars(const JobRecord& job, Instant now) const;

 private:
  const ClusterState* state_;
  PeerId peer_;
  const AccessRules* rules_;
  std::int64_t free_cpus_ = 0;
  std::uint64_t changes_ = 0;
  std::optional<PeerView> view_;
  std::set<std::uint16_t> taken_ports_;
};

/// The peers that are up and open, by ID, without the resources that are reserved for replicas.
std::vector<Room> open_rooms(const ClusterState& state, const std::set<PeerId>& away);
bool has_free_cpu(const std::vector<Room>& rooms);

// What an attempt has of a peer, in the peer's view. `let_go` takes back the latest `hold`.
void hold(PeerView& view, JobId job, const Allocation& allocation);
void let_go(PeerView& view, const Allocation& allocation);
/// Takes back any allocation that the view holds.
void release_in_view(PeerView& view, const Allocation& allocation);

bool is_held(const PeerView& view, const Accelerator& device);

/// The peer with nothing held there: whether a job could ever start on it. What the driver counts
/// as used of devices that were held says nothing of that.
PeerView emptied(PeerView view);
/// Whether this is a `gpl dev` session that may never end. It then counts as a service.
bool is_unlimited_session(const ClusterState& state, const PlacedTasks& placed);
/// The peer as it will be when all jobs except services have ended. With `keeps_waiting_jobs`,
/// actors stay too, and so do the jobs that wait for a queued GPU job.
PeerView with_services_only(const ClusterState& state, Room& room, bool keeps_waiting_jobs = false);

}  // namespace gpl
