#pragma once

#include <optional>
#include <string>

#include "gpl/client/job_output.h"

namespace gpl::client {

struct LogLine {
  wire::Position at;
  Instant written_at;
  std::string text;  ///< without its newline
};

/// What of a job's output is read.
struct LogWish {
  JobId job;
  std::optional<TaskRange> tasks;
  std::optional<wire::OutputStream> only;
  bool follow = false;      ///< to the job's end; else what there is now
  bool may_repeat = false;  ///< as of may_repeat_itself
  OutputTargets targets;
  // With any of these it is read as lines, each as a terminal would show it in the end.
  std::optional<std::size_t> tail = {};
  std::optional<Instant> since = {};
  bool timestamps = false;
  bool names_job = false;    ///< in front of each line: it is one of several
  bool is_per_task = false;  ///< `tail` counts for each task, and the lines are ordered by task
  /// Takes each line in place of `targets`. Returns false to stop.
  std::function<bool(const LogLine&)> on_line = {};
};

/// Selects the streams and tags that suit the job, which should be listed with details.
LogWish default_log_wish(const wire::JobSummary& job, std::optional<TaskRange> tasks,
                         bool names_job);

/// Writes jobs' output to this process's own, and says where some of it was left out. Returns 0;
/// 125 if some is missing, which is reported; 130 after SIGINT; 141 when the reader has gone. The
/// job notices nothing of it. Requires that SIGPIPE is ignored.
Result<int> read_logs(Session& session, const std::vector<LogWish>& wishes, const Voice& voice);

/// So much of the end of each stream, that of stderr last; what of it can be had within a second.
std::string last_output(Session& session, JobId job, std::optional<TaskRange> tasks,
                        std::size_t bytes);

}  // namespace gpl::client
