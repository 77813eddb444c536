#pragma once

#include <sys/types.h>

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "gpl/artifact/entry.h"
#include "gpl/artifact/level_delivery.h"
#include "gpl/client/job_choice.h"
#include "gpl/client/session.h"
#include "gpl/core/attempt.h"
#include "gpl/core/id.h"
#include "gpl/core/result.h"
#include "gpl/wire/client_message.h"

namespace gpl::client {

class DownloadRecord;
struct WantedFile;

/// Sends what JobFiles::take_reports has returned, many at a time.
Status send_reports(Session& session, std::vector<wire::ForgetFiles> reports);

/// The request for the files that a job has now, even if it has not ended.
wire::AskResults results_so_far(const ChosenJob& chosen,
                                const std::vector<std::string>& patterns = {});

/// Whether its directory is that of a grid's task, and not one of `JobFiles::separate_tasks`.
bool is_in_grid_directory(const wire::ResultFile& file);

/// The output files or the source of a job, as its cluster lists them. The session must outlive the
/// object.
class JobFiles {
 public:
  /// Lists the files. With `tasks`, only those of these tasks. Fails once `gives_up` returns true.
  static Result<JobFiles> ask(Session& session, wire::AskResults request,
                              std::optional<TaskRange> tasks = {},
                              const std::function<bool()>& gives_up = {});

  /// The files and links, with paths in the relative form (job_paths.h).
  std::vector<artifact::Entry> entries() const;
  const std::vector<wire::ResultFile>& listed() const { return results_.files; }
  /// Only the listing of a source has directories.
  const std::vector<std::string>& directories() const { return directories_; }
  /// These two are empty without AskResults::with_changes.
  const std::vector<wire::ResultFile>& made_directories() const { return made_directories_; }
  const std::vector<wire::ResultFile>& removed() const { return removed_; }
  bool ran_on_worker() const { return *results_.ran_on_worker; }
  /// The files that the job was submitted with, or null if they cannot be listed. The first call
  /// requests them, and waits only briefly once a download has been interrupted.
  const JobFiles* source();
  /// Downloads are recorded as results of this program. See `program_of`.
  void set_program(std::string program) { program_ = std::move(program); }
  /// Unchanged downloads of the jobs since this one are replaced, however recent they are.
  void set_sweep(JobId first_job) { sweep_ = first_job; }
  /// Removes the other files from the list. `is_kept` sees each file once, in order.
  void keep_only(const std::function<bool(const wire::ResultFile&)>& is_kept);

  /// Replaces the directories of a grid's tasks.
  void rename_directories(const std::map<TaskId, std::string>& names);
  /// Gives each task a ResultFile::directory such as `12.3`, unless it has one from its grid.
  void separate_tasks();

  /// Why the list may be incomplete, for a person. Empty if it is complete.
  const std::string& lacking() const { return results_.lacking; }
  /// The tasks whose files are missing.
  const std::vector<wire::MissingFiles>& missing() const { return *results_.missing; }

  /// Whether `--out` names any of the files.
  bool has_declared() const;
  /// Whether `--out` has delivered any of the files.
  bool has_delivered() const;
  /// Removes from the list the files that `--out` delivered and that are intact in `directory`.
  void exclude_delivered(const std::string& directory);

  /// Downloads `wanted` below the directory `target`, with modes and times. Each file is verified,
  /// appears in one step, and is on disk when this returns. Files that were not downloaded are
  /// returned with the reason, also after SIGINT, SIGTERM or SIGHUP. Fails only if nothing can be
  /// written to `target`. `wanted` has paths in the job's directory, and the result has local
  /// paths. Files pass a WriteGate. One whose local copy is newer stays, and counts as downloaded.
  /// So does one whose content is already there. Appended text is added to its file.
  /// `sparing.parents` decides about the files above the submitted directory.
  Result<artifact::Delivered> bring(const std::vector<artifact::Entry>& wanted,
                                    const std::string& target, bool shows_progress,
                                    const artifact::Sparing& sparing);
  /// The same for a temporary directory of gpl's own, in which nothing needs protection.
  /// Each file goes to its `enclosed_path`.
  Result<artifact::Delivered> bring(const std::vector<artifact::Entry>& wanted,
                                    const std::string& target);

  /// Returns and clears the warnings of earlier downloads.
  std::vector<std::string> take_warnings() { return std::exchange(warnings_, {}); }

  /// Those of the last download's warnings that a later download does not resolve, by their cause.
  const std::map<std::string, std::string>& notices() const { return notices_; }
  static constexpr const char* restart_cause = "restart";
  static constexpr const char* newer_cause = "newer";
  /// The signal that interrupted a download, or 0.
  int caught_signal() const { return caught_signal_; }

  /// Reports the files downloaded since the last call to the peers that hold them.
  Status report_use(wire::FileUse use) { return send_reports(session_, take_reports(use)); }
  std::vector<wire::ForgetFiles> take_reports(wire::FileUse use);
  /// The one request for chunks that `bring` is likely to make, for Session::prefetch.
  std::optional<wire::FetchChunks> sole_request(const std::vector<artifact::Entry>& wanted) const;

 private:
  using FileId = std::pair<dev_t, ino_t>;
  struct Selection;
  struct Downloaded {
    TaskId task;
    Fence attempt;
    std::string path;
    bool has_manifest = false;
  };

  JobFiles(Session& session, JobId job, wire::Results results)
      : session_(session), job_(job), results_(std::move(results)) {}

  Selection select(const std::vector<artifact::Entry>& wanted) const;
  Result<artifact::Delivered> bring_level(const Selection& all, const artifact::DeliveryLevel& part,
                                          bool shows_progress);
  void warn_of_restarted_logs(const Selection& selection);
  std::vector<artifact::Entry> take_outdated(Selection& selection, const DownloadRecord& record,
                                             const artifact::Sparing& sparing);
  /// `files` are those of the selection that must be transferred.
  Result<artifact::Delivered> download(const Selection& selection, std::vector<WantedFile> files,
                                       const std::string& target, bool shows_progress,
                                       artifact::Sparing sparing, const DownloadRecord& record);
  void record_downloaded(const Selection& selection, const artifact::Delivered& delivered,
                         DownloadRecord* origins);
  void allow_replacing(const Selection& selection, const std::string& target,
                       artifact::Sparing& sparing) const;

  Session& session_;
  JobId job_;
  wire::Results results_;
  bool is_source_ = false;
  std::vector<std::string> directories_;
  std::vector<wire::ResultFile> made_directories_;
  std::vector<wire::ResultFile> removed_;
  std::optional<std::shared_ptr<const JobFiles>> source_;
  std::string program_;
  JobId sweep_;
  int caught_signal_ = 0;
  bool is_array_ = false;
  std::map<std::string, std::string> notices_;
  std::map<std::string, FileId> damaged_;  ///< delivered files that may be overwritten
  std::vector<Downloaded> downloaded_;
  std::vector<std::string> warnings_;
};

}  // namespace gpl::client
