#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "gpl/artifact/chunk_store.h"
#include "gpl/artifact/unpacked_trees.h"
#include "gpl/core/id.h"
#include "gpl/core/result.h"
#include "gpl/core/text.h"
#include "gpl/core/time.h"
#include "gpl/peer/identity.h"
#include "gpl/posix/loop.h"
#include "peer/links/far_sessions.h"
#include "peer/links/mesh.h"
#include "peer/log/consensus.h"
#include "peer/output/follower.h"
#include "peer/output/mirrors.h"
#include "peer/output/output_feed.h"
#include "peer/output/results.h"
#include "peer/pool.h"
#include "peer/trees/data_sets.h"
#include "peer/trees/job_trees.h"
#include "peer/trees/tree_intake.h"
#include "peer/trees/tree_pulls.h"
#include "peer/work/assignments.h"
#include "peer/work/checkpoints.h"
#include "peer/work/ended_attempts.h"
#include "peer/work/job_news.h"
#include "peer/work/job_pythons.h"
#include "peer/work/job_secrets.h"
#include "peer/work/keeper_link.h"
#include "peer/work/lender.h"
#include "peer/work/local_attempts.h"
#include "peer/work/neighbours.h"
#include "peer/work/preparation.h"
#include "peer/work/staging.h"

namespace gpl::peer {

/// What the machines of the cluster are called, for people: all that were of it since this process
/// began.
class PeerNames {
 public:
  PeerNames(PeerId self, std::string own) : self_(self), own_(std::move(own)) {}

  void learn(PeerId peer, const std::string& name) { names_[peer] = name; }
  /// PeerId{}: this one.
  std::string of(PeerId peer) const {
    if (peer == PeerId{} || peer == self_) return own_;
    const auto known = names_.find(peer);
    return known != names_.end() ? known->second : "peer " + hex(peer.value);
  }
  std::size_t count() const { return names_.size(); }

 private:
  PeerId self_;
  std::string own_;
  std::map<PeerId, std::string> names_;
};

/// A part of the disk that is kept for jobs that run: nothing new is taken on when only that is
/// left.
class DiskReserve {
 public:
  explicit DiskReserve(std::string folder);

  /// Why nothing more is taken on; nothing when there is room. To be asked each time.
  std::optional<Error> shortage();
  /// The same, were so many bytes more on it.
  std::optional<Error> lacks_room(std::uint64_t bytes) const;
  /// Of the whole disk; 0 when it does not say.
  std::uint64_t total_bytes() const { return total_bytes_; }

 private:
  std::optional<Error> look() const;

  std::string folder_;
  std::uint64_t total_bytes_ = 0;
  std::uint64_t reserve_bytes_ = 0;
  Instant looked_at_;
  std::optional<Error> shortage_;
};

/// What a peer is made of, in the order of its making. The later ones, and the sessions with
/// clients, use the earlier ones through it.
struct Parts {
  Parts(posix::Loop& on, Identity who, std::string folder);
  ~Parts() { close(); }

  posix::Loop& loop;
  Identity identity;
  std::string state_folder;
  /// For the log: what went wrong.
  std::function<void(const std::string&)> note = [](const std::string&) {};
  PeerNames names;
  DiskReserve disk;
  std::unique_ptr<artifact::ChunkStore> store;
  std::unique_ptr<artifact::UnpackedTrees> unpacked;
  std::unique_ptr<Pool> pool;
  std::unique_ptr<JobNews> news;
  std::unique_ptr<LocalAttempts> attempts;
  std::unique_ptr<KeeperLink> keeper;
  std::unique_ptr<OutputWatch> watch;
  std::unique_ptr<KeeperCalls> calls;
  std::unique_ptr<TreePins> pins;
  std::unique_ptr<Staging> staging;
  std::unique_ptr<Results> results;
  std::unique_ptr<JobSecrets> secrets;
  std::unique_ptr<Mesh> mesh;
  std::unique_ptr<FarSessions> far;
  std::unique_ptr<FarSessions> bulk;  ///< for trees: output does not wait behind them
  std::unique_ptr<TreePulls> pulls;
  std::unique_ptr<Mirrors> mirrors;
  std::unique_ptr<Consensus> consensus;
  std::unique_ptr<JobTrees> trees;
  std::unique_ptr<DataSets> data;
  std::unique_ptr<JobPythons> pythons;
  std::unique_ptr<Preparation> preparation;
  std::unique_ptr<Assignments> assignments;
  std::unique_ptr<EndedAttempts> ended;
  std::unique_ptr<Checkpoints> checkpoints;
  std::unique_ptr<Neighbours> neighbours;
  std::unique_ptr<Lender> lender;
  Ticket ticket;             ///< for work that goes on when who asked for it is gone
  bool state_ready = false;  ///< all that was committed before this start has been applied
  /// Clients of other peers that are attached to an array, and have not all that is here of it.
  std::size_t far_followers = 0;
  /// This peer takes the cluster over, whose other voters are gone. Told why not otherwise.
  std::function<Status()> recover;
  /// It is no member any more; then the process ends for good, and leaves nothing in the state
  /// folder that makes it a peer. Told why not otherwise.
  std::function<void(std::function<void(Status)>)> leave;

  std::string attempts_folder() const { return state_folder + "/attempts"; }
  /// With its output: of an attempt here, or of the copy.
  std::string attempt_folder(const Fence& attempt) const;
  /// Null until it is `state_ready`.
  const ClusterState* known_state() const;
  const JobRecord* known_job(JobId job) const;
  /// Shows `visit` every job behind `after`, a step a turn. Then `done`, with whether that was all:
  /// the state may have gone. Neither is called once `asker` is dropped, which has to stay in
  /// place.
  void walk_jobs(const Ticket& asker, std::function<void(const JobRecord&)> visit,
                 std::function<void(bool)> done, JobId after = {});
  /// A number for the store's pins, which no other client of this process has had.
  std::uint64_t next_client() { return ++last_client_; }
  /// The keeper that the cluster knows of is there to take orders: what is placed without it would
  /// be taken for lost with an earlier one.
  bool can_place(const ClusterState& state) const;
  /// The cluster knows that it takes no work, and has none here.
  bool is_drained() const;
  /// Peers that nothing should be placed on, though the state does not say so yet: their links are
  /// gone.
  std::set<PeerId> unlinked(const ClusterState& state) const;
  /// All that are linked now, this one first.
  std::vector<PeerId> linked(PeerId first) const;
  /// Another peer, which has attached clients, is gone without a word: as if it still followed, for
  /// as long as it may take to come back.
  void linger(std::unique_ptr<AttemptFollower> follower);
  void forget_lingering() { lingering_.clear(); }

  /// In the order in which they can go: what is asked of the pool uses what lives longer than it.
  void close();

 private:
  struct Lingering {
    std::unique_ptr<AttemptFollower> follower;
    posix::Timer end;
  };
  std::map<std::uint64_t, Lingering> lingering_;
  std::uint64_t last_client_ = 0;
};

}  // namespace gpl::peer
