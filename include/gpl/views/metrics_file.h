#pragma once

#include <cstdint>
#include <functional>
#include <string>

#include "gpl/core/result.h"
#include "gpl/wire/task_message.h"

/// Reads the metrics files of `gpl compare`. gpl-compare(1) describes the rules and limits.
namespace gpl::views {

struct MetricsSource {
  std::string path;  ///< for messages
  std::uint64_t size_bytes = 0;
  /// Returns exactly the requested bytes, or a message that follows "FILE: ".
  std::function<Result<std::string>(std::uint64_t offset, std::uint64_t size_bytes)> read = {};
  bool is_growing = false;  ///< its writer is running or was interrupted
};

/// Returns the last record, or with `points`, the numbers of records from all over the file. Reads
/// only parts of a large file that has one record on each line. Blocks while `read` does.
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

/// The problem of a task in which the pattern matches both paths.
std::string format_ambiguous_metrics(const std::string& one, const std::string& other);

}  // namespace gpl::views
