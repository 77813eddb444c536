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

bool lacks_gpu_room(const PeerOffer& offer, const Allocation& allocation, const Requirement& asked,
                    bool avoids_busy) {
  return std::ranges::any_of(allocation.devices, [&](const DeviceClaim& claim) {
    const Accelerator* card = find_device(offer.accelerators, claim.device);
    if (card == nullptr || !card->memory_bytes || !*card->outside_bytes ||
        !claim.device.slice.empty())
      return false;
    const std::uint64_t left =
        *card->memory_bytes - std::min(*card->memory_bytes, **card->outside_bytes);
    const bool waits_if_busy = *card->when_busy == BusyGpus::wait ||
                               (*card->when_busy == BusyGpus::automatic && avoids_busy);
    return left < min_gpu_memory(asked) || (waits_if_busy && !asked.gpu_share && is_busy(*card));
  });
}

}  // namespace gpl
