#include "gpl/client/job_mirror.h"

#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cstdint>
#include <cstdio>
#include <list>
#include <map>
#include <optional>
#include <set>
#include <tuple>
#include <utility>
#include <variant>

#include "gpl/artifact/write_gate.h"
#include "gpl/client/point_directories.h"
#include "gpl/client/run_report.h"
#include "gpl/client/tree_changes.h"
#include "gpl/core/job_paths.h"
#include "gpl/posix/clock.h"
#include "gpl/posix/file.h"

namespace gpl::client {
namespace {

/// Polls one job. It must not move, because a request refers to it.
class JobMirror {
 public:
  JobMirror(Session& session, const MirroredJob& job, const Voice& voice)
      : session_(session),
        job_(job),
        voice_(voice),
        end_(session.ask(wire::WaitFor{{job.chosen.job.id}, job.chosen.tasks},
                         [this](wire::Answer&& response) {
                           if (std::holds_alternative<wire::Refused>(response))
                             refusal_ = Session::unexpected(response);
                           has_ended_ = true;
                         })) {}

  bool has_ended() const { return has_ended_; }
  std::size_t listed_files() const { return listed_files_; }

  /// Returns the signal that interrupted it, or 0.
  Result<int> poll() {
    if (refusal_) return *refusal_;
    ++polls_;
    wire::AskResults request = results_so_far(job_.chosen);
    request.attached = has_ended_;
    request.with_changes = true;
    Result<JobFiles> listing = JobFiles::ask(session_, request, job_.chosen.tasks);
    if (!listing.ok() && !session_.connected()) return listing.error();
    warn_once(listing.ok() ? listing.value().lacking() : listing.error().message);
    if (!listing.ok()) return 0;
    JobFiles& files = listing.value();
    listed_files_ = files.listed().size();
    if (job_.separates_tasks) files.separate_tasks();
    std::set<std::string> wanted;
    for (artifact::Entry& entry : job_.select(files.entries()))
      wanted.insert(std::move(entry.path));
    const auto is_wanted = [&](const std::string& path) { return wanted.contains(path); };
    if (Status placed = directories_.place(files, job_.target, is_wanted); !placed.ok())
      return placed.error();
    std::set<std::string> deleted = find_deleted(files);
    const bool has_postponed = keep_changed(files, wanted);
    move_obstacles(deleted, files);
    // Any changed file may be the successor of a deleted one.
    if ((files.listed().empty() || download(files)) && !has_postponed) remove(deleted);
    return files.caught_signal();
  }

 private:
  using Version = std::tuple<std::uint64_t, std::int64_t, std::uint32_t>;
  struct Copy {
    Fence attempt = {};
    std::optional<Version> version = {};
    bool is_live = false;                       ///< it was read while its attempt ran
    std::optional<artifact::Entry> local = {};  ///< as the download left it
    unsigned failures = 0;                      ///< in a row
    std::uint64_t next_poll = 0;
    bool is_spared = false;  ///< the last download was saved beside a local edit
  };

  static Version version_of(const wire::ResultFile& file) {
    return {file.size_bytes, file.mtime_ns, file.mode};
  }
  static bool is_from_checkpoint(const wire::ResultFile& file) {
    return *file.stored && file.stored->value().is_from_checkpoint;
  }
  static std::string parent_of(const std::string& path) {
    const std::size_t slash = path.rfind('/');
    return path.substr(0, slash == std::string::npos ? 0 : slash);
  }

  std::string local_path(const wire::ResultFile& file) const {
    return job_.sparing.parents.encloses ? enclosed_path(file.local_path()) : file.local_path();
  }
  std::string in_target(const std::string& path) const { return job_.target + "/" + path; }

  std::optional<artifact::Entry> local_entry(const std::string& path) const {
    struct stat status = {};
    if (::lstat(in_target(path).c_str(), &status) != 0) return std::nullopt;
    return artifact::entry_of("", status);
  }

  /// The time also reveals an edit between a file's delivery and the end of that download.
  bool is_untouched(const std::string& path, const Copy& copy) const {
    return copy.local && local_entry(path) == copy.local &&
           (copy.local->type == artifact::EntryType::symlink ||
            copy.local->mtime_ns == job_.sparing.provisional(copy.local->mtime_ns));
  }

  /// The caller's download reports what is still wrong at the end.
  void warn_once(const std::string& message) {
    if (has_ended_ || message.empty() || !warnings_.insert(message).second) return;
    for (const std::string_view line : split(message, '\n')) voice_.complain(line);
  }

