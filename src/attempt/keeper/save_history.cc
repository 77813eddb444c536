#include "attempt/keeper/save_history.h"

#include <algorithm>
#include <functional>
#include <iterator>
#include <string_view>

namespace gpl::attempt {
namespace {

/// A job that has written nothing for this long before its kill had finished its last save.
constexpr Duration max_pause_when_stopping = seconds(30);
/// A process that holds a GPU takes seconds from its death to being reported.
constexpr Duration max_teardown = seconds(10);
/// The keeper may learn of a request before it learns of the writes that preceded it.
constexpr Duration max_event_delay = milliseconds(150);

std::string directory_of(const std::string& path) { return path.substr(0, path.rfind('/') + 1); }

}  // namespace

void SaveHistory::modified(const std::string& path, Moment now) {
  const auto [file, is_new] = files_.try_emplace(path, File{now, {}});
  if (is_new || !file->second.closed_at) return;
  saved_at_ = std::max(saved_at_, file->second.began_at);
  file->second = {now, {}};
}

void SaveHistory::closed(const std::string& path, Moment now) {
  File& file = files_.try_emplace(path, File{now, {}}).first->second;
  file.closed_at = now;
  file.was_seen = true;
  file.has_outlasted_save = file.began_at < saved_at_;
}

void SaveHistory::found(const std::string& path, Moment now) {
  files_.try_emplace(path, File{now, now, false});
}

bool SaveHistory::has_outlasted_save(const std::string& path) const {
  const auto file = files_.find(path);
  return file != files_.end() && (file->second.closed_at ? file->second.has_outlasted_save
                                                         : file->second.began_at < saved_at_);
}

void SaveHistory::renamed_to(const std::string& path, Moment now) {
  saved_at_ = now;
  files_.erase(path);
  const std::string directory = directory_of(path);
  for (auto file = files_.lower_bound(directory);
       file != files_.end() && file->first.starts_with(directory);)
    file = file->second.closed_at ? files_.erase(file) : std::next(file);
}

void SaveHistory::removed(const std::string& path) {
  files_.erase(path);
  files_.erase(files_.lower_bound(path + '/'), files_.lower_bound(path + char{'/' + 1}));
}

InterruptedSave SaveHistory::unfinished_files(
    const Interruption& interruption, const std::function<bool(const std::string&)>& is_log) const {
  using Kind = Interruption::Kind;
  const std::optional<Moment>& asked_at = interruption.stopping_since;
  const auto was_hit = [&](const File& file) {
    const Moment closed_at = *file.closed_at;
    if (interruption.requeued_at && closed_at <= *interruption.requeued_at + max_event_delay)
      return false;
    if (interruption.kind == Kind::terminated)
      return file.began_at < asked_at && closed_at >= asked_at &&
             closed_at < interruption.at + milliseconds(500);
    return (asked_at && closed_at >= *asked_at &&
            closed_at + max_pause_when_stopping >= interruption.at) ||
           (interruption.kind == Kind::killed && closed_at + max_teardown >= interruption.at);
  };
  // A file without `closed_at` was only created, as a link is.
  std::vector<const decltype(files_)::value_type*> newest_first;
  for (const auto& file : files_)
    if (file.second.closed_at) newest_first.push_back(&file);
  std::ranges::stable_sort(newest_first, std::greater(),
                           [](const auto* file) { return file->second.closed_at; });
  std::optional<Moment> save_began_at;
  InterruptedSave save;
  std::vector<std::string>& paths = save.paths;
  for (const auto* each : newest_first) {
    const auto& [path, file] = *each;
    if (is_log(path)) {
      if (file.was_seen && was_hit(file)) save.logs.push_back(path);
      continue;
    }
    const bool is_in_save = save_began_at && *file.closed_at + max_pause_in_save >= *save_began_at;
    // An unseen file counts as whole, unless it shares a directory of its own with a cut one.
    const auto is_beside = [directory = directory_of(path)](const std::string& cut) {
      return cut.starts_with(directory);
    };
    if (file.was_seen ? !is_in_save && !was_hit(file)
                      : !is_in_save || directory_of(path) == root_ + "/" ||
                            std::ranges::none_of(paths, is_beside))
      continue;
    save_began_at = std::min(save_began_at.value_or(file.began_at), file.began_at);
    paths.push_back(path);
  }
  return save;
}

}  // namespace gpl::attempt
