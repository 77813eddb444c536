#include "gpl/client/fetch.h"

#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <csignal>
#include <cstddef>
#include <cstdint>
#include <iterator>
#include <list>
#include <set>
#include <variant>

#include "client/downloads/chunk_download.h"
#include "client/downloads/download_record.h"
#include "client/downloads/known_files.h"
#include "client/downloads/landing.h"
#include "client/downloads/local_files.h"
#include "client/downloads/piece_download.h"
#include "client/downloads/replaced_downloads.h"
#include "client/downloads/tail_download.h"
#include "gpl/artifact/appended_text.h"
#include "gpl/artifact/file_hashes.h"
#include "gpl/artifact/path_patterns.h"
#include "gpl/artifact/unnamed_environments.h"
#include "gpl/artifact/write_gate.h"
#include "gpl/client/delivered_files.h"
#include "gpl/client/download_paths.h"
#include "gpl/client/job_words.h"
#include "gpl/client/progress_line.h"
#include "gpl/core/job.h"
#include "gpl/core/job_paths.h"
#include "gpl/core/node_id.h"
#include "gpl/core/text.h"
#include "gpl/posix/signals.h"
#include "gpl/transfer/download.h"

namespace gpl::client {
namespace {

constexpr std::size_t max_paths_per_report = 2000;  // of up to 4 KiB each, in one frame
constexpr std::size_t max_open_reports = 64;

artifact::Entry entry_of(const wire::ResultFile& file, const std::string& path) {
  artifact::Entry entry;
  entry.path = path;
  entry.type = file.is_link ? artifact::EntryType::symlink : artifact::EntryType::file;
  entry.mode = file.mode & 0777U;
  entry.size_bytes = file.size_bytes;
  entry.mtime_ns = file.mtime_ns;
  return entry;
}

bool have_same_content(const wire::ResultFile& one, const wire::ResultFile& other) {
  return *one.stored && *other.stored && one.is_link == other.is_link &&
         one.stored->value().content == other.stored->value().content;
}

/// Returns a path in `files` that `path` needs as a directory, or nothing.
std::optional<std::string> file_above(const std::map<std::string, const wire::ResultFile*>& files,
                                      const std::string& path) {
  for (std::size_t end = path.find('/'); end != std::string::npos; end = path.find('/', end + 1))
    if (std::string above = path.substr(0, end); files.contains(above)) return above;
  return std::nullopt;
}

/// Rewriting other files, such as a model, is what a resumed attempt is meant to do.
bool is_named_like_a_log(const std::string& path) {
  static const artifact::PathPatterns logs(
      {"**/*.csv", "**/*.tsv", "**/*.jsonl", "**/*.ndjson", "**/*.log", "**/*log*.txt"});
  return logs.matches(std::string(split_level(path).rest));
}

void note_delivery(const std::string& target, const std::vector<WantedFile>& wanted,
                   const std::vector<artifact::Entry>& done, const std::string& program) {
  std::vector<artifact::Entry> finished;
  std::vector<artifact::Entry> unfinished;
  for (const artifact::Entry& file : done) {
    const auto at = std::ranges::lower_bound(wanted, file.path, {}, &WantedFile::path);
    (at != wanted.end() && at->path == file.path && *at->listed->is_unfinished ? unfinished
                                                                               : finished)
        .push_back(file);
  }
  record_delivered(target, finished, false, program);
  record_delivered(target, unfinished, true, program);
}

std::vector<std::string> missing_task_directories(const std::string& target,
                                                  const std::vector<WantedFile>& files) {
  std::set<std::string> paths;
  for (const WantedFile& file : files)
    if (!file.listed->directory->empty()) paths.insert(target + "/" + *file.listed->directory);
  std::erase_if(paths, [](const std::string& path) { return ::access(path.c_str(), F_OK) == 0; });
  return {paths.begin(), paths.end()};
}

/// Removes from `arrived` the text that is now in its local file, and returns it as done. Text that
/// cannot be appended stays, and is returned as failed.
artifact::Delivered append_texts(const std::string& from, std::vector<artifact::Entry>& arrived,
                                 const std::string& target, const artifact::Sparing& sparing) {
  artifact::Delivered texts;
  std::erase_if(arrived, [&](const artifact::Entry& file) {
    const Result<bool> appended = artifact::append_text(from, file, target, sparing);
    if (!appended.ok())
      texts.failed.push_back(
          {file, "has the text that the job appended to " + artifact::changed_path(file.path) +
                     ". That file was left as it is, because " + appended.error().message});
    else if (appended.value())
      texts.done.push_back(file);
    return appended.ok() && appended.value();
  });
  return texts;
}

/// Only the level of a stored path may lead upwards.
bool has_valid_local_path(const wire::ResultFile& file) {
  const std::string path = file.local_path();
  const auto [level, rest] = split_level(path);
  return lies_in_a_folder(file.path) && lies_in_a_folder(rest) &&
         (level == 0 || file.directory->empty());
}

}  // namespace

wire::AskResults results_so_far(const ChosenJob& chosen, const std::vector<std::string>& patterns) {
  const auto& [job, tasks] = chosen;
  wire::AskResults request{
      job.id, tasks && tasks->count() == 1 ? std::optional(tasks->first) : std::nullopt, false,
      true};
  request.tasks = tasks;
  request.with_earlier =
      artifact::PathPatterns(patterns).names_literally(std::string(wire::earlier_directory));
  return request;
}

/// The files to download, each path once.
struct JobFiles::Selection {
  std::vector<WantedFile> files;                                   ///< sorted by path
  std::multimap<std::string, const wire::ResultFile*> duplicates;  ///< equal files of other tasks
  std::vector<artifact::Undelivered> conflicts;
};

Result<JobFiles> JobFiles::ask(Session& session, wire::AskResults request,
                               std::optional<TaskRange> tasks,
                               const std::function<bool()>& gives_up) {
  request.tasks = tasks;
  std::vector<wire::ResultFile> files;
  std::optional<wire::Answer> last;
  const Asked asked = session.ask(
      request,
      [&](wire::Answer&& answer) {
        auto* page = std::get_if<wire::Results>(&answer);
        if (page != nullptr) std::ranges::move(page->files, std::back_inserter(files));
        if (page == nullptr || !*page->has_more) last.emplace(std::move(answer));
      },
      [&]() -> wire::Question {
        files.clear();
        return request;
      });
  if (Status waited = session.run_until([&] { return last || (gives_up && gives_up()); });
      !waited.ok())
    return std::move(waited).error();
  if (!last) return Error{Code::busy, "interrupted"};
  auto* results = std::get_if<wire::Results>(&*last);
  if (results == nullptr) return Session::unexpected(*last);
  for (const wire::ResultFile& file : files)
    if (file.path.starts_with("../"))
      return Error{Code::denied, "the peer listed the invalid path " + in_quotes(file.path)};
  JobFiles listing(session, request.job, std::move(*results));
  listing.results_.files.clear();
  for (wire::ResultFile& file : files) {
    if (file.is_folder && *request.source)
      listing.directories_.push_back(file.path);
    else if (!tasks || selects_id(*tasks, file.task))
      (file.is_folder     ? listing.made_directories_
       : *file.is_removed ? listing.removed_
                          : listing.results_.files)
          .push_back(std::move(file));
  }
  std::erase_if(listing.made_directories_, std::not_fn(has_valid_local_path));
  listing.is_source_ = *request.source;
  listing.is_array_ = std::ranges::any_of(listing.listed(), [](const wire::ResultFile& file) {
    return file.task != TaskId{} || !file.directory->empty();
  });
  return listing;
}

const JobFiles* JobFiles::source() {
  if (source_) return source_->get();
  bool is_slow = false;
  const posix::Timer timer = session_.loop().after(seconds(2), [&] { is_slow = true; });
  Result<JobFiles> listing = ask(session_, {.job = job_, .task = std::nullopt, .source = true}, {},
                                 [&] { return is_slow && caught_signal_ != 0; });
  source_ = listing.ok() ? std::make_shared<const JobFiles>(std::move(listing).value()) : nullptr;
  return source_->get();
}

void JobFiles::keep_only(const std::function<bool(const wire::ResultFile&)>& is_kept) {
  for (wire::ResultFile& file : std::exchange(results_.files, {}))
    if (is_kept(file)) results_.files.push_back(std::move(file));
}

bool is_in_grid_directory(const wire::ResultFile& file) {
  TextCursor cursor(*file.directory);
  return !cursor.take_while(is_digit).empty() && !cursor.take('.');
}

void JobFiles::rename_directories(const std::map<TaskId, std::string>& names) {
  for (auto* rows : {&results_.files, &made_directories_, &removed_})
    for (wire::ResultFile& file : *rows)
      if (const auto name = names.find(array_task_of(file.task));
          name != names.end() && is_in_grid_directory(file))
        file.directory = name->second;
}

void JobFiles::separate_tasks() {
  removed_.clear();
  for (auto* rows : {&results_.files, &made_directories_})
    for (wire::ResultFile& file : *rows)
      if (file.directory->empty() || is_node_id(file.task))
        file.directory = std::to_string(job_.value) + "." + format_task_id(file.task);
}

std::vector<artifact::Entry> JobFiles::entries() const {
  std::vector<artifact::Entry> entries;
  entries.reserve(results_.files.size());
  for (const wire::ResultFile& file : results_.files)
    entries.push_back(entry_of(file, relative_path(file.path)));
  return entries;
}

bool JobFiles::has_declared() const {
  return has_delivered() || std::ranges::any_of(results_.files, [](const wire::ResultFile& file) {
           return *file.stored && file.stored->value().is_declared;
         });
}

bool JobFiles::has_delivered() const {
  return std::ranges::any_of(results_.files, [](const wire::ResultFile& file) {
    return *file.stored && file.stored->value().use == wire::FileUse::delivered;
  });
}

void JobFiles::exclude_delivered(const std::string& directory) {
  std::erase_if(results_.files, [&](const wire::ResultFile& file) {
    const std::optional<wire::StoredFile>& stored = *file.stored;
    const std::string path = file.local_path();
    struct stat status = {};
    if (!stored || stored->use != wire::FileUse::delivered || !has_valid_local_path(file) ||
        ::lstat((directory + "/" + path).c_str(), &status) != 0)
      return false;
    const std::size_t rest_at = path.size() - split_level(path).rest.size();
    const artifact::Entry local = artifact::entry_of(path.substr(rest_at), status);
    const bool has_shape = file.is_link
                               ? S_ISLNK(status.st_mode)
                               : S_ISREG(status.st_mode) && local.size_bytes == file.size_bytes;
    if (has_shape && stored->is_declared) {
      const Result<std::vector<std::string>> hash =
          artifact::hash_files(directory + "/" + path.substr(0, rest_at), {local});
      if (hash.ok() && hash.value().front() == stored->content) return true;
    }
    // An edit changes the modification time. Damage does not, or it leaves nothing worth keeping.
    if (S_ISREG(status.st_mode) && (local.mtime_ns == file.mtime_ns || local.size_bytes == 0))
      damaged_[path] = {status.st_dev, status.st_ino};
    return false;
  });
}

JobFiles::Selection JobFiles::select(const std::vector<artifact::Entry>& wanted) const {
  std::set<std::string> paths;
  for (const artifact::Entry& entry : wanted) paths.insert(stored_path(entry.path));
  Selection selection;
  std::map<std::string, const wire::ResultFile*> by_path;
  const artifact::UnnamedEnvironments environments(wanted, {});
  const auto conflict = [&](const wire::ResultFile& file, const std::string& reason) {
    std::string pattern;
    for (const std::string& root : environments.roots())
      if (file.path.starts_with(stored_path(root) + "/"))
        pattern = " " + shell_words({pattern_argument(root)});
    if (is_above(file.local_path())) pattern += " --per-task";
    selection.conflicts.push_back(
        {entry_of(file, file.local_path()),
         reason + ". Fetch this copy with 'gpl get " + job_argument(job_) + "." +
             format_task_id(file.task) + pattern + " --into DIR'" +
             (file.directory->empty() ? ", or all with --per-task" : "")});
  };
  for (const wire::ResultFile& file : results_.files) {
    // A download that is repeated names its files by the paths that `bring` returned.
    if (!paths.contains(file.path) && !paths.contains(file.local_path())) continue;
    if (!has_valid_local_path(file)) {
      selection.conflicts.push_back(
          {entry_of(file, file.local_path()), "has a path that leads out of the target directory"});
      continue;
    }
    const auto [first, is_new] = by_path.try_emplace(file.local_path(), &file);
    if (is_new) continue;
    if (!have_same_content(*first->second, file)) {
      const TaskId writer = first->second->task;
      const std::string node = is_node_id(writer) || is_node_id(file.task)
                                   ? "node " + std::to_string(node_number_of(writer)) + " of "
                                   : "";
      conflict(file,
               "was also written by " + node + "task " + format_task_id(array_task_of(writer)));
      continue;
    }
    const bool replaces = first->second->stored->value().holders.empty();
    selection.duplicates.emplace(first->first,
                                 replaces ? std::exchange(first->second, &file) : &file);
  }
  for (const auto& [path, file] : by_path) {
    if (const std::optional<std::string> above = file_above(by_path, path))
      conflict(*file, "is below " + *above + ", which the job also wrote as a file or link");
    else
      selection.files.push_back({file, path});
  }
  return selection;
}

/// Otherwise a damaged file, or one from an earlier run, would be taken for the user's edit.
void JobFiles::allow_replacing(const Selection& selection, const std::string& target,
                               artifact::Sparing& sparing) const {
  if (sparing.replaceable.empty()) sparing.replaceable_at = posix::wall_clock();
  for (const auto& [path, id] : damaged_)
    if (struct stat status{}; ::lstat(joined({target, path}, "/").c_str(), &status) == 0 &&
                              id == FileId(status.st_dev, status.st_ino))
      sparing.replaceable.push_back(path);
  if (sweep_ != JobId{}) {
    const DownloadRecord record(target);
    for (const WantedFile& file : selection.files)
      if (const auto origin = record.origin_of(file.path);
          origin && sweep_ <= origin->job && origin->job < job_)
        sparing.replaceable.push_back(file.path);
  }
  std::ranges::sort(sparing.replaceable);
}

/// Removes and returns the files whose newer local copies stay in place. A plain download sets
/// such copies aside instead, because one may be half written, while a checkpoint is consistent.
std::vector<artifact::Entry> JobFiles::take_outdated(Selection& selection,
                                                     const DownloadRecord& record,
                                                     const artifact::Sparing& sparing) {
  std::vector<artifact::Entry> outdated;
  std::erase_if(selection.files, [&](const WantedFile& file) {
    if (is_source_ || !sparing.extends || !record.has_newer(job_, file, sparing)) return false;
    outdated.push_back(entry_of(*file.listed, file.path));
    if (const auto origin = record.origin_of(file.path))
      outdated.back().size_bytes = origin->size_bytes;
    return true;
  });
  if (!outdated.empty())
    notices_[newer_cause] =
        "kept the newer local copy of " + printable(outdated.front().path) +
        (outdated.size() > 1 ? " and " + counted(outdated.size() - 1, "other file") : "") +
        ". The cluster has only an older version. To download that, run 'gpl get " +
        job_argument(job_) + " --into DIR'";
  return outdated;
}

Result<artifact::Delivered> JobFiles::bring(const std::vector<artifact::Entry>& wanted,
                                            const std::string& target) {
  artifact::Sparing sparing;
  sparing.gate.is_private_target = true;
  return bring(wanted, target, false, sparing);
}

Result<artifact::Delivered> JobFiles::bring(const std::vector<artifact::Entry>& wanted,
                                            const std::string& target, bool shows_progress,
                                            const artifact::Sparing& sparing) {
  notices_.clear();
  caught_signal_ = 0;
  const Selection selection = select(wanted);
  std::vector<artifact::Entry> files;
  files.reserve(selection.files.size());
  for (const WantedFile& file : selection.files) files.push_back(entry_of(*file.listed, file.path));
  artifact::Sparing rules = sparing;
  allow_replacing(selection, target, rules);
  KnownFiles known(*this);
  known.apply_to(rules);
  const std::vector<std::string> task_directories =
      missing_task_directories(target, selection.files);
  std::map<std::string, std::string> notices;
  const auto write = [&](const artifact::DeliveryLevel& part) {
    Result<artifact::Delivered> written = bring_level(selection, part, shows_progress);
    for (const auto& [cause, message] : std::exchange(notices_, {})) {
      std::string& text = notices[cause];
      if (!text.empty()) text += "; ";
      if (part.level > 0) text += "in " + in_quotes(part.target) + ", ";
      text += message;
    }
    return written;
  };
  Result<artifact::Delivered> delivered = artifact::deliver_by_level(files, target, rules, write);
  known.record_edited();
  record_task_directories(task_directories);
  notices_ = std::move(notices);
  if (delivered.ok()) {
    std::vector<artifact::Undelivered>& failed = delivered.value().failed;
    failed.insert(failed.begin(), selection.conflicts.begin(), selection.conflicts.end());
    warn_of_restarted_logs(selection);
    for (artifact::Entry& file : delivered.value().done)
      if (artifact::appended_text_of(file.path) &&
          ::access(joined({target, file.path}, "/").c_str(), F_OK) != 0)
        file.path = artifact::changed_path(file.path);
  }
  for (const auto& notice : notices_) warnings_.push_back(notice.second);
  return delivered;
}

Result<artifact::Delivered> JobFiles::bring_level(const Selection& all,
                                                  const artifact::DeliveryLevel& part,
                                                  bool shows_progress) {
  if (caught_signal_ != 0) return Error{Code::busy, "interrupted"};
  Selection selection;
  for (const artifact::Entry& entry : part.entries) {
    const std::string path = relative_path(stored_path(part.level, entry.path));
    selection.files.push_back(
        {std::ranges::lower_bound(all.files, path, {}, &WantedFile::path)->listed, entry.path});
    for (auto [each, end] = all.duplicates.equal_range(path); each != end; ++each)
      selection.duplicates.emplace(entry.path, each->second);
  }
  const artifact::Sparing& sparing = part.sparing;
  DownloadRecord record(part.target);
  const std::vector<artifact::Entry> outdated = take_outdated(selection, record, sparing);
  std::vector<WantedFile> absent = selection.files;
  const std::vector<WantedFile> present = take_present_files(absent, part.target, sparing);
  Result<artifact::Delivered> delivered =
      absent.empty()
          ? artifact::Delivered()
          : download(selection, std::move(absent), part.target, shows_progress, sparing, record);
  if (delivered.ok()) {
    for (const WantedFile& file : present)
      delivered.value().done.push_back(entry_of(*file.listed, file.path));
    if (!is_source_ && !sparing.gate.is_private_target)
      note_delivery(part.target, selection.files, delivered.value().done, program_);
    const bool needs_record =
        (is_array_ || sparing.is_provisional) && !sparing.gate.is_private_target;
    record_downloaded(selection, delivered.value(), needs_record ? &record : nullptr);
    std::ranges::copy(outdated, std::back_inserter(delivered.value().done));
    std::ranges::stable_sort(delivered.value().done, {}, &artifact::Entry::path);
  }
  return delivered;
}

Result<artifact::Delivered> JobFiles::download(const Selection& selection,
                                               std::vector<WantedFile> files,
                                               const std::string& target, bool shows_progress,
                                               artifact::Sparing sparing,
                                               const DownloadRecord& record) {
  // The peer chooses these names, so a pattern must not extend to whatever they contain.
  sparing.gate.has_task_directories = std::ranges::all_of(files, [](const WantedFile& file) {
    return !file.listed->directory->empty() && is_digit(file.path.front());
  });
  bool interrupted = false;
  const Result<posix::Signals> signals =
      posix::Signals::create(session_.loop(), {SIGINT, SIGTERM, SIGHUP}, [&](int number) {
        interrupted = true;
        caught_signal_ = number;
      });
  if (!signals.ok()) return signals.error();

  std::set<std::string> paths;
  for (const WantedFile& file : selection.files) paths.insert(file.path);
  Result<Landing> landing = Landing::open(target, job_, paths, sparing.links);
  if (!landing.ok()) return std::move(landing).error();

  artifact::WriteGate tail_gate(target, sparing.gate);
  TransferLine line(shows_progress);
  const Result<std::vector<WantedFile>> extended =
      sparing.extends ? download_tails({session_, job_, target, landing.value().path(), sparing,
                                        tail_gate, line, interrupted},
                                       files)
                      : std::vector<WantedFile>();
  if (!extended.ok()) return extended.error();
  const auto first_unverified = std::stable_partition(
      files.begin(), files.end(),
      [](const WantedFile& file) { return file.listed->stored->has_value(); });
  transfer::Failures failures =
      download_chunks(session_, job_, is_source_, {files.begin(), first_unverified},
                      landing.value(), line, interrupted);
  const std::span<const WantedFile> unverified(first_unverified, files.end());
  PieceDownload pieces(session_, job_, unverified, line, interrupted);
  for (const WantedFile& file : unverified) {
    Status brought = pieces.bring(file, landing.value().path());
    if (brought.ok() && pieces.was_changing())
      warnings_.push_back(file.listed->local_path() +
                          " changed during the download and may be incomplete");
    failures.push_back(brought.ok() ? std::nullopt : std::optional(std::move(brought).error()));
  }

  std::vector<artifact::Entry> arrived;
  std::vector<artifact::Undelivered> failed;
  bool may_resume = false;
  for (std::size_t i = 0; i < files.size(); ++i) {
    const artifact::Entry file = entry_of(*files[i].listed, files[i].path);
    if (!failures[i]) {
      arrived.push_back(file);
      continue;
    }
    failed.push_back({file, failures[i]->message});
    may_resume = may_resume || failures[i]->code == Code::busy;
  }
  const std::string& from = landing.value().path();
  artifact::Delivered texts;
  if (!is_source_) texts = append_texts(from, arrived, target, sparing);
  const auto write =
      [&](const std::vector<artifact::Entry>& admitted) -> Result<artifact::Delivered> {
    if (!is_source_ && !sparing.extends) {
      Result<std::string> notice = record.set_newer_aside(job_, files, admitted, sparing);
      if (!notice.ok()) return notice.error();
      if (!notice.value().empty()) notices_[newer_cause] = std::move(notice).value();
    }
    const Status ready =
        is_array_ ? prepare_replacement(session_, record, {job_, from, target, admitted, sparing},
                                        notices_)
                  : success();
    return ready.ok() ? landing.value().deliver(admitted, sparing) : ready.error();
  };
  if (interrupted) sparing.gate.postpones_repositories = true;
  Result<artifact::Delivered> delivered =
      artifact::WriteGate(target, sparing.gate).pass(from, arrived, write);
  if (!delivered.ok()) return delivered;
  for (const WantedFile& file : extended.value())
    delivered.value().done.push_back(entry_of(*file.listed, file.path));
  for (const artifact::Withheld& file : delivered.value().withheld)
    ::unlink((from + "/" + file.entry.path).c_str());
  if (interrupted) delivered.value().withheld.clear();
  delivered.value().done.append_range(texts.done);
  delivered.value().failed.append_range(texts.failed);
  delivered.value().failed.append_range(failed);
  if (may_resume && landing.value().keep_for_resuming())
    warnings_.push_back("the partial download is kept in " + landing.value().path() +
                        ". Run 'gpl get " + (is_source_ ? "--source " : "") + job_argument(job_) +
                        "' with the same target directory to resume it, or delete it");

  return delivered;
}

void JobFiles::warn_of_restarted_logs(const Selection& selection) {
  std::set<std::string> logs;
  for (const WantedFile& file : selection.files)
    if (*file.listed->was_restarted &&
        (is_named_like_a_log(file.path) ||
         (*file.listed->stored && (*file.listed->stored)->is_declared)))
      logs.insert(relative_path(file.listed->path));
  if (logs.empty()) return;
  notices_[restart_cause] =
      "warning: " + *logs.begin() +
      (logs.size() == 1 ? " has" : " and " + counted(logs.size() - 1, "other file") + " have") +
      " only what the last attempt wrote. To append across attempts, name the file with --out, "
      "and use --checkpoint. For the earlier versions, run 'gpl get " +
      job_argument(job_) + " " + std::string(wire::earlier_directory) + "'";
}

void JobFiles::record_downloaded(const Selection& selection, const artifact::Delivered& delivered,
                                 DownloadRecord* origins) {
  std::set<std::string> in_place;
  for (const artifact::Entry& entry : delivered.done) in_place.insert(entry.path);
  for (const auto& [path, beside] : delivered.spared) in_place.erase(beside);
  const auto record = [&](const std::string& path, const wire::ResultFile& file) {
    const bool is_from_checkpoint = *file.stored && file.stored->value().is_from_checkpoint;
    if (in_place.contains(path) && !is_from_checkpoint)
      downloaded_.push_back({file.task, file.attempt, file.path, file.stored->has_value()});
  };
  for (const WantedFile& file : selection.files) record(file.path, *file.listed);
  for (const auto& [path, file] : selection.duplicates) record(path, *file);
  if (origins == nullptr) return;
  std::vector<WantedFile> written = selection.files;
  std::erase_if(written, [&](const WantedFile& file) { return !in_place.contains(file.path); });
  // Without the record, later downloads fall back on the files' times.
  (void)origins->add(job_, written);
}

std::optional<wire::FetchChunks> JobFiles::sole_request(
    const std::vector<artifact::Entry>& wanted) const {
  transfer::Files verified;
  for (const WantedFile& file : select(wanted).files)
    if (*file.listed->stored && !is_above(file.path)) verified.push_back(*file.listed);
  return transfer::Download::sole_request(job_, verified);
}

std::vector<wire::ForgetFiles> JobFiles::take_reports(wire::FileUse use) {
  const bool only_fetched = use == wire::FileUse::fetched;
  std::vector<wire::ForgetFiles> reports;
  std::ranges::stable_sort(downloaded_, {}, &Downloaded::attempt);
  for (Downloaded& file : std::exchange(downloaded_, {})) {
    if (only_fetched && !file.has_manifest) continue;
    if (reports.empty() || reports.back().task != file.task ||
        *reports.back().attempt != file.attempt ||
        reports.back().paths.size() == max_paths_per_report)
      reports.push_back({job_, file.task, {}, only_fetched, std::optional(file.attempt)});
    reports.back().paths.push_back(std::move(file.path));
  }
  return reports;
}

Status send_reports(Session& session, std::vector<wire::ForgetFiles> reports) {
  Status status = success();
  std::list<Asked> requests;
  std::size_t open = 0;
  for (wire::ForgetFiles& report : reports) {
    ++open;
    requests.push_back(session.ask(std::move(report), [&](wire::Answer&& answer) {
      --open;
      if (!std::holds_alternative<wire::Done>(answer)) status = Session::unexpected(answer);
    }));
    if (Status waited = session.run_until([&] { return open < max_open_reports; }); !waited.ok())
      return waited;
  }
  const Status waited = session.run_until([&] { return open == 0; });
  return waited.ok() ? status : waited;
}

}  // namespace gpl::client
