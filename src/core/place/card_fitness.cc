#include "core/place/card_fitness.h"

#include <algorithm>

#include "gpl/core/suitable_devices.h"

namespace gpl {

std::vector<DeviceChoice> suitable_devices(const Requirement& asked, PeerView view, Instant now) {
  std::vector<DeviceChoice> devices;
  for (Fit fit = judge(asked, view, now); fit.placement && !fit.placement->devices.empty();
       fit = judge(asked, view, now))
    for (const DeviceChoice& choice : fit.placement->devices) {
      devices.push_back(choice);
      DeviceHold& hold = view.holds.emplace_back();
      hold.kind = choice.kind;
      hold.index = choice.index;
    }
  return devices;
}

const DeviceHold* find_foreign_obstacle(const PeerOffer& offer, const Allocation& allocation) {
  for (const DeviceClaim& claim : allocation.devices)
    if (const Accelerator* card = find_device(offer.accelerators, claim.device))
      for (const DeviceHold& hold : *card->foreign_holds)
        if ((hold.slice.empty() || hold.slice == claim.device.slice) &&
            !(hold.shared_memory_bytes && claim.shared_memory_bytes))
          return &hold;
  return nullptr;
}

bool lacks_a_card(const PeerOffer& offer, const Allocation& allocation) {
  return find_foreign_obstacle(offer, allocation) != nullptr ||
         std::ranges::any_of(allocation.devices, [&](const DeviceClaim& claim) {
           const Accelerator* card = find_device(offer.accelerators, claim.device);
           return card == nullptr || !card->usable || is_withdrawn(*card);
         });
}

std::uint64_t counted_outside_bytes(const Accelerator& card, std::uint64_t outside_bytes,
                                    const Requirement& asked) {
  constexpr std::uint64_t max_display_bytes = std::uint64_t{2} << 30U;
  const bool is_tolerated =
      *card.has_display &&
      outside_bytes <= std::min(card.memory_bytes.value_or(0) / 8, max_display_bytes) &&
      min_gpu_memory(asked) < asked.gpu_memory_bytes.value_or(0);
  return is_tolerated ? 0 : outside_bytes;
}

bool lacks_gpu_room(const PeerOffer& offer, const Allocation& allocation, const Requirement& asked,
                    bool avoids_busy) {
  return std::ranges::any_of(allocation.devices, [&](const DeviceClaim& claim) {
    const Accelerator* card = find_device(offer.accelerators, claim.device);
    if (card == nullptr || !card->memory_bytes || !*card->outside_bytes ||
        !claim.device.slice.empty())
      return false;
    const std::uint64_t outside = counted_outside_bytes(*card, **card->outside_bytes, asked);
    const std::uint64_t left = *card->memory_bytes - std::min(*card->memory_bytes, outside);
    const bool waits_if_busy = *card->when_busy == BusyGpus::wait ||
                               (*card->when_busy == BusyGpus::automatic && avoids_busy);
    return left < min_gpu_memory(asked) || (waits_if_busy && !asked.gpu_share && is_busy(*card));
  });
}

}  // namespace gpl
