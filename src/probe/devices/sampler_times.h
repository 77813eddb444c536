#pragma once

#include <algorithm>

#include "gpl/core/time.h"

namespace gpl::probe {

/// How often a sampler measures, and how long it waits for a driver.
struct SamplerTimes {
  SamplerTimes(Duration sample_interval, Duration tool_deadline)
      : interval(sample_interval),
        silence(std::max(std::min(tool_deadline, seconds(10)), intervals(3))),
        grace(milliseconds(silence.count_ms / 2)),
        start(milliseconds(std::max(tool_deadline, interval).count_ms + grace.count_ms)) {}

  Duration intervals(int count) const { return milliseconds(count * interval.count_ms); }

  Duration interval;
  Duration silence;  ///< between two readings
  Duration grace;    ///< after a timeout, before a card counts as unavailable
  Duration start;    ///< before a tool's first output
};

}  // namespace gpl::probe
