#include "gpl/client/prepared_calls.h"

#include <sys/stat.h>

#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <utility>

#include "gpl/client/callers_python.h"
#include "gpl/config/folders.h"
#include "gpl/core/job_paths.h"
#include "gpl/posix/file_system.h"

namespace gpl::client {
namespace {

/// This bounds the effect of changes that the watch cannot see, such as a global ignore file.
constexpr Duration max_reuse_time = seconds(1);
/// Finding out about an environment takes longer than a call.
constexpr Duration max_python_age = seconds(2);
constexpr Duration max_idle_watch_time = seconds(10);
constexpr std::size_t max_watched_paths = 20'000;
constexpr std::size_t max_stat_checks = 128;
/// A file that is this new could change again without getting another time.
constexpr std::int64_t unsettled_ns = 100'000'000;
constexpr std::size_t max_known_jobs = 256;

std::int64_t stamp_of_python(const SubmissionRequest& request) {
  return request.python ? probe::stamp_of({request.python->environment}) : 0;
}

std::string parent_path_of(const std::string& path) {
  return std::filesystem::path(path).parent_path();
}

/// The job's .git is a copy that follows the real one.
bool is_of_git_copy(const artifact::Entry& entry) {
  const std::string_view path = split_level(entry.path).rest;
  return path == ".git" || path.starts_with(".git/");
}

/// A watch that compares times also works on a file system of unknown kind.
bool is_unwatchable(const std::string& path) {
  return config::may_be_shared(path) &&
         (posix::ChangeWatch::uses_kernel_events() ||
          posix::file_system_kind(path) != posix::FileSystemKind::unknown);
}

/// Returns nothing if a watch cannot tell whether the job would still be the same.
std::vector<std::string> paths_to_watch(const SubmissionRequest& request,
                                        const artifact::Selection& selection) {
  // `last` may mean another job each time.
  if (!request.job.after.empty() || selection.entries.size() > max_watched_paths) return {};
  std::vector<std::string> paths = {request.source};
  if (const auto top = artifact::work_tree_above(request.source)) {
    paths.push_back(*top + ".git");
    for (std::string above = request.source; above.size() >= top->size() && above != "/";)
      paths.push_back(above = parent_path_of(above));
  }
  std::map<std::string, std::string> data_roots;  // by name
  for (const std::vector<DataWish>* wishes : {&request.data, &request.modules})
    for (const DataWish& wish : *wishes) {
      std::error_code missing;
      const std::filesystem::path path = std::filesystem::path(request.source) / wish.path;
      const std::string real = std::filesystem::canonical(path, missing);
      if (!wish.job.empty()) return {};
      paths.push_back(std::filesystem::canonical(path.parent_path(), missing));
      if (!real.empty()) paths.push_back(data_roots[wish.name] = real);
    }
  if (std::ranges::any_of(paths, is_unwatchable)) return {};
  std::set<std::uint64_t> devices;
  for (const artifact::Entry& entry : selection.entries) {
    if (is_of_git_copy(entry)) continue;
    std::string path = entry.source.empty() ? request.source + "/" + entry.path : entry.source;
    if (entry.source.empty())
      for (const auto& [name, root] : data_roots)
        if ((entry.path + "/").starts_with(name + "/"))
          path = root + entry.path.substr(name.size());
    if (entry.type == artifact::EntryType::file &&
        (entry.ctime_ns > request.selected_at->since_epoch_ms * 1'000'000 - unsettled_ns ||
         (devices.insert(entry.device).second && is_unwatchable(path))))
      return {};
    paths.push_back(std::move(path));
  }
  return paths;
}

artifact::FileState state_at(const std::string& path) {
  struct stat status {};
  return ::stat(path.c_str(), &status) == 0 ? artifact::FileState::of(status)
                                            : artifact::FileState();
}

/// A watch misses writes through a mapping, and links or directories above a path that now lead
/// elsewhere. These checks cover the paths that the user named, and the files that changed last.
PreparedCalls::StatChecks stat_checks_for(const SubmissionRequest& request,
                                          const artifact::Selection& selection) {
  const std::filesystem::path source = request.source;
  std::vector<std::filesystem::path> named;
  for (const DataWish& wish : request.data) named.push_back(source / wish.path);
  std::vector<const artifact::Entry*> files;
  for (const artifact::Entry& entry : selection.entries) {
    if (entry.type == artifact::EntryType::file && !is_of_git_copy(entry)) files.push_back(&entry);
    if (!entry.source.empty() && std::ranges::count(request.job.spec.stage, entry.path) > 0)
      named.push_back(source / entry.path);
  }
  PreparedCalls::StatChecks checks;
  for (const std::filesystem::path& path : named) checks.emplace_back(path, state_at(path));
  std::ranges::sort(files, std::greater(), &artifact::Entry::ctime_ns);
  files.resize(std::min(files.size(), max_stat_checks));
  for (const artifact::Entry* file : files)
    checks.emplace_back(file->source.empty() ? request.source + "/" + file->path : file->source,
                        artifact::FileState{file->device, file->inode, file->size_bytes,
                                            file->mtime_ns, file->ctime_ns});
  return checks;
}

}  // namespace

Result<PreparedCalls::Prepared> PreparedCalls::prepare(const std::string& key,
                                                       const MakeRequest& make_request) {
  const Moment now = session_.loop().now();
  check_for_changes(now);
  auto earlier = known_.extract(key);
  bool has_python = earlier && now < earlier.mapped().python_expires_at &&
                    earlier.mapped().request->connection == session_.connection() &&
                    earlier.mapped().python_stamp == stamp_of_python(*earlier.mapped().request);
  const auto holds = [](const auto& check) { return state_at(check.first) == check.second; };
  if (has_python && earlier.mapped().is_watched &&
      now - earlier.mapped().prepared_at < max_reuse_time &&
      std::ranges::all_of(earlier.mapped().checks, holds)) {
    has_watch_paid_ = true;
    return known_.insert(std::move(earlier)).position->second.request;
  }
  // The watch has to be in place before the files are read, so it covers those of the last time.
  if (earlier && now - earlier.mapped().prepared_at < max_python_age)
    watch(earlier.mapped().paths, now);

  Result<SubmissionRequest> made = make_request();
  if (!made.ok()) return made.error();
  SubmissionRequest& request = made.value();
  Requirement asked = request.job.requirement;
  has_python = has_python && asked == earlier.mapped().asked;  // The project's defaults may change.
  if (has_python) {
    request.python = earlier.mapped().request->python;
    request.tools = earlier.mapped().request->tools;
    request.job.requirement = earlier.mapped().request->job.requirement;
    request.python_is_settled = true;
  } else {
    choose_python(request, false, voice_);
  }
  request.job.spec.calls.emplace();
  // The real shape is validated later. Until then, the options of a map must be valid.
  request.job.shape = Array{};
  request.selected_at = posix::wall_clock();
  Known known{{}, std::move(asked), {}, now, now, stamp_of_python(request)};
  // The switch to a lock file is announced once.
  const bool has_switched =
      earlier && request.python && *earlier.mapped().request->job.requirement.locked;
  Result<Submission> submission =
      Submission::begin(session_, request, has_switched ? Voice(true) : voice_);
  if (!submission.ok()) return submission.error();
  if (Status brought = submission.value().bring_tree(session_, voice_); !brought.ok())
    return brought.error();
  request.connection = session_.connection();
  known.paths = paths_to_watch(request, submission.value().selection());
  known.is_watched = !known.paths.empty() && std::ranges::all_of(known.paths, [&](auto& path) {
    return watched_.contains(path);
  });
  if (known.is_watched) known.checks = stat_checks_for(request, submission.value().selection());
  // Otherwise a selection that is slow to make would expire before its first reuse.
  known.prepared_at = session_.loop().now();
  known.python_expires_at =
      has_python ? earlier.mapped().python_expires_at : known.prepared_at + max_python_age;
  request.job = submission.value().job();
  known.request = std::make_shared<const SubmissionRequest>(std::move(request));
  if (known_.size() >= max_known_jobs) known_.clear();
  return known_.emplace(key, std::move(known)).first->second.request;
}

void PreparedCalls::invalidate() {
  for (auto& [key, known] : known_) known.is_watched = false;
}

void PreparedCalls::check_for_changes(Moment now) {
  if (watched_.empty() || !watch_->has_changed()) return;
  // A path may now name another file, so all are added again.
  watched_.clear();
  invalidate();
  // In a directory that changes between any two calls, watching only costs time.
  if (!std::exchange(has_watch_paid_, false)) watch_again_at_ = now + max_reuse_time;
}

void PreparedCalls::watch(const std::vector<std::string>& paths, Moment now) {
  if (paths.empty() || now < watch_again_at_) return;
  if (!watch_) watch_ = posix::ChangeWatch::create();
  if (!watch_) return;
  // The user's editors need watches too.
  watch_end_ = session_.loop().after(max_idle_watch_time, [this] { stop_watching(); });
  if (watched_.empty()) watch_->reset();
  for (const std::string& path : paths) {
    if (watched_.contains(path)) continue;
    // A path that does not exist is covered by its directory.
    if (watched_.size() > 2 * max_watched_paths || (!watch_->add(path) && errno != ENOENT)) {
      watch_again_at_ = now + max_idle_watch_time;
      return stop_watching();
    }
    watched_.insert(path);
  }
}

void PreparedCalls::stop_watching() {
  watch_.reset();
  watched_.clear();
  invalidate();
}

}  // namespace gpl::client
