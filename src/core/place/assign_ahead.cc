#include "core/place/assign_ahead.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "core/place/card_fitness.h"
#include "gpl/core/call_grants.h"
#include "gpl/core/claimant.h"
#include "gpl/core/environment_builds.h"
#include "gpl/core/fair_share.h"
#include "gpl/core/fit.h"
#include "gpl/core/job_kind.h"
#include "gpl/core/scheduler.h"
#include "gpl/core/slot_return.h"

namespace gpl {
namespace {

/// With more possible rivals than this, one of them is assumed to be a real one.
constexpr std::size_t max_examined_rivals = 8;
constexpr std::size_t sampled_ends = 16;
constexpr std::size_t max_assigned_in_pass = 1024;
constexpr Duration longest_short_job = seconds(1);
constexpr Duration work_in_slot = seconds(2);
/// Without an option, only a proven series of very short calls is assigned ahead.
constexpr std::int64_t min_sampled_calls = 8;
constexpr Duration longest_short_call = milliseconds(50);

/// Without grants, only OnLoss::retry queues a job again whatever happens to its machine.
bool allows_assigning_ahead(const JobDescription& job) {
  return (job.on_loss == OnLoss::retry || *job.assigns_ahead || is_ahead_by_default(job)) &&
         find_rule(KindRule::Effect::ignored, kind_of(job).with({JobTrait::assign_ahead})) ==
             nullptr;
}

bool is_ready(const ClusterState& state, JobId job, Instant now) {
  const std::optional<Instant> from = state.ready_at(job);
  return from && is_due(*from, now);
}

/// A job that has failed or was refused needs a pass to choose its place.
bool can_go_ahead(const ClusterState& state, const JobRecord& job, Instant now) {
  // A build may need the card of the slot.
  if (const auto& locked = *job.description->requirement.locked;
      locked && *locked->compiles_for_gpu)
    return false;
  return allows_assigning_ahead(*job.description) && job.refused_by.empty() &&
         running_build(state, job) == nullptr && !*job.failure_history &&
         is_ready(state, job.id, now);
}

/// How many such jobs a slot takes, by the run time of the submitter's latest similar jobs.
std::size_t slot_depth(const ClusterState& state, const JobRecord& job) {
  std::int64_t count = 0;
  std::int64_t total_ms = 0;
  auto end = state.ends().rbegin();
  for (std::size_t i = 0; i < sampled_ends && end != state.ends().rend(); ++i, ++end) {
    const JobRecord& ended = *state.find_job(end->second);
    if (!ended.started_at || ended.submitter != job.submitter ||
        ended.description->spec.command.front() != job.description->spec.command.front())
      continue;
    ++count;
    total_ms += std::clamp<std::int64_t>((*ended.ended_at - *ended.started_at).count_ms, 1,
                                         seconds(3600).count_ms);
  }
  const bool is_call = is_ahead_by_default(*job.description);
  if (count < (is_call ? min_sampled_calls : 1) ||
      total_ms > count * (is_call ? longest_short_call : longest_short_job).count_ms)
    return 0;
  const Duration work = is_call ? max_call_in_slot : work_in_slot;
  return std::min(command::PlaceAhead::max_waiting,
                  static_cast<std::size_t>(work.count_ms * count / total_ms));
}

/// A slot can last for hours, so it is extended only if its allocation could be made again.
bool is_still_suitable(Search& search, Room& room, const PeerOffer& offer,
                       const Allocation& allocation, const Requirement& requirement, Instant now) {
  if (lacks_a_card(offer, allocation) || lacks_gpu_room(offer, allocation, requirement, true))
    return false;
  const Requirement asked = asked_in_cluster(requirement);
  PeerView view = room.view();
  release_in_view(view, allocation);
  search.count_check();
  const Fit fit = judge(asked, view, now);
  return fit.fits() &&
         allocation_of(asked, *fit.placement, view).environment == allocation.environment;
}

/// Either the call's home peer survives the loss of `worker`, or its caller does not.
bool may_call_wait_on(const ClusterState& state, const JobRecord& job, PeerId worker) {
  if (job.submitter.peer == worker) return *job.description->caller_site == CallerSite::home;
  const PeerRecord* home = state.find_peer(job.submitter.peer);
  return home != nullptr && !home->down_at;
}

struct OpenSlot {
  command::PlaceAhead command;
  std::size_t waiting = 0;
};

std::vector<OpenSlot> find_open_slots(const ClusterState& state, Instant now, Search& search,
                                      const JobRecord& job, std::size_t depth,
                                      const std::set<JobId>& assigned) {
  std::vector<OpenSlot> slots;
  const bool is_call = is_ahead_by_default(*job.description);
  for (Room& room : search.rooms()) {
    const PeerOffer& offer = state.find_peer(room.peer())->offer;
    if (*offer.ephemeral || (is_call && !may_call_wait_on(state, job, room.peer()))) continue;
    const std::size_t before = slots.size();
    for (const AttemptId id : state.placed_on(room.peer())) {
      const PlacedTasks& placed = *state.find_placed(id);
      if (waits_in_slot(placed) || *placed.freed || placed.name.epoch != state.epoch() ||
          std::max(now - placed.placed_at, placed.placed_at - now) >=
              (is_call ? max_call_in_slot : longest_short_job))
        continue;
      // A slot is refilled when it is half empty, so that one entry assigns many jobs.
      const std::size_t waiting = state.count_behind(placed, depth);
      if (waiting <= depth / 2 && can_share_slot(*state.find_job(placed.job), job) &&
          may_extend_slot(room.rules(), placed.allocation, job, now) &&
          is_still_suitable(search, room, offer, placed.allocation, job.description->requirement,
                            now))
        slots.push_back({{room.peer(), placed.slot_name(), {}, now}, waiting});
    }
    if (slots.size() > before &&
        has_rival(state, job, {job.description->priority, job.id}, room.peer(), now, assigned))
      slots.resize(before);
    if (slots.size() >= max_assigned_in_pass) break;
  }
  return slots;
}

}  // namespace

bool can_share_slot(const JobRecord& holder, const JobRecord& job) {
  const JobDescription& first = *holder.description;
  const JobDescription& next = *job.description;
  return allows_assigning_ahead(first) && allows_assigning_ahead(next) &&
         holder.submitter == job.submitter && person_of(holder) == person_of(job) &&
         first.priority == next.priority && first.on_loss == next.on_loss &&
         first.lease == next.lease && is_ahead_by_default(first) == is_ahead_by_default(next) &&
         (!is_ahead_by_default(first) || *first.caller_site == *next.caller_site) &&
         first.requirement == next.requirement;
}

bool may_extend_slot(const AccessRules& rules, const Allocation& allocation, const JobRecord& job,
                     Instant now) {
  return rules.empty() ||
         access_to(rules, allocation, {std::string(person_of(job))}, now) != Access::barred;
}

bool may_have_jobs_ahead(const ClusterState& state, PeerId peer) {
  return std::ranges::any_of(state.placed_on(peer), [&](AttemptId id) {
    const PlacedTasks& placed = *state.find_placed(id);
    if (!placed.slot.is_default() && !placed.begun) return true;
    // A home peer recalls its calls, or else their caller waits for this peer anyway.
    if (is_ahead_by_default(*state.find_job(placed.job)->description)) return false;
    const PeerOffer& offer = state.find_peer(peer)->offer;
    return offer.closed.empty() && !*offer.ephemeral &&
           allows_assigning_ahead(*state.find_job(placed.job)->description);
  });
}

bool has_rival(const ClusterState& state, const JobRecord& job, const QueuePlace& place,
               PeerId peer, Instant now, const std::set<JobId>& assigned) {
  std::size_t examined = 0;
  std::optional<PeerView> view;
  for (const auto& [queue, jobs] : state.queues()) {
    if (queue.is_preemptible) continue;
    const bool is_own = queue.person == person_of(job);
    for (const QueuePlace& other : jobs) {
      if (is_own && !(other < place)) break;
      if (assigned.contains(other.job)) continue;
      if (++examined > max_examined_rivals) return true;
      if (!is_ready(state, other.job, now) || state.placings_left(other.job) == 0) continue;
      if (!view) view = state.view_of(peer);
      const Fit fit = judge(asked_by(state, *state.find_job(other.job)), *view, now);
      if (fit.fits() || fit.will_fit()) return true;
    }
  }
  return false;
}

std::vector<command::PlaceAhead> plan_ahead(const ClusterState& state, Instant now, Search& search,
                                            const std::vector<command::Place>& places) {
  std::set<JobId> assigned;
  for (const command::Place& place : places) assigned.insert(place.job);
  const auto next_after = [&](std::optional<QueuePlace> place) {
    do place = state.placeable_after(place);
    while (place && assigned.contains(place->job));
    return place;
  };
  std::optional<QueuePlace> next = next_after({});
  for (std::size_t passed = 0; next && !can_go_ahead(state, *state.find_job(next->job), now);
       next = next_after(next))
    if (++passed > max_examined_rivals) return {};
  if (!next) return {};
  const JobRecord& first = *state.find_job(next->job);
  const std::size_t depth = slot_depth(state, first);
  // The cap may have been lowered since the slots were opened.
  if (depth == 0 || !fits_caps(state.accounts().quota_of(person_of(first)).caps, {},
                               state.accounts().use_of(person_of(first)).regular))
    return {};
  std::vector<OpenSlot> slots = find_open_slots(state, now, search, first, depth, assigned);
  for (std::size_t count = 0; next && !slots.empty() && count < max_assigned_in_pass;
       ++count, next = next_after(next)) {
    const JobRecord& job = *state.find_job(next->job);
    OpenSlot& shortest = *std::ranges::min_element(slots, {}, &OpenSlot::waiting);
    if (shortest.waiting >= depth || !can_go_ahead(state, job, now) || !can_share_slot(first, job))
      break;
    shortest.command.jobs.push_back(job.id);
    ++shortest.waiting;
  }
  std::vector<command::PlaceAhead> commands;
  for (OpenSlot& slot : slots)
    if (!slot.command.jobs.empty()) commands.push_back(std::move(slot.command));
  return commands;
}

}  // namespace gpl
