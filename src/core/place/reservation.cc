#include "core/place/reservation.h"

#include <algorithm>
#include <map>
#include <tuple>
#include <vector>

#include "core/job/requested_grace.h"
#include "core/place/fragmentation.h"
#include "core/place/scheduler_pass.h"
#include "core/state/state_change.h"
#include "gpl/core/fair_share.h"
#include "gpl/core/path_checks.h"
#include "gpl/core/service.h"

namespace gpl {
namespace {

bool preempts_on(const ClusterState& state, const JobRecord& job, PeerId peer) {
  return !*job.description->preemptible && may_stop_for(state, job, peer);
}

/// The peer with only the assignments for which the job does not wait.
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
    const bool stays = is_service(*job.description) || is_unlimited_session(state, placed);
    if (!stays && person_of(job) != person_of(waiting))
      unordered.push_back(&placed);
    else if (place < other || stays)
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

/// The peer without the jobs that `waiting` can preempt. Returns nothing if it has none.
std::optional<PeerView> without_preemptible(const ClusterState& state, const JobRecord& waiting,
                                            Room& room) {
  std::optional<PeerView> view;
  if (state.preemptible_assignments().empty() || !preempts_on(state, waiting, room.peer()))
    return view;
  for (const AttemptId id : state.placed_on(room.peer())) {
    if (!state.preemptible_assignments().contains(id)) continue;
    const PlacedTasks& placed = *state.find_placed(id);
    release_in_view(view ? *view : view.emplace(room.view()), placed.allocation);
    std::erase_if(view->loads, [name = name_of_job(placed.job)](const LoadHold& load) {
      return load.holder == name;
    });
  }
  return view;
}

/// Guesses how long a job would wait for jobs without time limits: the sum of the ages of the
/// newest ones that must end. A job that has run for long tends to run for long, and waiting for
/// many jobs idles the cards of those that end first.
Duration guess_wait(const ClusterState& state, const JobDescription& waiting, PeerId peer,
                    const PeerView& view, const Fit& fit, Instant now) {
  const Requirement& asked = waiting.requirement;
  std::int64_t gpus = asked.gpus - FreeCapacity(view, {}).gpus() / FreeCapacity::whole_gpu;
  // The free cards may be unsuitable.
  if (std::ranges::count(fit.reasons, ReasonCode::gpu_held, &Reason::code) > 0)
    gpus = std::max<std::int64_t>(gpus, 1);
  std::int64_t cpus = std::int64_t{view.cpus_held} +
                      (*asked.is_exclusive ? 0 : asked.cpus.value_or(1) - view.host.cpus);
  const std::uint64_t spare = view.host.memory_bytes - asked.memory_bytes.value_or(0);
  std::uint64_t memory = view.memory_held_bytes - std::min(view.memory_held_bytes, spare);

  constexpr Duration max_age = seconds(std::int64_t{365} * 86'400);
  Duration sum;
  const std::vector<AttemptId> assignments = state.placed_on(peer);
  for (auto id = assignments.rbegin(); id != assignments.rend(); ++id) {
    if (gpus <= 0 && cpus <= 0 && memory == 0) break;
    const PlacedTasks& placed = *state.find_placed(*id);
    const JobRecord& job = *state.find_job(placed.job);
    const Allocation& held = placed.allocation;
    const bool helps = (gpus > 0 && !held.devices.empty()) || (cpus > 0 && held.cpus > 0) ||
                       (memory > 0 && held.host_bytes() > 0);
    if (!helps || is_service(*job.description) || is_unlimited_session(state, placed) ||
        (*job.description->preemptible && !*waiting.preemptible))
      continue;
    sum.count_ms += std::clamp(now - placed.placed_at, Duration{}, max_age).count_ms;
    // A share may leave others on its card.
    if (held.devices.empty() || !held.devices.front().shared_memory_bytes || asked.gpu_share)
      gpus -= std::ssize(held.devices);
    cpus -= held.cpus;
    memory -= std::min(memory, held.host_bytes());
  }
  return sum;
}

/// A job keeps its peers for at least as long as it had waited when it chose them. These periods
/// double, so one of them outlasts the jobs there, and moving cannot starve the job.
bool may_move_reservation(const KeptPeer& kept, bool has_collected, Instant now) {
  // A gang that moved at once would take every machine that becomes free, and leave it idle.
  constexpr Duration min_gang_period = seconds(std::int64_t{6} * 3600);
  // Moving gives the collected resources to later jobs, at the cost of the owner's fair share.
  constexpr Duration min_collecting_period = seconds(600);
  const Duration period =
      std::max(kept.chosen_at - kept.waits_since, kept.peers.size() > 1 ? min_gang_period
                                                  : has_collected       ? min_collecting_period
                                                                        : Duration{});
  return now > kept.examined_at && now - kept.chosen_at >= period;
}

}  // namespace

Reservation::Reservation(const ClusterState& state, const QueuePlace& job, const Requirement& asked,
                         PeerId peer, const PeerView& view, std::optional<Instant> free_by)
    : asked_(asked),
      peer_(peer),
      preempts_(preempts_on(state, *state.find_job(job.job), peer)),
      free_by_(free_by),
      beside_(held_from_behind(state, job, asked, peer, view)) {}

bool Reservation::can_preempt(const JobDescription& job) const {
  const StopOptions* stop = job.spec.stop->get();
  return *job.preemptible && preempts_ &&
         (stop == nullptr ||
          stop->lead.count_ms + requested_grace(job.spec).count_ms <= max_stop_time.count_ms);
}

bool Reservation::lets_end_before(const JobSpec& job, Instant now) const {
  return job.time_limit && free_by_ && *job.time_limit <= *free_by_ - (now + requested_grace(job));
}

bool Reservation::lets_beside(JobId job, const Allocation& allocation, Instant now) {
  hold(beside_, job, allocation);
  const bool fits = judge(asked_, beside_, now).fits();
  let_go(beside_, allocation);
  return fits;
}

void Reservation::note(JobId job, const Allocation& allocation) { hold(beside_, job, allocation); }

PeerView with_lasting_holds(const ClusterState& state, Room& room, Instant now) {
  constexpr Duration max_wait = seconds(600);
  PeerView view = with_services_only(state, room);
  for (std::size_t card = 0; card < view.accelerators.size(); ++card)
    for (const DeviceHold& hold : *room.view().accelerators[card].foreign_holds)
      if (hold.since < now + milliseconds(-max_wait.count_ms))
        view.accelerators[card].foreign_holds->push_back(hold);
  return view;
}

std::vector<Opening> find_openings(const ClusterState& state, Instant now, PassAtWork& work,
                                   const JobRecord& record, const Requirement& asked,
                                   const KeptPeer& before) {
  const JobDescription& job = *record.description;
  const bool has_collected = std::ranges::any_of(work.search().rooms(), [&](Room& room) {
    return before.peers.contains(room.peer()) &&
           (asked.gpus > 0 ? FreeCapacity(room.view(), {}).gpus() : room.free_cpus()) > 0;
  });
  const bool may_move = may_move_reservation(before, has_collected, now);
  std::map<std::tuple<bool, bool, bool, Duration, bool, std::int64_t, std::uint64_t, std::size_t>,
           Opening>
      ranked;
  for (std::size_t number = 0; number < work.search().rooms().size(); ++number) {
    Room& room = work.search().rooms()[number];
    work.search().count_check();
    if (work.refuses(record, number, true)) continue;
    const std::optional<PeerView> cleared = without_preemptible(state, record, room);
    const PeerView& view = cleared ? *cleared : room.view();
    const Fit fit = judge(asked, view, now);
    if (!fit.will_fit()) continue;
    if (fit.fits() &&
        work.blocks_own_service(record, room, allocation_of(asked, *fit.placement, view)))
      continue;

    const bool is_new = !before.peers.contains(room.peer());
    // A job that was admitted because it ends first has no known end until it has started.
    const auto free_by = !is_new && before.free_by ? before.free_by
                         : fit.fits()              ? now
                                                   : fit.free_by;
    const Duration wait = free_by ? std::max(*free_by, now) - now
                                  : guess_wait(state, job, room.peer(), view, fit, now);
    // A guess competes with time limits only if jobs have come and gone there during the wait.
    const bool is_doubtful = !free_by && wait >= now - before.waits_since;
    const std::uint64_t free_memory =
        view.host.memory_bytes - std::min(view.host.memory_bytes, view.memory_held_bytes);
    ranked[{lacks_paths(state.find_peer(room.peer())->offer, record), is_new && !may_move,
            is_doubtful, wait, is_new, -room.free_cpus(), ~free_memory, number}] = {number,
                                                                                    free_by};
  }
  std::vector<Opening> openings;
  openings.reserve(ranked.size());
  for (const auto& [rank, opening] : ranked) openings.push_back(opening);
  return openings;
}

}  // namespace gpl
