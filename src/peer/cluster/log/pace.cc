#include "peer/cluster/log/pace.h"

#include <utility>

namespace gpl::peer {

void Pace::set_lazy(Moment now, bool is_lazy) {
  if (!std::exchange(is_lazy_, is_lazy) || is_lazy || !lazy_in_term_) return;
  deadline_ = now + seconds(2);
  target_.reset();
}

std::optional<wire::SetPace> Pace::take_request(raft::Term term) {
  if (is_lazy_ ? lazy_in_term_ == term : !lazy_in_term_) return std::nullopt;
  lazy_in_term_ = is_lazy_ ? std::optional(term) : std::nullopt;
  return wire::SetPace{is_lazy_};
}

bool Pace::take_caught_up(Moment now, raft::Index applied) {
  if (!deadline_ || (now < *deadline_ && (!target_ || applied < *target_))) return false;
  deadline_.reset();
  return true;
}

}  // namespace gpl::peer
