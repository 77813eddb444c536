#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "gpl/artifact/entry.h"
#include "gpl/artifact/manifest.h"
#include "gpl/attempt/attempt_folder.h"
#include "gpl/client/voice.h"
#include "gpl/core/id.h"
#include "gpl/core/result.h"
#include "gpl/core/time.h"
#include "gpl/posix/fd.h"

namespace gpl::client {

/// "L3": what people call it, since a cluster has a job 3 too.
inline std::string local_name(JobId run) { return "L" + std::to_string(run.value); }

/// Returns the text for KeptRun::outcome.
std::string format_run_outcome(const Outcome& outcome);

/// An output file as it was when its local run ended.
struct RecordedFile {
  artifact::EntryType type = artifact::EntryType::file;
  std::uint64_t size_bytes = 0;
  std::string content;  ///< as artifact::hash_files returns it
};

/// A run of the past, of no cluster, whose files are kept in its folder.
struct KeptRun {
  JobId job;
  std::vector<std::string> command;
  std::string name;
  std::string source_folder;    ///< where it was started
  std::string files_path;       ///< the folder that `files` lie in
  std::int64_t started_ms = 0;  ///< since the epoch
  std::int64_t ended_ms = 0;    ///< of one that was killed with its gpl: when that was seen
  std::string outcome;          ///< "exited 3", "signalled 9", "lost"
  std::optional<Duration> ended_uptime;  ///< by probe::count_uptime; a date may be wrong
  std::vector<artifact::Entry> files;    ///< including those of the manifest that are missing
  /// By path. Empty for a run that recorded none, and if there is a `warning`.
  std::map<std::string, RecordedFile> manifest;
  std::string warning;                ///< why the files may be incomplete; usually empty
  std::vector<std::string> left_out;  ///< see AttemptFolder::left_out
  artifact::Manifest checkpoint;      ///< those of `files` that are in a store: see salvaged_runs.h
};

/// The runs that no cluster knows, of one user on one machine: STATE/jobs/JOB, numbered from 1 on
/// in the order of their making, and what they made that nobody has fetched.
class RunFolders {
 public:
  /// A run, while somebody works with it: its folder is locked.
  struct Run {
    JobId job;
    attempt::AttemptFolder folder;
  };

  /// Makes STATE/jobs with its parents, mode 0700, when missing.
  static Result<RunFolders> open(const std::string& state_folder);

  /// A new one under the next number, with an empty `work`.
  Result<Run> make();
  /// Reserves a number for the private queue's next job, which would otherwise get `next`. Returns
  /// the lowest number above all local runs. It never waits: Code::busy means "try again".
  Result<JobId> reserve_for_queue(JobId next);
  /// Remembers the newest run of each name, also if it leaves no files. "last" is such a name.
  Status record_name(const std::string& name, JobId job) const;
  /// Returns JobId{} if no run has the name.
  Result<JobId> newest_named(const std::string& name) const;
  /// Code::busy while another process works with it, Code::not_found.
  Result<Run> open_existing(JobId job) const;
  /// The numbers there are, ascending.
  Result<std::vector<JobId>> list() const;
  /// With everything in it.
  Status remove(JobId job) const;

  /// Leaves in the run's folder only what the command made and nobody has. `outcome`: as KeptRun's.
  Status keep_files(const Run& run, const std::string& outcome) const;
  /// Does the same for a run that has just ended. It also writes a manifest and syncs everything,
  /// so that the files survive a power loss.
  Status commit_files(const Run& run, const std::string& outcome) const;
  /// The runs with kept files, oldest first. One whose gpl was killed is finished first: what it
  /// had made is kept, and what made nothing is removed. One that cannot be finished (a full disk)
  /// hides no other, is tried again the next time, and `voice`, if given, says why.
  Result<std::vector<KeptRun>> kept(const Voice* voice = nullptr) const;
  /// Those that still run, with what they have made by now; their outcome is "".
  std::vector<KeptRun> running() const;
  /// Once an hour: finishes what killed runs have left, and where space is short (less than a tenth
  /// of the file system) removes kept files that have been there for a week of uptime, the oldest
  /// first. `short_of_space` is for tests.
  void sweep(const std::function<bool()>& short_of_space = {}) const;

  const std::string& path() const { return path_; }
  int descriptor() const { return folder_.get(); }

 private:
  RunFolders(std::string path, posix::Fd folder)
      : path_(std::move(path)), folder_(std::move(folder)) {}
  Result<JobId> next_number(JobId at_least = {}, bool waits = true);
  Status finish_killed(const Run& run) const;
  std::string path_of(JobId job) const { return path_ + "/" + std::to_string(job.value); }

  std::string path_;
  posix::Fd folder_;
  JobId last_reserved_;
  JobId above_runs_;
};

}  // namespace gpl::client
