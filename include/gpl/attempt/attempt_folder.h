#pragma once

#include <fcntl.h>

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "gpl/artifact/entry.h"
#include "gpl/artifact/made_files.h"
#include "gpl/core/attempt.h"
#include "gpl/core/held_attempts.h"
#include "gpl/core/job.h"
#include "gpl/core/result.h"
#include "gpl/posix/fd.h"
#include "gpl/posix/file.h"

namespace gpl::attempt {

/// What an attempt's processes are known by, beside its order.
struct AttemptTrace {
  std::string temp_folder;  ///< its TMPDIR, which may not have been made
  std::optional<Instant> started_at;
};

/// That an attempt's `work` was whole: the file `staged`.
struct StagedMark {
  std::optional<ContentId> tree;        ///< nothing when a power loss has taken the file's content
  std::int64_t changed_ns = 0;          ///< when it was, by the file system's clock (st_ctime)
  std::vector<std::string> upper = {};  ///< the stored paths in `work`, if that is an upper layer
};

/// The stored paths of a failed attempt's incomplete save: the file `interrupted`.
struct InterruptedSave {
  std::vector<std::string> paths;      ///< a directory that the save has created ends with a slash
  std::vector<std::string> logs = {};  ///< were open, but are presumed to be no part of the save
  std::string reason = {};             ///< for the user; it is not stored
};

/// That all that an attempt made lies in `files`: the file `collected`.
struct CollectedMark {
  JobId job;
  TaskId task;
  Instant at;
  std::string outcome = {};  ///< only in a local run of an earlier release: "exited 3", "lost"
};

/// One attempt on disk: STATE/attempts/EPOCH.NUMBER.TASK of a peer's.
///
///   order           frames (keeper_journal.h, the first one's seed is 0): wire::encode of its
///                   AttemptOrder, and its AttemptTrace, as a Record; that again, with the time,
///                   just before it is started. What follows is of an attempt that had the folder
///                   before
///   work/           the private copy that the command runs in, gone once the results are collected
///   overlay/        the kernel's, where `work` is an upper layer and has only what was changed
///   bin/python      a link, where the job's Python is called python3 alone
///   project         a link to the path at which the job saw its project, unless that is in `work`
///   staged          written when `work` is whole: what changed there later, the command has made
///   stdout, stderr  what it wrote: a byte's place in the file is its place in the stream
///   skipped         what of that was given up (kept_output.h)
///   times           when it was written, and in which order (the same)
///   interrupted     a Record with one `path` for each file of an incomplete save
///   files/          what the command made
///   left_out        a Record with one `message` for each output that could not be collected
///   removed         a Record with one `path` for each staged path that the command deleted
///   collected       written when all of it is there
///   synced          empty; the keeper has synced the directory's contents after the attempt ended
///
/// Whoever runs the attempt makes the folder, writes its order and output, and has it locked
/// (flock), as the attempt's guard has; the peer of a keeper does the rest, by a folder that it
/// opens itself, in any thread. How a peer's ended is in the KeeperJournal. Errors: not_found once
/// the folder has gone, io.
class AttemptFolder {
 public:
  /// Its name below STATE/attempts, "EPOCH.NUMBER.TASK".
  static std::string name_of(const Fence& fence);
  static std::optional<Fence> fence_of(const std::string& name);
  /// `attempts`: the path of STATE/attempts.
  static std::string path_of(const std::string& attempts, const Fence& fence) {
    return attempts + "/" + name_of(fence);
  }

  /// Where a peer makes what an attempt is to begin with, when its keeper asks for it: a folder
  /// with `work` and `staged`, which go into the attempt's.
  static std::string staged_path_of(const std::string& attempts, const Fence& fence) {
    return attempts + "/" + std::string(staged_prefix) + name_of(fence);
  }
  static constexpr std::string_view staged_prefix = ".staged-";
  static constexpr const char* overlay_name = "overlay";
  static constexpr const char* synced_name = "synced";
  /// Exists while the job's last save looks incomplete.
  static constexpr const char* doubt_name = "doubt";
  /// Has the target for `last_save_link`.
  static constexpr const char* last_save_name = "last_save";
  /// In the job's directory. See `set_aside`.
  static constexpr const char* interrupted_directory = "gpl-interrupted";

  /// A new one with an empty `work`, mode 0700, locked. Code::busy when something is there.
  static Result<AttemptFolder> make(std::string path);
  static Result<AttemptFolder> open(std::string path);

  const std::string& path() const { return path_; }
  std::string name() const { return path_.substr(path_.rfind('/') + 1); }
  std::string work_path() const { return path_ + "/work"; }
  std::string files_path() const { return path_ + "/files"; }
  int descriptor() const { return folder_.get(); }

