#include "core/place/card_fitness.h"

#include <algorithm>

namespace gpl {

bool lacks_a_card(const PeerOffer& offer, const Allocation& allocation) {
  return std::ranges::any_of(allocation.devices, [&](const DeviceClaim& claim) {
    const Accelerator* card = find_device(offer.accelerators, claim.device);
    if (card == nullptr || !card->usable || is_withdrawn(*card)) return true;
    return std::ranges::any_of(*card->foreign_holds, [&](const DeviceHold& hold) {
      return (hold.slice.empty() || hold.slice == claim.device.slice) &&
             !(hold.shared_memory_bytes && claim.shared_memory_bytes);
    });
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
