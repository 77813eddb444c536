#pragma once

#include <optional>

#include "gpl/core/time.h"
#include "gpl/raft/node.h"
#include "gpl/wire/link_message.h"

namespace gpl::peer {

/// A learner's side of lazy replication: it tells each leader whether it is lazy, and knows when it
/// has caught up after a lazy period. It does no I/O.
class Pace {
 public:
  bool is_lazy() const { return is_lazy_; }
  void set_lazy(Moment now, bool is_lazy);
  /// The leader treats this peer as eager again after a new link.
  void link_changed() { lazy_in_term_.reset(); }
  void take(const wire::PaceSet& response) { target_ = response.commit; }

  /// Returns the message that the leader of this term needs, once.
  std::optional<wire::SetPace> take_request(raft::Term term);
  /// When the wait ends at the latest. Returns nothing unless this peer is catching up.
  std::optional<Moment> catches_up_by() const { return deadline_; }
  /// Returns true once, when the wait is over.
  bool take_caught_up(Moment now, raft::Index applied);

 private:
  bool is_lazy_ = false;
  std::optional<raft::Term> lazy_in_term_;
  std::optional<Moment> deadline_;
  std::optional<raft::Index> target_;
};

}  // namespace gpl::peer
