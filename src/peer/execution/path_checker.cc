#include "peer/execution/path_checker.h"

#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <filesystem>
#include <system_error>
#include <thread>

#include "gpl/core/path_checks.h"
#include "gpl/posix/clock.h"
#include "gpl/probe/directory_identity.h"

namespace gpl::peer {
namespace {

/// An isolated job has other rights than this process. The result must then reveal nothing about
/// private directories, so a path below one, or behind a link, counts as present.
bool is_missing_for_jobs(const std::string& path, bool isolates_jobs) {
  if (!isolates_jobs) return ::access(path.c_str(), R_OK) != 0;
  std::filesystem::path prefix;
  for (const std::filesystem::path& name : std::filesystem::path(path)) {
    prefix /= name;
    struct stat status {};
    if (::lstat(prefix.c_str(), &status) != 0) return errno == ENOENT;
    if (!S_ISDIR(status.st_mode) || (status.st_mode & S_IXOTH) == 0) break;
  }
  return false;
}

bool is_any_path_missing(const JobSpec& spec, bool isolates_jobs) {
  for (const WorkerData& data : worker_data_of(spec))
    if (is_missing_for_jobs(data.path, isolates_jobs)) return true;
  if (!needs_shared_directory(spec)) return false;
  return isolates_jobs ? is_missing_for_jobs(spec.folder, true)
                       : probe::check_directory(spec.folder, *(*spec.batch)->shared_directory) != 0;
}

}  // namespace

void PathChecker::poll(const ClusterState& state, PeerId self, bool isolates_jobs) {
  constexpr std::size_t max_threads = 128;
  constexpr Duration check_timeout = seconds(10);
  constexpr Duration usual_check_time = milliseconds(20);
  collect();
  wanted_.clear();
  for (const auto& entry : paths_to_check(state, self, posix::wall_clock())) {
    wanted_.push_back(entry.first);
    if (running_.contains(entry.first) || running_.size() >= max_threads) continue;
    std::packaged_task<bool()> task([job = entry.second, isolates_jobs] {
      return is_any_path_missing(job->spec, isolates_jobs);
    });
    running_[entry.first] = {task.get_future(), loop_.now() + check_timeout};
    try {
      std::thread(std::move(task)).detach();
    } catch (const std::system_error&) {
      running_.erase(entry.first);  // The next poll tries again.
    }
  }
  if (!wanted_.empty()) collection_ = loop_.after(usual_check_time, [this] { collect(); });
}

void PathChecker::collect() {
  std::map<std::uint64_t, bool> is_missing;
  for (const PathCheck& result : results_) is_missing[result.digest] = result.is_missing;
  for (auto at = running_.begin(); at != running_.end();) {
    Check& check = at->second;
    const bool is_done =
        check.is_missing.wait_for(std::chrono::seconds(0)) == std::future_status::ready;
    if (is_done || check.deadline <= loop_.now())
      is_missing[at->first] = !is_done || check.is_missing.get();
    at = is_done ? running_.erase(at) : std::next(at);
  }
  std::vector<PathCheck> results;
  for (const std::uint64_t digest : wanted_)
    if (is_missing.contains(digest)) results.push_back({digest, is_missing.at(digest)});
  if (std::exchange(results_, results) != results) on_change_();
}

}  // namespace gpl::peer
