#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "gpl/core/added.h"
#include "gpl/core/time.h"

/// The account and the limits under which a worker runs a job.
namespace gpl {

/// A Unix account other than the worker's.
struct JobAccount {
  std::uint32_t uid = 0;
  std::uint32_t gid = 0;
  std::vector<std::uint32_t> groups = {};  ///< supplementary
  std::string name = {};
  std::string home = {};
  friend bool operator==(const JobAccount&, const JobAccount&) = default;
};

struct Isolation {
  JobAccount account;
  /// Directories of the worker that the job may read: its Python environment and its arguments.
  std::vector<std::string> readable = {};
  /// The name from which the root helper resolves the same account. See config::resolve_account.
  Added<std::string> owner = {};
  friend bool operator==(const Isolation&, const Isolation&) = default;
};

/// Applies to all processes of an attempt together. Zero means no limit.
struct ResourceLimits {
  std::uint64_t memory_bytes = 0;
  std::uint32_t processes = 0;  ///< each thread counts
  bool is_enforced = false;     ///< otherwise the job only gets a warning
  /// The longest grace period, and the longest that a preempted attempt may take to stop.
  Added<std::optional<Duration>> max_grace = {};
  friend bool operator==(const ResourceLimits&, const ResourceLimits&) = default;
};

/// A limit that an attempt exceeded. The amounts are in bytes or in processes.
struct LimitExceeded {
  enum class Resource : std::uint8_t { memory = 0, processes = 1 };
  Resource resource = Resource::memory;
  std::uint64_t limit = 0;  ///< 0: the machine ran out, not the job
  std::uint64_t peak = 0;   ///< the highest measurement
  friend bool operator==(const LimitExceeded&, const LimitExceeded&) = default;
};

/// Returns "out of memory" or "too many processes".
std::string format_cause(const LimitExceeded& exceeded);
/// Returns text such as "peak 512 MiB, limit 50 MiB".
std::string format_amounts(const LimitExceeded& exceeded);
/// Returns the message for the job's standard error, with the remedy.
std::string format_limit_notice(const LimitExceeded& exceeded, bool is_enforced);

}  // namespace gpl
