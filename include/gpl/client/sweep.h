#pragma once

#include <functional>
#include <map>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "gpl/client/job_choice.h"

/// A sweep is a job with its reruns and extensions. The newest run of each point counts.
namespace gpl::client {

/// Identifies the points of a job by their values: those of its grid, or its line, or else the task
/// number. A job may have the same values several times, and those are different points.
class PointKeys {
 public:
  /// `lines` are those of --each-line, --each-file or --chunk. Both must outlive the object.
  explicit PointKeys(const JobDescription& job, std::string_view lines = {});
  std::string of(TaskId task) const;

 private:
  const JobDescription& job_;
  std::string_view lines_;
  /// For each axis, the rows that repeat an earlier one, with the number of those.
  std::vector<std::map<std::uint64_t, std::uint64_t>> repeats_;
};

/// Finds the newest run of each point without blocking. The session must outlive it.
class SweepSearch {
 public:
  /// Called once, and must not destroy the search. The jobs ascend, and have details and records.
  using Done = std::function<void(Result<std::vector<ChosenJob>>)>;

  SweepSearch(Session& session, Done done) : session_(session), done_(std::move(done)) {}
  SweepSearch(const SweepSearch&) = delete;
  SweepSearch& operator=(const SweepSearch&) = delete;

  /// For the sweep of the newest job with this name, preferably the caller's own. Code::not_found
  /// if there is none.
  void start(const std::string& name);
  /// For these jobs of one sweep.
  void start(std::span<const JobId> jobs);

 private:
  void list(const wire::ListJobs& request, const std::function<void()>& then);
  void read_values();

  Session& session_;
  Done done_;
  std::vector<wire::JobSummary> jobs_;
  std::vector<std::string> values_;  ///< the attached lines or rows of each job
  std::vector<Asked> requests_;
};

/// Those of `all` that belong to the sweep of `member` and have its name.
std::vector<JobId> jobs_of_sweep(std::span<const wire::JobSummary> all,
                                 const wire::JobSummary& member);

/// The blocking form of SweepSearch.
Result<std::vector<ChosenJob>> newest_runs(Session& session, std::span<const JobId> jobs);

}  // namespace gpl::client