  /// Waits until nobody else has it.
  Status lock() const;
  /// Locks the folder; false while somebody has it, such as a guard of an earlier keeper.
  bool try_lock() const;
  /// It was moved there.
  void set_path(std::string path) { path_ = std::move(path); }
  /// The TMPDIR of an attempt that has left it as it was, for the next one in this folder.
  void give_temp_folder(std::string path) { temp_folder_ = std::move(path); }
  bool has_temp_folder() const { return !temp_folder_.empty(); }
  /// "": there is none.
  std::string take_temp_folder() { return std::exchange(temp_folder_, {}); }

  Status write_order(const AttemptOrder& order, const AttemptTrace& trace);
  /// The trace again, as bytes that are to be written to `order_descriptor` once. Requires
  /// `write_order`.
  std::string next_trace(const AttemptTrace& trace) const;
  int order_descriptor() const { return order_.get(); }
  /// Code::not_found, or Code::invalid for one that was not written to its end.
  Result<AttemptOrder> read_order() const;
  /// That of the order, or else the link `layout` of an earlier release.
  JobLayout read_layout() const;
  /// What is not known is empty.
  AttemptTrace read_trace() const;
  /// Bytes of `stdout` or `stderr`; 0 for a file that is not there.
  std::uint64_t output_bytes(const std::string& name) const;

  /// `tree`: what `work` was made from; "": of nothing, or of files that are no tree.
  Status write_staged(const ContentId& tree, const std::vector<std::string>& upper = {}) const;
  /// Empties `work` again.
  Status drop_staged() const;
  /// Nothing while it is not written.
  Result<std::optional<StagedMark>> staged() const;
  Status write_collected(const CollectedMark& mark) const;
  /// Nothing while it is not written, or when a power loss has taken its content.
  Result<std::optional<CollectedMark>> collected() const;

  /// Does not sync: the keeper does that before it records the outcome.
  Status write_interrupted(const InterruptedSave& save) const;
  Result<InterruptedSave> interrupted() const;
  /// Moves files below `interrupted_directory`, where they remain output files, and removes the
  /// directories that this leaves empty. `paths` is as in InterruptedSave. It may be repeated.
  Status set_aside(const std::vector<std::string>& paths, const JobLayout& layout) const;
  /// Records the files that had only grown at the attempt's latest checkpoint.
  Status write_logs(const std::set<std::string>& paths) const;
  /// Returns nothing before the first checkpoint.
  std::optional<std::set<std::string>> logs() const;

  /// Moves what is new or changed in `work` since the mark to `files`; what cannot be moved is an
  /// error, and stays. `work` may have gone: then it was moved before. True when `work` is again as
  /// it was staged. Absolute links into `work` become relative. Paths that are too long to return
  /// are recorded for `left_out`.
  Result<bool> collect(const artifact::StartMark& mark, const JobLayout& layout = {}) const;
  /// Returns a complete message for each file or directory that `collect` could not save. There are
  /// at most ten; the last one counts any others.
  Result<std::vector<std::string>> left_out() const;
  /// Returns what `collect` has recorded of MadeFiles::removed.
  Result<std::vector<std::string>> removed() const;
  /// Returns true if the keeper synced the attempt's data after it ended. Files that were not yet
  /// collected are then intact after a power loss.
  bool is_synced() const;
  /// Records that the keeper stopped the attempt in an orderly way, although its outcome is Lost.
  Status write_stopped() const;
  /// Returns true if that is recorded, and no reboot can have damaged the files since.
  bool has_intact_last_save() const;
  /// What is in `files`, ordered by path.
  Result<std::vector<artifact::Entry>> files() const;
  /// Swaps `work`, with what is staged in it, for the empty one of `to`, whose attempt has yet to
  /// begin. False: all is as it was.
  bool give_work(const AttemptFolder& to) const;
  /// Takes over what was staged in another folder; see staged_path_of.
  Status take_staged(const std::string& from) const;
  /// For a job without files: creates JobLayout::directory in `work`, in place of the one that an
  /// earlier attempt has left untouched.
  Status make_directory(const std::string& directory);
  /// Of a `work` that was empty: it is as it was.
  bool has_untouched_work() const;
  /// Sets the link `bin/python`, unless an earlier attempt has left the same one.
  Status link_python(const std::string& python) const;
  /// Sets the link `project`. "" removes it.
  Status write_project_path(const std::string& path);
  /// `attempt` is the path of an attempt's directory. Returns "" if there is no such link.
  static std::string project_path_in(const std::string& attempt);
  /// The same of the TMPDIR of its attempt.
  bool is_untouched_temp_folder(const std::string& path) const {
    return empty_temp_.is_at(AT_FDCWD, path);
  }
  Status remove_work() const;

 private:
  AttemptFolder(std::string path, posix::Fd folder)
      : path_(std::move(path)), folder_(std::move(folder)) {}

  std::string path_;
  std::string temp_folder_;
  posix::Fd folder_;
  posix::Fd order_;  ///< to add to
  std::uint64_t order_checksum_ = 0;
  std::string made_directory_;
  bool has_project_path_ = false;
  mutable std::vector<posix::EmptyFolder> empty_work_;  ///< by level
  mutable posix::EmptyFolder empty_temp_;
};

}  // namespace gpl::attempt
