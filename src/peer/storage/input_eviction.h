#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <set>
#include <vector>

#include "peer/base/disk_reserve.h"
#include "peer/base/local_peer.h"
#include "peer/base/pool.h"
#include "peer/cluster/links/far_sessions.h"
#include "peer/cluster/links/mesh.h"
#include "peer/cluster/replicated_state.h"
#include "peer/storage/data_sets.h"
#include "peer/storage/job_trees.h"

namespace gpl::peer {

/// Makes room on a full disk. Caches go first, and then the inputs of ended jobs, oldest first. The
/// last copy of an input stays for `gpl rerun`, unless the owner has set `evict_inputs`. Used on
/// the loop's thread.
class InputEviction {
 public:
  struct Dependencies {
    const LocalPeer& local;
    DiskReserve& disk;
    ReplicatedState& replicated;
    const Mesh& mesh;
    FarSessions& far;
    JobTrees& trees;
    DataSets& data;
    bool evicts_last_copies = false;
  };

  explicit InputEviction(const Dependencies& deps) : deps_(deps) {}

  /// Whether an upload should call `make_room` before it continues.
  bool is_due() const;
  /// Meanwhile, other peers must not rely on this one's copies.
  bool is_running() const { return !waiters_.empty(); }
  /// Frees space until `bytes` fit, and the data of an upload that is in flight. `done` is called
  /// later, in the order of the calls, whether or not that has succeeded.
  void make_room(std::uint64_t bytes, std::function<void()> done);

  /// Whatever a subscriber unpins is removed first.
  Event<> starting;

 private:
  bool has_room() const;
  std::uint64_t needed_bytes() const;
  void evict_caches();
  void find_candidates();
  void examine_batch();
  void evict_batch();
  void finish();

  Dependencies deps_;
  std::vector<std::function<void()>> waiters_;
  std::uint64_t wanted_bytes_ = 0;
  std::deque<JobId> candidates_;
  std::vector<JobId> batch_;
  std::size_t batch_size_ = 1;
  std::set<ContentId> evictable_;  ///< of the batch
  std::size_t open_requests_ = 0;
  bool has_kept_inputs_ = false;
  Moment asks_until_;
  posix::Timer deadline_;
  posix::Timer rest_;  ///< after a failure
  Ticket batch_ticket_;
  Ticket ticket_;
};

}  // namespace gpl::peer
