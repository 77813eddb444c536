#include "peer/execution/path_checker.h"

#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <filesystem>

#include "gpl/core/path_checks.h"
#include "gpl/posix/clock.h"

namespace gpl::peer {
namespace {

/// An isolated job has other rights than this process. The result must then reveal nothing about
/// private directories, so a path below one, or behind a link, counts as present.
bool is_missing_for_jobs(const std::string& path, bool isolates_jobs) {
  if (!isolates_jobs) return ::access(path.c_str(), F_OK) != 0;
  std::filesystem::path prefix;
  for (const std::filesystem::path& name : std::filesystem::path(path)) {
    prefix /= name;
    struct stat status {};
    if (::lstat(prefix.c_str(), &status) != 0) return errno == ENOENT;
    if (!S_ISDIR(status.st_mode) || (status.st_mode & S_IXOTH) == 0) break;
  }
  return false;
}

std::vector<PathCheck> check_queued_paths(const JobsByPaths& jobs, bool isolates_jobs) {
  const auto is_missing = [&](const std::string& path) {
    return is_missing_for_jobs(path, isolates_jobs);
  };
  std::vector<PathCheck> results;
  results.reserve(jobs.size());
  for (const auto& [digest, job] : jobs)
    results.push_back(
        {digest, std::ranges::any_of(worker_data_of(job->spec), is_missing, &WorkerData::path) ||
                     (needs_shared_directory(job->spec) && is_missing(job->spec.folder))});
  return results;
}

}  // namespace

void PathChecker::poll(const ClusterState& state, PeerId self, bool isolates_jobs) {
  if (is_checking_) return;
  JobsByPaths jobs = paths_to_check(state, self, posix::wall_clock());
  if (jobs.empty() && results_.empty()) return;
  is_checking_ = true;
  pool_.ask(
      ticket_,
      [jobs = std::move(jobs), isolates_jobs] { return check_queued_paths(jobs, isolates_jobs); },
      [this](const std::vector<PathCheck>& results) {
        is_checking_ = false;
        if (std::exchange(results_, results) != results) on_change_();
      },
      Pool::Length::lengthy);
}

}  // namespace gpl::peer
