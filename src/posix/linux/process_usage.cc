#include "gpl/posix/process_usage.h"

#include <fcntl.h>
#include <sys/prctl.h>
#include <unistd.h>

#include <algorithm>
#include <string>

#include "gpl/core/text.h"
#include "gpl/posix/file.h"
#include "gpl/posix/privileges.h"
#include "posix/linux/procfs.h"

namespace gpl::posix {
namespace {

std::uint64_t bytes_in(std::string_view text, std::initializer_list<std::string_view> keys) {
  std::uint64_t kib = 0;
  for (const std::string_view key : keys) kib += parse_counter(text, key).value_or(0);
  return kib * 1024;
}

std::uint64_t resident_bytes(std::string_view status) {
  return bytes_in(status, {"RssAnon:", "RssShmem:", "VmSwap:"});
}

std::uint64_t proportional_bytes(pid_t process) {
  const std::string rollup = read_proc(process, "smaps_rollup");
  if (parse_counter(rollup, "Pss_Anon:"))
    return bytes_in(rollup, {"Pss_Anon:", "Pss_Shmem:", "SwapPss:"});
  // Before Linux 5.3, Pss includes mapped files. The file of a process that is not dumpable is
  // unreadable.
  const std::uint64_t resident = resident_bytes(read_proc(process, "status"));
  return rollup.empty() ? resident : std::min(resident, bytes_in(rollup, {"Pss:", "SwapPss:"}));
}

}  // namespace

ProcessUsage measure_usage(const std::vector<pid_t>& processes, std::uint64_t exact_above_bytes) {
  ProcessUsage usage;
  for (const pid_t process : processes) {
    const std::string status = read_proc(process, "status");
    usage.memory_bytes += resident_bytes(status);
    usage.threads += parse_counter(status, "Threads:").value_or(0);
  }
  if (usage.memory_bytes <= exact_above_bytes) return usage;
  usage.memory_bytes = 0;
  for (const pid_t process : processes) usage.memory_bytes += proportional_bytes(process);
  return usage;
}

std::uint64_t count_oom_kills() {
  const Result<std::string> text = read_file_at(AT_FDCWD, "/proc/vmstat", std::size_t{1} << 20U);
  return text.ok() ? parse_counter(text.value(), "oom_kill").value_or(0) : 0;
}

OomScore::OomScore() {
  // The file belongs to root unless the process is dumpable. A job's supervisor must not stay so:
  // between vfork and exec, it shares its memory with a process that the job could trace.
  if (is_supervisor()) ::prctl(PR_SET_DUMPABLE, 1, 0, 0, 0);
  file_.reset(::open("/proc/self/oom_score_adj", O_RDWR | O_CLOEXEC));
  if (is_supervisor()) ::prctl(PR_SET_DUMPABLE, 0, 0, 0, 0);
  own_ = number_in<int>(trimmed(read_bytes(file_.get(), 16).value_or(""))).value_or(0);
}

void OomScore::raise() const { set(std::clamp(own_ + 500, 500, 1000)); }

/// Without /proc, the job runs with its parent's score.
void OomScore::set(int score) const { (void)write_all(file_.get(), std::to_string(score)); }

}  // namespace gpl::posix
