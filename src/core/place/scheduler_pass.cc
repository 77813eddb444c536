#include "core/place/scheduler_pass.h"

#include <algorithm>
#include <cassert>
#include <limits>
#include <string>
#include <tuple>
#include <utility>

#include "core/place/card_choice.h"
#include "core/place/steering.h"
#include "core/state/state_change.h"
#include "gpl/core/fair_share.h"
#include "gpl/core/fit.h"
#include "gpl/core/scheduler.h"
#include "gpl/core/service.h"
#include "gpl/core/text.h"
#include "gpl/core/upgrade.h"

namespace gpl {
namespace {

bool is_held(const PeerView& view, const Accelerator& device) {
  return std::any_of(view.holds.begin(), view.holds.end(), [&](const DeviceHold& hold) {
    return hold.kind == device.kind && hold.index == device.index;
  });
}

bool is_claimed(const Allocation& allocation, const Accelerator& device) {
  return std::any_of(
      allocation.devices.begin(), allocation.devices.end(), [&](const DeviceClaim& claim) {
        return claim.device.kind == device.kind && claim.device.index == device.index;
      });
}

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

/// What an update has borrowed on this peer and does not use. A rollback needs it.
/// Empty if the update has no replica there, because it may need the loan to start one again.
Allocation unused_loan(const ClusterState& state, const JobRecord& lender, const JobRecord& update,
                       PeerId peer) {
  Allocation loan;
  for (const ReplicaReservation& lent : lender.service_state().reservations) {
    if (lent.lent_to != update.id || lent.placing.peer != peer) continue;
    const Allocation& part = lent.placing.allocation;
    loan.cpus += part.cpus;
    loan.memory_bytes += part.host_bytes();
    loan.devices.insert(loan.devices.end(), part.devices.begin(), part.devices.end());
  }
  bool has_replica = false;
  const auto subtract = [&](const Allocation& used) {
    has_replica = true;
    loan.cpus -= std::min(loan.cpus, used.cpus);
    loan.memory_bytes -= std::min(loan.memory_bytes, used.host_bytes());
    for (const DeviceClaim& claim : used.devices)
      if (const auto same = std::ranges::find(loan.devices, claim); same != loan.devices.end())
        loan.devices.erase(same);
  };
  for (const ReplicaReservation& reserved : update.service_state().reservations)
    if (reserved.placing.peer == peer) subtract(reserved.placing.allocation);
  for (const AttemptId id : state.placed_of(update.id))
    if (const PlacedTasks& placed = *state.find_placed(id); placed.peer == peer)
      subtract(placed.allocation);
  return has_replica ? loan : Allocation{};
}

Drawbacks drawbacks_in(const PeerView& view, const Requirement& asked,
                       const Allocation& allocation) {
  const auto failures_at = [&](std::string_view device) {
    const AvoidedPlace* place = find_avoided(asked, view, device);
    return place != nullptr ? place->failures : 0;
  };
  Drawbacks drawbacks{failures_at("")};
  if (allocation.devices.empty()) return drawbacks;
  for (const Accelerator& device : view.accelerators) {
    if (device.kind == AcceleratorKind::cuda && *device.outage == DeviceOutage::faulty)
      drawbacks.has_lost_card = true;
    if (!is_claimed(allocation, device)) continue;
    drawbacks.card_failures += failures_at(device.id);
    drawbacks.is_busy = drawbacks.is_busy || is_busy(device);
    drawbacks.outside_eighths = std::max(drawbacks.outside_eighths, outside_eighths(device));
  }
  return drawbacks;
}

}  // namespace

PeerView with_services_only(const ClusterState& state, Room& room, bool keeps_actors) {
  PeerView view = emptied(room.view());
  if (state.services().empty() && !keeps_actors) return view;
  for (const AttemptId id : state.placed_on(room.peer())) {
    const PlacedTasks& placed = *state.find_placed(id);
    const JobRecord* job = state.find_job(placed.job);
    if ((is_active_service(job) || (keeps_actors && is_actor(job->description->spec))) &&
        !is_leaving(placed))
      hold(view, placed.job, placed.allocation);
  }
  // A job that reserved the peer to wait for a loan could keep that update from finishing.
  for (const auto& [name, id] : state.services()) {
    const JobRecord* update = state.find_job(id);
    const JobRecord* lender = state.find_job(update->service_state().replaces);
    if (is_active_service(update) && is_active_service(lender))
      hold(view, lender->id, unused_loan(state, *lender, *update, room.peer()));
  }
  return view;
}

const PeerView& Room::view() {
  if (!view_) view_ = state_->view_of(peer_);
  return *view_;
}

void Room::take(JobId job, const Allocation& allocation) {
  if (!view_) view_ = state_->view_of(peer_);
  hold(*view_, job, allocation);
  free_cpus_ -= allocation.cpus;
  ++changes_;
  if (const JobRecord* record = state_->find_job(job); record && is_service(*record->description))
    taken_ports_.insert(fixed_port_of(*record->description));
}

bool Room::uses_port(std::uint16_t port) const {
  return taken_ports_.contains(port) ||
         std::ranges::any_of(state_->placed_on(peer_), [&](AttemptId id) {
           return fixed_port_of(*state_->find_job(state_->find_placed(id)->job)->description) ==
                  port;
         });
}

std::vector<Room> open_rooms(const ClusterState& state, const std::set<PeerId>& away) {
  std::vector<Room> rooms;
  for (const PeerId id : state.peers()) {
    const PeerRecord& peer = *state.find_peer(id);
    if (!peer.down_at && peer.offer.closed.empty() && !away.contains(id))
      rooms.emplace_back(state, id);
  }
  std::set<std::pair<JobId, PeerId>> loans;
  for (const auto& [name, job] : state.services())
    for (const ReplicaReservation& reserved : state.find_job(job)->service_state().reservations) {
      const auto room = std::ranges::find(rooms, reserved.placing.peer, &Room::peer);
      if (room == rooms.end()) continue;
      const JobRecord* update = state.find_job(reserved.lent_to);
      if (!is_active_service(update))
        room->take(job, reserved.placing.allocation);
      else if (loans.emplace(job, room->peer()).second)
        room->take(job, unused_loan(state, *state.find_job(job), *update, room->peer()));
    }
  return rooms;
}

bool has_free_cpu(const std::vector<Room>& rooms) {
  return std::any_of(rooms.begin(), rooms.end(),
                     [](const Room& room) { return room.free_cpus() > 0; });
}

void hold(PeerView& view, JobId job, const Allocation& allocation) {
  view.cpus_held += allocation.cpus;
  view.memory_held_bytes += allocation.host_bytes();
  for (const DeviceClaim& claim : allocation.devices) {
    DeviceHold hold;
    hold.kind = claim.device.kind;
    hold.index = claim.device.index;
    hold.slice = claim.device.slice;
    hold.shared_memory_bytes = claim.shared_memory_bytes;
    hold.holder = name_of_job(job);
    view.holds.push_back(std::move(hold));
  }
}

void let_go(PeerView& view, const Allocation& allocation) {
  view.cpus_held -= allocation.cpus;
  view.memory_held_bytes -= allocation.host_bytes();
  view.holds.resize(view.holds.size() - allocation.devices.size());
}

void release_in_view(PeerView& view, const Allocation& allocation) {
  view.cpus_held -= allocation.cpus;
  view.memory_held_bytes -= allocation.host_bytes();
  for (const DeviceClaim& claim : allocation.devices) {
    const auto held = std::ranges::find_if(view.holds, [&](const DeviceHold& hold) {
      return DeviceChoice{hold.kind, hold.index, hold.slice} == claim.device &&
             hold.shared_memory_bytes == claim.shared_memory_bytes;
    });
    if (held != view.holds.end()) view.holds.erase(held);
    for (Accelerator& device : view.accelerators)
      if (device.kind == claim.device.kind && device.index == claim.device.index)
        device.memory_used_bytes.reset();
  }
}

bool lacks_free_gpus(const Requirement& asked, const PeerView& view) {
  int missing = asked.gpus;
  for (const Accelerator& device : view.accelerators) {
    if (missing == 0 || !device.partitions.empty()) return false;
    const auto takes_it_all = [&](const DeviceHold& hold) {
      return hold.kind == device.kind && hold.index == device.index && hold.slice.empty() &&
             !hold.shared_memory_bytes;
    };
    if (std::ranges::none_of(view.holds, takes_it_all)) --missing;
  }
  return missing > 0 && !view.holds.empty();
}

Rank rank_of(const Room& room, const PeerView& view, const Allocation& allocation) {
  std::uint64_t device_memory = 0;
  ComputeCapability capability;
  std::size_t usable = 0;
  std::size_t left = 0;
  for (const Accelerator& device : view.accelerators) {
    const bool claimed = is_claimed(allocation, device);
    if (claimed) {
      device_memory = std::max(device_memory, device.memory_bytes.value_or(0));
      capability = std::max(capability, device.compute_capability.value_or(ComputeCapability{}));
    }
    if (!device.usable || *device.drained) continue;
    ++usable;
    if (!claimed && !is_held(view, device)) ++left;
  }
  const std::uint64_t held = view.memory_held_bytes + allocation.host_bytes();
  const std::uint64_t memory_left = view.host.memory_bytes - std::min(view.host.memory_bytes, held);
  return {device_memory,
          capability,
          allocation.devices.empty() && usable > 0,
          room.free_cpus() - allocation.cpus,
          memory_left,
          left,
          room.peer()};
}

PeerView emptied(PeerView view) {
  for (Accelerator& device : view.accelerators) {
    if (is_held(view, device)) device.memory_used_bytes.reset();
  }
  view.holds.clear();
  view.loads.clear();
  view.cpus_held = 0;
  view.memory_held_bytes = 0;
  return view;
}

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

Fit Search::judge_in(const Requirement& asked, Room& room) {
  ++checks_;
  return judge(asked, room.view(), now_);
}

bool Search::fits_in_the_end(const ClusterState& state, const Requirement& asked, Room& room) {
  ++checks_;
  return judge(asked, with_services_only(state, room, true), now_).fits();
}

bool Search::finds_busy_gpu(const ClusterState& state) const {
  for (const Room& room : rooms_)
    for (const Accelerator& device : state.find_peer(room.peer())->offer.accelerators)
      if (*device.when_busy == BusyGpus::automatic && is_busy(device)) return true;
  return false;
}

Wish& Search::wish_for(const Requirement& requirement) {
  std::vector<Wish>& alike = wishes_[digest_of(requirement)];
  for (Wish& wish : alike) {
    if (wish.requirement == requirement) return wish;
  }
  Wish wish;
  wish.requirement = requirement;
  wish.asked = asked_in_cluster(requirement);
  wish.seen.resize(rooms_.size());
  alike.push_back(std::move(wish));
  return alike.back();
}

void Search::look(Wish& wish, std::size_t number) {
  Room& room = rooms_[number];
  Wish::Seen& seen = wish.seen[number];
  if (seen.changes == room.changes()) return;
  seen = {};
  seen.changes = room.changes();
  // What `judge` would say too.
  if (*wish.asked.cpus > room.free_cpus() || lacks_free_gpus(wish.asked, room.view())) return;
  const Fit fit = judge_in(wish.asked, room);
  seen.could_fit = fit.fits() || fit.will_fit();
  if (!fit.fits()) return;
  seen.allocation = allocation_of(wish.asked, *fit.placement, room.view());
  seen.rank = rank_of(room, room.view(), *seen.allocation);
  seen.drawbacks = drawbacks_in(room.view(), wish.asked, *seen.allocation);
  seen.lacking_bytes = lacking_bytes(room.view(), wish.asked);
}

std::optional<std::size_t> Search::best(Wish& wish, PeerId home,
                                        const std::function<bool(std::size_t)>& lets,
                                        bool is_gang) {
  std::vector<std::size_t> fitting;
  if (!wish.fits_nowhere) {
    for (std::size_t room = 0; room < rooms_.size(); ++room) {
      look(wish, room);
      if (wish.seen[room].allocation) fitting.push_back(room);
    }
  }
  wish.fits_nowhere = fitting.empty();  // rooms only become smaller
  const auto order = [&](std::size_t room) {
    const auto& [memory, capability, unwanted, cpus, memory_left, devices, peer] =
        wish.seen[room].rank;
    const std::uint64_t lacking = peer == home ? 0 : wish.seen[room].lacking_bytes;
    Drawbacks drawbacks = wish.seen[room].drawbacks;
    if (!is_gang && wish.asked.gpus < 2) drawbacks.has_lost_card = false;
    return std::tuple(drawbacks, memory, capability, unwanted, lacking, cpus, peer != home,
                      memory_left, devices, peer);
  };
  std::sort(fitting.begin(), fitting.end(),
            [&](std::size_t a, std::size_t b) { return order(a) < order(b); });
  const auto found = std::find_if(fitting.begin(), fitting.end(), lets);
  if (found == fitting.end()) return std::nullopt;
  return *found;
}

bool is_placed_by_task(const JobShape& shape) {
  return std::holds_alternative<Single>(shape) || std::holds_alternative<Array>(shape);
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
                      is_gang(*job.description) ? 1 : state_->placings_left(job.id)};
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
  if (!ledger_.allows(job, demand_of(*job.description))) {
    if (ledger_.may_earmark(job) && !is_impossible(place_of(job))) ledger_.earmark(job);
    return Look::capped;
  }
  const Steering steering(*state_, job, now_);
  come_back(steering.changes_at());
  Wish& wish = wish_of(job, steering.places_for(Steering::Task::regular));
  if (const auto* gang = std::get_if<Gang>(&job.description->shape)) {
    const Look look = look_at_gang(job, *gang, wish);
    if (look == Look::placed) remaining.assignments = 0;
    return look;
  }
  if (wish.fits_nowhere)
    return place_on_trial(job, steering, remaining) ? Look::placed : Look::stuck;
  if (counts_checks && !may_look()) return Look::out_of_checks;
  ++looked_;
  const auto room = find_room(wish, job);
  if (!room && place_on_trial(job, steering, remaining)) return Look::placed;
  if (!room) return job.refused_by.empty() ? Look::stuck : Look::refused;
  if (remaining.batch == 0) remaining.batch = batch_of(job, wish);
  const Allocation& allocation = *wish.seen[*room].allocation;
  places_.push_back(
      {job.id, {remaining.take_batch(), take(job.id, *room, allocation), allocation}, now_});
  return Look::placed;
}

