#pragma once

#include <atomic>
#include <functional>
#include <map>
#include <memory>
#include <optional>

#include "gpl/artifact/chunk_store.h"
#include "gpl/core/command.h"
#include "gpl/core/result.h"
#include "gpl/posix/loop.h"
#include "peer/base/local_peer.h"
#include "peer/base/pool.h"
#include "peer/cluster/cluster_events.h"
#include "peer/cluster/links/far_sessions.h"
#include "peer/cluster/links/mesh.h"
#include "peer/cluster/replicated_state.h"
#include "peer/execution/checkpoint_snapshot.h"
#include "peer/execution/keeper_link.h"
#include "peer/results/tree_copies.h"
#include "peer/storage/input_pins.h"
#include "peer/storage/job_trees.h"
#include "peer/storage/local_attempts.h"

namespace gpl::peer {

/// Saves the checkpoints of the attempts here, now and then and when they end. Each is put into the
/// store, fetched by a second peer, and only then named in the log, which frees the one before. A
/// later attempt is staged from the job's files and that checkpoint.
/// A development session also saves its edits in this way, every few seconds.
class Checkpoints {
 public:
  struct Dependencies {
    const LocalPeer& local;
    Pool& pool;
    ReplicatedState& replicated;
    const Mesh& mesh;
    FarSessions& far;
    TreeCopies& copies;
    const artifact::ChunkStore& store;
    JobTrees& trees;
    InputPins& input_pins;
    const LocalAttempts& attempts;
    KeeperLink& keeper;
    /// Called when the last checkpoint of an attempt is saved, or cannot be.
    std::function<void(const Fence&)> last_saved;
  };

  Checkpoints(Dependencies deps, ClusterEvents& events);
  ~Checkpoints() { *interrupted_ = true; }
  Checkpoints(const Checkpoints&) = delete;
  Checkpoints& operator=(const Checkpoints&) = delete;

  /// Every few seconds: finds the attempts that have begun.
  void look();
  /// It has ended: `last_saved` is told when its last one is saved, or cannot be.
  void save_last(const Fence& attempt);
  /// All attempts are being stopped, and may be saving: takes only last checkpoints from now on.
  void shut_down() { is_shutting_down_ = true; }
  /// Why the last one of that job here was not saved; "": it was.
  std::string trouble_of(JobId job) const;
  /// By every peer.
  void applied(const command::Checkpoint& checkpoint);

 private:
  struct Saving {
    JobId job;
    posix::Timer due;
    int disturbed = 0;  ///< times in a row that the job was writing
    bool is_under_way = false;
    bool has_ended = false;
    bool is_last = false;  ///< the one under way was begun after the end
    /// By path, in how many of these times; the pool's while one is under way.
    std::shared_ptr<std::map<std::string, int>> written = {};
    std::shared_ptr<RewrittenFiles> rewritten = {};
    std::size_t record_requests = 0;  ///< selects the next trusted peer
    bool awaits_holder = false;       ///< the last one, on an ephemeral worker
    Moment started_at = {};           ///< of the latest save
    Duration scan_time = {};          ///< that it took to store edits
    Moment directory_due = {};        ///< until then, a session saves only its edits
    bool skips_directory = false;     ///< the latest save
    std::shared_ptr<std::map<std::string, std::uint64_t>> first_sizes = {};
    std::set<std::string> long_open = {};      ///< see CheckpointOrder
    std::string reported = {};                 ///< the failure that the job was last told of
    std::optional<Moment> generation_at = {};  ///< of the latest new one, or of the first save
    std::shared_ptr<std::optional<artifact::Intake>> intake = {};  ///< see CheckpointOrder
    std::shared_ptr<std::uint64_t> intake_bytes = {};
    std::uint64_t save_bytes = 0;  ///< the most that one of the job's saves has changed
  };

  void save_after(const Fence& attempt, Duration pause);
  void take(const Fence& attempt);
  void drop_intake(Saving& saving);
  bool has_room_for_older(const Saving& saving) const;
  bool free_older(const Fence& attempt);
  void copy(const Fence& attempt, const StoredCheckpoint& stored);
  command::Checkpoint::Keeps choose_older(const Fence& attempt, const JobRecord& job,
                                          const StoredCheckpoint& stored) const;
  void report_to_job(const Fence& attempt, const Status& how);
  void copy_failed(const command::Checkpoint& checkpoint, const Error& error);
  void record(const command::Checkpoint& checkpoint);
  void record_later(const command::Checkpoint& checkpoint);
  void propose(const command::Checkpoint& checkpoint);
  void finish(const Fence& attempt, const Status& how);
  void free_unless_needed(JobId job, const ContentId& tree);

  Dependencies deps_;
  std::map<JobId, std::string> troubles_;
  std::map<Fence, Saving> saving_;
  bool is_shutting_down_ = false;
  std::shared_ptr<std::atomic<bool>> interrupted_ = std::make_shared<std::atomic<bool>>(false);
  Ticket ticket_;
};

}  // namespace gpl::peer
