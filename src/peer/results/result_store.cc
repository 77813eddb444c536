#include "peer/results/result_store.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <cstdio>

#include "gpl/artifact/file_hashes.h"
#include "gpl/artifact/sync_batch.h"
#include "gpl/attempt/attempt_folder.h"
#include "gpl/posix/clock.h"
#include "gpl/posix/error.h"
#include "gpl/posix/file.h"
#include "gpl/posix/job_files.h"
#include "gpl/posix/privileges.h"

namespace gpl::peer {
namespace {

bool is_kept_file(const AttemptResults& results, std::size_t file) {
  return results.presence[file] == FilePresence::stored &&
         results.use_of(file) != wire::FileUse::delivered;
}

/// Only its manifest could show that a copy is not the last one. Returns the message for the log.
Error set_aside_damaged_copy(const std::string& copies, const std::string& name) {
  const std::string directory = copies.substr(0, copies.rfind('/')) + "/damaged";
  const std::string target =
      directory + "/" + name + "-" + std::to_string(posix::wall_clock().since_epoch_ms);
  if (Status made = posix::make_folders(directory, 0700); !made.ok()) return made.error();
  if (std::rename((copies + "/" + name).c_str(), target.c_str()) != 0)
    return posix::io_error("cannot move a damaged copy to " + target);
  return {Code::invalid, "a copy of output files has a damaged manifest, and was moved to " +
                             directory + ". Delete that directory if no job lacks its files"};
}

bool has_kept_file(const AttemptResults& results) {
  for (std::size_t file = 0; file < results.files.size(); ++file)
    if (is_kept_file(results, file)) return true;
  return false;
}

/// `root` contains the attempt's directory.
void add_to_batch(artifact::SyncBatch& batch, const std::string& root,
                  const AttemptResults& results) {
  const std::string name = attempt::AttemptFolder::name_of(results.attempt);
  batch.add_file(root, name + "/manifest");
  const std::string files = name + "/files/";
  for (const wire::ResultFile& file : results.files) batch.add_file(root, files + file.path);
}

/// A manifest does not say which of its files a copy lacks.
Status mark_evicted_files(const std::string& directory, const AttemptResults& copy) {
  std::vector<std::size_t> files;
  for (std::size_t file = 0; file < copy.files.size(); ++file)
    if (copy.presence[file] == FilePresence::evicted) files.push_back(file);
  return files.empty() ? success() : append_marks(directory, FileMark::evicted, files);
}

/// The manifest goes first, so that a crash leaves no manifest of deleted files.
Status remove_attempt_results(const std::string& directory) {
  Status status = success();
  for (const char* name :
       {"/manifest", "/marks", "/left_out", "/removed", "/directories", "/files"})
    if (Status removed = posix::remove_tree_at(AT_FDCWD, directory + name); !removed.ok())
      status = std::move(removed);
  return status;
}

}  // namespace

ResultStore::ResultStore(Pool& pool, const std::string& state_folder,
                         const artifact::ChunkStore* chunks)
    : pool_(pool),
      chunks_(chunks),
      attempts_directory_(state_folder + "/attempts"),
      copies_directory_(state_folder + "/copies"),
      changes_(pool) {}

std::string ResultStore::directory_of(const AttemptResults& results) const {
  return attempt::AttemptFolder::path_of(
      results.is_received() ? copies_directory_ : attempts_directory_, results.attempt);
}

Status ResultStore::restore() {
  is_restoring_ = true;
  Status own = restore_directory(attempts_directory_, false);
  Status copies = restore_directory(copies_directory_, true);
  is_restoring_ = false;
  return own.ok() ? copies : own;
}

Status ResultStore::restore_directory(const std::string& directory, bool are_copies) {
  const Result<posix::Fd> opened = posix::open_folder(directory);
  if (!opened.ok()) return opened.error().code == Code::not_found ? success() : opened.error();
  const Result<std::vector<std::string>> names = posix::names_in(opened.value().get());
  if (!names.ok()) return names.error();
  Status status = success();
  for (const std::string& name : names.value()) {
    const std::optional<Fence> attempt = attempt::AttemptFolder::fence_of(name);
    if (!attempt) continue;
    const std::string path = attempt::AttemptFolder::path_of(directory, *attempt);
    Result<AttemptResults> results = read_manifest(path, *attempt);
    const auto failed_with = [&](Code code) {
      return !results.ok() && results.error().code == code;
    };
    if (are_copies && failed_with(Code::invalid)) {
      results = set_aside_damaged_copy(directory, name);
    } else if (failed_with(Code::not_found) || failed_with(Code::invalid)) {
      if (are_copies) {
        remove_copy(JobId{}, *attempt);
        continue;
      }
      results = read_without_manifest(path, *attempt);
    }
    if (results.ok())
      add(std::move(results).value());
    else if (status.ok() && !failed_with(Code::not_found))
      status = std::move(results).error();
  }
  return status;
}

void ResultStore::seal(ManifestRequest request, Done done) {
  std::string directory = attempt::AttemptFolder::path_of(attempts_directory_, request.attempt);
  pool_.ask(
      ticket_,
      [directory = std::move(directory), request = std::move(request), interrupted = interrupted_] {
        return create_manifest(directory, request, [&] { return interrupted->load(); });
      },
      [this, done = std::move(done)](Result<AttemptResults> results) {
        if (!results.ok()) return done(std::move(results).error());
        if (!results.value().has_manifest) return done(success());
        unsynced_.push_back({std::move(results).value(), done});
        sync_next();
      },
      Pool::Length::lengthy);
}

void ResultStore::sync_next() {
  if (is_syncing_ || unsynced_.empty()) return;
  is_syncing_ = true;
  const auto attempts = std::make_shared<std::vector<Unsynced>>(std::exchange(unsynced_, {}));
  pool_.ask(
      ticket_,
      [attempts, root = attempts_directory_] {
        artifact::SyncBatch batch;
        for (const Unsynced& each : *attempts) add_to_batch(batch, root, each.results);
        return batch.sync();
      },
      [this, attempts](const Status& synced) {
        is_syncing_ = false;
        sync_next();
        for (Unsynced& each : *attempts) {
          if (synced.ok()) add(std::move(each.results));
          each.done(synced);
        }
      },
      Pool::Length::lengthy);
}

void ResultStore::seal_copies(std::shared_ptr<const std::vector<AttemptResults>> copies,
                              Done done) {
  changes_.ask(
      [copies = std::move(copies), root = copies_directory_]() -> Status {
        // A copy that has a manifest counts as whole after a restart, so its files go first.
        artifact::SyncBatch files;
        for (const AttemptResults& copy : *copies) add_to_batch(files, root, copy);
        if (Status synced = files.sync(); !synced.ok()) return synced;
        artifact::SyncBatch manifests;
        for (const AttemptResults& copy : *copies) {
          const std::string directory = attempt::AttemptFolder::path_of(root, copy.attempt);
          // A manifest may list only problems, and then no download has created the directory.
          if (Status made = posix::make_folders(directory, 0700); !made.ok()) return made;
          if (Status written = write_manifest(directory, copy); !written.ok()) return written;
          if (Status marked = mark_evicted_files(directory, copy); !marked.ok()) return marked;
          manifests.add_file(root, attempt::AttemptFolder::name_of(copy.attempt) + "/manifest");
        }
        manifests.add_name(root + "/..", "");
        return manifests.sync();
      },
      std::move(done), Pool::Length::lengthy);
}

void ResultStore::add(AttemptResults results) {
  if (results.is_empty()) return;
  share_chunks(results);
  const std::pair key(results.attempt.task, results.attempt);
  jobs_[results.job].insert_or_assign(key, std::move(results));
}

void ResultStore::share_chunks(const AttemptResults& results) {
  if (chunks_ == nullptr) return;
  const std::string root = directory_of(results) + "/files/";
  std::vector<artifact::OutputFile> files;
  for (std::size_t i = 0; i < results.files.size(); ++i)
    if (const wire::ResultFile& file = results.files[i];
        *file.stored && file.size_bytes > 0 && !file.is_link &&
        results.presence[i] == FilePresence::stored)
      files.push_back({root + file.path, file.size_bytes, (*file.stored)->content,
                       results.is_received() || !posix::isolates_jobs()});
  chunks_->outputs().set(attempt::AttemptFolder::name_of(results.attempt), files);
  std::erase_if(files, [](const artifact::OutputFile& file) {
    return file.size_bytes < artifact::OutputFile::min_linked_bytes;
  });
  if (files.empty() || is_restoring_) return;
  // A failure only leaves both copies in place.
  changes_.submit(
      [files = std::move(files), &store = *chunks_, interrupted = interrupted_] {
        for (const artifact::OutputFile& file : files)
          if (!*interrupted &&
              store.has(artifact::chunk_id_at(file.hash, 0).value_or(artifact::Digest())))
            if (Result<artifact::Intake> intake = store.intake(); intake.ok())
              (void)intake.value().deduplicate(file);
      },
      {}, Pool::Length::lengthy);
}

void ResultStore::unshare_chunks(const Fence& attempt) {
  if (chunks_ != nullptr) chunks_->outputs().set(attempt::AttemptFolder::name_of(attempt), {});
}

void ResultStore::erase(JobId job, const Fence& attempt) {
  unshare_chunks(attempt);
  const auto attempts = jobs_.find(job);
  if (attempts == jobs_.end()) return;
  attempts->second.erase({attempt.task, attempt});
  if (attempts->second.empty()) jobs_.erase(attempts);
}

const AttemptResults* ResultStore::find(JobId job, const Fence& attempt) const {
  const auto attempts = jobs_.find(job);
  if (attempts == jobs_.end()) return nullptr;
  const auto found = attempts->second.find({attempt.task, attempt});
  return found != attempts->second.end() ? &found->second : nullptr;
}

AttemptResults* ResultStore::find_mutable(JobId job, const Fence& attempt) {
  return find(job, attempt) != nullptr ? &jobs_.at(job).at({attempt.task, attempt}) : nullptr;
}

std::vector<const AttemptResults*> ResultStore::of_job(JobId job,
                                                       std::optional<TaskRange> tasks) const {
  std::vector<const AttemptResults*> found;
  const auto attempts = jobs_.find(job);
  if (attempts == jobs_.end()) return found;
  for (auto at = attempts->second.lower_bound({tasks ? tasks->first : TaskId{}, Fence{}});
       at != attempts->second.end() && (!tasks || at->first.first <= tasks->last); ++at)
    found.push_back(&at->second);
  return found;
}

const AttemptResults* ResultStore::newest_with(JobId job, TaskId task,
                                               const std::string& path) const {
  const AttemptResults* newest = nullptr;
  for (const AttemptResults* results : of_job(job, TaskRange{task, task}))
    if (const auto file = results->find(path);
        file && results->presence[*file] == FilePresence::stored)
      newest = results;
  return newest;
}

std::set<Fence> ResultStore::with_newest_files(JobId job, TaskId task) const {
  std::map<std::string_view, Fence> newest;
  for (const AttemptResults* results : of_job(job, TaskRange{task, task}))
    for (std::size_t file = 0; file < results->files.size() && !results->is_copy(); ++file)
      if (is_kept_file(*results, file)) newest[results->files[file].path] = results->attempt;
  std::set<Fence> attempts;
  for (const auto& [path, attempt] : newest) attempts.insert(attempt);
  return attempts;
}

ResultUsage ResultStore::usage(
    JobId job, const std::function<bool(const AttemptResults&)>& counts_copy) const {
  ResultUsage usage;
  for (const AttemptResults* results : of_job(job)) {
    if (results->is_copy() && !counts_copy(*results)) continue;
    for (std::size_t file = 0; file < results->files.size(); ++file) {
      if (!is_kept_file(*results, file)) continue;
      ++usage.files;
      usage.bytes += results->files[file].size_bytes;
      usage.kept_until =
          std::min(usage.kept_until.value_or(results->kept_until), results->kept_until);
    }
  }
  return usage;
}

bool ResultStore::has_kept(JobId job) const {
  const auto attempts = jobs_.find(job);
  return attempts != jobs_.end() && std::ranges::any_of(attempts->second, [](const auto& each) {
           return has_kept_file(each.second);
         });
}

bool ResultStore::has_kept(JobId job, const Fence& attempt) const {
  const AttemptResults* results = find(job, attempt);
  return results != nullptr && has_kept_file(*results);
}

std::vector<JobId> ResultStore::jobs() const {
  std::vector<JobId> ids;
  ids.reserve(jobs_.size());
  for (const auto& [job, attempts] : jobs_) ids.push_back(job);
  return ids;
}

void ResultStore::mark(AttemptResults& results, FileMark what, std::vector<std::size_t> files) {
  if (files.empty()) return;
  for (const std::size_t file : files) results.apply(what, file);
  if (!results.has_manifest) return;
  changes_.submit([directory = directory_of(results), what,
                   files = std::move(files)] { (void)append_marks(directory, what, files); },
                  {});
}

void ResultStore::delete_files(const AttemptResults& results,
                               const std::vector<std::size_t>& files) {
  std::vector<std::string> paths;
  paths.reserve(files.size());
  for (const std::size_t file : files) paths.push_back(results.files[file].path);
  changes_.submit(
      [root = directory_of(results) + "/files/", paths = std::move(paths)] {
        // The job's owner may still hold one of these directories, and put a link into it.
        const Result<posix::Fd> directory = posix::open_folder(root);
        if (!directory.ok()) return;
        const int at = directory.value().get();
        for (const std::string& path : paths) {
          posix::unlink_job_path(at, path);
          for (std::size_t end = path.rfind('/'); end != std::string::npos && end > 0;
               end = path.rfind('/', end - 1))
            if (!posix::unlink_job_path(at, path.substr(0, end), AT_REMOVEDIR)) break;
        }
      },
      {}, Pool::Length::lengthy);
}

void ResultStore::record_use(const wire::ForgetFiles& report) {
  const JobId job = report.job;
  if (report.paths.empty() && *report.only_fetched) fetched_values_.insert(job);
  const bool is_delivery = !*report.only_fetched;
  const wire::FileUse use = is_delivery ? wire::FileUse::delivered : wire::FileUse::fetched;
  for (const AttemptResults* found : of_job(job, TaskRange{report.task, report.task})) {
    if (*report.attempt && **report.attempt < found->attempt) continue;
    AttemptResults& results = *find_mutable(job, found->attempt);
    std::vector<std::size_t> files;
    for (const std::string& path : report.paths)
      if (const auto file = results.find(path); file && results.use_of(*file) < use)
        files.push_back(*file);
    if (results.has_manifest) {
      mark(results, is_delivery ? FileMark::delivered : FileMark::fetched, std::move(files));
    } else if (is_delivery) {
      delete_files(results, files);
      mark(results, FileMark::evicted, std::move(files));
      const Fence attempt = results.attempt;
      if (!has_kept_file(results)) remove(job, attempt);
    }
  }
}

void ResultStore::mark_damaged(JobId job, const Fence& attempt, const std::string& path) {
  AttemptResults* results = find_mutable(job, attempt);
  const auto file = results != nullptr ? results->find(path) : std::nullopt;
  if (!file || results->presence[*file] != FilePresence::stored) return;
  mark(*results, FileMark::damaged, {*file});
  if (results->is_copy()) copy_lost.publish(job);
}

void ResultStore::evict_used(JobId job, const Fence& attempt) {
  AttemptResults* results = find_mutable(job, attempt);
  if (results == nullptr) return;
  std::vector<std::size_t> files;
  for (std::size_t file = 0; file < results->files.size(); ++file)
    if (results->presence[file] == FilePresence::stored &&
        results->use_of(file) != wire::FileUse::none)
      files.push_back(file);
  // On a full disk, the marks can be written only after the deletion.
  delete_files(*results, files);
  mark(*results, FileMark::evicted, std::move(files));
  copy_lost.publish(job);
}

void ResultStore::remove_copy(JobId job, const Fence& attempt) {
  changes_.submit(
      [directory = attempt::AttemptFolder::path_of(copies_directory_, attempt)] {
        (void)remove_attempt_results(directory);
        (void)posix::remove_tree_at(AT_FDCWD, directory);
      },
      {}, Pool::Length::lengthy);
  if (find(job, attempt) == nullptr) return;
  erase(job, attempt);
  copy_lost.publish(job);
}

void ResultStore::remove(JobId job, const Fence& attempt) {
  const AttemptResults* results = find(job, attempt);
  if (results == nullptr) return;
  if (results->is_received()) return remove_copy(job, attempt);
  changes_.submit([directory = directory_of(*results)] { (void)remove_attempt_results(directory); },
                  [this, attempt] { emptied.publish(attempt); }, Pool::Length::lengthy);
  erase(job, attempt);
  copy_lost.publish(job);
}

void ResultStore::remove_job(JobId job, const std::vector<Fence>& uncollected, Done done) {
  std::vector<std::string> directories;
  std::vector<std::string> trees;
  for (const Fence& attempt : uncollected) {
    directories.push_back(attempt::AttemptFolder::path_of(attempts_directory_, attempt));
    trees.push_back(directories.back() + "/work");
  }
  bool had_copy = false;
  for (const AttemptResults* results : of_job(job)) {
    directories.push_back(directory_of(*results));
    if (results->is_received()) trees.push_back(directories.back());
    unshare_chunks(results->attempt);
    had_copy = had_copy || results->is_copy();
  }
  jobs_.erase(job);
  changes_.ask(
      [directories = std::move(directories), trees = std::move(trees)] {
        Status status = success();
        for (const std::string& directory : directories)
          if (Status removed = remove_attempt_results(directory); !removed.ok()) status = removed;
        for (const std::string& tree : trees)
          if (Status removed = posix::remove_tree_at(AT_FDCWD, tree); !removed.ok())
            status = removed;
        return status;
      },
      std::move(done), Pool::Length::lengthy);
  if (had_copy) copy_lost.publish(job);
}

void ResultStore::after_removals(std::function<void()> done) {
  changes_.submit([] {}, std::move(done));
}

}  // namespace gpl::peer
