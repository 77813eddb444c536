#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "gpl/core/attempt.h"
#include "gpl/core/id.h"
#include "gpl/core/time.h"

/// The client messages for the state and metrics of individual tasks.
namespace gpl::wire {

/// Answered with TaskReport. A peer gets only what the receiver stores itself.
struct AskTasks {
  static constexpr std::uint64_t max_tasks = 250;
  static constexpr std::size_t max_pattern_bytes = 1024;
  static constexpr std::uint32_t max_points = 200;
  JobId job;
  TaskRange tasks;
  std::string metrics = {};  ///< a pattern as in `--out`; "": no file is read
  /// Requests up to this many records from the whole file instead of the last. Only for one task.
  std::uint32_t points = 0;
  /// Between peers, whose states may lag: the tasks whose files are known to be complete.
  std::vector<TaskRange> succeeded = {};
};

struct MetricValue {
  std::string name;
  std::string text;
};
using MetricRecord = std::vector<MetricValue>;

struct TaskMetrics {
  std::string path = {};  ///< "": no file was found
  std::int64_t mtime_ns = 0;
  std::vector<MetricRecord> records = {};
  std::string problem = {};  ///< why the records are missing or may be out of date
  std::string note = {};     ///< on text in the file that was skipped
};

struct TaskRow {
  Fence attempt;  ///< the latest; only the task is set if there is none
  bool is_running = false;
  std::optional<Outcome> outcome = {};
  std::optional<Duration> run_time = {};
  TaskMetrics metrics = {};
  std::optional<Instant> started_at = {};  ///< if a reachable peer has a record of the attempt
};

}  // namespace gpl::wire
