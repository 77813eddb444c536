#pragma once

#include "gpl/core/attempt.h"
#include "gpl/core/peer_view.h"
#include "gpl/core/requirement.h"

/// Checks whether the cards of an existing allocation still suit its job.
namespace gpl {

/// Returns a lock of another queue that keeps the job from one of them, or null.
const DeviceHold* find_foreign_obstacle(const PeerOffer& offer, const Allocation& allocation);

/// Whether one of them is missing from the offer, or takes no new jobs.
/// A card that another queue has locked counts too.
bool lacks_a_card(const PeerOffer& offer, const Allocation& allocation);

/// The part of a card's outside use that counts against the job. A request for a nominal size
/// tolerates a desktop's share of a card with a display, which would never be freed.
std::uint64_t counted_outside_bytes(const Accelerator& card, std::uint64_t outside_bytes,
                                    const Requirement& asked);

/// Whether programs outside gpl leave too little of one of them: less than the job's --gpu-memory,
/// or less than half where the job must wait for that. With `avoids_busy`, it must also wait for
/// cards whose worker leaves the choice to gpl.
bool lacks_gpu_room(const PeerOffer& offer, const Allocation& allocation, const Requirement& asked,
                    bool avoids_busy);

}  // namespace gpl
