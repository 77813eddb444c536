#include "peer/execution/gpus/card_turns.h"

#include <algorithm>
#include <filesystem>
#include <system_error>
#include <utility>

#include "gpl/attempt/device_ledger.h"
#include "gpl/core/environment_builds.h"
#include "gpl/core/fair_share.h"
#include "gpl/core/path_checks.h"
#include "gpl/core/scheduler.h"
#include "gpl/core/text.h"

namespace gpl::peer {
namespace {

constexpr std::size_t max_card_waiters = 256;
/// Covers the scheduler's reaction, and lets short jobs share the cost of a handover.
constexpr Duration card_turn_length = seconds(10);
/// Limits the idle time that a job causes if the scheduler does not start it after all.
constexpr Duration pause_after_unused_turn = seconds(300);

/// Any of the cards that suit the job may be the first to become free.
void add_card_waiter(const JobRecord& job, PeerView view, Instant now, CardWaiters& waiters) {
  const Requirement asked = asked_in_cluster(job.description->requirement);
  for (Fit fit = judge(asked, view, now); fit.placement && !fit.placement->devices.empty();
       fit = judge(asked, view, now))
    for (const DeviceChoice& choice : fit.placement->devices) {
      waiters.try_emplace(device_id(choice.kind, choice.index), CardWaiter{job.id, choice.slice});
      DeviceHold& hold = view.holds.emplace_back();
      hold.kind = choice.kind;
      hold.index = choice.index;
    }
}

Result<posix::Fd> claim_card_turn(const Accelerator& card, const CardWaiter& waiter,
                                  const std::string& keeper) {
  std::error_code failure;
  const std::string real_path = std::filesystem::canonical(keeper, failure);
  if (failure) return Error{Code::io, failure.message()};
  const Result<attempt::DeviceLedger> ledger = attempt::DeviceLedger::open();
  if (!ledger.ok()) return ledger.error();
  return ledger.value().claim_turn(card, waiter.slice, "waiting " + name_of_job(waiter.job),
                                   real_path);
}

}  // namespace

CardWaiters find_card_waiters(const ClusterState& state, PeerId peer, Instant now) {
  CardWaiters waiters;
  const PeerRecord* record = state.find_peer(peer);
  if (record == nullptr || state.queues().empty()) return waiters;
  PeerView view = state.view_of(peer);
  for (Accelerator& card : view.accelerators) card.foreign_holds->clear();
  for (const JobId id : queue_order(state, now, max_card_waiters)) {
    const JobRecord& job = *state.find_job(id);
    if (job.description->requirement.gpus > 0 && !awaits_builds(state, job) &&
        !lacks_paths(record->offer, job) && format_quota_wait(state, job).empty())
      add_card_waiter(job, view, now, waiters);
    if (waiters.size() == view.accelerators.size()) break;
  }
  return waiters;
}

void CardTurns::update(const std::vector<Accelerator>& cards, const Demand& demand,
                       const ForeignHolds& held, const std::string& keeper, Moment now) {
  for (auto at = turns_.begin(); at != turns_.end();) {
    auto& [device, turn] = *at;
    const bool is_assigned = demand.assigned.contains(device);
    if (!turn.ends_at && !held.contains(device)) turn.ends_at = now + card_turn_length;
    turn.is_used = turn.is_used || is_assigned;
    const bool is_over = turn.ends_at && now >= *turn.ends_at;
    if (is_over && !turn.is_used) paused_until_[device] = now + pause_after_unused_turn;
    const bool is_needed = is_assigned || demand.waiters.contains(device);
    at = is_over || !is_needed ? turns_.erase(at) : std::next(at);
  }
  std::erase_if(paused_until_, [&](const auto& each) { return now >= each.second; });
  for (const Accelerator& card : cards) {
    const auto waiter = demand.waiters.find(card.id);
    if (waiter == demand.waiters.end() || !held.contains(card.id) || turns_.contains(card.id) ||
        paused_until_.contains(card.id))
      continue;
    // After a failure, such as another cluster's claim, the next poll tries again.
    if (Result<posix::Fd> claim = claim_card_turn(card, waiter->second, keeper); claim.ok())
      turns_.emplace(card.id, Turn{std::move(claim).value()});
  }
}

}  // namespace gpl::peer
