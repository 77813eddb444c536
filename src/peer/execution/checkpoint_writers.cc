#include "peer/execution/checkpoint_writers.h"

#include <fcntl.h>

#include <algorithm>
#include <cstdlib>
#include <filesystem>

#include "gpl/artifact/file_hashes.h"
#include "gpl/attempt/saves.h"
#include "gpl/core/job_paths.h"
#include "gpl/posix/clock.h"
#include "gpl/posix/file.h"
#include "gpl/posix/file_holders.h"
#include "gpl/posix/job_files.h"
#include "gpl/posix/privileges.h"
#include "gpl/posix/process_info.h"

namespace gpl::peer {
namespace {

/// A file that is open in this many snapshots is taken as it is. A larger one may be a slow save,
/// and must not replace a checkpoint unless it is still open at the next one.
constexpr int max_waits_for_writers = 20;
constexpr std::uint64_t max_quick_save_bytes = std::uint64_t{256} << 20U;
/// A small file that changes more often during one wait reports progress, and is not waited for.
constexpr int max_changes_in_save = 4;
constexpr std::uint64_t max_progress_file_bytes = std::uint64_t{1} << 20U;

/// Where the kernel does not tell, a file that has changed this recently counts as open.
constexpr Duration presumed_open_time = seconds(10);

/// Returns the relative paths of files below this directory that are open for writing, including
/// all such `files`.
std::set<std::string> open_for_writing(const std::string& path,
                                       const std::vector<artifact::Entry>& files,
                                       const CheckpointOrder& order) {
  const std::string& start = layout_of(order.description->spec).directory;
  const std::string project = attempt::AttemptFolder::project_path_in(order.attempt_folder);
  std::error_code gone;
  const std::string real = std::filesystem::weakly_canonical(path, gone).string() + "/";
  std::set<std::string> open;
  // The processes of an isolated job belong to another account, and cannot be inspected. Those of
  // a job with a mounted project report paths that other jobs share.
  if (posix::isolates_jobs() ||
      (!order.has_ended && !project.empty() && !project.starts_with(real))) {
    const Result<posix::Fd> directory = posix::open_folder(path);
    const std::int64_t now_ms = posix::wall_clock().since_epoch_ms;
    for (const artifact::Entry& file : files) {
      if (!directory.ok() || file.type != artifact::EntryType::file) continue;
      const bool is_recent =
          std::abs(now_ms - file.ctime_ns / 1'000'000) < presumed_open_time.count_ms;
      if (posix::is_open_for_writing(directory.value().get(),
                                     placed_path(start, file.path).value_or(""))
              .value_or(!order.has_ended && is_recent))
        open.insert(file.path);
    }
    return open;
  }
  for (const pid_t pid : posix::inspectable_processes().value_or(std::vector<pid_t>{}))
    for (const auto& file : posix::open_files_of(pid, SIZE_MAX, real).written)
      open.insert(stored_path_at(start, file.path.substr(real.size())));
  return open;
}

}  // namespace

const artifact::TreeEntry* CheckpointWriters::saved_version(const std::string& path) const {
  const artifact::TreeEntry* saved = before_.find(path);
  if (saved == nullptr && staged_.tree() != nullptr) saved = staged_.tree()->manifest.find(path);
  // An empty file is a prefix of any save.
  return saved != nullptr && saved->size_bytes > 0 ? saved : nullptr;
}

std::string CheckpointWriters::real_path(const std::string& path) const {
  return work_ + "/" +
         placed_path(layout_of(order_.description->spec).directory, path).value_or("");
}

bool CheckpointWriters::is_log(const std::string& path, bool is_thorough) const {
  const artifact::TreeEntry* saved = saved_version(path);
  if (saved == nullptr) return false;
  const posix::Fd file = posix::open_job_path(AT_FDCWD, real_path(path),
                                              O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
  for (std::size_t index = 0; index < saved->chunks.size(); ++index) {
    if (index > 0 && !is_thorough) index = saved->chunks.size() - 1;
    const std::optional<SharedBytes> bytes =
        artifact::read_chunk_at(file.get(), saved->size_bytes, index);
    if (!bytes || artifact::digest_of(*bytes) != saved->chunks[index]) return false;
  }
  return true;
}

bool CheckpointWriters::has_grown(const std::string& path) const {
  const artifact::TreeEntry* saved = saved_version(path);
  struct stat status = {};
  return saved != nullptr && ::lstat(real_path(path).c_str(), &status) == 0 &&
         std::cmp_greater(status.st_size, saved->size_bytes) && is_log(path);
}

std::set<std::string> CheckpointWriters::find_logs(
    const std::vector<artifact::Entry>& files) const {
  std::set<std::string> logs;
  for (const artifact::Entry& file : files)
    if (const artifact::TreeEntry* saved = saved_version(file.path);
        saved != nullptr && (written_.contains(file.path) || file.size_bytes > saved->size_bytes) &&
        is_log(file.path))
      logs.insert(file.path);
  return logs;
}

void CheckpointWriters::wait_for(const std::string& path, std::uint64_t size_bytes) {
  if (!awaited_.insert(path).second) return;
  // A save is written at the speed of the disk, unlike a trajectory.
  constexpr std::uint64_t max_log_growth_bytes = std::uint64_t{64} << 20U;
  const bool grows_fast =
      size_bytes >
      order_.first_sizes->try_emplace(path, size_bytes).first->second + max_log_growth_bytes;
  if (++(*order_.written)[path] <= max_waits_for_writers ||
      (size_bytes > max_quick_save_bytes && (order_.has_resume_point || grows_fast) &&
       !order_.long_open.contains(path)))
    is_disturbed_ = true;
}

bool CheckpointWriters::is_saving(const std::vector<artifact::Entry>& files) {
  const std::set<std::string> open = open_for_writing(work_, files, order_);
  for (const artifact::Entry& file : files) {
    if (!open.contains(file.path)) continue;
    // A job that writes a file for each item always has one open.
    if (order_.disturbances >= 2 * max_waits_for_writers && saved_version(file.path) == nullptr &&
        file.size_bytes <= max_quick_save_bytes &&
        (*order_.written)[file.path] <= max_waits_for_writers) {
      postponed_.insert(file.path);
      continue;
    }
    written_.insert(file.path);
    if (!is_log(file.path)) wait_for(file.path, file.size_bytes);
  }
  return may_be_between_files(files) || is_disturbed_ || awaits_survival();
}

bool CheckpointWriters::has_interfered(const std::vector<artifact::Entry>& before,
                                       const std::vector<artifact::Entry>& after,
                                       const artifact::Manifest& taken) {
  // A job may add files all the time. After a while, they are left to the next checkpoint.
  const bool is_patient = order_.disturbances < 2 * max_waits_for_writers;
  if (after.size() != before.size() && is_patient && !*order_.description->checkpoint->is_pattern)
    return true;
  for (const artifact::Entry& was : before) {
    const auto is = std::ranges::lower_bound(after, was.path, {}, &artifact::Entry::path);
    const bool is_gone = is == after.end() || is->path != was.path;
    if (postponed_.contains(was.path) || (!is_gone && was.type == artifact::EntryType::directory))
      continue;
    if (!is_gone && is->inode == was.inode && is->size_bytes > was.size_bytes) {
      written_.insert(was.path);
    } else if (is_gone || is->inode != was.inode || is->ctime_ns != was.ctime_ns) {
      // A status file may change faster than the directory can be listed.
      if (was.size_bytes > max_progress_file_bytes || (is_gone && is_patient)) return true;
      const auto seen = order_.rewritten->find(was.path);
      if (is_gone || is->inode == was.inode || seen == order_.rewritten->end() ||
          seen->second.second <= max_changes_in_save)
        wait_for(was.path, was.size_bytes);
    }
  }
  for (const std::string& path : written_) {
    const artifact::TreeEntry* saved = saved_version(path);
    const artifact::TreeEntry* now = taken.find(path);
    if (now == nullptr) continue;
    if (!is_log(path) || now->size_bytes < saved->size_bytes ||
        !std::equal(saved->chunks.begin(), saved->chunks.end() - 1, now->chunks.begin()))
      wait_for(path, now->size_bytes);
  }
  return is_disturbed_;
}

/// A file that was open a moment ago may have been closed by a kill, which takes time to be
/// reported.
bool CheckpointWriters::awaits_survival() {
  constexpr int quiet_calls = 3;
  const auto was_closed = [&](const auto& file) {
    return !file.first.empty() && !written_.contains(file.first);
  };
  // No file has the empty path.
  return !order_.has_ended && std::ranges::any_of(*order_.written, was_closed) &&
         ++(*order_.written)[""] <= quiet_calls;
}

/// A save of several files has moments at which none is open. A job that never pauses has no
/// saves to tell apart, so the wait is limited.
bool CheckpointWriters::may_be_between_files(const std::vector<artifact::Entry>& files) {
  if (order_.has_ended || order_.disturbances >= 2 * max_waits_for_writers) return false;
  const std::int64_t now_ms = posix::wall_clock().since_epoch_ms;
  const std::int64_t pause_ms =
      attempt::max_pause_in_save(*order_.description->checkpoint).count_ms;
  bool is_saving = false;
  for (const artifact::Entry& file : files) {
    const std::int64_t age_ms = std::abs(now_ms - file.ctime_ns / 1'000'000);
    if (file.type != artifact::EntryType::file || file.ctime_ns <= staged_.mark().changed_ns ||
        age_ms >= pause_ms || written_.contains(file.path) || has_grown(file.path))
      continue;
    auto& [changed_ns, changes] = (*order_.rewritten)[file.path];
    if (std::exchange(changed_ns, file.ctime_ns) != file.ctime_ns) ++changes;
    if (changes > max_changes_in_save && file.size_bytes <= max_progress_file_bytes) continue;
    is_saving = true;
    // A file that is closed between its saves must not add up to a log.
    if (const auto seen = order_.written->find(file.path); seen != order_.written->end())
      seen->second = 0;
  }
  return is_saving;
}

}  // namespace gpl::peer
