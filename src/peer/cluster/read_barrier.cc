#include "peer/cluster/read_barrier.h"

#include <algorithm>
#include <utility>

namespace gpl::peer {
namespace {

/// Half of the election timeout: no other peer can have been elected meanwhile.
constexpr Duration max_unconfirmed_lead = milliseconds(500);
/// Longer than an election, and shorter than the 10 seconds after which Parsl abandons a command.
constexpr Duration read_barrier_timeout = seconds(5);
constexpr Duration read_index_retry = milliseconds(100);
/// No event announces an entry that changes nothing.
constexpr Duration read_barrier_poll = milliseconds(20);

}  // namespace

ReadBarrier::ReadBarrier(posix::Loop& loop, ReplicatedState& replicated, ClusterEvents& events)
    : loop_(loop), replicated_(replicated) {
  events.lease_renewed.subscribe(ticket_,
                                 [this](const Renewed& response) { take_index(response); });
  events.leader_changed.subscribe(ticket_, [this] { note_leader(); });
  events.state_changed.subscribe(ticket_, [this] { poll_soon(); });
}

void ReadBarrier::await(Callback done) {
  if (replicated_.state() == nullptr) return done(false);
  const Consensus& consensus = replicated_.consensus();
  if (consensus.is_confirmed_leader(max_unconfirmed_lead)) return done(true);
  // A peer that has started without a leader has waited for one already.
  if ((!consensus.has_caught_up() && consensus.leader() == PeerId{}) ||
      (!reads_.empty() && is_overdue(reads_.front())))
    return done(false);
  add(std::move(done));
}

void ReadBarrier::add(Callback done) {
  reads_.push_back({loop_.now(), renewals_, std::nullopt, std::move(done)});
  poll_soon();
}

bool ReadBarrier::is_overdue(const Read& read) const {
  return loop_.now() - read.arrived_at >= read_barrier_timeout;
}

void ReadBarrier::take_index(const Renewed& response) {
  if (response.asked.asker > renewals_) return;  // the worker's own renewals have random numbers
  for (Read& read : reads_)
    if (!read.index && response.asked.asker > read.last_renewal &&
        response.asked.asked_at + max_unconfirmed_lead >= read.arrived_at + response.unconfirmed)
      read.index = response;
  poll_soon();
}

void ReadBarrier::note_leader() {
  const bool has_leader = replicated_.is_open() && replicated_.consensus().leader() != PeerId{};
  for (Read& read : reads_) {
    read.index.reset();  // a new leader may discard the entries that its predecessor has named
    if (has_leader && !read.done) read.arrived_at = loop_.now();
  }
  // The timeout then counts from the loss of the leader, not from the first read after it.
  if (!has_leader && reads_.empty()) add({});
  renewed_at_ = {};
  poll_soon();
}

void ReadBarrier::poll_soon() {
  if (reads_.empty() || std::exchange(is_poll_posted_, true)) return;
  loop_.at_end_of_turn(ticket_.guard([this] {
    is_poll_posted_ = false;
    poll();
  }));
}

void ReadBarrier::poll() {
  const ClusterState* state = replicated_.state();
  std::vector<std::pair<Callback, bool>> finished;
  for (Read& read : std::exchange(reads_, {})) {
    const bool is_current = state != nullptr && read.index && read.index->epoch == state->epoch() &&
                            replicated_.consensus().applied() >= read.index->last;
    const bool gives_up =
        state == nullptr || is_overdue(read) || (!reads_.empty() && is_overdue(reads_.front()));
    if (read.done && (is_current || gives_up))
      finished.emplace_back(std::exchange(read.done, {}), is_current);
    if (!is_current && (read.done || reads_.empty())) reads_.push_back(std::move(read));
  }
  if (!reads_.empty()) {
    timer_ =
        loop_.after(reads_.back().done ? read_barrier_poll : read_index_retry, [this] { poll(); });
    // A renewal also makes the leader send its entries to a lazy follower.
    if (state != nullptr && (reads_.back().last_renewal == renewals_ ||
                             loop_.now() - renewed_at_ >= read_index_retry)) {
      renewed_at_ = loop_.now();
      replicated_.consensus().ask({++renewals_, renewed_at_});
    }
  }
  for (const auto& [done, is_current] : finished) done(is_current);
}

}  // namespace gpl::peer
