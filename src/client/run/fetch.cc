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

#include "client/run/chunk_download.h"
#include "client/run/landing.h"
#include "client/run/piece_download.h"
#include "gpl/artifact/file_hashes.h"
#include "gpl/artifact/unnamed_environments.h"
#include "gpl/client/progress_line.h"
#include "gpl/core/job.h"
#include "gpl/core/text.h"
#include "gpl/posix/signals.h"
#include "gpl/transfer/download.h"

namespace gpl::client {
namespace {

constexpr std::size_t max_paths_per_report = 2000;  // of up to 4 KiB each, in one frame
constexpr std::size_t max_open_reports = 64;

artifact::Entry entry_of(const wire::ResultFile& file) {
  artifact::Entry entry;
  entry.path = file.path;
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

}  // namespace

/// The files to download, each path once.
struct JobFiles::Selection {
  std::vector<const wire::ResultFile*> files;
  std::multimap<std::string, const wire::ResultFile*> duplicates;  ///< equal files of other tasks
  std::vector<artifact::Undelivered> conflicts;
};

Result<JobFiles> JobFiles::ask(Session& session, wire::AskResults request,
                               std::optional<TaskRange> tasks) {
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
  if (Status waited = session.run_until([&] { return last.has_value(); }); !waited.ok())
    return std::move(waited).error();
  auto* results = std::get_if<wire::Results>(&*last);
  if (results == nullptr) return Session::unexpected(*last);
  // Directories are created with the files in them.
  std::erase_if(files, [&](const wire::ResultFile& file) {
    return file.is_folder || (tasks && !tasks->contains(file.task));
  });
  results->files = std::move(files);
  return JobFiles(session, request.job, std::move(*results));
}

std::vector<artifact::Entry> JobFiles::entries() const {
  std::vector<artifact::Entry> entries;
  entries.reserve(results_.files.size());
  for (const wire::ResultFile& file : results_.files) entries.push_back(entry_of(file));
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
    struct stat status = {};
    if (!stored || stored->use != wire::FileUse::delivered || !lies_in_a_folder(file.path) ||
        ::lstat((directory + "/" + file.path).c_str(), &status) != 0)
      return false;
    const artifact::Entry local = artifact::entry_of(file.path, status);
    const bool has_shape = file.is_link
                               ? S_ISLNK(status.st_mode)
                               : S_ISREG(status.st_mode) && local.size_bytes == file.size_bytes;
    if (has_shape) {
      const Result<std::vector<std::string>> hash = artifact::hash_files(directory, {local});
      if (hash.ok() && hash.value().front() == stored->content) return true;
    }
    // An edit changes the modification time. Damage does not, or it leaves nothing worth keeping.
    if (S_ISREG(status.st_mode) && (local.mtime_ns == file.mtime_ns || local.size_bytes == 0))
      damaged_[file.path] = {status.st_dev, status.st_ino};
    return false;
  });
}

JobFiles::Selection JobFiles::select(const std::vector<artifact::Entry>& wanted) const {
  std::set<std::string> paths;
  for (const artifact::Entry& entry : wanted) paths.insert(entry.path);
  Selection selection;
  std::map<std::string, const wire::ResultFile*> by_path;
  const artifact::UnnamedEnvironments environments(wanted, {});
  const auto conflict = [&](const wire::ResultFile& file, const std::string& reason) {
    std::string pattern;
    for (const std::string& root : environments.roots())
      if (file.path.starts_with(root + "/")) pattern = " " + shell_words({"./" + root});
    selection.conflicts.push_back(
        {entry_of(file), reason + ". Fetch this copy with 'gpl get " + std::to_string(job_.value) +
                             "." + std::to_string(file.task.value) + pattern + " --into DIR'"});
  };
  for (const wire::ResultFile& file : results_.files) {
    if (!paths.contains(file.path)) continue;
    const auto [first, is_new] = by_path.try_emplace(file.path, &file);
    if (is_new) continue;
    if (!have_same_content(*first->second, file)) {
      conflict(file, "was also written by task " + std::to_string(first->second->task.value));
      continue;
    }
    const bool replaces = first->second->stored->value().holders.empty();
    selection.duplicates.emplace(file.path, replaces ? std::exchange(first->second, &file) : &file);
  }
  for (const auto& [path, file] : by_path) {
    if (const std::optional<std::string> above = file_above(by_path, path))
      conflict(*file, "is below " + *above + ", which the job also wrote as a file or link");
    else
      selection.files.push_back(file);
  }
  return selection;
}

