#include "gpl/core/ephemeral_life.h"

#include <algorithm>
#include <utility>

#include "gpl/core/pool_plan.h"

namespace gpl {
namespace {

/// An idle worker and its cluster give each other up after this long without contact.
constexpr Duration idle_contact_timeout = seconds(60);
constexpr Duration hand_back_timeout = seconds(600);

const PoolRecord* pool_of(const ClusterState& state, PeerId worker) {
  for (const PoolRecord* pool : state.pools())
    if (std::ranges::count(pool->allocations, worker, &PoolAllocation::worker) > 0) return pool;
  return nullptr;
}

}  // namespace

EphemeralLife::EphemeralLife(PeerId self, const EphemeralOptions& options, const Clocks& clocks)
    : self_(self), options_(options), current_at_(clocks.now) {
  if (!options.time_limit) return;
  offer_.lifetime =
      milliseconds(options.time_limit->count_ms - handover_time(*options.time_limit).count_ms);
  offer_.ends_at =
      clocks.at + options.clock_offset + (options.started_at + *offer_.lifetime - clocks.now);
}

void EphemeralLife::signalled(const Clocks& clocks, bool hits_jobs) {
  if (phase_ != Phase::serving) return;
  if (hits_jobs) hand_back_.signalled_at = clocks.at;
  stop(clocks, "it received a signal");
}

void EphemeralLife::stop(const Clocks& clocks, std::string reason) {
  // Slurm's warning signal can come a minute early.
  constexpr Duration early_warning = seconds(60);
  phase_ = Phase::handing_back;
  reason_ = std::move(reason);
  // Exiting at the time limit would lose results. An engine enforces its limit itself.
  deadline_ = clocks.now + hand_back_timeout;
  if (offer_.lifetime && clocks.now + early_warning >= options_.started_at + *offer_.lifetime)
    hand_back_.too_long = milliseconds(offer_.lifetime->count_ms / 2);
}

void EphemeralLife::abandon(std::string reason) {
  phase_ = Phase::abandoning;
  reason_ = std::move(reason);
}

EphemeralLife::Phase EphemeralLife::step(const Clocks& clocks, const ClusterState* state,
                                         bool is_current) {
  if (is_current) current_at_ = clocks.now;
  if (phase_ == Phase::serving) serve(clocks, state, is_current);
  if (phase_ != Phase::handing_back) return phase_;
  const PeerRecord* record = state != nullptr ? state->find_peer(self_) : nullptr;
  const bool is_empty = state != nullptr ? state->placed_on(self_).empty() : !idle_since_;
  // An assignment may be on its way until the log has the closed offer.
  if (is_empty && is_current && record != nullptr && is_departing(record->offer))
    phase_ = Phase::leaving;
  else if (state != nullptr && state->roster().is_revoked(self_))
    abandon("the cluster has removed it");
  else if (is_empty && !is_current)
    abandon(reason_ + ", and the cluster is unreachable");
  else if (clocks.now >= deadline_)
    abandon("its jobs could not be handed back within " + format_duration(hand_back_timeout));
  return phase_;
}

void EphemeralLife::serve(const Clocks& clocks, const ClusterState* state, bool is_current) {
  const Moment now = clocks.now;
  if (offer_.lifetime && now >= options_.started_at + *offer_.lifetime)
    return stop(clocks, "its time limit is near");
  const bool is_cut_off = now - current_at_ >= idle_contact_timeout;
  if (state == nullptr || state->find_peer(self_) == nullptr) {
    if (state != nullptr && (idle_since_ || state->roster().is_revoked(self_)))
      abandon("the cluster has removed it");
    else if (is_cut_off)
      abandon("it cannot reach the cluster's leader");
    return;
  }
  const PoolRecord* pool = pool_of(*state, self_);
  if (!idle_since_ || !state->placed_on(self_).empty()) idle_since_ = now;
  if (pool != nullptr &&
      std::ranges::find(pool->allocations, self_, &PoolAllocation::worker)->is_released)
    return stop(clocks, "its pool has released it");
  if (now - *idle_since_ < options_.idle_timeout || now < idle_check_at_ ||
      (!is_current && !is_cut_off))
    return;
  idle_check_at_ = now + seconds(2);
  if (is_current && pool != nullptr &&
      plan_pools(*state, clocks.at + options_.clock_offset)[pool->id].to_keep.contains(self_))
    return;
  stop(clocks, "it has been idle for " + format_duration(options_.idle_timeout));
}

bool is_ephemeral_worker_gone(const ClusterState& state, PeerId peer, Duration silence,
                              Instant now) {
  const PeerRecord& record = *state.find_peer(peer);
  const EphemeralOffer* offer = record.offer.ephemeral->get();
  if (offer == nullptr || !record.down_at || silence < idle_contact_timeout) return false;
  if (state.placed_on(peer).empty()) return true;
  // By then it has exited, and deleted everything that it could have reported.
  return offer->ends_at && silence >= hand_back_timeout &&
         *offer->ends_at <
             now + milliseconds(-hand_back_timeout.count_ms - idle_contact_timeout.count_ms);
}

}  // namespace gpl
