#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "gpl/core/result.h"
#include "gpl/wire/task_message.h"

/// Reads the metrics files of `gpl compare`. gpl-compare(1) describes the rules and limits.
namespace gpl::views {

inline constexpr std::uint64_t max_parsed_metrics_bytes = 256U << 20U;
inline constexpr std::size_t max_metrics_files = 1000;  ///< of one run

struct MetricsSource {
  std::string path;  ///< for messages
  std::uint64_t size_bytes = 0;
  /// Returns exactly the requested bytes, or a message that follows "FILE: ".
  std::function<Result<std::string>(std::uint64_t offset, std::uint64_t size_bytes)> read = {};
  bool is_growing = false;  ///< its writer is running or was interrupted
  /// Only a part of a larger log, or file with one record on each line, is parsed.
  std::uint64_t max_parsed_bytes = max_parsed_metrics_bytes;
  bool needs_curves = false;  ///< that part is from all over a file, instead of its end
  bool is_log = false;

  std::uint64_t part_bytes() const { return std::min<std::uint64_t>(max_parsed_bytes, 64U << 20U); }
};

/// Returns each series with thousands of points, for `trim_metrics`. Blocks while `read` does.
wire::TaskMetrics read_metrics(const MetricsSource& source);

/// The same for a file that is verified chunk by chunk.
wire::TaskMetrics read_chunked_metrics(
    MetricsSource source,
    const std::function<Result<std::string>(std::uint64_t index)>& read_chunk);

/// The same for an open file. `hash` is that of artifact::hash_files, for a file that must still
/// have `size_bytes`. If it is empty, the file is read at its current size.
wire::TaskMetrics read_metrics_file(int file, MetricsSource source, const std::string& hash);

/// Takes the files of one run, oldest first. Removes the values that a later file repeats, and then
/// samples each series. With 0 points the first one stays, for `join_metrics`.
void trim_metrics(std::vector<wire::TaskMetrics>& files, std::uint32_t points);
/// Combines the trimmed files of a run, oldest first, of which there must be one. If they have
/// several series paths, each name starts with its directory.
wire::TaskMetrics join_metrics(std::vector<wire::TaskMetrics> files, std::uint32_t points);

/// Code::invalid unless the pattern is short enough and stays inside a job's directory.
Status validate_metrics_pattern(const std::string& pattern);

/// The problem of a task in which the pattern matches these paths, or "" if they can be read.
std::string find_metrics_ambiguity(const std::vector<std::string>& paths);

/// Whether TensorBoard would read a file of this name. A run has a new one for each writer.
bool is_event_file(std::string_view path);
/// The path without versions, checkpoints and times. Files with the same one continue each other.
std::string series_path(std::string_view path);
/// Whether the metric is a loss, by its name.
bool is_loss(std::string_view name);

}  // namespace gpl::views
