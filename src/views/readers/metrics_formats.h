#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "gpl/views/metrics_file.h"

/// The readers behind `read_metrics`. Their messages follow "FILE: ".
namespace gpl::views {

struct MetricsReading {
  std::vector<wire::MetricValue> values = {};
  std::vector<std::string> notes = {};
  bool is_partial = false;  ///< some lines were not parsed, so the extremes are unknown
};

/// Reads CSV, JSON or JSON Lines.
Result<MetricsReading> read_text_metrics(const MetricsSource& source);
Result<MetricsReading> read_log_metrics(const MetricsSource& source);
/// The note on a file that exceeds `max_parsed_bytes`.
std::string partial_reading_note(const MetricsSource& source);

inline constexpr std::size_t event_header_bytes = 12;
/// Whether these bytes are the header of a record in a TensorBoard event file.
bool is_event_header(std::string_view bytes);
Result<MetricsReading> read_event_metrics(const MetricsSource& source);

}  // namespace gpl::views
