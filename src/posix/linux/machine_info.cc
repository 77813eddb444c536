#include "gpl/posix/machine_info.h"

#include <fcntl.h>
#include <sched.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <vector>

#include "gpl/posix/fd.h"
#include "gpl/posix/file.h"
#include "posix/clock_ids.h"
#include "posix/first_line.h"

namespace gpl::posix {

bool is_macos() { return false; }

clockid_t boot_clock_id() { return CLOCK_BOOTTIME; }
clockid_t awake_clock_id() { return CLOCK_MONOTONIC; }

int allowed_cpus() {
  // A mask that is too small for the kernel's is an error, so it grows until it fits.
  for (std::size_t bytes = 128; bytes <= std::size_t{1} << 20; bytes *= 2) {
    std::vector<cpu_set_t> mask(bytes / sizeof(cpu_set_t));
    if (::sched_getaffinity(0, bytes, mask.data()) == 0) return CPU_COUNT_S(bytes, mask.data());
  }
  return 1;
}

std::string boot_id() { return read_first_line("/proc/sys/kernel/random/boot_id"); }
std::string machine_id() { return read_first_line("/etc/machine-id"); }

std::optional<KernelFiles> kernel_files() {
  return KernelFiles{"/proc/meminfo",
                     "/proc/self/cgroup",
                     "/proc/sys/kernel/osrelease",
                     "/proc/sys/fs/binfmt_misc/",
                     "/proc/driver/nvidia/gpus/",
                     "/proc/self/mountinfo"};
}

// A handler cannot open a close-on-exec descriptor, so execveat(2) fails with ENOENT if one
// matches, and with ENOEXEC otherwise. The child protects the caller from a seccomp filter.
bool has_binary_handler(std::string_view header) {
  const Fd file = make_memory_file();
  if (!file.valid() || !write_all(file.get(), header).ok()) return false;
  const pid_t child = ::fork();
  if (child < 0) return false;
  if (child == 0) {
    const std::array<const char*, 2> argv = {"gpl", nullptr};
    ::syscall(SYS_execveat, file.get(), "", argv.data(), &argv.back(), AT_EMPTY_PATH);
    ::_exit(errno == ENOENT ? 0 : 1);
  }
  int status = -1;
  while (::waitpid(child, &status, 0) < 0 && errno == EINTR) continue;
  return status == 0;
}

}  // namespace gpl::posix
