#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "gpl/core/cluster_state.h"
#include "gpl/store/snapshot_file.h"

namespace gpl::peer {

/// The whole descriptions of ended jobs, of which the state has a row. They lie on disk, behind the
/// state in the newest snapshot, and so reach new peers with it; those of jobs that ended since are
/// in the log, and wait here for the next one. That leaves out what the state has forgotten.
/// On the loop; all reading is done in the committer's background lane.
class JobHistory {
 public:
  /// Where they are in one snapshot.
  struct Index {
    raft::SnapshotMark mark;
    std::vector<store::PartPlace> parts;
    std::map<JobId, std::size_t> part_of;
    store::PartPlace end;  ///< of all its parts
    /// To be told each of its parts, in order.
    void note(const StatePart& part, std::size_t bytes);
    /// Adds the descriptions that are readable (blocking).
    void read_all(store::Disk& disk, std::map<JobId, JobDescription>& all) const;
  };
  using Descriptions = std::map<JobId, JobDescription>;

  JobHistory(store::Disk& disk, store::Committer& committer) : disk_(disk), committer_(committer) {}

  void add(JobId job, const JobDescription& description);
  /// So much waits that a snapshot is worth its writing.
  bool is_due() const;
  /// What writes the snapshot of this state. One at a time: until `filed`. Descriptions that are
  /// damaged are left out; those that the system does not read fail it, but only three times.
  store::Committer::Source file(const raft::SnapshotMark& mark, FrozenState state);
  /// Whether that snapshot is on disk now. Returns why descriptions were lost on the way, if so.
  std::optional<Error> filed(bool is_saved);
  /// Of a snapshot that was loaded, or has arrived. An older one than is known is passed over.
  void found(Index index);
  /// Tells those that can be had; from within, if none of them is on disk.
  void read(const std::vector<JobId>& jobs, std::function<void(Descriptions)> told) const;

 private:
  struct Filing;

  store::Disk& disk_;
  store::Committer& committer_;
  std::shared_ptr<const Index> index_ = std::make_shared<Index>();
  std::map<JobId, std::string> waiting_;
  std::uint64_t added_bytes_ = 0;  ///< since a snapshot was last begun
  int unread_ = 0;                 ///< so many have failed for that since one was saved
  std::shared_ptr<Filing> filing_;
};

}  // namespace gpl::peer
