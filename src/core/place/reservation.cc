#include "core/place/reservation.h"

#include <algorithm>
#include <limits>
#include <map>
#include <tuple>
#include <vector>

#include "core/place/fragmentation.h"
#include "core/place/scheduler_pass.h"
#include "core/state/state_change.h"
#include "gpl/core/fair_share.h"
#include "gpl/core/links.h"
#include "gpl/core/service.h"
#include "gpl/core/upgrade.h"

namespace gpl {
namespace {

// What services and the jobs behind this place have of the peer, and nothing else.
PeerView held_from_behind(const ClusterState& state, const QueuePlace& place,
                          const Requirement& asked, PeerId peer, const PeerView& view) {
  PeerView beside = emptied(view);
  const JobRecord& waiting = *state.find_job(place.job);
  std::vector<const PlacedTasks*> unordered;
  for (const AttemptId id : state.placed_on(peer)) {
    const PlacedTasks& placed = *state.find_placed(id);
    const JobRecord& job = *state.find_job(placed.job);
    const QueuePlace other{job.description->priority, job.id};
    if (*job.description->preemptible && !*waiting.description->preemptible) continue;
    if (!is_service(*job.description) && person_of(job) != person_of(waiting))
      unordered.push_back(&placed);
    else if (place < other || is_service(*job.description))
      hold(beside, placed.job, placed.allocation);
  }
  // Other people's jobs have no fixed order relative to this one. The newest that fit beside it
  // count as behind it, and it waits for the rest.
  for (auto at = unordered.rbegin(); at != unordered.rend(); ++at) {
    const PlacedTasks& placed = **at;
    if (placed.allocation.cpus > beside.host.cpus - beside.cpus_held - *asked.cpus) continue;
    hold(beside, placed.job, placed.allocation);
    if (!judge(asked, beside, placed.placed_at).fits()) let_go(beside, placed.allocation);
  }
  return beside;
}

}  // namespace

Reservation::Reservation(const ClusterState& state, const QueuePlace& job, const Requirement& asked,
                         PeerId peer, const PeerView& view, std::optional<Instant> free_by)
    : asked_(asked),
      peer_(peer),
      free_by_(free_by),
      beside_(held_from_behind(state, job, asked, peer, view)) {}

bool Reservation::lets_end_before(const std::optional<Duration>& time_limit, Instant now) const {
  if (!time_limit || !free_by_) return false;
  constexpr std::int64_t latest = std::numeric_limits<std::int64_t>::max();
  if (now.since_epoch_ms > latest - time_limit->count_ms) return false;
  return now + *time_limit <= *free_by_;
}

bool Reservation::lets_beside(JobId job, const Allocation& allocation, Instant now) {
  hold(beside_, job, allocation);
  const bool fits = judge(asked_, beside_, now).fits();
  let_go(beside_, allocation);
  return fits;
}

void Reservation::note(JobId job, const Allocation& allocation) { hold(beside_, job, allocation); }

std::optional<KeptPeer> PassAtWork::reserve(const QueuePlace& place,
                                            const std::optional<KeptPeer>& before) {
  const JobRecord& record = *state_->find_job(place.job);
  const JobDescription& job = *record.description;
  if (!reservations_.empty()) return std::nullopt;
  Wish& wish = wish_of(record);
  if (wish.never_alone) return std::nullopt;
  constexpr Instant latest{std::numeric_limits<std::int64_t>::max()};
  // Where it could start and when, the soonest first: as time limits say, else where most is free.
  std::map<std::tuple<bool, Instant, std::int64_t, std::uint64_t, std::size_t>,
           std::optional<Instant>>
      starts;
  for (std::size_t number = 0; number < search_.rooms().size(); ++number) {
    Room& room = search_.rooms()[number];
    const Fit fit = search_.judge_in(wish.asked, room);
    if (refuses(record, number, true)) continue;
    if (!fit.will_fit() && !(is_gang(job) && fit.fits())) continue;
    const PeerView& view = room.view();
    if (fit.fits() &&
        blocks_own_service(record, room, allocation_of(wish.asked, *fit.placement, view)))
      continue;
    const std::uint64_t memory_taken =
        std::numeric_limits<std::uint64_t>::max() -
        (view.host.memory_bytes - std::min(view.host.memory_bytes, view.memory_held_bytes));
    const bool again = before && before->job == place && before->peers.contains(room.peer());
    // What was let in because it ends before that hides it.
    const auto free_by = again && before->free_by ? before->free_by
                         : fit.fits()             ? now_
                                                  : fit.free_by;
    starts[{!again, free_by.value_or(latest), -room.free_cpus(), memory_taken, number}] = free_by;
  }
  KeptPeer kept{place, {}, Instant{}};
  std::vector<PeerId> candidates;
  for (const auto& [order, free_by] : starts) {
    Room& room = search_.rooms()[std::get<4>(order)];
    // Services, and programs outside gpl, may never release what they use.
    search_.count_check();
    if (!judge(wish.asked, with_services_only(*state_, room), now_).fits()) continue;
    candidates.push_back(room.peer());
    kept.free_by = kept.free_by && free_by ? std::max(kept.free_by, free_by) : std::nullopt;
    if (candidates.size() < least_peers(job.shape)) continue;
    const std::vector<PeerId> group = pick_connected(*state_, candidates, least_peers(job.shape));
    if (group.size() < least_peers(job.shape)) continue;
    kept.peers = {group.begin(), group.end()};
    for (Room& each : search_.rooms())
      if (kept.peers.contains(each.peer()))
        reservations_.emplace_back(*state_, place, wish.asked, each.peer(), each.view(),
                                   kept.free_by);
    ledger_.earmark(record);
    return kept;
  }
  // Other jobs with this requirement may still run on a peer that only this job must avoid.
  const bool fits_lifetimes = std::ranges::all_of(search_.rooms(), [&](const Room& room) {
    return has_time_for(state_->find_peer(room.peer())->offer, job.spec.time_limit, now_);
  });
  wish.never_alone = candidates.empty() && fits_lifetimes && record.refused_by.empty() &&
                     record.builds->empty() && fixed_port_of(job) == 0 &&
                     !*job.requirement.is_exclusive && job.services->empty() &&
                     format_keeper_wait(*state_, job).empty();
  return std::nullopt;
}

}  // namespace gpl