Wish& PassAtWork::wish_of(const JobRecord& job) {
  return wish_of(job, Steering(*state_, job, now_).places_for(Steering::Task::regular));
}

Wish& PassAtWork::wish_of(const JobRecord& job, std::vector<AvoidedPlace> places) {
  return steered_wish(*state_, search_, job.description->requirement, std::move(places),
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
  const Allocation& allocation = *wish.seen[*room].allocation;
  places_.push_back({job.id, {task, take(job.id, *room, allocation), allocation}, now_});
  return true;
}

/// With those that have refused it for good only for want of others.
PassAtWork::Look PassAtWork::look_at_gang(const JobRecord& job, const Gang& gang, Wish& wish) {
  ++looked_;
  std::vector<std::size_t> rooms;
  const bool for_good = has_enough_others(job, wish);
  const auto collect = [&](std::size_t room) {
    if (!refuses(job, room, for_good) && lets(wish, room, job)) rooms.push_back(room);
    return rooms.size() == gang.nodes + gang.more_nodes;
  };
  search_.best(wish, job.submitter.peer, collect, true);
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
  }
  return Look::placed;
}

bool PassAtWork::refuses(const JobRecord& job, std::size_t room, bool for_good) const {
  const PeerId peer = search_.rooms()[room].peer();
  if (!keeper_supports(state_->find_peer(peer)->offer, *job.description)) return true;
  if (*state_->find_peer(peer)->offer.ephemeral && !job.may_run_on_ephemeral()) return true;
  if (!has_time_for(state_->find_peer(peer)->offer, job.description->spec.time_limit, now_))
    return true;
  if (const std::uint16_t port = fixed_port_of(*job.description);
      port != 0 && search_.rooms()[room].uses_port(port))
    return true;
  return std::any_of(job.refused_by.begin(), job.refused_by.end(), [&](const RefusedBy& each) {
    return each.peer == peer && (each.until ? !is_due(*each.until, now_) : for_good);
  });
}