  /// Returns the copies whose originals their own attempt has deleted. A file that is missing with
  /// its whole attempt, or after a restart, may be lost, and this may be its only copy.
  std::set<std::string> find_deleted(const JobFiles& files) {
    std::set<std::string> deleted;
    if (!files.missing().empty() || !files.lacking().empty()) return deleted;
    std::set<std::string> paths;
    std::map<TaskId, std::pair<Fence, bool>> newest;  // with whether it lists its own files
    for (const wire::ResultFile& file : files.listed()) {
      paths.insert(local_path(file));
      auto& known = newest[file.attempt.task];
      known = std::max(known, std::pair(file.attempt, !is_from_checkpoint(file)));
    }
    std::erase_if(copies_, [&](const auto& each) {
      const auto& [path, copy] = each;
      if (paths.contains(path) ||
          (copy.local && newest[copy.attempt.task] != std::pair(copy.attempt, true)))
        return false;
      if (created_.contains(path) && is_untouched(path, copy))
        deleted.insert(path);
      else
        created_.erase(path);
      return !deleted.contains(path);
    });
    return deleted;
  }

  /// Renames the deleted files that are in the way, because a file became a directory or the
  /// reverse.
  void move_obstacles(std::set<std::string>& deleted, const JobFiles& files) {
    if (deleted.empty()) return;
    std::map<std::string, std::string> obstacles;  // with the name that each one blocks
    for (const wire::ResultFile& file : files.listed()) {
      const std::string path = local_path(file);
      for (std::string above = parent_of(path); !above.empty(); above = parent_of(above))
        if (deleted.contains(above)) obstacles[above] = above;
      for (auto below = deleted.lower_bound(path + "/");
           below != deleted.end() && below->starts_with(path + "/"); ++below)
        obstacles[*below] = path;
    }
    artifact::WriteGate gate(job_.target, job_.sparing.gate);
    for (const auto& [path, blocked] : obstacles) {
      const std::string aside = blocked + job_.sparing.suffix + "-" + std::to_string(++moved_);
      if (!gate.allows(path) || local_entry(aside) ||
          ::rename(in_target(path).c_str(), in_target(aside).c_str()) != 0)
        continue;
      copies_[aside] = {.attempt = copies_[path].attempt, .local = local_entry(aside)};
      created_.insert(aside);
      deleted.insert(aside);
      deleted.erase(path);
      forget(path);
    }
  }

  void remove(const std::set<std::string>& deleted) {
    if (deleted.empty()) return;
    artifact::WriteGate gate(job_.target, job_.sparing.gate);
    for (const std::string& path : deleted) {
      if (!is_untouched(path, copies_[path]) || !gate.allows(path)) continue;
      ::unlink(in_target(path).c_str());
      forget(path);
    }
  }

  /// Also removes the directories that were created for the file, if they are empty.
  void forget(const std::string& path) {
    copies_.erase(path);
    created_.erase(path);
    for (std::string above = parent_of(path);
         created_.contains(above) && ::rmdir(in_target(above).c_str()) == 0;
         above = parent_of(above))
      created_.erase(above);
  }

  /// Returns true if a file waits for another try after a failed download.
  bool keep_changed(JobFiles& files, const std::set<std::string>& wanted) {
    bool has_postponed = false;
    std::set<std::string> taken;
    files.keep_only([&](const wire::ResultFile& file) {
      if (!wanted.contains(relative_path(file.path))) return false;
      const std::string path = local_path(file);
      if (!taken.insert(path).second) {
        warn_once(
            "several tasks or nodes write the same path, and only one of them is followed. Add "
            "--per-task to give each a directory");
        return false;
      }
      const Copy& copy = copies_[path];
      if (polls_ < copy.next_poll && !has_ended_) {
        has_postponed = has_postponed || !copy.is_spared;
        return false;
      }
      // While a worker is unreachable, the listing has older versions of its files.
      if (file.attempt != copy.attempt) return copy.attempt < file.attempt;
      return copy.version != version_of(file) && !(copy.is_live && is_from_checkpoint(file));
    });
    return has_postponed;
  }

