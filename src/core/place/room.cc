#include "core/place/room.h"

#include <algorithm>
#include <utility>

#include "core/state/state_change.h"
#include "gpl/core/claimant.h"
#include "gpl/core/environment_builds.h"
#include "gpl/core/gpu_idle.h"
#include "gpl/core/service.h"
#include "gpl/core/session_edits.h"
#include "gpl/core/text.h"

namespace gpl {
namespace {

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

}  // namespace

bool is_held(const PeerView& view, const Accelerator& device) {
  return std::any_of(view.holds.begin(), view.holds.end(), [&](const DeviceHold& hold) {
    return hold.kind == device.kind && hold.index == device.index;
  });
}

bool is_unlimited_session(const ClusterState& state, const PlacedTasks& placed) {
  const JobDescription& session = *state.find_job(placed.job)->description;
  return is_dev_session(session.spec) && !session.spec.time_limit && !*session.preemptible &&
         !is_past_idle_limit(state, placed);
}

PeerView with_services_only(const ClusterState& state, Room& room, bool keeps_waiting_jobs) {
  PeerView view = emptied(room.view());
  for (const AttemptId id : state.placed_on(room.peer())) {
    const PlacedTasks& placed = *state.find_placed(id);
    const JobRecord* job = state.find_job(placed.job);
    if ((is_active_service(job) || is_unlimited_session(state, placed) ||
         (keeps_waiting_jobs &&
          (is_actor(job->description->spec) || state.waits_for_gpu_job(placed.job)))) &&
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

bool Room::bars(const JobRecord& job, Instant now) const {
  return !rules_->empty() && (job.description->requirement.gpus == 0 || !has_card_rule(*rules_)) &&
         find_barring_rule(*rules_, "", claimant_of(job), now) != nullptr;
}

bool Room::refuses(const JobRecord& job, Instant now, bool counts_permanent) const {
  if (bars(job, now) || running_build(*state_, job, peer()) != nullptr) return true;
  const PeerOffer& offer = state_->find_peer(peer_)->offer;
  if (*offer.ephemeral && !job.may_run_on_ephemeral()) return true;
  if (!has_time_for(offer, job.description->spec.time_limit, now)) return true;
  if (const std::uint16_t port = fixed_port_of(*job.description); port != 0 && uses_port(port))
    return true;
  return std::ranges::any_of(job.refused_by, [&](const RefusedBy& each) {
    return each.peer == peer_ && (each.until ? !is_due(*each.until, now) : counts_permanent);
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

PeerView emptied(PeerView view) {
  for (Accelerator& device : view.accelerators) {
    if (is_held(view, device)) device.memory_used_bytes.reset();
    device.foreign_holds->clear();
  }
  view.holds.clear();
  view.loads.clear();
  view.cpus_held = 0;
  view.memory_held_bytes = 0;
  return view;
}

}  // namespace gpl
