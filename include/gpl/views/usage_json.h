#pragma once

#include <algorithm>
#include <vector>

#include "gpl/views/json.h"
#include "gpl/wire/usage_message.h"

namespace gpl::views {

/// Returns a function that gives a person's fraction of the recent usage.
inline auto recent_fraction_among(const std::vector<wire::PersonUsage>& people) {
  double total = 0;
  for (const wire::PersonUsage& each : people) total += static_cast<double>(each.decayed_cost);
  return [total](const wire::PersonUsage& each) {
    return static_cast<double>(each.decayed_cost) / std::max(total, 1.0);
  };
}

/// The object of `gpl usage --json`.
Json usage_report_json(const wire::UsageReport& report);

}  // namespace gpl::views