  /// Returns true if all files are on disk.
  bool download(JobFiles& files) {
    for (const wire::ResultFile& file : files.listed())
      for (std::string path = local_path(file); !path.empty() && !local_entry(path);
           path = parent_of(path))
        created_.insert(path);
    const Status made = posix::make_folders(job_.target, 0777);
    TreeChanges(
        files, job_.target, job_.sparing, [](const std::string&) { return false; }, false)
        .make_way(files.entries());
    const Result<artifact::Delivered> delivered =
        made.ok() ? job_.download(files, job_.target, job_.sparing) : made.error();
    // The caller's download cannot know what the last poll has replaced.
    for (const auto& [cause, message] : files.notices())
      if (!(has_ended_ && (cause == JobFiles::restart_cause || cause == JobFiles::newer_cause)) &&
          warnings_.insert(cause).second)
        voice_.complain(message);
    if (files.caught_signal() != 0) return false;
    if (!delivered.ok()) {
      warn_once(delivered.error().message);
      return false;
    }
    report_moved_aside(delivered.value().moved_aside, voice_);
    std::map<std::string, std::string> problems;
    for (const artifact::Undelivered& failed : delivered.value().failed)
      problems[failed.entry.path] = failed.entry.path + " " + failed.reason;
    for (const auto& [path, beside] : delivered.value().spared)
      problems[path] = spared_words(path, beside);
    for (const wire::ResultFile& file : files.listed()) {
      const std::string path = local_path(file);
      if (const auto problem = problems.find(path); problem != problems.end())
        postpone(copies_[path], problem->second);
      else
        copies_[path] = {file.attempt, version_of(file), !*file.stored, local_entry(path)};
    }
    for (const auto& spared : delivered.value().spared) copies_[spared.first].is_spared = true;
    for (const artifact::Withheld& file : delivered.value().withheld)
      if (file.cause != artifact::Withheld::Cause::git) created_.erase(file.entry.path);
    return delivered.value().failed.empty();
  }

  void postpone(Copy& copy, const std::string& problem) {
    constexpr unsigned max_doublings = 6;
    copy.is_spared = false;
    // One failure is normal for a temporary file.
    if (copy.failures > 0) warn_once(problem);
    copy.next_poll = polls_ + (std::uint64_t{1} << std::min(copy.failures++, max_doublings));
  }

  Session& session_;
  const MirroredJob& job_;
  const Voice& voice_;
  PointDirectories directories_{session_, job_.chosen.job.id};
  std::map<std::string, Copy> copies_;  ///< by local path
  std::set<std::string> created_;       ///< files and directories that did not exist before
  std::set<std::string> warnings_;
  std::uint64_t polls_ = 0;
  std::uint64_t moved_ = 0;
  std::size_t listed_files_ = 0;
  bool has_ended_ = false;
  std::optional<Error> refusal_;
  Asked end_;
};

/// Each poll lists all files and hashes the changed ones, so costly polls are made less often.
Duration pause_after_poll(Duration busy, std::size_t files) {
  const std::int64_t pause_ms = std::max(4 * busy.count_ms, static_cast<std::int64_t>(files));
  return std::clamp(milliseconds(pause_ms), seconds(1), seconds(30));
}

}  // namespace

Result<int> mirror_jobs(Session& session, const std::vector<MirroredJob>& jobs, const Voice& voice,
                        const std::function<bool()>& is_outdated) {
  session.reconnect_forever();
  std::list<JobMirror> mirrors;
  for (const MirroredJob& job : jobs) {
    if (Status made = posix::make_folders(job.target, 0777); !made.ok()) return made.error();
    mirrors.emplace_back(session, job, voice);
  }
  Duration last_busy;
  while (!mirrors.empty()) {
    const Moment start = session.loop().now();
    std::size_t files = 0;
    for (auto mirror = mirrors.begin(); mirror != mirrors.end();) {
      const bool is_last_poll = mirror->has_ended();
      if (Result<int> signal = mirror->poll(); !signal.ok() || signal.value() != 0) return signal;
      files += mirror->listed_files();
      mirror = is_last_poll ? mirrors.erase(mirror) : std::next(mirror);
    }
    if (is_outdated()) break;
    // One slow poll, such as the first or one during an outage, says little about the next.
    const Duration busy = session.loop().now() - start;
    const Duration pause = pause_after_poll(std::min(busy, std::exchange(last_busy, busy)), files);
    bool is_due = false;
    const posix::Timer timer = session.loop().after(pause, [&] { is_due = true; });
    const Status waited = session.run_until(
        [&] { return is_due || std::ranges::all_of(mirrors, &JobMirror::has_ended); });
    if (!waited.ok()) return waited.error();
  }
  return 0;
}

}  // namespace gpl::client
