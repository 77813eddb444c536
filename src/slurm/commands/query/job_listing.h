#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "gpl/cli/option_table.h"
#include "gpl/client/session.h"

/// The cluster's jobs as Slurm's job records.
namespace gpl::slurm_commands {

/// A task's own job ID is its job's number times this, plus its index.
inline constexpr std::uint64_t raw_id_factor = 1'000'000;
/// Slurm's MinJobAge: squeue knows an ended job for this long.
inline constexpr Duration min_job_age = seconds(300);

/// A job ID on a command line: 7, 7_3, 7_[0-2,5] or 7000003.
struct JobReference {
  std::string text;
  JobId job = {};
  std::vector<TaskRange> tasks = {};  ///< ascending; empty: the whole job
};
/// Each argument may list several IDs. The error's message is the invalid ID. With `allows_steps`,
/// a numbered step such as 7.0 is valid. It matches nothing, because steps are not recorded.
Result<std::vector<JobReference>> parse_job_references(const std::vector<std::string>& arguments,
                                                       bool allows_steps = false);

struct SlurmState {
  std::string_view name;
  std::string_view code;
};
/// By name or code, in any case. Includes states that gpl never reports.
const SlurmState* find_slurm_state(std::string_view text);

/// A job, or tasks of an array that are in the same state. It points into a JobListing.
struct JobRow {
  const wire::QueueJob* job = nullptr;
  const wire::QueueTasks* status = nullptr;
  const SlurmState* state = nullptr;
  std::vector<TaskRange> tasks = {};  ///< empty unless the job is an array
  bool is_group = false;              ///< the tasks never started, and share one line
  bool is_subset = false;             ///< the command line names these tasks
  std::optional<Instant> started_at = {};
  std::optional<Instant> ended_at = {};
  Instant now = {};
  // Set by add_job_usage.
  std::optional<std::uint64_t> exclusive_cpus = {};  ///< on all of its nodes together
  std::optional<std::uint64_t> peak_memory_bytes = {};
  std::optional<Duration> cpu_time = {};

  bool is_exclusive() const { return job->details && job->details->cpus == 0; }
  bool is_pending() const { return status->phase == wire::QueueTasks::Phase::waiting; }
  bool has_ended() const { return status->phase == wire::QueueTasks::Phase::ended; }
};

using RowFilter = std::function<bool(const JobRow&)>;
/// Implements the options users, me, names, partitions, accounts and nodelist.
Result<RowFilter> row_filter(const cli::ParsedOptions& options);

class JobListing {
 public:
  /// Connects, and fetches all pages for the referenced jobs, or for all jobs if there are no
  /// references. The caller's own jobs get the caller's login name.
  static Result<JobListing> fetch(std::vector<JobReference> references, wire::AskQueue request);

  client::Session& session() const { return *session_; }
  /// With raw IDs replaced by their tasks.
  const std::vector<JobReference>& references() const { return references_; }
  /// Returns null if the job is unknown.
  const wire::QueueJob* find(JobId id) const;
  /// In order of ID. The pending tasks of an array come last.
  std::vector<JobRow> rows() const;
  std::vector<JobRow> rows_of(const JobReference& reference) const;

  /// Prints `header`, then the text for each group and each other task. With `needs_times`, it
  /// requests the times of ended tasks from their workers. Returns the exit code.
  Result<int> print(std::string header, const std::vector<JobRow>& rows, bool needs_times,
                    const std::function<std::string(const JobRow&)>& format);

 private:
  Status read_pages(wire::AskQueue request);
  Status resolve_raw_ids();
  void add_rows(const wire::QueueJob& job, const std::vector<TaskRange>& among,
                std::vector<JobRow>& rows) const;
  Status fetch_times(JobRow& task);

  std::unique_ptr<client::Session> session_;
  std::vector<JobReference> references_;
  std::vector<wire::QueueJob> jobs_;
  Instant now_;
  wire::AskTasks timed_;  ///< the request that filled `times_`
  std::map<TaskId, wire::TaskRow> times_;
};

}  // namespace gpl::slurm_commands
