#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "gpl/views/metrics_file.h"

/// The readers behind `read_metrics`. Their messages follow "FILE: ".
namespace gpl::views {

struct MetricsReading {
  std::vector<std::vector<wire::MetricValue>> records;
  std::vector<std::string> notes;
};

/// Reads CSV, JSON or JSON Lines.
Result<MetricsReading> read_text_metrics(const MetricsSource& source, std::uint32_t points);

inline constexpr std::size_t event_header_bytes = 12;
/// Whether these bytes are the header of a record in a TensorBoard event file.
bool is_event_header(std::string_view bytes);
Result<MetricsReading> read_event_metrics(const MetricsSource& source, std::uint32_t points);

}  // namespace gpl::views
