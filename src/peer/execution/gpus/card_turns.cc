#include "peer/execution/gpus/card_turns.h"

#include <sys/stat.h>

#include <algorithm>
#include <filesystem>
#include <system_error>
#include <utility>

#include "gpl/attempt/device_ledger.h"
#include "gpl/core/environment_builds.h"
#include "gpl/core/fair_share.h"
#include "gpl/core/path_checks.h"
#include "gpl/core/scheduler.h"
#include "gpl/core/suitable_devices.h"
#include "gpl/core/text.h"

namespace gpl::peer {
namespace {

constexpr std::size_t max_scanned_jobs = 4096;
constexpr std::size_t max_card_waiters = 64;
/// Covers the scheduler's reaction, and lets short jobs share the cost of a handover.
constexpr Duration card_turn_length = seconds(10);
/// The keeper locks a card only once the job's files are ready.
constexpr Duration max_staging_turn = seconds(600);
/// Limits the idle time that a job causes if the scheduler does not start it after all.
constexpr Duration pause_after_unused_turn = seconds(300);

/// Any of the cards that suit the job may be the first to become free.
void add_card_waiter(const JobRecord& job, const PeerView& view, Instant now, CardDemand& demand) {
  const Requirement asked = asked_in_cluster(job.description->requirement);
  for (const DeviceChoice& choice : suitable_devices(asked, view, now))
    demand.waiters.try_emplace(device_id(choice.kind, choice.index),
                               CardDemand::Waiter{job.id, choice.slice});
}

Result<posix::Fd> claim_card_turn(const Accelerator& card, const CardDemand::Waiter& waiter,
                                  const std::string& keeper) {
  std::error_code failure;
  const std::string real_path = std::filesystem::canonical(keeper, failure);
  if (failure) return Error{Code::io, failure.message()};
  const Result<attempt::DeviceLedger> ledger = attempt::DeviceLedger::open();
  if (!ledger.ok()) return ledger.error();
  return ledger.value().claim_turn(card, waiter.slice, "waiting " + name_of_job(waiter.job),
                                   real_path);
}

bool is_held_by_others(const ForeignHolds& held, const std::string& device,
                       const std::string& slice) {
  const auto holds = held.find(device);
  return holds != held.end() && std::ranges::any_of(holds->second, [&](const DeviceHold& hold) {
           return hold.slice.empty() || hold.slice == slice;
         });
}

}  // namespace

CardDemand find_card_demand(const ClusterState& state, PeerId peer, Instant now) {
  CardDemand demand;
  const PeerRecord* record = state.find_peer(peer);
  if (record == nullptr) return demand;
  for (const AttemptId id : state.placed_on(peer))
    for (const PlacedTasks& placed = *state.find_placed(id);
         const DeviceClaim& claim : placed.allocation.devices) {
      auto& staging = demand.assigned[device_id(claim.device.kind, claim.device.index)];
      if (!placed.begun) staging.insert(id);
    }
  if (state.queues().empty()) return demand;
  PeerView view = state.view_of(peer);
  for (Accelerator& card : view.accelerators) card.foreign_holds->clear();
  const Requirement* previous = nullptr;
  std::size_t checked = 0;
  for (const JobId id : queue_order(state, now, max_scanned_jobs)) {
    const JobRecord& job = *state.find_job(id);
    const Requirement& asked = job.description->requirement;
    if (asked.gpus == 0 || (previous != nullptr && *previous == asked) ||
        awaits_builds(state, job) || lacks_paths(record->offer, job) ||
        !format_quota_wait(state, job).empty())
      continue;
    previous = &asked;
    add_card_waiter(job, view, now, demand);
    if (++checked == max_card_waiters) break;
  }
  return demand;
}

void CardTurns::update(const std::vector<Accelerator>& cards, const CardDemand& demand,
                       const ForeignHolds& held, const std::string& keeper, Moment now) {
  for (auto at = turns_.begin(); at != turns_.end();) {
    auto& [device, turn] = *at;
    (void)::futimens(turn.claim.get(), nullptr);
    if (!turn.free_at && !is_held_by_others(held, device, turn.slice)) turn.free_at = now;
    const auto assigned = demand.assigned.find(device);
    const bool is_assigned = assigned != demand.assigned.end();
    if (is_assigned && turn.free_at && !turn.first_assigned) turn.first_assigned = assigned->second;
    const bool is_staging = is_assigned && turn.first_assigned &&
                            std::ranges::any_of(*turn.first_assigned, [&](AttemptId id) {
                              return assigned->second.contains(id);
                            });
    const bool is_over =
        turn.free_at && now >= *turn.free_at + (is_staging ? max_staging_turn : card_turn_length);
    if (is_over && (is_staging || !turn.first_assigned))
      paused_until_[device] = now + pause_after_unused_turn;
    const bool is_needed = is_assigned || demand.waiters.contains(device);
    at = is_over || !is_needed ? turns_.erase(at) : std::next(at);
  }
  std::erase_if(paused_until_, [&](const auto& each) { return now >= each.second; });
  for (const Accelerator& card : cards) {
    const auto waiter = demand.waiters.find(card.id);
    if (waiter == demand.waiters.end() || turns_.contains(card.id) ||
        paused_until_.contains(card.id) || !is_held_by_others(held, card.id, waiter->second.slice))
      continue;
    // After a failure, such as another cluster's claim, the next poll tries again.
    if (Result<posix::Fd> claim = claim_card_turn(card, waiter->second, keeper); claim.ok())
      turns_.emplace(card.id, Turn{std::move(claim).value(), waiter->second.slice});
  }
}

}  // namespace gpl::peer
