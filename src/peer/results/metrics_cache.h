#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "gpl/posix/clock.h"
#include "gpl/views/metrics_file.h"

namespace gpl::peer {

/// A request has a timeout. Files are parsed whole at first, and the rest share 64 MiB.
struct MetricsBudget {
  Instant deadline = posix::awake_clock() + seconds(4);

  bool is_spent() const { return posix::awake_clock() > deadline; }
  std::uint64_t max_bytes(std::size_t file_count) const {
    return is_spent() ? (64U << 20U) / file_count + 1 : views::max_parsed_metrics_bytes;
  }
};

using MetricsReadings = std::vector<wire::TaskMetrics>;

/// Calls `read`, unless this process remembers its result for `key`, which must identify the
/// content. An empty key is never remembered. Any thread may call it.
MetricsReadings read_once(const std::string& key, const MetricsBudget& budget,
                          const std::function<MetricsReadings()>& read);

}  // namespace gpl::peer
