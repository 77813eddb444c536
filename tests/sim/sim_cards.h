#pragma once

#include <array>
#include <cstdint>

#include "gpl/core/cluster_state.h"
#include "gpl/core/device_watch.h"
#include "gpl/core/prng.h"

namespace gpl::sim {

/// The true state of one machine's cards, which its worker learns only by sampling.
class SimCards {
 public:
  struct Card {
    bool is_lost = false;
    std::uint64_t outside_bytes = 0;
  };

  Card& operator[](int index) { return cards_.at(static_cast<std::size_t>(index)); }
  /// Fills, empties, breaks or repairs one card.
  void change_one(Prng& dice);
  void restore() { cards_ = {}; }
  bool has_lost(const Allocation& allocation) const;

  /// Gives `watch` a sample of each card of `offer`, and returns whether its conclusions changed.
  /// A job takes three quarters of its card, which must never count as outside use.
  bool sample(const PeerOffer& offer, const ClusterState& state, PeerId self, Moment now,
              DeviceWatch& watch) const;

 private:
  std::array<Card, 2> cards_;
};

}  // namespace gpl::sim
