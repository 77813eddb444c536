#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "gpl/core/result.h"
#include "gpl/wire/task_message.h"

/// Reads the metrics files of `gpl compare`. gpl-compare(1) describes the rules and limits.
namespace gpl::views {

/// The files of one request share this much parsing, because it has a timeout.
inline constexpr std::uint64_t max_parsed_metrics_bytes = 64U << 20U;
inline constexpr std::size_t max_event_files = 16;

struct MetricsSource {
  std::string path;  ///< for messages
  std::uint64_t size_bytes = 0;
  /// Returns exactly the requested bytes, or a message that follows "FILE: ".
  std::function<Result<std::string>(std::uint64_t offset, std::uint64_t size_bytes)> read = {};
  bool is_growing = false;  ///< its writer is running or was interrupted
  /// Only this much of the end of a file with one record on each line is searched for values.
  std::uint64_t max_parsed_bytes = max_parsed_metrics_bytes;
};

/// Returns one record with the last value of each series, or with `points`, records of numbers
/// from all over the file. Blocks while `read` does.
wire::TaskMetrics read_metrics(const MetricsSource& source, std::uint32_t points = 0);

/// The same for a file that is verified chunk by chunk.
wire::TaskMetrics read_chunked_metrics(
    MetricsSource source, const std::function<Result<std::string>(std::uint64_t index)>& read_chunk,
    std::uint32_t points);

/// The same for an open file. `hash` is that of artifact::hash_files, for a file that must still
/// have `size_bytes`. If it is empty, the file is read at its current size.
wire::TaskMetrics read_metrics_file(int file, MetricsSource source, const std::string& hash,
                                    std::uint32_t points = 0);

/// Code::invalid unless the pattern is short enough and stays inside a job's directory.
Status validate_metrics_pattern(const std::string& pattern);

/// The problem of a task in which the pattern matches these paths, or "" if they can be read.
std::string find_metrics_ambiguity(const std::vector<std::string>& paths);

/// Whether TensorBoard would read a file of this name. A run has a new one for each writer.
bool is_event_file(std::string_view path);
/// Combines the readings of a run's event files, of which there must be at least one. The newest
/// value wins. If the files are in several directories, each name starts with those of its
/// directories that have no digits.
wire::TaskMetrics merge_event_files(std::vector<wire::TaskMetrics> files, bool has_points);

}  // namespace gpl::views
