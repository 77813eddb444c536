#include "gpl/posix/process_info.h"

#include <fcntl.h>
#include <libproc.h>
#include <mach/mach_time.h>
#include <sys/proc.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/sysctl.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cstring>

#include "gpl/core/text.h"
#include "gpl/posix/error.h"
#include "gpl/posix/process_usage.h"
#include "posix/portable/process_list.h"

namespace gpl::posix {
namespace {

template <class Info>
std::optional<Info> query_process(pid_t pid, int flavor) {
  Info info = {};
  constexpr int size = sizeof info;
  if (::proc_pidinfo(pid, flavor, 0, &info, size) != size) return std::nullopt;
  return info;
}

std::optional<vnode_fdinfowithpath> query_open_file(pid_t pid, int descriptor) {
  vnode_fdinfowithpath info = {};
  constexpr int size = sizeof info;
  if (::proc_pidfdinfo(pid, descriptor, PROC_PIDFDVNODEPATHINFO, &info, size) != size)
    return std::nullopt;
  return info;
}

rusage_info_v4 query_usage(pid_t pid) {
  rusage_info_v4 usage = {};
  ::proc_pid_rusage(pid, RUSAGE_INFO_V4, reinterpret_cast<rusage_info_t*>(&usage));
  return usage;
}

/// CPU times are in Mach ticks, which are not nanoseconds on Apple Silicon.
std::uint64_t mach_ticks_to_ms(std::uint64_t ticks) {
  mach_timebase_info_data_t base = {1, 1};
  ::mach_timebase_info(&base);
  return ticks / base.denom * base.numer / 1'000'000;
}

struct StartStrings {
  std::vector<std::string> arguments;
  std::vector<std::string> environment;
};

/// KERN_PROCARGS2 returns argc, the program's path, padding, the arguments and the environment.
Result<StartStrings> read_start_strings(pid_t pid) {
  int name[] = {CTL_KERN, KERN_PROCARGS2, pid};
  // With a smaller buffer, the kernel returns the end of the data instead of an error.
  thread_local std::string buffer(static_cast<std::size_t>(::sysconf(_SC_ARG_MAX)), '\0');
  std::size_t size = buffer.size();
  int count = 0;
  if (::sysctl(name, 3, buffer.data(), &size, nullptr, 0) != 0 || size < sizeof count)
    return io_error("cannot inspect process " + std::to_string(pid));
  std::memcpy(&count, buffer.data(), sizeof count);
  std::string_view text(buffer.data() + sizeof count, size - sizeof count);
  text.remove_prefix(std::min(text.find_first_not_of('\0', text.find('\0')), text.size()));
  StartStrings strings;
  for (const std::string_view each : split(text, '\0')) {
    if (std::ssize(strings.arguments) < count)
      strings.arguments.emplace_back(each);
    else if (!each.empty())
      strings.environment.emplace_back(each);
    else if (!strings.environment.empty())
      break;
  }
  return strings;
}

/// Most daemons of the system are children of launchd too, but only the recent ones are read.
bool is_marked_orphan(pid_t pid, const ProcessMark& mark) {
  if (mark.variable.empty()) return false;
  const auto info = query_process<proc_bsdinfo>(pid, PROC_PIDTBSDINFO);
  return info && info->pbi_ppid == 1 &&
         static_cast<std::int64_t>(info->pbi_start_tvsec) >= mark.since.since_epoch_ms / 1000 &&
         std::ranges::count(process_environment(pid).value_or({}), mark.variable) > 0;
}

}  // namespace

Status check_inspection_tools() { return success(); }

std::optional<std::vector<pid_t>> inspectable_processes() {
  constexpr int spare_entries = 256;
  const int expected = std::max(::proc_listallpids(nullptr, 0), 0) + spare_entries;
  std::vector<pid_t> pids(static_cast<std::size_t>(expected));
  const int count = ::proc_listallpids(pids.data(), static_cast<int>(pids.size() * sizeof(pid_t)));
  if (count <= 0) return std::nullopt;
  pids.resize(static_cast<std::size_t>(count));
  return pids;
}

std::vector<ListedProcess> list_processes(const ProcessMark& mark) {
  std::vector<ListedProcess> all;
  for (const pid_t pid : inspectable_processes().value_or(std::vector<pid_t>{}))
    if (const auto info = query_process<proc_bsdshortinfo>(pid, PROC_PIDT_SHORTBSDINFO);
        info && info->pbsi_status != SZOMB)
      all.push_back({pid, static_cast<pid_t>(info->pbsi_ppid), is_marked_orphan(pid, mark)});
  return all;
}

bool is_listing_slow() { return false; }

std::optional<ProcessStatus> process_status(pid_t pid) {
  const auto info = query_process<proc_bsdshortinfo>(pid, PROC_PIDT_SHORTBSDINFO);
  if (!info) return std::nullopt;
  // A title changes only the arguments.
  std::string name = process_first_argument(pid);
  if (name.empty()) name.assign(info->pbsi_comm, ::strnlen(info->pbsi_comm, MAXCOMLEN));
  const rusage_info_v4 usage = query_usage(pid);
  return ProcessStatus{pid, static_cast<pid_t>(info->pbsi_ppid),
                       name.substr(name.rfind('/') + 1, 15),
                       mach_ticks_to_ms(usage.ri_user_time + usage.ri_system_time),
                       mach_ticks_to_ms(usage.ri_child_user_time + usage.ri_child_system_time)};
}

std::string process_program(pid_t pid) {
  std::array<char, PROC_PIDPATHINFO_MAXSIZE> path = {};
  return ::proc_pidpath(pid, path.data(), sizeof path) > 0 ? path.data() : "";
}

std::string process_first_argument(pid_t pid) {
  const std::vector<std::string> arguments = process_arguments(pid).value_or({});
  return arguments.empty() ? "" : arguments.front();
}

Result<std::vector<std::string>> process_arguments(pid_t pid) {
  Result<StartStrings> strings = read_start_strings(pid);
  if (!strings.ok()) return strings.error();
  return std::move(strings.value().arguments);
}

Result<std::vector<std::string>> process_environment(pid_t pid) {
  Result<StartStrings> strings = read_start_strings(pid);
  if (!strings.ok()) return strings.error();
  return std::move(strings.value().environment);
}

std::vector<std::string> searchable_environment(pid_t pid) {
  return process_environment(pid).value_or({});
}

std::string process_directory(pid_t pid) {
  const auto info = query_process<proc_vnodepathinfo>(pid, PROC_PIDVNODEPATHINFO);
  return info ? info->pvi_cdir.vip_path : "";
}

std::string descriptor_path(pid_t pid, int descriptor) {
  const auto info = query_open_file(pid, descriptor);
  return info ? info->pvip.vip_path : "";
}

OpenFiles open_files_of(pid_t pid, std::size_t max_descriptors, const std::string& prefix) {
  const auto list = [pid](proc_fdinfo* to, std::size_t count) {
    const int bytes =
        ::proc_pidinfo(pid, PROC_PIDLISTFDS, 0, to, static_cast<int>(count * sizeof *to));
    return static_cast<std::size_t>(std::max(bytes, 0)) / sizeof *to;
  };
  std::vector<proc_fdinfo> descriptors(std::min(list(nullptr, 0), max_descriptors));
  if (descriptors.empty()) return {};
  descriptors.resize(list(descriptors.data(), descriptors.size()));
  OpenFiles files;
  const std::string log = descriptor_path(pid, STDERR_FILENO);
  for (const auto& [descriptor, type] : descriptors) {
    if (descriptor == STDIN_FILENO) files.reads_pipe = type == PROX_FDTYPE_PIPE;
    const auto info = type == PROX_FDTYPE_VNODE ? query_open_file(pid, descriptor) : std::nullopt;
    if (!info || (info->pfi.fi_openflags & FWRITE) == 0) continue;
    const vinfo_stat& file = info->pvip.vip_vi.vi_stat;
    const std::string path = info->pvip.vip_path;
    if (S_ISREG(file.vst_mode) && file.vst_nlink != 0 && path.starts_with(prefix))
      files.written.push_back({path, static_cast<std::uint64_t>(file.vst_size), path == log});
  }
  return files;
}

std::uint64_t bytes_written_by(pid_t pid) { return query_usage(pid).ri_logical_writes; }

std::uint64_t mapped_file_bytes(pid_t) { return 0; }
std::string memory_map_of(pid_t) { return ""; }

bool handles_signal(pid_t pid, int number) {
  std::array<int, 4> name = {CTL_KERN, KERN_PROC, KERN_PROC_PID, pid};
  kinfo_proc info = {};
  std::size_t size = sizeof info;
  return number > 0 && number <= 32 && ::sysctl(name.data(), 4, &info, &size, nullptr, 0) == 0 &&
         ((info.kp_proc.p_sigcatch >> static_cast<unsigned>(number - 1)) & 1U) != 0;
}

/// The footprint is the figure that Activity Monitor shows. It excludes clean pages of files.
ProcessUsage measure_usage(const std::vector<pid_t>& processes, std::uint64_t) {
  ProcessUsage usage;
  for (const pid_t pid : processes) {
    usage.memory_bytes += query_usage(pid).ri_phys_footprint;
    if (const auto task = query_process<proc_taskinfo>(pid, PROC_PIDTASKINFO))
      usage.threads += static_cast<std::uint64_t>(task->pti_threadnum);
  }
  return usage;
}

}  // namespace gpl::posix
