#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "gpl/core/accounts.h"
#include "gpl/core/added.h"
#include "gpl/core/quota.h"

/// The client messages for quotas and usage.
namespace gpl::wire {

/// Only for administrators. Answered with Done or Refused.
struct SetQuota {
  QuotaChange change;
};

/// Answered with UsageReport.
struct AskUsage {
  Added<std::optional<DayRange>> days = {};  ///< limits the hours in the report
};

struct PersonUsage {
  std::string person;
  Quota quota;
  CurrentUse use;
  std::uint64_t queued_jobs = 0;
  std::uint64_t gpu_ms = 0;
  std::uint64_t cpu_ms = 0;
  std::uint64_t decayed_cost = 0;  ///< as in Account
  Added<GpuTime> gpu_time = {};
};

struct UsageReport {
  Quota defaults;
  std::vector<PersonUsage> people;             ///< by name
  Added<std::optional<Day>> first_day = {};    ///< set if the requested days have unrecorded usage
};

}  // namespace gpl::wire
