#include "attempt/keeper/save_history.h"

#include <algorithm>
#include <format>
#include <ranges>
#include <utility>

#include "gpl/core/job_paths.h"
#include "gpl/core/text.h"

namespace gpl::attempt {
namespace {

constexpr std::uint64_t small_file_bytes = std::uint64_t{1} << 20U;
constexpr const char* decimal_digits = "0123456789";
constexpr const char* was_open = "was still open";
constexpr const char* has_fewer_files = "is in a save with fewer files than the one before";
constexpr const char* has_fewer_bytes = "is in a save that is much smaller than the one before";

std::string kind_of_path(std::string_view path) {
  std::string kind(path);
  std::erase_if(kind, [](char c) { return (c >= '0' && c <= '9') || c == '\n'; });
  return kind;
}

bool is_numbered(std::string_view path) {
  return path.substr(path.rfind('/') + 1).find_first_of(decimal_digits) != path.npos;
}

/// A counter or a name may well become shorter.
bool is_far_smaller(std::uint64_t bytes, std::uint64_t before) {
  return bytes == 0 ? before > 0 : bytes + 64 < before && bytes < before / 4 * 3;
}

}  // namespace

SaveHistory::SaveHistory(Duration max_pause, std::string_view inherited, SizeOf size_of)
    : max_pause_(max_pause), size_of_(std::move(size_of)) {
  for (const std::string_view line : split(inherited, '\n')) {
    const std::vector<std::string_view> words = split(line, ' ');
    if (words.size() < 3) continue;
    inherited_.last_kind = line.substr(words[0].size() + words[1].size() + 2);
    inherited_.kinds[inherited_.last_kind] = {number_in<std::uint64_t>(words[0]).value_or(0),
                                              number_in<std::uint64_t>(words[1]).value_or(0)};
  }
}

void SaveHistory::mark_as_log(const std::string& path) {
  if (!std::exchange(files_[path].is_log, true)) log_kinds_.insert(kind_of_path(path));
}

bool SaveHistory::is_log(const std::string& path) const {
  const auto file = files_.find(path);
  return file != files_.end() && file->second.is_log;
}

bool SaveHistory::has_paused(Moment now) {
  for (const std::string& path : std::views::reverse(members_))
    if (const auto file = files_.find(path); file != files_.end() && file->second.is_in_saves() &&
                                             now - file->second.written_at < max_pause_)
      return false;
  return true;
}

/// Whether a new file such as frame-7 follows frame-6 as the next item or step, and not as the next
/// shard. It does after a file of another kind, and in a series that is too long for one save.
bool SaveHistory::is_next_in_series(const std::string& path, Moment now) {
  constexpr int max_shards = 16;
  const std::string kind = kind_of_path(path);
  const std::string_view name = std::string_view(path).substr(path.rfind('/') + 1);
  const std::size_t digits_end =
      name.find_first_not_of(decimal_digits, name.find_first_of(decimal_digits));
  if (!is_numbered(name) || name.find_first_of(decimal_digits, digits_end) != name.npos ||
      !member_kinds_.contains(kind) || members_.empty())
    return false;
  const std::int64_t pauses = (now - save_began_at_).count_ms / max_pause_.count_ms;
  if (new_directory_kinds_.empty() ? member_kinds_[kind] >= max_shards || pauses >= 2
                                   : pauses >= 12 && size_of_(members_.back()) <= small_file_bytes)
    series_kinds_.insert(kind);
  return series_kinds_.contains(kind) ||
         (new_directory_kinds_.empty() && kind_of_path(members_.back()) != kind);
}

void SaveHistory::start_save() {
  constexpr std::size_t max_shapes = 1000;
  std::size_t shape = 0;
  for (const std::string& path : members_)
    if (const File& file = files_[path]; file.last.is_complete && file.is_in_saves())
      shape += std::hash<std::string>()(kind_of_path(path));
  if (shape != 0 && known_shapes_.size() < max_shapes) known_shapes_.try_emplace(shape, save_);
  ++save_;
  members_.clear();
  member_kinds_.clear();
  new_directory_kinds_.clear();
}

void SaveHistory::join_save(const std::string& path, File& file, bool was_in_saves) {
  if (file.last.save == save_ && file.is_in_saves()) return;
  file.before = std::exchange(file.last, {save_});
  file.before.is_in_save = file.before.is_in_save && was_in_saves;
  if (file.is_in_saves()) return members_.push_back(path);
  file.before.is_in_save = false;
}

SaveHistory::File& SaveHistory::begin(const std::string& path, Moment now, bool is_directory) {
  // A file that stays open and grows slowly while others are written is a log.
  std::erase_if(open_, [&](const std::string& other) {
    const auto age_ms = static_cast<std::uint64_t>((now - files_[other].began_at).count_ms);
    if (now - files_[other].began_at < max_pause_) return false;
    if (size_of_(other) <= small_file_bytes * (1 + age_ms / 1000)) mark_as_log(other);
    return true;
  });
  File& file = files_[path];
  const bool was_in_saves = file.is_in_saves();
  const bool is_quick = file.writes > 0 && now - file.written_at < max_pause_;
  file.is_solo = is_quick && (file.is_solo || file.last.order == order_) && !is_directory;
  file.quick_writes = is_quick && !is_directory ? file.quick_writes + 1 : 0;
  bool is_repeated = file.last.save == save_ && file.writes > 0;
  // The directories step-2 and step-3 belong to different saves, unlike step-2/rank0 and rank1.
  const bool names_save = is_directory && is_numbered(path) &&
                          !new_directory_kinds_.contains(kind_of_path(ancestor_of(path, 1)));
  if (names_save && new_directory_kinds_.contains(kind_of_path(path))) is_repeated = true;
  if (file.writes == 0 && !is_directory && is_next_in_series(path, now)) is_repeated = true;
  if (file.is_in_saves() && (is_repeated || has_paused(now))) start_save();
  if (file.is_in_saves()) {
    if (member_kinds_.empty()) save_began_at_ = now;
    ++member_kinds_[kind_of_path(path)];
    ++changes_;
  }
  if (is_directory && is_numbered(path)) new_directory_kinds_.insert(kind_of_path(path));
  join_save(path, file, was_in_saves);
  file.last.exists = true;
  file.began_at = file.written_at = now;
  if (!file.is_log && !file.is_solo) file.last.order = ++order_;
  ++file.writes;
  file.is_directory = is_directory;
  file.is_open = file.is_renamed = false;
  file.outlasts_since.reset();
  return file;
}

bool SaveHistory::modified(const std::string& path, Moment now) {
  if (const auto file = files_.find(path); file != files_.end() && file->second.is_open) {
    file->second.written_at = now;
    return false;
  }
  begin(path, now, false).is_open = true;
  // A link is never closed.
  constexpr std::size_t max_candidates = 64;
  if (open_.size() < max_candidates) open_.insert(path);
  return true;
}

void SaveHistory::note_completed(File& file, Moment now) {
  file.last.is_complete = true;
  for (const std::string& path : open_)
    if (File& other = files_[path]; other.began_at <= file.began_at && !other.outlasts_since)
      other.outlasts_since = now;
}

void SaveHistory::closed(const std::string& path, Moment now, Change change) {
  // It may have been opened for writing and left as it was.
  const auto found = files_.find(path);
  if (found == files_.end() || !std::exchange(found->second.is_open, false)) return;
  File& file = found->second;
  file.last.size_bytes = size_of_(path);
  file.closed_after = changes_;
  open_.erase(path);
  note_completed(file, now);
  // A small file that stayed open beyond another is a log too. A numbered one may be a rank's part
  // of a save, so it must also have been written again.
  const bool may_be_part = is_numbered(path) || is_numbered(ancestor_of(path, 1));
  if (file.outlasts_since && file.last.size_bytes <= small_file_bytes &&
      (may_be_part ? file.written_at : now) - *file.outlasts_since >= milliseconds(200))
    mark_as_log(path);
  file.written_at = now;
  // A program that resumes may cut its log short, and then goes on with it.
  if (file.is_renamed || (change == Change::rewritten && now - file.began_at < max_pause_))
    file.is_log = false;
  else if (change == Change::appended)
    mark_as_log(path);
}

void SaveHistory::made_directory(const std::string& path, Moment now) { begin(path, now, true); }

void SaveHistory::removed(const std::string& path, Moment now) {
  removed_path_ = path;
  removed_ = files_[path];
  std::vector<std::string> paths = {path};
  for (auto at = files_.lower_bound(path + '/');
       at != files_.end() && is_at_or_below(at->first, path); ++at)
    if (at->second.last.exists) paths.push_back(at->first);
  if (!removed_.is_frequent() && has_paused(now)) start_save();
  if (removed_.is_in_saves()) ++changes_;
  for (const std::string& each : paths) {
    File& file = files_[each];
    open_.erase(each);
    file.is_open = file.is_log = false;
    join_save(each, file, file.is_in_saves());
    file.last = {save_};
    file.written_at = now;
  }
}

void SaveHistory::renamed_to(const std::string& path, Moment now, bool is_from_removed) {
  const std::string& source = removed_path_;
  const File was = is_from_removed ? removed_ : File();
  const bool is_temporary = was.last.save == save_ && was.before.save == 0;
  if (is_temporary) {
    constexpr std::size_t max_names = 1000;
    if (temporary_.size() == max_names) temporary_.clear();
    temporary_.insert(source);
    files_.erase(source);
    files_.erase(files_.lower_bound(source + '/'), files_.lower_bound(source + char{'/' + 1}));
    member_kinds_.erase(kind_of_path(source));
    if (!members_.empty() && members_.back() == source) members_.pop_back();
    if (was.last.order == order_) --order_;
  }
  File& file = begin(path, is_temporary ? was.began_at : now, false);
  file.written_at = now;
  file.last.size_bytes = size_of_(path);
  file.is_renamed = true;
  file.is_log = false;
  file.is_open = was.is_open;
  note_completed(file, now);
}

std::set<std::string> SaveHistory::closed_between(Moment from, Moment to, Moment begun_by) const {
  std::set<std::string> paths;
  for (const auto& [path, file] : files_)
    if (file.last.exists && !file.is_directory && !file.is_open && file.written_at >= from &&
        file.written_at <= to && file.began_at <= begun_by && file.closed_after == changes_)
      paths.insert(path);
  return paths;
}

bool SaveHistory::Summary::resembles(const Summary& other) const {
  return std::ranges::any_of(kinds,
                             [&](const auto& each) { return other.kinds.contains(each.first); });
}

std::map<std::uint64_t, SaveHistory::Summary> SaveHistory::summarise() const {
  std::map<std::uint64_t, Summary> saves = {{0, inherited_}};
  for (const auto& [path, file] : files_)
    for (const Version* version : {&file.before, &file.last}) {
      if (!version->exists || !version->is_in_save || !file.is_in_saves() ||
          (file.is_directory && !is_numbered(path)))
        continue;
      Summary& save = saves[version->save];
      Summary::Amount& amount = save.kinds[kind_of_path(path)];
      if (!version->is_complete || temporary_.contains(path)) {
        if (save.last_path.empty()) save.last_path = path;
        continue;
      }
      ++amount.files;
      amount.bytes += version->size_bytes;
      save.is_all_renamed = save.is_all_renamed && file.is_renamed;
      if (version->order < save.last_order) continue;
      std::tie(save.last_order, save.last_path, save.last_kind) =
          std::tuple(version->order, path, kind_of_path(path));
    }
  return saves;
}

SaveHistory::Summary::Amount SaveHistory::total(const Summary& save) const {
  Summary::Amount sum;
  for (const auto& [kind, amount] : save.kinds) {
    // An earlier attempt may have counted a log or a status file that it saw only once.
    const auto file = files_.find(kind);
    if (file != files_.end() ? !file->second.is_in_saves() : log_kinds_.contains(kind)) continue;
    sum.files += amount.files;
    sum.bytes += amount.bytes;
  }
  return sum;
}

const char* SaveHistory::find_shortfall(std::uint64_t number, const Summary& save,
                                        const Summary& before) const {
  const Summary::Amount has = total(save);
  const Summary::Amount had = total(before);
  // The first save often follows settings, which are not written again.
  const bool ends_alike =
      has.files > 0 && save.last_kind == before.last_kind &&
      before.kinds.contains(save.last_kind) &&
      save.kinds.at(save.last_kind).files >= before.kinds.at(save.last_kind).files &&
      had.bytes <= has.bytes + small_file_bytes;
  // Some saves also have a best model, or a report.
  std::size_t shape = 0;
  for (const auto& [kind, amount] : save.kinds)
    shape += amount.files * std::hash<std::string>()(kind);
  const bool is_usual = known_shapes_.contains(shape) && known_shapes_.at(shape) < number;
  if (has.files < had.files && !ends_alike && !is_usual) return has_fewer_files;
  std::uint64_t comparable_bytes = 0;
  for (const auto& [kind, amount] : before.kinds)
    if (save.kinds.contains(kind)) comparable_bytes += amount.bytes;
  return !save.is_all_renamed && is_far_smaller(has.bytes, comparable_bytes) ? has_fewer_bytes
                                                                             : nullptr;
}

/// A save that has lost a file to a dropped one is no longer whole either.
void SaveHistory::drop_saves(std::set<std::uint64_t>& saves, Verdict& verdict) const {
  std::multimap<std::uint64_t, std::uint64_t, std::greater<>> replaced;
  for (const auto& [path, file] : files_)
    if (file.is_in_saves() && file.before.exists && file.before.is_in_save && !file.is_directory)
      replaced.emplace(file.last.save, file.before.save);
  for (const auto& [later, earlier] : replaced)
    if (saves.contains(later)) saves.insert(earlier);
  for (const auto& [path, file] : std::views::reverse(files_))
    if (file.is_in_saves() && saves.contains(file.last.save))
      verdict.dropped.push_back(file.is_directory && file.last.exists ? path + '/' : path);
}

/// Saves that follow each other without a pause have no bounds. Files that are written in turns,
/// and so equally often, belong together. Any other one stands alone, like a status file.
void SaveHistory::judge_frequent_files(const std::set<std::string>& open, Verdict& verdict) const {
  std::multimap<std::uint64_t, std::string> in_turns;
  for (const auto& [path, file] : files_)
    if (!file.is_log && !file.is_solo && file.last.exists && file.quick_writes >= 2)
      in_turns.emplace(file.writes, path);
  std::set<std::string> dropped;
  for (const auto& [path, file] : files_) {
    if (file.is_log || !file.is_frequent() || !file.last.exists || dropped.contains(path)) continue;
    const char* fault = nullptr;
    if (!file.is_solo && in_turns.contains(file.writes - 1)) fault = has_fewer_files;
    if (!file.is_renamed && !file.is_open &&
        is_far_smaller(file.last.size_bytes, file.before.size_bytes))
      fault = has_fewer_bytes;
    if (!file.is_renamed && open.contains(path)) fault = was_open;
    if (fault == nullptr) continue;
    if (verdict.culprit.empty()) std::tie(verdict.culprit, verdict.fault) = std::pair(path, fault);
    dropped.insert(path);
    for (auto at = in_turns.lower_bound(file.writes - 1);
         !file.is_solo && at != in_turns.upper_bound(file.writes + 1); ++at)
      dropped.insert(at->second);
  }
  verdict.dropped.append_range(dropped);
}

SaveHistory::Verdict SaveHistory::judge(const std::set<std::string>& open) const {
  Verdict verdict;
  const std::map<std::uint64_t, Summary> saves = summarise();
  const auto find_model = [&](std::uint64_t number) -> const Summary* {
    for (const auto& [earlier, save] : std::views::reverse(saves))
      if (earlier < number && saves.contains(number) && save.resembles(saves.at(number)))
        return &save;
    return nullptr;
  };
  std::set<std::uint64_t> dropped;
  const auto drop = [&](std::uint64_t save, const std::string& path, const char* fault) {
    dropped.insert(save);
    std::tie(verdict.culprit, verdict.fault) = std::tie(path, fault);
  };
  const auto& [number, last] = *saves.rbegin();
  if (const Summary* model = find_model(number); model != nullptr && !last.last_path.empty())
    if (const char* fault = find_shortfall(number, last, *model))
      drop(number, last.last_path, fault);
  for (const std::string& path : open) {
    const auto file = files_.find(path);
    if (file == files_.end() || !file->second.is_in_saves() || file->second.is_renamed) continue;
    // The next version of a file that is complete. The comparison has covered the rest.
    if (temporary_.contains(path) && find_model(file->second.last.save) != nullptr)
      verdict.dropped.push_back(path);
    else if (file->second.last.save >= number || file->second.last.size_bytes > small_file_bytes)
      drop(file->second.last.save, path, was_open);
  }
  drop_saves(dropped, verdict);
  judge_frequent_files(open, verdict);

  const Summary* best = &inherited_;
  for (const auto& [each, save] : saves)
    if (!dropped.contains(each) && !save.last_kind.empty() &&
        (save.resembles(*best) || total(save).bytes >= total(*best).bytes))
      best = &save;
  for (const bool is_last : {false, true})
    for (const auto& [kind, amount] : best->kinds)
      if ((kind == best->last_kind) == is_last)
        verdict.last_save += std::format("{} {} {}\n", amount.files, amount.bytes, kind);
  constexpr std::size_t max_link_bytes = 1000;  // on XFS and macOS
  if (verdict.last_save.size() > max_link_bytes) verdict.last_save.clear();
  return verdict;
}

}  // namespace gpl::attempt
