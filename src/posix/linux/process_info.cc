#include "gpl/posix/process_info.h"

#include <fcntl.h>
#include <sched.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <filesystem>

#include "gpl/core/text.h"
#include "gpl/posix/descendants.h"
#include "gpl/posix/file.h"
#include "gpl/posix/process_activity.h"
#include "gpl/posix/process_usage.h"
#include "posix/linux/procfs.h"

namespace gpl::posix {
namespace {

std::string read_proc_link(pid_t pid, const std::string& name) {
  std::error_code gone;
  return std::filesystem::read_symlink(proc_path(pid, name), gone);
}

Result<std::vector<std::string>> read_proc_strings(pid_t pid, const char* name) {
  const Result<std::string> bytes = read_file_at(AT_FDCWD, proc_path(pid, name), 16U << 20U);
  if (!bytes.ok()) return bytes.error();
  std::vector<std::string> strings;
  for (const std::string_view each : split(bytes.value(), '\0')) strings.emplace_back(each);
  if (!strings.empty() && strings.back().empty()) strings.pop_back();
  return strings;
}

}  // namespace

std::optional<ProcessStatus> process_status(pid_t pid) {
  // proc(5): "PID (COMM) STATE ...". COMM may contain spaces and parentheses.
  const std::string text = read_proc(pid, "stat");
  const std::size_t open = text.find('(');
  const std::size_t close = text.rfind(") ");
  if (close == std::string::npos || open > close) return std::nullopt;
  const auto fields = split(std::string_view(text).substr(close + 2), ' ');
  if (fields.size() < 15) return std::nullopt;
  // The numbers are those of proc(5), where the field after the name is the third.
  const auto field = [&](std::size_t number) {
    return number_in<std::uint64_t>(fields[number - 3]).value_or(0);
  };
  const auto ticks_per_second = static_cast<std::uint64_t>(::sysconf(_SC_CLK_TCK));
  return ProcessStatus{pid,
                       static_cast<pid_t>(field(4)),
                       text.substr(open + 1, close - open - 1),
                       (field(14) + field(15)) * 1000 / ticks_per_second,
                       (field(16) + field(17)) * 1000 / ticks_per_second,
                       fields[0] == "R"};
}

Status check_inspection_tools() { return success(); }

std::optional<std::vector<pid_t>> inspectable_processes() {
  std::vector<pid_t> pids = pids_in("/proc");
  if (pids.empty() || !can_see_processes()) return std::nullopt;
  return pids;
}

std::string process_program(pid_t pid) { return read_proc_link(pid, "exe"); }

std::string process_first_argument(pid_t pid) {
  const std::string line = read_proc(pid, "cmdline");
  return line.substr(0, line.find('\0'));
}

Result<std::vector<std::string>> process_arguments(pid_t pid) {
  return read_proc_strings(pid, "cmdline");
}

Result<std::vector<std::string>> process_environment(pid_t pid) {
  return read_proc_strings(pid, "environ");
}

std::vector<std::string> searchable_environment(pid_t pid) {
  return process_environment(pid).value_or({});
}

std::string process_directory(pid_t pid) { return read_proc_link(pid, "cwd"); }

std::string descriptor_path(pid_t pid, int descriptor) {
  return read_proc_link(pid, "fd/" + std::to_string(descriptor));
}

OpenFiles open_files_of(pid_t pid, std::size_t max_descriptors, const std::string& prefix) {
  OpenFiles files;
  const Result<Fd> opened = open_folder(proc_path(pid, "fd"));
  auto listed = opened.ok() ? list_folder(opened.value().get()) : opened.error();
  if (!listed.ok()) return files;
  listed.value().resize(std::min(listed.value().size(), max_descriptors));
  const int directory = opened.value().get();
  struct stat file = {};
  files.reads_pipe =
      prefix.empty() && ::fstatat(directory, "0", &file, 0) == 0 && S_ISFIFO(file.st_mode);
  const std::string log = descriptor_path(pid, STDERR_FILENO);
  for (const FolderName& descriptor : listed.value()) {
    const std::string path = read_proc_link(pid, "fd/" + descriptor.name);
    const char* name = descriptor.name.c_str();
    // The prefix is checked first, because an unrelated file can be on a mount that hangs. The mode
    // of the link is the access mode of the descriptor.
    if (path.starts_with(prefix) && ::fstatat(directory, name, &file, AT_SYMLINK_NOFOLLOW) == 0 &&
        (file.st_mode & S_IWUSR) != 0 && ::fstatat(directory, name, &file, 0) == 0 &&
        S_ISREG(file.st_mode) && file.st_nlink != 0)
      files.written.push_back({path, static_cast<std::uint64_t>(file.st_size), path == log});
  }
  return files;
}

std::uint64_t bytes_written_by(pid_t pid) {
  return parse_counter(read_proc(pid, "io"), "wchar:").value_or(0);
}

std::uint64_t bytes_stored_by(pid_t pid) {
  return parse_counter(read_proc(pid, "io"), "write_bytes:").value_or(0);
}

std::string executable_link_of(pid_t pid) { return proc_path(pid, "exe"); }

std::uint64_t mapped_file_bytes(pid_t pid) {
  return parse_counter(read_proc(pid, "status"), "RssFile:").value_or(0) * 1024;
}

std::string memory_map_of(pid_t pid) { return read_proc(pid, "maps"); }

bool handles_signal(pid_t pid, int number) {
  constexpr std::size_t max_status_bytes = std::size_t{1} << 20U;
  const std::string status =
      read_file_at(AT_FDCWD, "/proc/" + std::to_string(pid) + "/status", max_status_bytes)
          .value_or("");
  const std::string_view label = "\nSigCgt:";
  const std::size_t at = status.find(label);
  return at != std::string::npos && number > 0 &&
         (std::strtoull(&status[at + label.size()], nullptr, 16) >>
              static_cast<unsigned>(number - 1) &
          1U) != 0;
}

bool shares_surroundings(pid_t pid) {
  for (const std::string name : {"ns/pid", "ns/mnt", "ns/net", "ns/user"}) {
    std::error_code unknown;
    const std::string own = std::filesystem::read_symlink("/proc/self/" + name, unknown);
    if (!unknown && own != read_proc_link(pid, name)) return false;
  }
  cpu_set_t own;
  cpu_set_t other;
  return ::sched_getaffinity(0, sizeof own, &own) != 0 ||
         ::sched_getaffinity(pid, sizeof other, &other) != 0 || CPU_EQUAL(&own, &other);
}

}  // namespace gpl::posix
