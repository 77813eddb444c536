#include "peer/execution/gpus/card_users.h"

#include <algorithm>
#include <array>
#include <climits>
#include <cstdlib>
#include <limits>
#include <optional>
#include <utility>

#include "gpl/attempt/device_ledger.h"
#include "gpl/core/device_visibility.h"
#include "gpl/posix/process_info.h"

namespace gpl::peer {
namespace {

constexpr int max_process_ancestors = 64;
/// Each published hold costs two log entries. The keeper waits for shorter ones to end.
constexpr Duration min_published_hold = seconds(2);
/// Holds that keep changing are published at this rate.
constexpr Duration hold_refresh_interval = seconds(30);

const std::string& reservation_name(const Accelerator& card) {
  return card.uuid.empty() ? card.id : card.uuid;
}

bool is_valid_pid(std::int64_t number) {
  return number > 1 && number <= std::numeric_limits<pid_t>::max();
}

/// Every job is below a guard. A PID that cannot be traced to the root of
/// the process tree may be one of another PID namespace.
bool is_foreign_process(std::int64_t number) {
  if (!is_valid_pid(number)) return false;
  auto pid = static_cast<pid_t>(number);
  for (int depth = 0; depth < max_process_ancestors; ++depth) {
    const std::optional<posix::ProcessStatus> process = posix::process_status(pid);
    // The MPS server holds memory on behalf of its clients.
    if (!process || process->name == "gpl-guard" || process->name == "gpl-keeper" ||
        process->name == "nvidia-cuda-mps")
      return false;
    if (process->parent <= 1) return true;
    pid = process->parent;
  }
  return false;
}

/// Merges the holds of one card or slice, which bounds the size of the offer.
void add_foreign_hold(DeviceHold hold, std::vector<DeviceHold>& holds) {
  constexpr std::uint64_t max_share_bytes = std::uint64_t{1} << 56U;
  const auto same = std::ranges::find(holds, hold.slice, &DeviceHold::slice);
  if (same == holds.end()) return holds.push_back(std::move(hold));
  if (!same->holder.ends_with(" and others")) same->holder += " and others";
  if (same->shared_memory_bytes && hold.shared_memory_bytes)
    same->shared_memory_bytes =
        std::min(*same->shared_memory_bytes + *hold.shared_memory_bytes, max_share_bytes);
  else
    same->shared_memory_bytes.reset();
}

}  // namespace

ReservedCards::ReservedCards(const std::vector<Accelerator>& cards) {
  if (cards.empty()) return;
  // Without a ledger, no GPU job can start.
  const Result<attempt::DeviceLedger> ledger = attempt::DeviceLedger::open();
  if (!ledger.ok()) return;
  for (const DeviceHold& hold : ledger.value().holds(cards))
    for (const Accelerator& card : cards)
      if (card.kind == hold.kind && card.index == hold.index) names_.insert(reservation_name(card));
}

bool ReservedCards::contains(const Accelerator& card) const {
  return names_.contains(reservation_name(card));
}

ForeignHolds find_foreign_holds(const std::vector<Accelerator>& cards,
                                const std::string& state_directory) {
  ForeignHolds found;
  std::array<char, PATH_MAX> keeper{};
  const Result<attempt::DeviceLedger> ledger = attempt::DeviceLedger::open();
  if (!ledger.ok() || ::realpath(state_directory.c_str(), keeper.data()) == nullptr) return found;
  for (DeviceHold& hold : ledger.value().holds(cards, keeper.data())) {
    const DeviceChoice choice{hold.kind, hold.index, hold.slice};
    const Accelerator* card = find_device(cards, choice);
    if (card == nullptr || (!hold.slice.empty() && find_slice(*card, choice) == nullptr)) continue;
    // The other cluster's next job may take the card, so a time limit promises nothing.
    hold.ends_by.reset();
    add_foreign_hold(std::move(hold), found[card->id]);
  }
  return found;
}

ForeignHolds ForeignHoldFilter::start(const ForeignHolds& found, Moment now) {
  for (const auto& [device, holds] : found) cards_[device] = Card{now, now};
  return update(found, now);
}

ForeignHolds ForeignHoldFilter::update(const ForeignHolds& found, Moment now) {
  std::erase_if(cards_, [&](const auto& each) { return !found.contains(each.first); });
  ForeignHolds published;
  for (const auto& [device, holds] : found) {
    Card& card = cards_.try_emplace(device, Card{now + min_published_hold, now}).first->second;
    if (std::exchange(card.seen, holds) != holds) card.changed_at = now;
    if (now >= std::min(card.due_at, card.changed_at + min_published_hold)) {
      card.published = holds;
      card.due_at = now + hold_refresh_interval;
    }
    if (!card.published.empty()) published[device] = card.published;
  }
  return published;
}

std::uint64_t foreign_gpu_bytes(const std::vector<probe::GpuProcess>& processes) {
  std::uint64_t sum = 0;
  for (const probe::GpuProcess& process : processes)
    if (is_foreign_process(process.pid))
      sum += std::min(process.memory_bytes, std::numeric_limits<std::uint64_t>::max() - sum);
  return sum;
}

bool can_attribute(const std::vector<probe::GpuProcess>& processes) {
  return std::ranges::any_of(processes, [](const probe::GpuProcess& process) {
    return process.memory_bytes > 0 && is_valid_pid(process.pid) &&
           posix::process_status(static_cast<pid_t>(process.pid)).has_value();
  });
}

}  // namespace gpl::peer
