#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>

#include "gpl/artifact/entry.h"
#include "gpl/core/result.h"
#include "gpl/posix/fd.h"
#include "gpl/wire/client_message.h"

namespace gpl::dev {

/// The versions that this machine has sent to a session or fetched from it, in the state directory.
/// Without it, more files count as edited on both sides, and nothing is lost. All paths of files
/// are in the relative form of job_paths.h.
class SyncRecord {
 public:
  struct File {
    std::string stamp;         ///< the local file's status; "" if it must be read again
    std::string content;       ///< the last that both sides had, as `content_at` names it
    std::string offered;       ///< contents without a response yet, each after a space
    std::string written_ns;    ///< the modification time in the session, if a sync wrote the file
    bool is_from_here = true;  ///< otherwise the session made it, and a sync never deletes it
  };

  SyncRecord(const std::string& state_directory, const wire::JobSummary& job);

  /// Returns false if the job has no record.
  bool load();
  Status save() const;
  /// Only the holder of the result may save. Code::busy if another process has it.
  Result<posix::Fd> lock() const;
  /// Deletes the records of other sessions that were last saved more than 90 days ago.
  void remove_old_records() const;

  /// The session lacks the local edits after this time, which may be long before its submission.
  Instant selected_at() const;
  Status save_selected_at(Instant time) const;

  /// Whether this output file is merely a local edit that was synced.
  bool is_synced_copy(const artifact::Entry& output) const;
  /// Whether a local file below this directory was sent to the session.
  bool has_sent_into(const std::string& directory) const;
  /// Copies the local versions of `outputs` before a download into `directory`. They may hold the
  /// only copy of an edit that the session has undone, for example with `git checkout`.
  Status back_up(const std::string& directory, const std::vector<artifact::Entry>& outputs);
  /// The sorted paths among those whose local version is the one that the session got.
  std::vector<std::string> replaceable() const;
  /// Drops the copies of files that the download left alone. Returns where the rest are, or "".
  std::string finish_backup();
  /// Records downloads into `directory`, so that local edits of them may replace the session's.
  Status add_fetched(const std::string& directory,
                     const std::vector<artifact::Entry>& outputs) const;
  /// Keeps a sync from taking these files for local edits, for as long as the result is open.
  posix::Fd announce_download(const std::string& directory,
                              const std::vector<artifact::Entry>& outputs) const;
  /// Returns the paths of the downloads in progress.
  std::set<std::string> read_announced() const;
  /// Whether the local file still has the time that a download from the session gave it.
  bool is_provisional(const artifact::Entry& local) const;
  /// Stands for the content of a fetched file that is too large to hash.
  static std::string large_file_stamp(const artifact::Entry& local);
  /// Returns the last fetched content, by path.
  std::map<std::string, std::string> read_fetched() const;

  const std::string& state_directory() const { return state_directory_; }
  /// Holds the commits and branches that the session last followed.
  std::string git_heads_file() const { return directory_ + "/heads"; }

  std::string root;  ///< the local directory of the session
  std::map<std::string, File> files;

 private:
  bool is_root(const std::string& directory) const;

  std::string state_directory_;
  std::string directory_;
  JobId job_;
  Instant submitted_at_;
  std::string backup_directory_;
  std::vector<std::string> backed_up_;
};

}  // namespace gpl::dev
