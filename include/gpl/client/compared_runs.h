#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "gpl/client/job_choice.h"
#include "gpl/client/session.h"
#include "gpl/core/grid.h"

namespace gpl::client {

/// A job or a task.
struct ComparedRun {
  std::shared_ptr<const wire::JobSummary> job;  ///< has a description
  wire::TaskRow row = {};
  bool is_task = false;
  bool is_local = false;             ///< the user has named the private queue
  GridValues values = {};            ///< of its grid, or its line of --each-line
  std::string warning = {};          ///< why values are missing
  std::string diverged_metric = {};  ///< the loss that has become NaN; set by `compare_runs`

  /// "12" or "L3".
  std::string job_id() const;
  /// The argument that selects it in other commands, such as "12.7".
  std::string id() const;
};

/// Requests the runs of some jobs without blocking, with several requests in progress. Destroying
/// it cancels them. The session must outlive it.
class RunCollector {
 public:
  static constexpr std::uint64_t max_runs = 100'000;
  static constexpr std::uint64_t max_curves = 24;
  /// Called once, and must not destroy the collector. Code::denied: a job may not be read.
  /// Code::invalid: the pattern is invalid, or there are too many runs.
  using Done = std::function<void(Result<std::vector<ComparedRun>>)>;

  /// `metrics` and `points` are as in wire::AskTasks.
  RunCollector(Session& session, std::string metrics, std::uint32_t points, Done done);
  RunCollector(const RunCollector&) = delete;
  RunCollector& operator=(const RunCollector&) = delete;

  /// The jobs must be listed with details and records. May call `done` within the call.
  void start(const std::vector<ChosenJob>& jobs);

 private:
  /// Adjacent elements of `runs_` that belong to one job.
  using Page = std::span<ComparedRun>;
  using OnBytes = std::function<void(const std::string&)>;

  Status plan(const std::vector<ChosenJob>& jobs);
  void request_pages();
  void take_report(Page page, wire::Answer& response);
  void read_values(Page page);
  void read_attached(Page page, std::uint64_t start, std::uint64_t end, const OnBytes& on_bytes,
                     std::string bytes = "");
  void finish_page(Page page, const std::string& missing_values = "");

  Session& session_;
  std::string metrics_;
  std::uint32_t points_;
  Done done_;
  std::vector<ComparedRun> runs_;
  std::size_t requested_ = 0;  ///< runs
  std::size_t finished_ = 0;
  std::size_t open_pages_ = 0;
  std::vector<Asked> requests_;
};

}  // namespace gpl::client
