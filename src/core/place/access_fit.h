#pragma once

#include <optional>
#include <string>

#include "gpl/core/fit.h"

namespace gpl {

inline const Claimant* find_claimant(const Requirement& requirement) {
  const Avoidance* avoid = requirement.avoid->get();
  return avoid != nullptr && *avoid->claimant ? &**avoid->claimant : nullptr;
}

/// Returns the reason for which the peer's rules keep the requirement's claimant from a card, or
/// from the machine if `device` is empty.
std::optional<Reason> check_access(const Requirement& requirement, const PeerView& peer,
                                   const std::string& device, Instant now);

}  // namespace gpl