/// Of those that have not refused it: now, or once they are free.
bool PassAtWork::has_enough_others(const JobRecord& job, const Wish& wish) {
  std::uint32_t missing = job.refused_by.empty() ? 0 : least_peers(job.description->shape);
  for (std::size_t room = 0; missing > 0 && room < search_.rooms().size(); ++room) {
    const Fit fit = search_.judge_in(wish.asked, search_.rooms()[room]);
    if (!refuses(job, room, true) && (fit.fits() || fit.will_fit())) --missing;
  }
  return missing == 0;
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
    return search_.best(wish, job.submitter.peer, [&](std::size_t number) {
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
    room = search_.best(wish, job.submitter.peer, [&](std::size_t number) {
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
  if (reservation == nullptr) return true;
  if (reservation->lets_end_before(job.description->spec.time_limit, now_)) return true;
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
  if (reservation == nullptr) return true;
  search_.count_check();
  return reservation->lets_beside(job.id, allocation, now_);
}

PeerId PassAtWork::take(JobId job, std::size_t number, const Allocation& allocation) {
  Room& room = search_.rooms()[number];
  room.take(job, allocation);
  ledger_.add(*state_->find_job(job), allocation);
  if (Reservation* reservation = reservation_of(room.peer())) reservation->note(job, allocation);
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
  for (const auto& [order, free_by] : starts) {
    Room& room = search_.rooms()[std::get<4>(order)];
    // Services, and programs outside gpl, may never release what they use.
    search_.count_check();
    if (!judge(wish.asked, with_services_only(*state_, room), now_).fits()) continue;
    kept.peers.insert(room.peer());
    kept.free_by = kept.free_by && free_by ? std::max(kept.free_by, free_by) : std::nullopt;
    if (kept.peers.size() < least_peers(job.shape)) continue;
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
  wish.never_alone = kept.peers.empty() && fits_lifetimes && record.refused_by.empty() &&
                     fixed_port_of(job) == 0 && job.services->empty() &&
                     format_keeper_wait(*state_, job).empty();
  return std::nullopt;
}

}  // namespace gpl
