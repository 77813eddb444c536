#include "core/place/scheduler_pass.h"

#include <algorithm>
#include <cassert>
#include <limits>
#include <string>
#include <tuple>
#include <utility>

#include "core/place/data_search.h"
#include "core/place/steering.h"
#include "core/state/state_change.h"
#include "gpl/core/claimant.h"
#include "gpl/core/environment_builds.h"
#include "gpl/core/fair_share.h"
#include "gpl/core/fit.h"
#include "gpl/core/links.h"
#include "gpl/core/scheduler.h"
#include "gpl/core/service.h"
#include "gpl/core/text.h"

namespace gpl {

bool is_placed_by_task(const JobShape& shape) {
  return std::holds_alternative<Single>(shape) ||
         (std::holds_alternative<Array>(shape) && gang_of(shape) == nullptr);
}

// What a look costs is not known before: up to three checks on every peer when one is to be kept.
// The first is always taken, else a pass of few checks would never come further.
bool PassAtWork::may_look() const {
  if (passed_ / jobs_per_check >= most_checks_) return false;
  return looked_ == 0 || search_.checks() + 3 * search_.rooms().size() + 1 <= most_checks_;
}

PassAtWork::Look PassAtWork::look_at(const QueuePlace& place) {
  if (!may_look()) return Look::out_of_checks;
  ++passed_;
  const JobRecord& job = *state_->find_job(place.job);
  Remaining remaining = remaining_of(job);
  Look look = Look::placed;
  while (look == Look::placed) look = place_from(job, remaining, true);
  return look == Look::capped || look == Look::refused ? Look::done : look;
}

PassAtWork::Look PassAtWork::place_next(const JobRecord& job) {
  if (const auto known = remaining_.find(job.id); known != remaining_.end())
    return place_from(job, known->second, false);
  Remaining remaining = remaining_of(job);
  const Look look = place_from(job, remaining, false);
  if (look == Look::placed) remaining_.emplace(job.id, std::move(remaining));
  return look;
}

void PassAtWork::skip_next(const JobRecord& job) {
  Remaining& remaining = remaining_.try_emplace(job.id, remaining_of(job)).first->second;
  remaining.batch = job.batch;
  remaining.take_batch();
}

PassAtWork::Remaining PassAtWork::remaining_of(const JobRecord& job) {
  Remaining remaining{state_->ready(job.id, now_, most_ranges_a_look),
                      is_single_gang(*job.description) ? 1 : state_->placings_left(job.id)};
  if (remaining.ready.empty()) come_back(state_->ready_at(job.id));
  return remaining;
}

TaskRange PassAtWork::Remaining::take_batch() {
  TaskRange& tasks = ready.front();
  const TaskRange taken{tasks.first, {std::min(tasks.last.value, tasks.first.value + batch - 1)}};
  tasks.first = TaskId{taken.last.value + 1};
  if (tasks.first > tasks.last) ready.erase(ready.begin());
  --assignments;
  return taken;
}

PassAtWork::Look PassAtWork::place_from(const JobRecord& job, Remaining& remaining,
                                        bool counts_checks) {
  if (remaining.ready.empty() || remaining.assignments == 0) return Look::done;
  if (awaits_builds(*state_, job)) return Look::done;
  if (!ledger_.allows_least(job)) {
    if (ledger_.may_earmark(job) && !is_impossible(place_of(job))) ledger_.earmark(job);
    return Look::capped;
  }
  // Rules for cards give each claimant a wish of its own, which a full cluster does not need.
  if (search_.has_card_rules() && !is_gang(*job.description) &&
      !search_.fits_somewhere(job.description->requirement))
    return Look::stuck;
  const Steering steering(*state_, job, now_);
  come_back(steering.changes_at());
  Wish& wish = wish_of(job, steering.places_for(Steering::Task::regular));
  if (const Gang* gang = gang_of(job.description->shape)) {
    if (counts_checks && remaining.batch > 0 && !may_look()) return Look::out_of_checks;
    const Look look = look_at_gang(job, *gang, wish);
    remaining.batch = 1;
    if (look == Look::placed)
      gangs_.back().task = first_node_of(*job.description, remaining.take_batch().first);
    return look;
  }
  if (wish.fits_nowhere)
    return place_on_trial(job, steering, remaining) ? Look::placed : Look::stuck;
  if (counts_checks && !may_look()) return Look::out_of_checks;
  ++looked_;
  const auto room = find_room(wish, job);
  if (!room && place_on_trial(job, steering, remaining)) return Look::placed;
  // Machines that lack a shared directory or a program are common, and must not cost the job its
  // reservation.
  if (!room)
    return (job.refused_by.empty() || needs_shared_directory(job.description->spec) ||
            !missing_program(job).empty()) &&
                   running_build(*state_, job) == nullptr
               ? Look::stuck
               : Look::refused;
  if (remaining.batch == 0) remaining.batch = batch_of(job, wish);
  if (const AccessRules& rules = search_.rooms()[*room].rules();
      remaining.batch > 1 && !rules.empty()) {
    // The tasks of a batch run one after another, and the last one must also end in time.
    Claimant claimant = claimant_of(job);
    if (claimant.span) claimant.span->count_ms *= static_cast<std::int64_t>(remaining.batch);
    if (access_to(rules, *wish.seen[*room].allocation, claimant, now_) == Access::barred)
      remaining.batch = 1;
  }
  assign(job, remaining.take_batch(), *room, *wish.seen[*room].allocation);
  return Look::placed;
}

void PassAtWork::assign(const JobRecord& job, TaskRange tasks, std::size_t room,
                        Allocation allocation) {
  allocation.is_last_resort = is_last_resort(*state_, job, search_.rooms()[room].peer(), now_);
  places_.push_back({job.id, {tasks, take(job.id, room, allocation), allocation}, now_});
}

Wish& PassAtWork::wish_of(const JobRecord& job) {
  return wish_of(job, Steering(*state_, job, now_).places_for(Steering::Task::regular));
}

Wish& PassAtWork::wish_of(const JobRecord& job, std::vector<AvoidedPlace> places) {
  const Requirement& plain = job.description->requirement;
  std::optional<Requirement> personal;
  if (search_.has_card_rules() && plain.gpus > 0) personal = with_claimant(plain, claimant_of(job));
  return steered_wish(*state_, search_, personal ? *personal : plain, std::move(places),
                      least_peers(job.description->shape),
                      [&](std::size_t room) { return !refuses(job, room, true); });
}

/// Gives one task to a suspect place. If possible, that is a task which has all its retries left,
/// from the end of the queue: those at the front may be as bad as their neighbours.
bool PassAtWork::place_on_trial(const JobRecord& job, const Steering& steering,
                                Remaining& remaining) {
  if (remaining.has_trial || !steering.allows_trial(Steering::Task::first_attempt_on_trial))
    return false;
  std::vector<TaskRange>& ready = remaining.ready;
  const auto fresh = std::find_if(ready.rbegin(), ready.rend(), [&](const TaskRange& range) {
    return state_->try_of(job.id, range.last) == 1;
  });
  const Steering::Task kind = fresh != ready.rend() ? Steering::Task::first_attempt_on_trial
                                                    : Steering::Task::retry_on_trial;
  if (!steering.allows_trial(kind)) return false;
  Wish& wish = wish_of(job, steering.places_for(kind));
  const std::optional<std::size_t> room = find_room(wish, job);
  if (!room) return false;
  const auto tasks = fresh != ready.rend() ? std::next(fresh).base() : ready.begin();
  const TaskRange task{tasks->last, tasks->last};
  if (tasks->count() == 1)
    ready.erase(tasks);
  else
    --tasks->last.value;
  --remaining.assignments;
  remaining.has_trial = true;
  assign(job, task, *room, *wish.seen[*room].allocation);
  return true;
}

/// With those that have refused it for good only for want of others.
PassAtWork::Look PassAtWork::look_at_gang(const JobRecord& job, const Gang& gang, Wish& wish) {
  ++looked_;
  std::vector<std::size_t> rooms;
  const bool for_good = has_enough_others(job, wish);
  const std::size_t wanted = gang.nodes + gang.more_nodes;
  bool has_closed_peer = false;
  const auto collect = [&](std::size_t room) {
    if (refuses(job, room, for_good) || !lets(wish, room, job)) return false;
    rooms.push_back(room);
    const PeerOffer& offer = state_->find_peer(search_.rooms()[room].peer())->offer;
    has_closed_peer = has_closed_peer || !offer.links->closed_to.empty();
    return rooms.size() == wanted && !has_closed_peer;
  };
  search_.best(wish, {*state_, job}, collect, true);
  if (has_closed_peer) keep_connected(rooms, wanted);
  if (rooms.size() < gang.nodes) {
    await_refusers(job);
    return Look::stuck;
  }
  gangs_.push_back({job.id, {}, now_});
  for (const std::size_t room : rooms) {
    const Allocation& allocation = *wish.seen[room].allocation;
    if (gangs_.back().nodes.size() >= gang.nodes && !ledger_.allows(job, amounts_of(allocation)))
      break;
    gangs_.back().nodes.push_back({take(job.id, room, allocation), allocation});
    command::PlaceGang::Node& node = gangs_.back().nodes.back();
    node.allocation.is_last_resort =
        is_gang_array(*job.description) && refuses_permanently(job.refused_by, node.peer);
  }
  return Look::placed;
}

void PassAtWork::keep_connected(std::vector<std::size_t>& rooms, std::size_t wanted) const {
  std::vector<PeerId> peers;
  peers.reserve(rooms.size());
  for (const std::size_t room : rooms) peers.push_back(search_.rooms()[room].peer());
  peers = pick_connected(*state_, peers, wanted);
  std::erase_if(rooms, [&](std::size_t room) {
    return std::ranges::count(peers, search_.rooms()[room].peer()) == 0;
  });
}

bool PassAtWork::refuses(const JobRecord& job, std::size_t room, bool for_good) const {
  const Room& candidate = search_.rooms()[room];
  return candidate.refuses(job, now_, for_good) || !ledger_.allows_machine(job, candidate.peer());
}

/// Of those that have not refused it: now, or once they are free.
bool PassAtWork::has_enough_others(const JobRecord& job, const Wish& wish) {
  std::uint32_t missing = job.refused_by.empty() ? 0 : least_peers(job.description->shape);
  for (std::size_t room = 0; missing > 0 && room < search_.rooms().size(); ++room) {
    const Fit fit = search_.judge_in(wish.asked, search_.rooms()[room]);
    if (!refuses(job, room, true) && (fit.fits() || fit.will_fit())) --missing;
  }
  return missing == 0 || running_build(*state_, job) != nullptr ||
         may_find_data_elsewhere(*state_, job, now_);
}

void PassAtWork::await_refusers(const JobRecord& job) {
  for (const RefusedBy& each : job.refused_by)
    if (each.until && !is_due(*each.until, now_)) come_back(each.until);
}

/// Short tasks are placed many at a time, and fewer where they would not go round.
std::uint64_t PassAtWork::batch_of(const JobRecord& job, const Wish& wish) const {
  if (job.batch == 1) return 1;
  std::int64_t cpus = 0;
  for (const Room& room : search_.rooms()) cpus += std::max<std::int64_t>(room.free_cpus(), 0);
  const std::int64_t each = std::max(wish.asked.cpus.value_or(1), 1);
  const std::uint64_t slots =
      static_cast<std::uint64_t>(cpus / each) + state_->placed_of(job.id).size();
  return std::clamp<std::uint64_t>(job.waiting_count / (2 * std::max<std::uint64_t>(slots, 1)), 1,
                                   job.batch);
}

/// Not with a peer that has refused them, unless nobody else could ever begin them.
std::optional<std::size_t> PassAtWork::find_room(Wish& wish, const JobRecord& job) {
  const auto find = [&](bool for_good) {
    return search_.best(wish, {*state_, job}, [&](std::size_t number) {
      return !refuses(job, number, for_good) && lets(wish, number, job);
    });
  };
  std::optional<std::size_t> room;
  // Replicas on different machines do not fail together.
  if (is_service(*job.description)) {
    std::set<PeerId> used;
    for (const AttemptId id : state_->placed_of(job.id)) used.insert(state_->find_placed(id)->peer);
    for (const command::Place& place : places_)
      if (place.job == job.id) used.insert(place.placing.peer);
    room = search_.best(wish, {*state_, job}, [&](std::size_t number) {
      return !used.contains(search_.rooms()[number].peer()) && !refuses(job, number, true) &&
             lets(wish, number, job);
    });
  }
  if (!room) room = find(true);
  if (room || job.refused_by.empty()) return room;
  await_refusers(job);
  return has_enough_others(job, wish) ? std::nullopt : find(false);
}

void PassAtWork::come_back(std::optional<Instant> at) {
  if (at && (!again_at_ || *at < *again_at_)) again_at_ = at;
}

/// A job that took the last room of its own idle service would wait for it forever.
bool PassAtWork::blocks_own_service(const JobRecord& job, Room& room,
                                    const Allocation& allocation) {
  for (const ServiceUse& use : *job.description->services)
    for (const JobRecord* service : active_versions(*state_, use.name)) {
      if (!service->service_state().is_idle) continue;
      const Requirement asked = asked_in_cluster(service->description->requirement);
      PeerView beside = room.view();
      hold(beside, job.id, allocation);
      const auto fits_elsewhere = [&](Room& other) {
        return &other != &room && search_.judge_in(asked, other).fits();
      };
      if (search_.judge_in(asked, room).fits() && !judge(asked, beside, now_).fits() &&
          std::ranges::none_of(search_.rooms(), fits_elsewhere))
        return true;
    }
  return false;
}

bool PassAtWork::lets(Wish& wish, std::size_t room, const JobRecord& job) {
  if (blocks_own_service(job, search_.rooms()[room], *wish.seen[room].allocation)) return false;
  Reservation* reservation = reservation_of(search_.rooms()[room].peer());
  if (reservation == nullptr || reservation->can_preempt(*job.description)) return true;
  if (reservation->lets_end_before(job.description->spec, now_)) return true;
  Wish::Seen& seen = wish.seen[room];
  if (seen.not_beside) return false;
  search_.count_check();
  seen.not_beside = !reservation->lets_beside(job.id, *seen.allocation, now_);
  return !seen.not_beside;
}

bool PassAtWork::admits(const JobRecord& job, std::size_t number, const Allocation& allocation) {
  Room& room = search_.rooms()[number];
  if (refuses(job, number, true) || blocks_own_service(job, room, allocation)) return false;
  Reservation* reservation = reservation_of(room.peer());
  // The jobs that it preempts need time to stop.
  if (reservation == nullptr ||
      reservation->lets_end_before(job.description->spec, now_ + Reservation::max_stop_time))
    return true;
  search_.count_check();
  return reservation->lets_beside(job.id, allocation, now_);
}

PeerId PassAtWork::take(JobId job, std::size_t number, const Allocation& allocation) {
  Room& room = search_.rooms()[number];
  room.take(job, allocation);
  const JobRecord& record = *state_->find_job(job);
  ledger_.add(record, allocation);
  if (Reservation* reservation = reservation_of(room.peer());
      reservation != nullptr && !reservation->can_preempt(*record.description))
    reservation->note(job, allocation);
  return room.peer();
}

Reservation* PassAtWork::reservation_of(PeerId peer) {
  for (Reservation& each : reservations_)
    if (each.peer() == peer) return &each;
  return nullptr;
}

bool PassAtWork::is_impossible(const QueuePlace& place) {
  const JobDescription& job = *state_->find_job(place.job)->description;
  Wish& wish = search_.wish_for(job.requirement);
  std::uint32_t missing = least_peers(job.shape);
  for (std::size_t room = 0; missing > 0 && room < search_.rooms().size(); ++room) {
    std::optional<bool>& could_fit = wish.seen[room].could_fit;
    if (!could_fit) {
      const Fit fit = search_.judge_in(wish.asked, search_.rooms()[room]);
      could_fit = fit.fits() || fit.will_fit();
    }
    if (*could_fit) --missing;
  }
  return missing > 0;
}

bool PassAtWork::has_assigned(JobId job) const {
  return std::ranges::count(places_, job, &command::Place::job) > 0 ||
         std::ranges::count(gangs_, job, &command::PlaceGang::job) > 0;
}

std::optional<KeptPeer> PassAtWork::reserve(const QueuePlace& place,
                                            const std::optional<KeptPeer>& before) {
  const JobRecord& record = *state_->find_job(place.job);
  const JobDescription& job = *record.description;
  if (!reservations_.empty()) return std::nullopt;
  Wish& wish = wish_of(record);
  const Claimant claimant = state_->peers_with_rules().empty() ? Claimant{} : claimant_of(record);
  if (wish.never_alone_for == claimant) return std::nullopt;

  KeptPeer kept = before && before->job == place ? *before : KeptPeer{place, {}, {}};
  if (kept.peers.empty() || has_assigned(record.id)) kept.start_waiting(now_);
  const std::vector<Opening> openings =
      find_openings(*state_, now_, *this, record, wish.asked, kept);
  kept.examined_at = now_;
  kept.free_by = Instant{};
  std::vector<PeerId> candidates;
  for (const auto& [number, free_by] : openings) {
    Room& room = search_.rooms()[number];
    // Services, sessions and programs outside gpl may never release what they use.
    search_.count_check();
    if (!judge(wish.asked, with_lasting_holds(*state_, room, now_), now_).fits()) continue;
    candidates.push_back(room.peer());
    kept.free_by = kept.free_by && free_by ? std::max(kept.free_by, free_by) : std::nullopt;
    if (candidates.size() < least_peers(job.shape)) continue;
    const std::vector<PeerId> group = pick_connected(*state_, candidates, least_peers(job.shape));
    if (group.size() < least_peers(job.shape)) continue;
    if (std::set<PeerId> peers(group.begin(), group.end()); peers != kept.peers) {
      has_moved_reservation_ = !kept.peers.empty();
      kept.peers = std::move(peers);
      kept.chosen_at = now_;
    }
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
  if (candidates.empty() && fits_lifetimes && record.refused_by.empty() && record.builds->empty() &&
      fixed_port_of(job) == 0 && !*job.requirement.is_exclusive && job.services->empty())
    wish.never_alone_for = claimant;
  return std::nullopt;
}

}  // namespace gpl
