#pragma once

#include "gpl/core/quota.h"
#include "gpl/views/json.h"

namespace gpl::views {

/// `no_cap` becomes null.
inline Json amounts_json(const ResourceAmounts& amounts) {
  const auto value = [](std::uint64_t amount) { return amount == no_cap ? Json() : Json(amount); };
  return {{"gpus", value(amounts.gpus)},
          {"cpus", value(amounts.cpus)},
          {"memory_bytes", value(amounts.memory_bytes)}};
}

}  // namespace gpl::views
