#pragma once

#include <cstddef>
#include <cstdint>

#include "core/place/device_fit.h"

namespace gpl {

/// How full programs outside gpl keep a card, in eighths of its memory. A desktop's compositor
/// stays within the first, so it does not push jobs to larger cards.
std::uint32_t outside_eighths(const Accelerator& device);

/// Returns `count` of the free cards, ordered as in `ready`. Requires that `ready` has that many,
/// and is sorted with the least capable first.
///
/// It prefers cards on which the job has not failed, then the least used, then the least capable.
/// A share goes to the fullest shared card.
/// Among equals it takes the best-connected set that breaks the fewest links to other free cards.
Candidates choose_cards(Candidates ready, std::size_t count);

}  // namespace gpl
