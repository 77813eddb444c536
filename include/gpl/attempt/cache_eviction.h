#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>

#include "gpl/core/result.h"
#include "gpl/core/time.h"

/// Evicts from the cache directories of jobs, by the rules in job_cache.h. The functions wait for
/// the disk.
namespace gpl::attempt {

/// Units are evicted until all limits hold, or only those in use are left.
struct CacheLimits {
  std::optional<std::uint64_t> max_bytes = {};  ///< of all owners together
  std::uint64_t min_free_bytes = 0;             ///< on the disk
  std::optional<Duration> max_unused = {};

  static CacheLimits keep_nothing() { return {0}; }
  /// The limits that are applied every hour. `max_bytes` is the setting max_cache_size.
  static CacheLimits routine(const std::string& state_directory,
                             std::optional<std::uint64_t> max_bytes);
};

/// Continues after a unit that cannot be removed, and then returns an error. Returns early once
/// `should_stop` is true. Code::busy if another call is in progress.
Status trim_caches(const std::string& state_directory, const CacheLimits& limits,
                   const std::function<bool()>& should_stop = {});

}  // namespace gpl::attempt
