#pragma once

#include <string_view>

#include "gpl/core/access_rule.h"

namespace gpl {

/// Whether the card admits nobody now. With an empty `device`, the whole machine.
inline bool is_in_maintenance(const AccessRules& rules, std::string_view device, Instant now) {
  const Claimant guest{"", milliseconds(1), true};
  return find_barring_rule(rules, device, guest, now) != nullptr;
}

}  // namespace gpl
