#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <vector>

#include "gpl/posix/loop.h"
#include "peer/cluster/cluster_events.h"
#include "peer/cluster/replicated_state.h"

namespace gpl::peer {

/// Delays a read until this peer has applied everything that any peer had applied when the read
/// arrived. A lease renewal serves as Raft's read index. Used on the loop's thread.
class ReadBarrier {
 public:
  using Callback = std::function<void(bool is_current)>;

  ReadBarrier(posix::Loop& loop, ReplicatedState& replicated, ClusterEvents& events);

  /// Calls `done` once, possibly before returning. It gets false if no leader has confirmed the
  /// state within 5 seconds. From then on it gets false at once, until a leader does.
  void await(Callback done);

 private:
  struct Read {
    Moment arrived_at;
    std::uint64_t last_renewal = 0;  ///< the number of the last one that was sent before it
    std::optional<Renewed> index;
    Callback done;  ///< empty if the read only tracks when the state becomes current again
  };

  void add(Callback done);
  void take_index(const Renewed& response);
  void note_leader();
  void poll_soon();
  void poll();
  bool is_overdue(const Read& read) const;

  posix::Loop& loop_;
  ReplicatedState& replicated_;
  std::vector<Read> reads_;  ///< the oldest first
  std::uint64_t renewals_ = 0;
  Moment renewed_at_;
  bool is_poll_posted_ = false;
  posix::Timer timer_;
  Ticket ticket_;
};

}  // namespace gpl::peer
