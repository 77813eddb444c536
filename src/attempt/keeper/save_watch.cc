#include "attempt/keeper/save_watch.h"

#include <dirent.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <utility>

#include "gpl/artifact/checkpoint_paths.h"
#include "gpl/artifact/folder.h"
#include "gpl/core/command_line.h"
#include "gpl/core/job_paths.h"
#include "gpl/core/text.h"
#include "gpl/posix/clock.h"
#include "gpl/posix/file.h"
#include "gpl/posix/job_files.h"

namespace gpl::attempt {
namespace {

constexpr std::size_t max_watched_directories = 1024;
constexpr std::size_t max_watched_files = 100'000;

Result<artifact::Folder> read_directory(int work, const std::string& prefix) {
  return artifact::Folder::read(work, prefix.empty() ? "." : prefix.substr(0, prefix.size() - 1));
}

/// Only for a file that no checkpoint has shown to grow.
bool is_log_name(const std::string& path) {
  const std::string_view name = std::string_view(path).substr(path.rfind('/') + 1);
  return name == "log" || name.ends_with(".log") || name.ends_with(".csv") ||
         name.ends_with(".jsonl") || name.find("tfevents") != std::string_view::npos;
}

}  // namespace

SaveEvents::SaveEvents(posix::Loop& loop) {
  if (!events_.valid()) return;
  auto watch = loop.watch(events_.get(), posix::Ready::read, [this] { dispatch(); });
  if (watch.ok())
    readable_ = std::move(watch).value();
  else
    events_.reset();
}

bool SaveEvents::dispatch() {
  const std::vector<posix::FileEvent> events = posix::take_file_events(events_.get());
  for (const posix::FileEvent& event : events) {
    if (event.kind == posix::FileEvent::Kind::overflow)
      for (const auto& [watch, owner] : owners_) owner->is_complete_ = false;
    else if (const auto owner = owners_.find(event.watch); owner != owners_.end())
      owner->second->take(event);
  }
  return events.empty();
}

SaveWatch::SaveWatch(AttemptSite& site, const AttemptFolder& folder, const std::string& work,
                     const JobDescription& job, std::shared_ptr<JobNamespace> space)
    : loop_(site.loop),
      folder_(folder),
      checkpoint_(*job.checkpoint),
      directory_(layout_of(job.spec).directory),
      started_at_(posix::wall_clock()) {
  const std::string root = artifact::root_of(checkpoint_, layout_of(job.spec));
  const auto [level, rest] = split_level(root);
  start_ = ancestor_of(directory_, level);
  const std::string start = start_.empty() ? work : work + "/" + start_;
  if (!start_.empty()) start_ += '/';
  if (rest != ".") root_ = rest;
  history_ = SaveHistory(root_);
  if (space) kills_.search_in(std::move(space), start);
  if (!site.save_events) site.save_events = std::make_shared<SaveEvents>(site.loop);
  events_ = site.save_events;
  if (Result<posix::Fd> opened = posix::open_job_directory(start); opened.ok())
    work_ = std::move(opened).value();
  watch_below("", false);
}

SaveWatch::~SaveWatch() {
  while (!directories_.empty()) unwatch(directories_.begin()->first);
}

std::string SaveWatch::stored(const std::string& path) const {
  return stored_path_at(directory_, start_ + path);
}

bool SaveWatch::is_relevant(const std::string& path, bool is_directory) const {
  if (root_.starts_with(path + "/")) return true;
  if (!*checkpoint_.is_pattern || !is_directory) return artifact::covers(checkpoint_, stored(path));
  return (root_.empty() || is_at_or_below(path, root_)) &&
         !has_word(".git __pycache__", base_name(path));
}

/// Logs stay open until the end, so being open says nothing about a save. A pattern's last save is
/// dropped as a whole, so a job without any other one would never get further.
std::function<bool(const std::string&)> SaveWatch::log_test() const {
  return [this, known = folder_.logs()](const std::string& path) {
    return is_log_name(path) ||
           (known ? known->contains(stored(path))
                  : *checkpoint_.is_pattern && history_.has_outlasted_save(path));
  };
}

void SaveWatch::set_doubt(bool is_in_doubt) const {
  if (is_in_doubt)
    (void)posix::replace_file_at(folder_.descriptor(), AttemptFolder::doubt_name, "");
  else
    ::unlinkat(folder_.descriptor(), AttemptFolder::doubt_name, 0);
}

void SaveWatch::watch_below(const std::string& path, bool is_new) {
  for (std::vector<std::string> pending = {path}; !pending.empty() && is_complete_;) {
    const std::string prefix = std::move(pending.back());
    pending.pop_back();
    const Result<artifact::Folder> opened = read_directory(work_.get(), prefix);
    if (!opened.ok() && opened.error().code == Code::not_found) continue;
    const int watch =
        opened.ok() && directories_.size() < max_watched_directories
            ? posix::watch_file_events(events_->events_.get(), opened.value().fd.get())
            : -1;
    is_complete_ = watch >= 0 && events_->owners_.try_emplace(watch, this).first->second == this;
    if (!is_complete_) return;
    directories_[watch] = prefix;
    // The first listing may lack a directory that was created before the watch.
    const Result<artifact::Folder> listed = read_directory(work_.get(), prefix);
    if (!listed.ok()) continue;
    for (const posix::FolderName& child : listed.value().names) {
      if (!is_relevant(prefix + child.name, child.type == DT_DIR || child.type == DT_UNKNOWN))
        continue;
      if (child.type == DT_DIR || child.type == DT_UNKNOWN)
        pending.push_back(prefix + child.name + "/");
      if (child.type == DT_REG && is_new) history_.found(prefix + child.name, loop_.now());
    }
  }
}

void SaveWatch::unwatch(int watch) {
  posix::unwatch_file_events(events_->events_.get(), watch);
  events_->owners_.erase(watch);
  directories_.erase(watch);
}

void SaveWatch::forget_below(const std::string& path) {
  std::vector<int> watches;
  for (const auto& [watch, prefix] : directories_)
    if (prefix.starts_with(path + '/')) watches.push_back(watch);
  for (const int watch : watches) unwatch(watch);
}

void SaveWatch::take(const posix::FileEvent& event) {
  using Kind = posix::FileEvent::Kind;
  const std::string path = directories_.at(event.watch) + event.name;
  if (!is_relevant(path, event.is_directory)) return;
  if (event.kind == Kind::renamed) kills_.note_rename();
  if (event.kind == Kind::closed) kills_.note_close(path, [&] { return log_test()(path); });
  if ((event.kind == Kind::created || event.kind == Kind::modified) && !event.is_directory &&
      !is_log_name(path))
    kills_.note_write(work_.get(), path);
  if (!is_complete_) return;
  switch (event.kind) {
    case Kind::created:
    case Kind::modified:
      event.is_directory ? watch_below(path + "/", true) : history_.modified(path, loop_.now());
      break;
    case Kind::closed:
      history_.closed(path, loop_.now());
      break;
    case Kind::renamed:
      history_.renamed_to(path, loop_.now());
      if (event.is_directory) watch_below(path + "/", false);
      break;
    case Kind::gone:
      history_.removed(path);
      if (event.is_directory) forget_below(path);
      break;
    case Kind::overflow:
      break;
  }
  is_complete_ = is_complete_ && history_.size() <= max_watched_files;
}

void SaveWatch::take_pending_events() {
  // Only other attempts can keep the queue filled.
  constexpr int max_reads = 1000;
  for (int reads = 0; reads < max_reads && !events_->dispatch();) ++reads;
}

std::optional<Moment> SaveWatch::killed_at(pid_t command, bool is_reported) {
  take_pending_events();
  return kills_.killed_at(command, is_reported);
}

InterruptedSave SaveWatch::unfinished_files(const Interruption& interruption) {
  take_pending_events();
  const auto is_log = log_test();
  InterruptedSave save;
  if (is_complete_)
    save = history_.unfinished_files(interruption, is_log);
  else if (interruption.kind != Interruption::Kind::terminated)
    for (const std::string& path : recent_files(interruption, true))
      (is_log(path) ? save.logs : save.paths).push_back(path);
  for (std::vector<std::string>* paths : {&save.paths, &save.logs})
    for (std::string& path : *paths) path = stored(path);
  return save;
}

std::string SaveWatch::unverified_file(const std::optional<Interruption>& interruption,
                                       const std::vector<std::string>& known) const {
  if (is_complete_ || (*checkpoint_.is_pattern && !known.empty())) return "";
  const auto is_log = log_test();
  // Once one file is torn, the files before it may be the rest of its save.
  for (const std::string& path : recent_files(
           interruption.value_or(Interruption{Interruption::Kind::killed, loop_.now(), {}, {}}),
           known.empty()))
    if (!is_log(path) && std::ranges::count(known, stored(path)) == 0) return stored(path);
  return "";
}

/// Without events: a rename changes the directory, so a file that is newer was written in place.
std::vector<std::string> SaveWatch::recent_files(const Interruption& interruption,
                                                 bool only_in_place) const {
  constexpr Duration save_window = seconds(30);
  const Moment now = loop_.now();
  Duration age = std::max(now + save_window - interruption.at,
                          now - interruption.stopping_since.value_or(now));
  // A job saves before it asks to be requeued. The margin covers the rounding of the clocks.
  if (interruption.requeued_at)
    age = std::min(age, now - (*interruption.requeued_at + milliseconds(3)));
  const std::int64_t since_ms =
      std::max(started_at_.since_epoch_ms, posix::wall_clock().since_epoch_ms - age.count_ms);
  std::vector<std::string> paths;
  for (std::vector<std::string> pending = {""}; !pending.empty();) {
    const std::string prefix = std::move(pending.back());
    pending.pop_back();
    const Result<artifact::Folder> directory = read_directory(work_.get(), prefix);
    if (!directory.ok()) continue;
    for (const posix::FolderName& child : directory.value().names) {
      struct stat status = {};
      if (!is_relevant(prefix + child.name, child.type == DT_DIR || child.type == DT_UNKNOWN) ||
          ::fstatat(directory.value().fd.get(), child.name.c_str(), &status, AT_SYMLINK_NOFOLLOW) !=
              0)
        continue;
      const std::int64_t written_ns = posix::mtime_ns(status);
      if (S_ISDIR(status.st_mode))
        pending.push_back(prefix + child.name + "/");
      else if (S_ISREG(status.st_mode) && written_ns / 1'000'000 >= since_ms &&
               (!only_in_place || written_ns > posix::ctime_ns(directory.value().status) ||
                status.st_size == 0))
        paths.push_back(prefix + child.name);
    }
  }
  return paths;
}

}  // namespace gpl::attempt
