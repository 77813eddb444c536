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

constexpr int max_oom_score = 1000;

/// Each point weighs as much as a thousandth of the machine's memory. The margin is small, so that
/// a small process with the highest score outranks a job that uses most of the memory.
int job_oom_score(int supervisor_score) {
  constexpr int margin = 100;
  return std::clamp(supervisor_score + margin, margin, max_oom_score);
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

OomScore::OomScore() {
  // The file belongs to root unless the process is dumpable. A job's supervisor must not stay so:
  // between vfork and exec, it shares its memory with a process that the job could trace.
  if (is_supervisor()) ::prctl(PR_SET_DUMPABLE, 1, 0, 0, 0);
  file_.reset(::open("/proc/self/oom_score_adj", O_RDWR | O_CLOEXEC));
  if (is_supervisor()) ::prctl(PR_SET_DUMPABLE, 0, 0, 0, 0);
  own_ = number_in<int>(trimmed(read_bytes(file_.get(), 16).value_or(""))).value_or(0);
}

void OomScore::raise() const { set(job_oom_score(own_)); }

/// Without /proc, the job runs with its parent's score.
void OomScore::set(int score) const { (void)write_all(file_.get(), std::to_string(score)); }

void set_first_oom_victims(const std::vector<pid_t>& processes, bool are_first) {
  const int own = number_in<int>(trimmed(read_proc(::getpid(), "oom_score_adj"))).value_or(0);
  const std::string score = std::to_string(are_first ? max_oom_score : job_oom_score(own));
  for (const pid_t process : processes) {
    const Fd file(::open(proc_path(process, "oom_score_adj").c_str(), O_WRONLY | O_CLOEXEC));
    if (file.valid()) (void)write_all(file.get(), score);
  }
}

}  // namespace gpl::posix
