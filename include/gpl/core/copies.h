#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <vector>

#include "gpl/core/cluster_state.h"
#include "gpl/core/id.h"

/// The planner for everything that must outlive a machine. See docs/internals/results.md.
namespace gpl {

/// A holder that has been unreachable for this long is replaced.
inline constexpr Duration absence_before_repair = seconds(600);

/// The peers on record as holding a copy, which may have left the cluster. Requires a kind of
/// result.
std::vector<PeerId> copies_of(const StoredTasks& row, CopyKind kind);

/// The peer that should hold the first copy of what `worker` produces for the job. This is the
/// job's home peer if that is a member, is up and is not the worker. Otherwise it is another member
/// that is up and not draining, preferably one that accepts jobs. The choice depends on the job ID,
/// and changes only when the chosen peer drops out or a new one qualifies. Returns nothing if there
/// is no such peer.
std::optional<PeerId> copy_holder(const ClusterState& state, const JobRecord& job, PeerId worker);

/// Whether an ephemeral worker may hand over its results to this peer: a member without the role
/// worker.
bool can_adopt_results(const ClusterState& state, PeerId peer);

/// A job's inputs, one of its checkpoints, or one kind of result of adjacent tasks.
struct CopyItem {
  CopyKind kind = CopyKind::output;
  JobId job;
  PlacingName placing;
  TaskRange tasks;              ///< for inputs, the job's first task
  PeerId origin;                ///< the worker, or the job's home peer; PeerId{} for a checkpoint
  std::vector<PeerId> holders;  ///< the members on record, including an origin that still has it
  std::uint32_t wanted = 2;     ///< 1: it is copied only when its last holder leaves
  ContentId tree = {};          ///< of a checkpoint

  bool is_held_by(PeerId peer) const;
  Fence attempt_at(TaskId task) const { return {placing.epoch, placing.attempt, task}; }
};

/// The job's inputs, while it has not ended, and then its checkpoints.
std::vector<CopyItem> tree_items(const ClusterState& state, const JobRecord& job);
/// The job's items among these tasks, in the order in which to copy them. The time is linear in
/// their StoredTasks rows.
std::vector<CopyItem> copy_items(const ClusterState& state, const JobRecord& job,
                                 std::optional<TaskRange> among = {});

/// The order in which to offer the first copy of inputs or of a checkpoint, which is made before
/// the state records the item. `linked` has the reachable trusted peers, with the preferred one
/// first. Leaving peers are left out, and those that are draining or have a full disk come last.
std::vector<PeerId> first_copy_candidates(const ClusterState& state, std::vector<PeerId> linked);

/// What a peer's disk has of one task's part of an item.
enum class Holding : std::uint8_t {
  absent,
  arriving,
  damaged,  ///< it counts as whole while no other holder is in reach
  whole,
  unknown,  ///< the peer cannot tell yet
};

/// What one peer knows besides the replicated state.
struct CopyView {
  PeerId self;
  PeerId leader;
  Instant now;
  std::function<bool(PeerId)> is_linked;
  std::function<Holding(const CopyItem&, TaskId)> holding;
};

/// What one peer has to do about one item. The ranges ascend.
struct CopyPlan {
  std::vector<TaskRange> record;  ///< it has these, and the state should say so
  std::vector<TaskRange> drop;    ///< the state names it for these, but it lacks them
  std::vector<TaskRange> fetch;
  std::vector<PeerId> sources;  ///< to fetch from, best first
  bool is_hand_over = false;    ///< all holders are leaving
};

/// Whether the item lacks a holder, or names the peer as that of a copy. Otherwise the peer's plan
/// for it is empty.
bool concerns_peer(const ClusterState& state, const CopyItem& item, PeerId peer, Instant now);

/// If every peer keeps carrying out its plan, each item that some member has comes to have its
/// wanted number of holders, as far as reachable trusted peers have room. A leaving peer is a
/// source, but not a holder. The time is linear in the item's tasks.
CopyPlan plan_copies(const ClusterState& state, const CopyItem& item, const CopyView& view);

/// The commands that record a plan's `record` and `drop`. Requires an item of at most
/// command::Copied::max_ranges tasks.
std::vector<command::Copied> copy_records(const CopyItem& item, const CopyPlan& plan,
                                          const CopyView& view);

/// The state of an item when `peer` is about to leave.
enum class HandOverState : std::uint8_t {
  done,       ///< a peer that stays has it, and is up
  awaited,    ///< some peer can be expected to copy it
  unlikely,   ///< only peers that lacked room are left to try
  impossible  ///< no peer will copy it
};
HandOverState hand_over_state(const ClusterState& state, const CopyItem& item, PeerId peer);
/// Whether a member other than `peer` holds the item and is not leaving. It may be down.
bool has_other_holder(const ClusterState& state, const CopyItem& item, PeerId peer);

/// The smallest number of members that hold what any one ended task left.
struct CopyCounts {
  std::uint32_t output = 0;
  std::uint32_t files = 0;
  TaskResults left = {};  ///< a count is 0 and has no meaning if no task left that kind of result
  friend bool operator==(const CopyCounts&, const CopyCounts&) = default;
};

/// Unreachable members count, and so do earlier attempts with declared files. Returns nothing if
/// the job has no rows, or if no task left anything. The time is linear in the
/// job's StoredTasks rows. An array has one row for each assignment, which is about two seconds of
/// work, and more if adjacent tasks differ in results.
std::optional<CopyCounts> count_copies(const ClusterState& state, const JobRecord& job);

}  // namespace gpl
