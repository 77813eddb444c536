#include "core/place/fragmentation.h"

#include <algorithm>
#include <optional>
#include <string>

#include "core/place/device_fit.h"

namespace gpl {
namespace {

std::uint64_t bytes_after(std::uint64_t bytes, std::uint64_t taken) {
  return bytes - std::min(bytes, taken);
}

std::int64_t thousandths_of(std::uint64_t part, std::uint64_t whole) {
  constexpr std::uint64_t all = FreeCapacity::whole_gpu;
  return static_cast<std::int64_t>(whole < all ? all : std::min(part / (whole / all), all));
}

}  // namespace

void RecentRequests::add(const Requirement& requirement) {
  if (requirement.gpus <= 0) return;
  jobs_.push_back({requirement.gpus, std::max(requirement.cpus.value_or(1), 1),
                   requirement.memory_bytes.value_or(0), min_gpu_memory(requirement),
                   requirement.gpu_share});
  ++counts_[jobs_.back()];
  if (jobs_.size() <= max_jobs) return;
  if (--counts_[jobs_.front()] == 0) counts_.erase(jobs_.front());
  jobs_.pop_front();
}

FreeCapacity::FreeCapacity(const PeerView& view, const Allocation& allocation)
    : cpus_(std::int64_t{view.host.cpus} - view.cpus_held - allocation.cpus),
      memory_bytes_(bytes_after(bytes_after(view.host.memory_bytes, view.memory_held_bytes),
                                allocation.host_bytes())) {
  cards_.reserve(view.accelerators.size());
  for (const Accelerator& device : view.accelerators) {
    if (!device.usable || *device.drained) continue;
    ++offered_;
    if (device.partitions.empty()) add_card(view, allocation, device, nullptr);
    for (const Partition& slice : device.partitions) add_card(view, allocation, device, &slice);
  }
}

void FreeCapacity::add_card(const PeerView& view, const Allocation& allocation,
                            const Accelerator& device, const Partition* slice) {
  Card card;
  card.free_bytes = card.memory_bytes = memory_of(view.host, device, slice).value_or(0);
  // Returns false if the holder leaves nothing of the card.
  const auto subtract = [&](const auto& held, const std::optional<std::uint64_t>& share) {
    if (held.index != device.index || held.kind != device.kind ||
        (slice != nullptr && !held.slice.empty() && held.slice != slice->uuid))
      return true;
    card.is_shared = true;
    card.free_bytes = bytes_after(card.free_bytes, share.value_or(0));
    return share.has_value();
  };
  for (const DeviceHold& hold : view.holds)
    if (!subtract(hold, hold.shared_memory_bytes)) return;
  for (const DeviceHold& hold : *device.foreign_holds)
    if (!subtract(hold, hold.shared_memory_bytes)) return;
  for (const DeviceClaim& claim : allocation.devices)
    if (!subtract(claim.device, claim.shared_memory_bytes)) return;
  card.free = thousandths_of(card.free_bytes, card.memory_bytes) /
              std::max<std::int64_t>(std::ssize(device.partitions), 1);
  cards_.push_back(card);
}

std::int64_t FreeCapacity::gpus() const {
  std::int64_t sum = 0;
  for (const Card& card : cards_) sum += card.free;
  return sum;
}

std::int64_t FreeCapacity::usable_gpus(const RecentRequests& recent) const {
  if (cards_.empty()) return 0;
  // One job for the whole machine counts too, even if none has come yet.
  std::int64_t sum = usable_by({.gpus = offered_});
  for (const auto& [request, jobs] : recent.counts()) sum += jobs * usable_by(request);
  return sum;
}

/// The mean of two amounts: the cards among which one such job could choose, and the part of them
/// that many such jobs could fill. The first alone notices a lack of CPUs only at the last job.
std::int64_t FreeCapacity::usable_by(const GpuRequest& request) const {
  if (request.cpus > cpus_ || request.memory_bytes > memory_bytes_) return 0;
  std::int64_t cards = 0;
  std::int64_t suitable = 0;
  std::uint64_t largest = 0;
  for (const Card& card : cards_) {
    if (card.free_bytes < request.gpu_memory_bytes || (card.is_shared && !request.is_share))
      continue;
    ++cards;
    suitable += card.free;
    largest = std::max(largest, card.memory_bytes);
  }
  if (cards < request.gpus) return 0;

  std::int64_t jobs = cpus_ / request.cpus;
  if (request.memory_bytes > 0)
    jobs = static_cast<std::int64_t>(
        std::min(static_cast<std::uint64_t>(jobs), memory_bytes_ / request.memory_bytes));
  if (!request.is_share) jobs = std::min(jobs, cards / request.gpus);
  const std::int64_t each =
      request.is_share ? thousandths_of(request.gpu_memory_bytes, largest) : whole_gpu;
  return (suitable + std::min(suitable, jobs * request.gpus * each)) / 2;
}

}  // namespace gpl
