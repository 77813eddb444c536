#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "gpl/core/result.h"
#include "gpl/posix/loop.h"
#include "peer/base/job_news.h"
#include "peer/base/local_peer.h"
#include "peer/base/loop_delay.h"
#include "peer/base/pool.h"
#include "peer/cluster/cluster_events.h"
#include "peer/cluster/link_policy.h"
#include "peer/cluster/links/far_sessions.h"
#include "peer/cluster/links/mesh.h"
#include "peer/cluster/log/consensus.h"
#include "peer/cluster/log_keys.h"
#include "peer/cluster/peer_names.h"
#include "peer/cluster/replicated_state.h"
#include "peer/cluster/roster_sync.h"

namespace gpl::peer {

/// This peer's membership in its cluster: the links to other peers, the replicated log, and the
/// events that follow from both. Used on the loop's thread. It must outlive Storage and Execution.
class Cluster {
 public:
  /// Opens the mesh. `connect` replaces the mesh as the transport of requests to other peers, for
  /// tests. Errors as in Mesh::open.
  static Result<std::unique_ptr<Cluster>> open(const LocalPeer& local, MeshOptions options,
                                               FarSessions::Connect connect = {});
  /// Records in a new state directory that its peer joins a cluster instead of creating one.
  static Status mark_as_joining(const std::string& state_folder);

  Cluster(const Cluster&) = delete;
  Cluster& operator=(const Cluster&) = delete;

  /// Reads or creates the log (blocking). Call it once, after all components have subscribed and
  /// before the loop runs. `disk_bytes`, the size of the disk, determines the size of a segment.
  Status open_log(PlacementRule rule, std::uint64_t disk_bytes);
  /// Publishes ClusterEvents::tick now, and periodically from then on.
  void tick();
  /// Takes over a cluster whose other voters are gone. Errors as in Consensus::recover.
  Status recover();
  /// The error for which the cluster has stopped the loop.
  const std::optional<Error>& failure() const { return failure_; }

  ClusterEvents& events() { return events_; }
  JobNews& news() { return news_; }
  PeerNames& names() { return names_; }
  Mesh& mesh() { return *mesh_; }
  /// See Mesh::Told::broker_for.
  PeerId broker_for(PeerId peer) const { return link_policy_->broker_for(peer); }
  /// See LinkPolicy::links.
  const PeerLinks& links() const { return link_policy_->links(); }
  const LoopDelay& loop_delay() const { return loop_delay_; }
  FarSessions& far() { return *far_; }
  /// For a FarSessions with connections of its own.
  const FarSessions::Connect& connector() const { return connect_; }
  ReplicatedState& replicated() { return replicated_; }
  RosterSync& roster_sync() { return *roster_sync_; }
  LogKeys& log_keys() { return *log_keys_; }
  /// See ReplicatedState::consensus.
  Consensus& consensus() { return replicated_.consensus(); }

 private:
  explicit Cluster(const LocalPeer& local);

  Mesh::Told mesh_callbacks();
  Consensus::Told consensus_callbacks();
  Status open_consensus();
  void applied(const Command& command, const Applied& result);
  void restored();
  void suspend();
  void note_epoch(std::uint64_t epoch);
  void join_epoch(std::uint64_t epoch);
  void fail(const Error& error);

  const LocalPeer& local_;
  ClusterEvents events_;
  JobNews news_;
  PeerNames names_;
  LoopDelay loop_delay_;
  std::unique_ptr<Mesh> mesh_;
  Pool pool_;  ///< for the roster and the address book, which the mesh saves last
  FarSessions::Connect connect_;
  std::optional<FarSessions> far_;
  PlacementRule rule_;
  std::uint64_t disk_bytes_ = 0;
  ReplicatedState replicated_;
  std::optional<RosterSync> roster_sync_;
  std::optional<LinkPolicy> link_policy_;
  std::optional<LogKeys> log_keys_;
  std::optional<Error> failure_;
  posix::Timer next_tick_;
  Ticket ticket_;
};

}  // namespace gpl::peer
