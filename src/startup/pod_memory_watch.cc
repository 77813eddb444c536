#include "startup/pod_memory_watch.h"

#include <fcntl.h>

#include <algorithm>
#include <csignal>
#include <string>

#include "gpl/cli/output.h"
#include "gpl/core/text.h"
#include "gpl/posix/descendants.h"
#include "gpl/posix/file.h"
#include "gpl/posix/process_usage.h"

namespace gpl::startup {
namespace {

constexpr Duration memory_poll_interval = milliseconds(50);
constexpr std::uint64_t max_margin_bytes = std::uint64_t{512} << 20;
constexpr std::uint64_t margin_divisor = 20;

/// In a container, the root of the mount is its own cgroup.
std::string read_cgroup_file(const std::string& name) {
  constexpr std::size_t max_bytes = 16384;
  return posix::read_file_at(AT_FDCWD, "/sys/fs/cgroup/" + name, max_bytes).value_or("");
}

}  // namespace

PodMemoryWatch::PodMemoryWatch(posix::Loop& loop, pid_t supervisor)
    : loop_(loop), supervisor_(supervisor) {
  if (trimmed(read_cgroup_file("memory.oom.group")) == "1") poll();
}

void PodMemoryWatch::poll() {
  const auto limit = number_in<std::uint64_t>(trimmed(read_cgroup_file("memory.max")));
  if (!limit) return;
  next_poll_ = loop_.after(memory_poll_interval, [this] { poll(); });
  std::erase_if(killed_, [](pid_t pid) { return posix::process_name(pid).empty(); });
  // The kernel reclaims the page cache before it kills.
  const std::string counters = read_cgroup_file("memory.stat");
  std::uint64_t used_bytes = 0;
  for (const char* key : {"anon", "shmem", "pagetables"})
    used_bytes += posix::parse_counter(counters, key).value_or(0);
  if (killed_.empty() && used_bytes > *limit - std::min(*limit / margin_divisor, max_margin_bytes))
    kill_largest_task(*limit);
}

void PodMemoryWatch::kill_largest_task(std::uint64_t limit_bytes) {
  std::uint64_t largest_bytes = 0;
  for (const pid_t pid : posix::descendants(false, supervisor_)) {
    if (posix::process_name(pid) != "gpl-guard") continue;
    std::vector<pid_t> task = posix::descendants(false, pid);
    const std::uint64_t bytes = posix::measure_usage(task, UINT64_MAX).memory_bytes;
    if (bytes <= largest_bytes) continue;
    largest_bytes = bytes;
    killed_ = std::move(task);
  }
  if (killed_.empty()) return;
  posix::signal_all(killed_, SIGKILL);
  cli::complain("the container is close to its memory limit of " + format_memory_size(limit_bytes) +
                ". Killed the largest task, which used " + format_memory_size(largest_bytes));
}

}  // namespace gpl::startup
