#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "gpl/client/fetch.h"
#include "gpl/client/sweep.h"

/// Which point of which sweep each directory of a grid's results holds. A directory's name cannot
/// tell: it has a task number, which changes when the grid grows, and may lack part of the values.
namespace gpl::client {

/// Hashes, except for `first_job`.
struct SweepMark {
  std::uint64_t name = 0;       ///< 0: it has none
  std::uint64_t first_job = 0;  ///< see wire::sweep_of
  std::uint64_t recipe = 0;     ///< the command and --env
};

/// The directories in one local directory, as one grid sees them. The record of their contents is
/// kept in the state directory.
class PointRecord {
 public:
  struct Row {
    std::uint64_t point = 0;  ///< a hash of its values
    SweepMark sweep = {};
    std::uint64_t files = 0;  ///< how many of the task's files --out names
  };
  using Rows = std::vector<std::pair<std::string, Row>>;  ///< with the names of the directories

  /// `job` must outlive the record. `sweep` is the first job of its sweep. JobId{}: it continues
  /// the local sweep of its name, preferably one with the same command, and then the newest.
  PointRecord(std::string target, const JobDescription& job, JobId sweep);

  JobId sweep() const { return JobId{sweep_.first_job}; }
  /// Whether the row's results are known to come from another command or --env.
  bool has_other_recipe(const Row& row) const {
    return row.point != 0 && row.sweep.recipe != sweep_.recipe;
  }
  /// The directories with results of the task's point. Those of an earlier sweep with the same
  /// command count only if `skips_existing`.
  Rows find(TaskId task, bool skips_existing) const;
  /// Returns the task's directory, which may not exist yet. `job` is the number for a suffix.
  std::string choose(TaskId task, JobId job) const;
  /// Creates the directory, and records it for the task.
  void claim(const std::string& name, TaskId task, std::uint64_t files);
  Status save() const;

 private:
  std::string target_;
  const JobDescription& job_;
  PointKeys points_;
  SweepMark sweep_;
  std::string file_name_;
  std::map<std::string, Row> rows_;
  std::multimap<std::uint64_t, std::string> by_point_;
  std::multimap<std::string, std::string> unrecorded_;  ///< by the name without its number
  std::vector<std::string> created_;
  bool has_changed_ = false;
};

/// Chooses the local directories of one job's tasks. The session must outlive it.
class PointDirectories {
 public:
  PointDirectories(Session& session, JobId job) : session_(session), id_(job) {}

  /// Sets the directories in the listing of a grid, for a download into `target`. Creates and
  /// records those of the tasks that have a file for which `is_wanted`, if given, returns true.
  Status place(JobFiles& files, const std::string& target,
               const std::function<bool(const std::string& path)>& is_wanted = {});

 private:
  Session& session_;
  JobId id_;
  std::optional<wire::JobSummary> job_;
};

}  // namespace gpl::client
