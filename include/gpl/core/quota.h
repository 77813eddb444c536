#pragma once

#include <cstddef>
#include <cstdint>
#include <limits>
#include <optional>
#include <string>
#include <string_view>

#include "gpl/core/added.h"
#include "gpl/core/result.h"
#include "gpl/core/time.h"

/// The shares and caps that administrators set.
namespace gpl {

/// The resources that count against a cap. A slice or a share of a GPU counts as one GPU.
struct ResourceAmounts {
  std::uint64_t gpus = 0;
  std::uint64_t cpus = 0;
  std::uint64_t memory_bytes = 0;
  friend bool operator==(const ResourceAmounts&, const ResourceAmounts&) = default;
};
ResourceAmounts operator+(const ResourceAmounts& a, const ResourceAmounts& b);
ResourceAmounts operator-(const ResourceAmounts& a, const ResourceAmounts& b);

inline constexpr std::uint64_t no_cap = std::numeric_limits<std::uint64_t>::max();

/// The values for each job of a person. `no_cap` means that there is none.
struct JobLimits {
  std::uint64_t default_time_ms = no_cap;
  std::uint64_t max_time_ms = no_cap;
  std::uint64_t default_memory_bytes = no_cap;
  friend bool operator==(const JobLimits&, const JobLimits&) = default;
};

/// The values that apply to one person.
struct Quota {
  std::uint64_t share = 1;
  ResourceAmounts caps = {no_cap, no_cap, no_cap};
  Added<JobLimits> job = {};
  friend bool operator==(const Quota&, const Quota&) = default;
};

/// The values that were set explicitly. A person inherits the others from the cluster's default.
struct QuotaSettings {
  static constexpr std::uint64_t max_count = 1'000'000;  ///< of `share`, `gpus` and `cpus`
  static constexpr std::uint64_t max_memory_bytes = std::uint64_t{1} << 50U;
  std::optional<std::uint64_t> share = {};
  std::optional<std::uint64_t> gpus = {};  ///< each cap may be `no_cap`
  std::optional<std::uint64_t> cpus = {};
  std::optional<std::uint64_t> memory_bytes = {};
  // As in JobLimits.
  Added<std::optional<std::uint64_t>> default_time_ms = {};
  Added<std::optional<std::uint64_t>> max_time_ms = {};
  Added<std::optional<std::uint64_t>> default_memory_bytes = {};
  friend bool operator==(const QuotaSettings&, const QuotaSettings&) = default;
};

struct QuotaChange {
  static constexpr std::size_t max_name_bytes = 128;
  std::optional<std::string> person;  ///< absent: the default for everybody
  QuotaSettings settings;             ///< absent values stay as they are
  bool resets = false;                ///< the earlier settings are removed first
  friend bool operator==(const QuotaChange&, const QuotaChange&) = default;
};

/// Both return Code::invalid, naming the option and its limit.
Status validate(const QuotaSettings& settings);
Status validate(const QuotaChange& change);

/// Returns one line, such as "set the quota of ana: share 2, gpus 4, memory none".
std::string format_quota_change(const QuotaChange& change);

/// Both return "none" for `no_cap`.
std::string format_time_limit(std::uint64_t ms);
std::string format_memory_limit(std::uint64_t bytes);

/// Whether `demand` can be added to `used`. Only the resources that it needs are checked. Work
/// without a CPU is gpl's own, and always fits.
bool fits_caps(const ResourceAmounts& caps, const ResourceAmounts& used,
               const ResourceAmounts& demand);

/// Describes the first cap that `demand` exceeds: "2 GPUs (1 in use, 2 requested)".
std::string format_exceeded_cap(const ResourceAmounts& caps, const ResourceAmounts& used,
                                const ResourceAmounts& demand);

/// The GPU time with a known load, and that time weighted by the load.
struct GpuTime {
  std::uint64_t measured_ms = 0;
  std::uint64_t busy_ms = 0;
  friend bool operator==(const GpuTime&, const GpuTime&) = default;
};

}  // namespace gpl
