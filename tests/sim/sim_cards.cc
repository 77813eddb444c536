#include "sim/sim_cards.h"

#include <algorithm>

namespace gpl::sim {

void SimCards::change_one(Prng& dice) {
  Card& card = cards_.at(dice.below(cards_.size()));
  if (dice.one_in(2))
    card.is_lost = !card.is_lost;
  else
    card.outside_bytes = card.outside_bytes > 0 ? 0 : dice.between(1, 8) << 30U;
}

bool SimCards::has_lost(const Allocation& allocation) const {
  return std::ranges::any_of(allocation.devices, [&](const DeviceClaim& claim) {
    return cards_.at(static_cast<std::size_t>(claim.device.index)).is_lost;
  });
}

bool SimCards::sample(const PeerOffer& offer, const ClusterState& state, PeerId self, Moment now,
                      DeviceWatch& watch) const {
  std::vector<DeviceHold> holds;
  if (state.find_peer(self) != nullptr) holds = state.view_of(self).holds;
  bool has_changed = false;
  for (const Accelerator& device : offer.accelerators) {
    const Card& card = cards_.at(static_cast<std::size_t>(device.index));
    const bool is_held = std::ranges::count(holds, device.index, &DeviceHold::index) > 0;
    if (is_held) watch.note_use(device.id, now);
    CardSample sample{now};
    if (card.is_lost) {
      sample.outage = DeviceOutage::faulty;
      sample.reason = "GPU is lost";
    } else {
      sample.used_bytes = card.outside_bytes + (is_held ? *device.memory_bytes / 4 * 3 : 0);
      sample.foreign_bytes = card.outside_bytes;
    }
    has_changed = watch.observe(device, sample) || has_changed;
  }
  return has_changed;
}

}  // namespace gpl::sim
