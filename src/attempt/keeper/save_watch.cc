#include "attempt/keeper/save_watch.h"

#include <dirent.h>
#include <fcntl.h>
#include <sys/stat.h>

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <utility>

#include "gpl/artifact/checkpoint_paths.h"
#include "gpl/artifact/folder.h"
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

SaveWatch::SaveWatch(AttemptSite& site, const std::string& work, CheckpointWish checkpoint,
                     std::shared_ptr<JobNamespace> space)
    : loop_(site.loop), checkpoint_(std::move(checkpoint)), started_at_(posix::wall_clock()) {
  if (space) kills_.search_in(std::move(space), work);
  if (!site.save_events) site.save_events = std::make_shared<SaveEvents>(site.loop);
  events_ = site.save_events;
  if (Result<posix::Fd> opened = posix::open_job_directory(work); opened.ok())
    work_ = std::move(opened).value();
  watch_below("", false);
}

SaveWatch::~SaveWatch() {
  while (!directories_.empty()) unwatch(directories_.begin()->first);
}

bool SaveWatch::is_relevant(const std::string& path) const {
  return artifact::covers(checkpoint_, path) || checkpoint_.folder.starts_with(path + "/");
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
      if (!is_relevant(prefix + child.name)) continue;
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
  if (!is_relevant(path) || !is_complete_) return;
  switch (event.kind) {
    case Kind::created:
    case Kind::modified:
      event.is_directory ? watch_below(path + "/", true) : history_.modified(path, loop_.now());
      if (!event.is_directory && !is_log_name(path)) kills_.note_write(work_.get(), path);
      break;
    case Kind::closed:
      history_.closed(path, loop_.now());
      break;
    case Kind::renamed:
      history_.renamed_to(path);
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

std::vector<std::string> SaveWatch::unfinished_files(const Interruption& interruption) {
  // Only other attempts can keep the queue filled.
  constexpr int max_reads = 1000;
  for (int reads = 0; reads < max_reads && !events_->dispatch();) ++reads;
  return is_complete_ ? history_.unfinished_files(interruption) : unfinished_by_times(interruption);
}

/// Without events: a rename changes the directory, so a file that is newer was written in place.
std::vector<std::string> SaveWatch::unfinished_by_times(const Interruption& interruption) const {
  if (interruption.kind == Interruption::Kind::terminated) return {};
  constexpr Duration save_window = seconds(30);
  const Moment now = loop_.now();
  Duration age = std::max(save_window, now - interruption.stopping_since.value_or(now));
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
      if (!is_relevant(prefix + child.name) ||
          ::fstatat(directory.value().fd.get(), child.name.c_str(), &status, AT_SYMLINK_NOFOLLOW) !=
              0)
        continue;
      const std::int64_t written_ns = posix::mtime_ns(status);
      if (S_ISDIR(status.st_mode))
        pending.push_back(prefix + child.name + "/");
      else if (S_ISREG(status.st_mode) && !is_log_name(child.name) &&
               written_ns / 1'000'000 >= since_ms &&
               (written_ns > posix::ctime_ns(directory.value().status) || status.st_size == 0))
        paths.push_back(prefix + child.name);
    }
  }
  return paths;
}

}  // namespace gpl::attempt
