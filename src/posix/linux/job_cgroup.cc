#include "gpl/posix/job_cgroup.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <csignal>

#include "gpl/core/text.h"
#include "gpl/posix/file.h"
#include "gpl/posix/privileges.h"
#include "gpl/posix/process_usage.h"

namespace gpl::posix {
namespace {

std::string read_control(const std::string& path) {
  return read_file_at(AT_FDCWD, path, 1U << 16U).value_or("");
}

bool write_control(const std::string& path, std::string_view value) {
  const Fd file(::open(path.c_str(), O_WRONLY | O_CLOEXEC));
  return file.valid() && write_all(file.get(), value).ok();
}

/// Removes the cgroups of supervisors that were killed.
void remove_stale_cgroups(const std::string& parent) {
  const Result<Fd> directory = open_folder(parent);
  if (!directory.ok()) return;
  for (const std::string& name : names_in(directory.value().get()).value_or({})) {
    TextCursor cursor(name);
    const pid_t creator = cursor.take("job-") ? number_in<pid_t>(cursor.rest()).value_or(0) : 0;
    if (creator > 0 && (creator == ::getpid() || (::kill(creator, 0) != 0 && errno == ESRCH)))
      ::unlinkat(directory.value().get(), name.c_str(), AT_REMOVEDIR);
  }
}

}  // namespace

void enter_supervisor_cgroup(const JobAccount& worker) {
  const std::string own = read_control("/proc/self/cgroup");
  for (const std::string_view line : split(own, '\n')) {
    const std::string_view unit = line.substr(line.rfind('/') + 1);
    if (!line.starts_with("0::/") ||
        !(unit.starts_with("gpl-helper@") || unit.starts_with("gpl-jobs-")))
      continue;
    const std::string path = "/sys/fs/cgroup" + std::string(line.substr(3));
    if (::mkdir((path + "/gpl-supervisor").c_str(), 0755) != 0 ||
        !write_control(path + "/gpl-supervisor/cgroup.procs", "0"))
      return;
    for (const char* name : {"", "/cgroup.procs", "/cgroup.subtree_control"})
      (void)!::chown((path + name).c_str(), worker.uid, worker.gid);
  }
}

std::optional<std::string> prepare_delegated_cgroup() {
  const WorkerFileAccess as_worker;
  const auto delegated = parse_delegated_cgroup(read_control("/proc/self/cgroup"));
  if (!delegated) return std::nullopt;
  std::string path = "/sys/fs/cgroup" + *delegated;
  // Moving a process needs write access to cgroup.procs of the common ancestor.
  if (::access((path + "/cgroup.procs").c_str(), W_OK) != 0 ||
      !write_control(path + "/cgroup.subtree_control", "+memory +pids"))
    return std::nullopt;
  write_control(path + "/cgroup.subtree_control", "+cpu");  // not every system delegates it
  remove_stale_cgroups(path);
  return path;
}

std::unique_ptr<JobCgroup> JobCgroup::create(const std::string& parent,
                                             const ResourceLimits& limits, int cpus) {
  const WorkerFileAccess as_worker;
  const std::string path = parent + "/job-" + std::to_string(::getpid());
  if (::mkdir(path.c_str(), 0755) != 0 && errno != EEXIST) return nullptr;
  // Runtimes read their limits here, whatever the umask is.
  ::chmod(path.c_str(), 0755);
  std::unique_ptr<JobCgroup> cgroup(new JobCgroup(path, limits));
  const auto set = [&](const char* name, std::uint64_t limit) {
    return write_control(path + name, limit == 0 ? "max" : std::to_string(limit));
  };
  if (!set("/memory.max", limits.memory_bytes) || !set("/pids.max", limits.processes) ||
      !write_control(path + "/memory.oom.group", "1") || cgroup->exceeded())
    return nullptr;
  constexpr int weight_per_cpu = 100;
  constexpr int max_weighted_cpus = 100;
  write_control(path + "/cpu.weight",
                std::to_string(std::clamp(cpus, 1, max_weighted_cpus) * weight_per_cpu));
  // The file is missing if the kernel does not account for swap.
  if (limits.memory_bytes != 0) write_control(path + "/memory.swap.max", "0");
  cgroup->processes_.reset(::open((path + "/cgroup.procs").c_str(), O_WRONLY | O_CLOEXEC));
  if (!cgroup->processes_.valid()) return nullptr;
  return cgroup;
}

JobCgroup::~JobCgroup() {
  const WorkerFileAccess as_worker;
  ::rmdir(path_.c_str());
}

std::optional<LimitExceeded> JobCgroup::exceeded() const {
  const std::string events = read_control(path_ + "/memory.events");
  if (parse_counter(events, "oom_kill").value_or(0) > 0) {
    // oom_kill also counts the victims of a shortage on the whole machine.
    const bool has_hit_limit = parse_counter(events, "oom").value_or(1) > 0;
    // memory.peak needs Linux 5.19.
    const auto peak = number_in<std::uint64_t>(trimmed(read_control(path_ + "/memory.peak")));
    return LimitExceeded{LimitExceeded::Resource::memory, has_hit_limit ? limits_.memory_bytes : 0,
                         peak.value_or(limits_.memory_bytes)};
  }
  if (limits_.processes != 0 &&
      parse_counter(read_control(path_ + "/pids.events"), "max").value_or(0) > 0)
    return LimitExceeded{LimitExceeded::Resource::processes, limits_.processes, limits_.processes};
  return std::nullopt;
}

}  // namespace gpl::posix
