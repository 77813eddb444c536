#pragma once

#include <cmath>
#include <cstdint>
#include <optional>

#include "gpl/core/gpu_reading.h"

namespace gpl::probe {

/// Drivers report a failed sensor with values such as 511 or 65535.
inline constexpr double min_gpu_celsius = -100;
inline constexpr double max_gpu_celsius = 200;
inline constexpr double max_gpu_milliwatts = 10e6;
inline constexpr double max_gpu_memory_bytes = 0x1p44;

/// Returns `value * scale`, rounded, if it is between `min` and `max`.
template <class Number>
std::optional<Number> scaled_in_range(std::optional<double> value, double scale, double min,
                                      double max) {
  if (!value) return std::nullopt;
  const double scaled = *value * scale;
  if (std::isnan(scaled) || scaled < min || scaled > max) return std::nullopt;
  return static_cast<Number>(std::llround(scaled));
}

/// Raises the utilization to that of a video engine. An unknown utilization stays unknown, because
/// an idle video engine does not mean an idle card.
inline void add_video_load(std::optional<double> percent, GpuReading& reading) {
  const auto load = scaled_in_range<std::uint32_t>(percent, 1, 0, 100);
  if (reading.utilization_percent && load > reading.utilization_percent)
    reading.utilization_percent = load;
}

}  // namespace gpl::probe
