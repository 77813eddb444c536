#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "gpl/core/accounts.h"
#include "gpl/core/feature_level.h"
#include "gpl/core/quota.h"

/// The client messages for quotas and usage.
namespace gpl::wire {

/// Only for administrators. Answered with Done or Refused.
struct SetQuota {
  static constexpr FeatureLevel added_in = 3;
  QuotaChange change;
};

/// Answered with UsageReport.
struct AskUsage {
  static constexpr FeatureLevel added_in = 3;
  Since<5, std::optional<DayRange>> days = {};  ///< limits the hours in the report
};

struct PersonUsage {
  std::string person;
  Quota quota;
  CurrentUse use;
  std::uint64_t queued_jobs = 0;
  std::uint64_t gpu_ms = 0;
  std::uint64_t cpu_ms = 0;
  std::uint64_t decayed_cost = 0;  ///< as in Account
  Hint<5, GpuTime> gpu_time = {};
};

struct UsageReport {
  static constexpr FeatureLevel added_in = 3;
  Quota defaults;
  std::vector<PersonUsage> people;             ///< by name
  Hint<5, std::optional<Day>> first_day = {};  ///< set if the requested days have unrecorded usage
};

}  // namespace gpl::wire
