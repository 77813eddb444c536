#include "gpl/posix/process_settings.h"

#include <sched.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstdlib>

#include "posix/linux/procfs.h"

namespace gpl::posix {
namespace {

/// A number in /proc/PID/status, such as that of "PPid:".
std::optional<unsigned long> status_number(pid_t pid, std::string_view label, int base) {
  const std::string text = read_proc(pid, "status");
  const std::size_t at = text.find("\n" + std::string(label));
  if (at == std::string::npos) return std::nullopt;
  return std::strtoul(text.c_str() + at + 1 + label.size(), nullptr, base);
}

}  // namespace

std::optional<bool> blocks_signal(pid_t pid, int number) {
  return (status_number(pid, "SigBlk:", 16).value_or(0) >> (number - 1) & 1) != 0;
}

std::string control_groups_of(pid_t pid) { return read_proc(pid, "cgroup"); }

bool enter_directory_of(pid_t pid) { return ::chdir(proc_path(pid, "cwd").c_str()) == 0; }

void adopt_limits_of(pid_t pid) {
  if (const auto mask = status_number(pid, "Umask:", 8)) ::umask(static_cast<mode_t>(*mask));
  cpu_set_t cpus;
  if (::sched_getaffinity(pid, sizeof cpus, &cpus) == 0) ::sched_setaffinity(0, sizeof cpus, &cpus);
  errno = 0;
  const int priority = ::getpriority(PRIO_PROCESS, static_cast<id_t>(pid));
  if (errno == 0) ::setpriority(PRIO_PROCESS, 0, priority);
  for (const auto resource : {RLIMIT_AS, RLIMIT_CORE, RLIMIT_CPU, RLIMIT_DATA, RLIMIT_FSIZE,
                              RLIMIT_MEMLOCK, RLIMIT_NPROC, RLIMIT_STACK})
    if (rlimit limit{}; ::prlimit(pid, resource, nullptr, &limit) == 0)
      ::setrlimit(resource, &limit);
}

}  // namespace gpl::posix
