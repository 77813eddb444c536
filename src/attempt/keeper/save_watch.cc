#include "attempt/keeper/save_watch.h"

#include <dirent.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <ranges>
#include <utility>

#include "gpl/artifact/checkpoint_paths.h"
#include "gpl/artifact/folder.h"
#include "gpl/artifact/withheld_list.h"
#include "gpl/attempt/saves.h"
#include "gpl/core/command_line.h"
#include "gpl/core/job_paths.h"
#include "gpl/core/text.h"
#include "gpl/posix/clock.h"
#include "gpl/posix/file.h"
#include "gpl/posix/file_holders.h"
#include "gpl/posix/job_files.h"

namespace gpl::attempt {
namespace {

constexpr std::size_t max_watched_directories = 1024;
constexpr std::size_t max_watched_files = 100'000;
/// Limits the staged files whose ends are read in advance, to recognize the first append to a log.
constexpr std::size_t max_staged_ends = 256;
/// A file that is closed this close to the death of the command was closed by that death.
constexpr Duration death_window = milliseconds(100);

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
  if (space) writers_.search_in(std::move(space), start);
  if (!site.save_events) site.save_events = std::make_shared<SaveEvents>(site.loop);
  events_ = site.save_events;
  if (Result<posix::Fd> opened = posix::open_job_directory(start); opened.ok())
    work_ = std::move(opened).value();
  history_ = new_history();
  watch_below("", false);
}

SaveHistory SaveWatch::new_history() const {
  const std::string link =
      placed_path(directory_, last_save_link).value_or(last_save_link).substr(start_.size());
  return {max_pause_in_save(checkpoint_),
          artifact::read_link(work_.get(), link.c_str()).value_or(""),
          [this](const std::string& path) { return size_of(path); }};
}

std::uint64_t SaveWatch::size_of(const std::string& path) const {
  struct stat status = {};
  ::fstatat(work_.get(), path.c_str(), &status, AT_SYMLINK_NOFOLLOW);
  return S_ISREG(status.st_mode) ? static_cast<std::uint64_t>(status.st_size) : 0;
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

SaveHistory::Change SaveWatch::compare_end(const std::string& path) {
  struct stat status = {};
  // Opening a placeholder would count as the job's read of a withheld file.
  if (::fstatat(work_.get(), path.c_str(), &status, AT_SYMLINK_NOFOLLOW) != 0 ||
      !S_ISREG(status.st_mode) || artifact::is_placeholder(status))
    return {};
  const posix::Fd file =
      posix::open_job_path(work_.get(), path, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
  if (!file.valid()) return {};
  const auto bytes_before = [&](std::uint64_t end) {
    const std::size_t part = std::min<std::uint64_t>(end, 4096);
    std::string bytes(2 * part, '\0');
    (void)!::pread(file.get(), bytes.data(), part, 0);
    (void)!::pread(file.get(), bytes.data() + part, part, static_cast<off_t>(end - part));
    return std::hash<std::string>()(bytes);
  };
  const auto size = static_cast<std::uint64_t>(status.st_size);
  const auto [old_size, old_end] = std::exchange(ends_[path], {size, bytes_before(size)});
  // An empty file is a prefix of any save.
  if (old_size == 0) return {};
  if (size < old_size || bytes_before(old_size) != old_end) return SaveHistory::Change::rewritten;
  return size > old_size ? SaveHistory::Change::appended : SaveHistory::Change::unknown;
}

SaveHistory::Verdict SaveWatch::judge(const std::set<std::string>& open) {
  SaveHistory::Verdict verdict = history_->judge(open);
  // Without the file, the next attempt has nothing to compare its first save with.
  if (std::exchange(last_save_, verdict.last_save) != verdict.last_save)
    (void)posix::replace_file_at(folder_.descriptor(), AttemptFolder::last_save_name, last_save_);
  return verdict;
}

/// A launcher may outlive the process that was saving, but a job that goes on for long has
/// probably meant to save less.
void SaveWatch::review() {
  const Moment now = loop_.now();
  const std::set<std::string> open = writers_.open_at_death(now);
  const bool is_suspect = is_complete_ && !judge(open).culprit.empty();
  in_doubt_since_ = is_suspect ? std::optional(in_doubt_since_.value_or(now)) : std::nullopt;
  const Duration patience =
      open.empty() ? milliseconds(12 * max_pause_in_save(checkpoint_).count_ms) : seconds(60);
  const bool is_in_doubt = is_suspect && now - *in_doubt_since_ < patience;
  if (is_in_doubt)
    (void)posix::replace_file_at(folder_.descriptor(), AttemptFolder::doubt_name, "");
  else
    ::unlinkat(folder_.descriptor(), AttemptFolder::doubt_name, 0);
  if (is_in_doubt) review_later();
}

void SaveWatch::review_later() {
  if (!review_.pending())
    review_ = loop_.after(milliseconds(100 + static_cast<std::int64_t>(history_->size() / 10)),
                          [this] { review(); });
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
      const std::string found = prefix + child.name;
      if (child.type == DT_DIR || child.type == DT_UNKNOWN) pending.push_back(found + "/");
      if (is_new && child.type == DT_DIR) history_->made_directory(found, loop_.now());
      if (child.type != DT_REG) continue;
      if (is_new) {
        // Its events may have come before the watch, or may yet come.
        note_write(found);
        if (!posix::is_open_for_writing(work_.get(), found).value_or(false))
          history_->closed(found, loop_.now(), compare_end(found));
      } else if (ends_.size() < max_staged_ends) {
        compare_end(found);
      }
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

void SaveWatch::note_write(const std::string& path) {
  const bool is_new = history_->modified(path, loop_.now());
  // A file that was truncated may end up with its old content as a prefix.
  if (const auto seen = ends_.find(path);
      is_new && seen != ends_.end() && size_of(path) < seen->second.first)
    seen->second.first = UINT64_MAX;
  if (!history_->is_log(path)) writers_.note_write(work_.get(), path, is_new, loop_.now());
}

void SaveWatch::take(const posix::FileEvent& event) {
  using Kind = posix::FileEvent::Kind;
  const std::string path = directories_.at(event.watch) + event.name;
  if (!is_relevant(path, event.is_directory)) return;
  const Moment now = loop_.now();
  written_at_ = now;
  if (!is_complete_) return;
  switch (event.kind) {
    case Kind::created:
    case Kind::modified:
      if (!event.is_directory) {
        note_write(path);
      } else if (event.kind == Kind::created &&
                 !std::ranges::contains(directories_ | std::views::values, path + "/")) {
        history_->made_directory(path, now);
        watch_below(path + "/", true);
      }
      break;
    case Kind::closed:
      writers_.note_close(path, now);
      history_->closed(path, now, compare_end(path));
      break;
    case Kind::renamed:
      history_->renamed_to(path, now, event.cookie == move_cookie_);
      if (event.is_directory) watch_below(path + "/", false);
      break;
    case Kind::gone:
      move_cookie_ = event.cookie;
      ends_.erase(path);
      history_->removed(path, now);
      if (event.is_directory) forget_below(path);
      break;
    case Kind::overflow:
      break;
  }
  is_complete_ = is_complete_ && history_->size() <= max_watched_files;
  if (!history_->is_log(path)) review_later();
}

InterruptedSave SaveWatch::finish(bool has_failed, bool exited_with_0,
                                  const std::optional<Interruption>& interruption) {
  // Only other attempts can keep the queue filled.
  constexpr int max_reads = 1000;
  for (int reads = 0; reads < max_reads && !events_->dispatch();) ++reads;
  if (!is_complete_ && !has_failed) return {};
  if (!is_complete_) replay_file_times();
  for (const std::string& path : folder_.logs().value_or({}))
    if (const auto placed = placed_path(directory_, path); placed && placed->starts_with(start_))
      history_->mark_as_log(placed->substr(start_.size()));
  std::set<std::string> open = writers_.open_at_death(loop_.now());
  if (interruption) {
    // A command may save when it is asked to stop, and then die of the same signal.
    const Moment from = interruption->at + milliseconds(-death_window.count_ms);
    const Moment asked_at = interruption->stopping_since.value_or(from);
    open.merge(history_->closed_between(
        is_complete_ ? std::max(from, asked_at) : from + seconds(-1), interruption->at + seconds(1),
        interruption->kind == Interruption::Kind::terminated ? asked_at : loop_.now()));
  }
  const SaveHistory::Verdict verdict = judge(open);
  InterruptedSave save;
  if (!has_failed || (exited_with_0 && !interruption && open.empty())) return save;
  for (const std::string& path : verdict.dropped)
    if (!path.ends_with('/'))
      save.paths.push_back(stored(path));
    else if (const std::string directory = path.substr(0, path.size() - 1);
             artifact::covers(checkpoint_, stored(directory)))
      save.paths.push_back(stored(directory) + "/");
  for (const std::string& path : open)
    if (history_->is_log(path)) save.logs.push_back(stored(path));
  if (!verdict.culprit.empty())
    save.reason = relative_path(stored(verdict.culprit)) + " " + verdict.fault;
  return save;
}

/// Without events, each file counts as written once, at its modification time. A rename changes
/// the directory, so a file that is no newer than that may have been renamed into place.
void SaveWatch::replay_file_times() {
  std::multimap<std::int64_t, std::pair<std::string, bool>> written;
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
      const std::int64_t at_ns = posix::mtime_ns(status);
      if (S_ISDIR(status.st_mode))
        pending.push_back(prefix + child.name + "/");
      else if (S_ISREG(status.st_mode) && at_ns / 1'000'000 >= started_at_.since_epoch_ms)
        written.emplace(
            at_ns / 1'000'000,
            std::pair(prefix + child.name,
                      status.st_size > 0 && at_ns <= posix::ctime_ns(directory.value().status)));
    }
  }
  history_ = new_history();
  const Moment epoch = loop_.now() + milliseconds(-posix::wall_clock().since_epoch_ms);
  for (const auto& [at_ms, file] : written) {
    const auto& [path, may_be_renamed] = file;
    const Moment at = epoch + milliseconds(at_ms);
    may_be_renamed ? history_->renamed_to(path, at, false)
                   : static_cast<void>(history_->modified(path, at));
    history_->closed(path, at, compare_end(path));
  }
}

}  // namespace gpl::attempt