/// Otherwise a damaged file would be taken for the user's edit, and be spared.
void JobFiles::remove_damaged(const std::string& target,
                              const std::vector<artifact::Entry>& arrived) {
  for (const artifact::Entry& entry : arrived) {
    const auto damaged = damaged_.find(entry.path);
    if (damaged == damaged_.end()) continue;
    const std::string path = target + "/" + entry.path;
    struct stat status = {};
    if (::lstat(path.c_str(), &status) == 0 &&
        damaged->second == FileId(status.st_dev, status.st_ino))
      ::unlink(path.c_str());
  }
}

Result<artifact::Delivered> JobFiles::bring(const std::vector<artifact::Entry>& wanted,
                                            const std::string& target, bool shows_progress,
                                            const artifact::Sparing& sparing) {
  Selection selection = select(wanted);
  bool interrupted = false;
  const Result<posix::Signals> signals = posix::Signals::create(
      session_.loop(), {SIGINT, SIGTERM, SIGHUP}, [&](int) { interrupted = true; });
  if (!signals.ok()) return signals.error();

  const auto first_unverified =
      std::stable_partition(selection.files.begin(), selection.files.end(),
                            [](const wire::ResultFile* file) { return file->stored->has_value(); });
  const std::vector<const wire::ResultFile*> unverified(first_unverified, selection.files.end());
  transfer::Files verified;
  std::set<std::string> paths;
  for (const wire::ResultFile* file : selection.files) {
    if (*file->stored) verified.push_back(*file);
    paths.insert(file->path);
  }
  Result<Landing> landing = Landing::open(target, job_, paths, sparing.links);
  if (!landing.ok()) return std::move(landing).error();

  TransferLine line(shows_progress);
  transfer::Failures failures =
      download_chunks(session_, job_, std::move(verified), landing.value(), line, interrupted);
  PieceDownload pieces(session_, job_, unverified, line, interrupted);
  for (const wire::ResultFile* file : unverified) {
    Status brought = pieces.bring(*file, landing.value().path());
    if (brought.ok() && pieces.was_changing())
      warnings_.push_back(file->path + " changed during the download and may be incomplete");
    failures.push_back(brought.ok() ? std::nullopt : std::optional(std::move(brought).error()));
  }

  std::vector<artifact::Entry> arrived;
  std::vector<std::string> failed_paths;
  std::vector<artifact::Undelivered> failed = std::move(selection.conflicts);
  bool may_resume = false;
  for (std::size_t i = 0; i < selection.files.size(); ++i) {
    const wire::ResultFile& file = *selection.files[i];
    if (!failures[i]) {
      arrived.push_back(entry_of(file));
      continue;
    }
    failed.push_back({entry_of(file), failures[i]->message});
    failed_paths.push_back(file.path);
    may_resume = may_resume || failures[i]->code == Code::busy;
  }
  remove_damaged(target, arrived);
  Result<artifact::Delivered> delivered = landing.value().deliver(arrived, failed_paths, sparing);
  if (!delivered.ok()) return delivered;
  record_downloaded(selection, delivered.value());
  std::ranges::move(failed, std::back_inserter(delivered.value().failed));
  if (may_resume && landing.value().keep_for_resuming())
    warnings_.push_back("the partial download is kept in " + landing.value().path() +
                        ". Run 'gpl get " + std::to_string(job_.value) +
                        "' with the same target directory to resume it, or delete it");

  return delivered;
}

void JobFiles::record_downloaded(const Selection& selection, const artifact::Delivered& delivered) {
  std::set<std::string> in_place;
  for (const artifact::Entry& entry : delivered.done) in_place.insert(entry.path);
  for (const auto& [path, beside] : delivered.spared) in_place.erase(beside);
  const auto record = [&](const wire::ResultFile& file) {
    const bool is_from_checkpoint = *file.stored && file.stored->value().is_from_checkpoint;
    if (in_place.contains(file.path) && !is_from_checkpoint)
      downloaded_.push_back({file.task, file.attempt, file.path, file.stored->has_value()});
  };
  for (const wire::ResultFile* file : selection.files) record(*file);
  for (const auto& [path, file] : selection.duplicates) record(*file);
}

std::optional<wire::FetchChunks> JobFiles::sole_request(
    const std::vector<artifact::Entry>& wanted) const {
  transfer::Files verified;
  for (const wire::ResultFile* file : select(wanted).files)
    if (*file->stored) verified.push_back(*file);
  return transfer::Download::sole_request(job_, verified);
}

std::vector<wire::ForgetFiles> JobFiles::take_reports(wire::FileUse use) {
  const bool only_fetched = use == wire::FileUse::fetched;
  std::vector<wire::ForgetFiles> reports;
  std::ranges::stable_sort(downloaded_, {}, &Downloaded::attempt);
  for (Downloaded& file : std::exchange(downloaded_, {})) {
    // A peer of gpl 0.1.0 knows no other use than delivery.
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
