#include "peer/output/results.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <set>
#include <tuple>
#include <utility>

#include "gpl/artifact/folder.h"
#include "gpl/posix/error.h"
#include "gpl/posix/fd.h"
#include "gpl/posix/file.h"
#include "peer/work/staging.h"

namespace gpl::peer {
namespace {

using attempt::AttemptFolder;

/// The folder that the paths of results begin at.
std::string files_of(const std::string& attempts_folder, const Fence& fence) {
  return AttemptFolder::path_of(attempts_folder, fence) + "/files";
}

// The command may have closed its own file to its user.
posix::Fd open_opening_up(const std::string& path, mode_t mode) {
  constexpr int flags = O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC;
  posix::Fd file(::open(path.c_str(), flags));
  if (file.valid() || errno != EACCES) return file;
  if (::chmod(path.c_str(), (mode & 0777U) | 0400U) != 0) return file;
  file.reset(::open(path.c_str(), flags));
  ::chmod(path.c_str(), mode & 0777U);
  return file;
}

constexpr Duration kept_at_least = seconds(std::int64_t{7} * 24 * 3600);

bool space_is_short(const std::string& folder) {
  struct statvfs status;
  if (::statvfs(folder.c_str(), &status) != 0) return false;
  return status.f_bavail < status.f_blocks / 10;
}

std::uint64_t bytes_of(const std::vector<wire::ResultFile>& files) {
  std::uint64_t bytes = 0;
  for (const wire::ResultFile& file : files) bytes += file.size_bytes;
  return bytes;
}

bool has_path(const KeptResults& kept, const std::string& path) {
  const auto at = std::lower_bound(
      kept.files.begin(), kept.files.end(), path,
      [](const wire::ResultFile& file, const std::string& wanted) { return file.path < wanted; });
  return at != kept.files.end() && at->path == path;
}

/// Removes these, each of an attempt's "files/" and by its path there, and the folders that this
/// leaves empty. What is not there is no error.
Status remove_results(const std::vector<std::pair<std::string, std::string>>& results) {
  Status first_failure = success();
  for (const auto& [files, path] : results) {
    if (::unlink((files + path).c_str()) != 0 && errno != ENOENT && first_failure.ok())
      first_failure = posix::io_error("cannot remove the result " + path);
    for (std::size_t end = path.rfind('/'); end != std::string::npos;
         end = path.rfind('/', end - 1))
      if (::rmdir((files + path.substr(0, end)).c_str()) != 0) break;
  }
  return first_failure;
}

}  // namespace

Result<wire::FilePiece> read_result(const std::string& path, std::uint64_t offset,
                                    std::uint32_t size_bytes) {
  struct stat status;
  if (::lstat(path.c_str(), &status) != 0)
    return posix::io_error("cannot look at the result " + path);
  if (S_ISLNK(status.st_mode)) {
    const auto target = artifact::read_link(AT_FDCWD, path.c_str());
    if (!target) return Error{Code::not_found, "the result " + path + " has gone"};
    return wire::FilePiece{*target, true};
  }
  const posix::Fd file = open_opening_up(path, status.st_mode);
  if (!file.valid()) return posix::io_error("cannot open the result " + path);
  std::optional<std::string> data;
  if (::lseek(file.get(), static_cast<off_t>(offset), SEEK_SET) >= 0)
    data = posix::read_bytes(file.get(), size_bytes);
  if (!data || ::fstat(file.get(), &status) != 0)
    return posix::io_error("cannot read the result " + path);
  const bool is_last = data->size() < size_bytes ||
                       offset + size_bytes >= static_cast<std::uint64_t>(status.st_size);
  return wire::FilePiece{*std::move(data), is_last, posix::to_ns(status.st_mtim), status.st_ino};
}

Results::Results(Pool& pool, std::string attempts_folder, Emptied emptied,
                 std::function<bool()> short_of_space)
    : pool_(pool),
      attempts_folder_(std::move(attempts_folder)),
      emptied_(std::move(emptied)),
      short_of_space_(std::move(short_of_space)),
      removals_(pool) {
  if (!short_of_space_) {
    short_of_space_ = [folder = attempts_folder_] { return space_is_short(folder); };
  }
}

Status Results::restore() {
  const Result<posix::Fd> folder = posix::open_folder(attempts_folder_);
  if (!folder.ok()) {
    return folder.error().code == Code::not_found ? success() : Status(folder.error());
  }
  const Result<std::vector<std::string>> names = posix::names_in(folder.value().get());
  if (!names.ok()) return names.error();
  Status first_failure = success();
  for (const std::string& name : names.value()) {
    const std::optional<Fence> fence = AttemptFolder::fence_of(name);
    Status restored = fence ? restore_one(*fence) : success();
    if (!restored.ok() && first_failure.ok()) first_failure = std::move(restored);
  }
  return first_failure;
}

Status Results::restore_one(const Fence& fence) {
  const Result<AttemptFolder> attempt =
      AttemptFolder::open(AttemptFolder::path_of(attempts_folder_, fence));
  if (!attempt.ok()) {
    const bool gone = attempt.error().code == Code::not_found;
    return gone ? success() : Status(attempt.error());
  }
  const Result<std::optional<attempt::CollectedMark>> mark = attempt.value().collected();
  if (!mark.ok()) return mark.error();
  if (!mark.value()) return success();
  Result<std::vector<wire::ResultFile>> files = result_files(attempt.value(), mark.value()->task);
  if (!files.ok()) return files.error();
  add(mark.value()->job, mark.value()->task, fence, std::move(files).value(), mark.value()->at);
  return success();
}

void Results::add(JobId job, TaskId task, Fence fence, std::vector<wire::ResultFile> files,
                  Instant at) {
  if (files.empty()) {
    drop(job, fence);
    return;
  }
  KeptResults kept;
  kept.task = task;
  kept.fence = fence;
  kept.files = std::move(files);
  for (wire::ResultFile& file : kept.files) file.attempt = fence;
  kept.kept_until = at + kept_at_least;
  jobs_[job][fence] = std::move(kept);
}

void Results::drop(JobId job, const Fence& fence) {
  const auto found = jobs_.find(job);
  if (found == jobs_.end()) return;
  found->second.erase(fence);
  if (found->second.empty()) jobs_.erase(found);
}

bool Results::has(JobId job, const Fence& fence) const {
  const auto found = jobs_.find(job);
  return found != jobs_.end() && found->second.count(fence) != 0;
}

std::vector<KeptResults> Results::find(JobId job, std::optional<TaskId> task) const {
  std::vector<KeptResults> found;
  const auto attempts = jobs_.find(job);
  if (attempts == jobs_.end()) return found;
  for (const auto& [fence, kept] : attempts->second) {
    if (!task || kept.task == *task) found.push_back(kept);
  }
  std::stable_sort(
      found.begin(), found.end(),
      [](const KeptResults& one, const KeptResults& other) { return one.task < other.task; });
  return found;
}

ResultUsage Results::usage(JobId job) const {
  ResultUsage usage;
  const auto attempts = jobs_.find(job);
  if (attempts == jobs_.end()) return usage;
  for (const auto& [fence, kept] : attempts->second) {
    usage.files += kept.files.size();
    usage.bytes += bytes_of(kept.files);
    if (!usage.kept_until || kept.kept_until < *usage.kept_until)
      usage.kept_until = kept.kept_until;
  }
  return usage;
}

std::vector<JobId> Results::jobs() const {
  std::vector<JobId> jobs;
  for (const auto& [job, attempts] : jobs_) jobs.push_back(job);
  return jobs;
}

std::optional<Fence> Results::newest_with(JobId job, TaskId task, const std::string& path) const {
  const auto attempts = jobs_.find(job);
  if (attempts == jobs_.end()) return std::nullopt;
  std::optional<Fence> newest;
  for (const auto& [fence, kept] : attempts->second)
    if (kept.task == task && has_path(kept, path)) newest = fence;
  return newest;
}

void Results::read(JobId job, TaskId task, const std::string& path, std::uint64_t offset,
                   std::uint32_t size_bytes, Read done) {
  const std::optional<Fence> newest = newest_with(job, task, path);
  const std::uint32_t size = std::min(size_bytes, wire::piece_limit_bytes);
  pool_.ask(
      ticket_,
      [newest, job, path, offset, size, folder = attempts_folder_]() -> Result<wire::FilePiece> {
        if (newest) return read_result(files_of(folder, *newest) + "/" + path, offset, size);
        return Error{Code::not_found, "no result '" + path + "' of job " +
                                          std::to_string(job.value) + " is kept here (any more)"};
      },
      std::move(done));
}

void Results::forget(JobId job, TaskId task, const std::vector<std::string>& paths, Done done) {
  std::vector<std::pair<std::string, std::string>> removals;
  std::vector<Fence> emptied;
  const std::set<std::string> unwanted(paths.begin(), paths.end());
  if (const auto attempts = jobs_.find(job); attempts != jobs_.end()) {
    for (auto& [fence, kept] : attempts->second) {
      if (kept.task != task) continue;
      std::erase_if(kept.files, [&, &of = fence](const wire::ResultFile& file) {
        if (!unwanted.contains(file.path)) return false;
        removals.emplace_back(files_of(attempts_folder_, of) + "/", file.path);
        return true;
      });
      if (kept.files.empty()) emptied.push_back(fence);
    }
  }
  for (const Fence& fence : emptied) drop(job, fence);
  removals_.ask([removals = std::move(removals)] { return remove_results(removals); },
                [this, emptied = std::move(emptied), done = std::move(done)](Status status) {
                  for (const Fence& fence : emptied) emptied_(fence);
                  if (done) done(std::move(status));
                });
}

void Results::forget_all(JobId job, std::vector<Fence> unsorted, Done done) {
  std::vector<std::string> folders;
  for (const Fence& fence : unsorted)
    folders.push_back(AttemptFolder::path_of(attempts_folder_, fence) + "/work");
  for (const auto& [fence, kept] : jobs_[job]) unsorted.push_back(fence);
  for (const Fence& fence : unsorted) folders.push_back(files_of(attempts_folder_, fence));
  jobs_.erase(job);
  removals_.ask(
      [folders] {
        Status status = success();
        for (const std::string& folder : folders)
          if (Status gone = posix::remove_tree_at(AT_FDCWD, folder); !gone.ok()) status = gone;
        return status;
      },
      std::move(done), Pool::Length::lengthy);
}

void Results::sweep(const std::function<bool(JobId)>& is_old) {
  using Old = std::tuple<Instant, JobId, Fence>;
  std::set<Old> old;
  for (const auto& [job, attempts] : jobs_) {
    if (!is_old(job)) continue;
    for (const auto& [fence, kept] : attempts) old.emplace(kept.kept_until, job, fence);
  }
  if (old.empty()) return;
  removals_.ask(
      [old = std::move(old), folder = attempts_folder_, is_short = short_of_space_] {
        std::vector<Old> removed;
        for (const Old& each : old) {
          if (!is_short()) break;
          if (posix::remove_tree_at(AT_FDCWD, files_of(folder, std::get<Fence>(each))).ok())
            removed.push_back(each);
        }
        return removed;
      },
      [this](const std::vector<Old>& removed) {
        for (const auto& [kept_until, job, fence] : removed) {
          if (!has(job, fence)) continue;
          drop(job, fence);
          emptied_(fence);
        }
      },
      Pool::Length::lengthy);
}

}  // namespace gpl::peer
