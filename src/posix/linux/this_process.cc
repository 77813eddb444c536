#include "gpl/posix/this_process.h"

#include <fcntl.h>
#include <sys/auxv.h>
#include <sys/prctl.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <filesystem>

#include "gpl/core/text.h"
#include "gpl/posix/crash_report.h"
#include "gpl/posix/file.h"
#include "gpl/posix/spawn.h"
#include "posix/back_end.h"
#include "posix/linux/procfs.h"

namespace gpl::posix {

void initialize_back_end(int, char**) {}

std::string started_as() {
  const auto* path = reinterpret_cast<const char*>(::getauxval(AT_EXECFN));
  std::error_code ignored;
  return std::filesystem::absolute(path != nullptr ? path : "/proc/self/exe", ignored);
}

std::string installed_program() {
  std::error_code no_proc;
  std::string program = std::filesystem::read_symlink(own_program(), no_proc);
  // The kernel adds this once an upgrade has replaced the file.
  if (constexpr std::string_view replaced = " (deleted)"; program.ends_with(replaced))
    program.resize(program.size() - replaced.size());
  return program;
}

std::string own_program() {
  static const bool has_proc = ::access("/proc/self/exe", F_OK) == 0;
  return has_proc ? "/proc/self/exe" : started_as();
}
std::string own_program_for_others() { return proc_path(::getpid(), "exe"); }

std::vector<std::string> own_arguments() {
  const std::string line = read_file_at(AT_FDCWD, "/proc/self/cmdline", 16U << 20U).value_or("");
  if (line.empty()) return {};
  const std::vector<std::string_view> arguments = split(line, '\0');
  return {arguments.begin(), arguments.end() - 1};
}

std::optional<std::string> own_directory_link() { return "/proc/self/cwd"; }

std::string pid_namespace() {
  std::error_code error;
  const std::string name = std::filesystem::read_symlink("/proc/self/ns/pid", error);
  return error ? "pid:[unknown]" : name;
}

// The arguments lie in one piece before the environment: proc(5), cmdline.
void set_process_title(const char* title) {
  set_crash_role(title);
  ::prctl(PR_SET_NAME, title);
  char* begin = ::program_invocation_name;
  char* end = ::environ != nullptr ? ::environ[0] : nullptr;
  if (begin == nullptr || end == nullptr || end <= begin + 1) return;
  const auto room = static_cast<std::size_t>(end - begin);
  std::memset(begin, 0, room);
  std::copy_n(title, std::min(room - 1, std::strlen(title)), begin);
}

void signal_when_parent_ends(int number) { ::prctl(PR_SET_PDEATHSIG, number); }
void prevent_idle_sleep() {}

rlim_t max_open_files() {
  rlimit limit = {};
  ::getrlimit(RLIMIT_NOFILE, &limit);
  return limit.rlim_max;
}

std::int64_t peak_memory_kib(const rusage& usage) { return usage.ru_maxrss; }

}  // namespace gpl::posix
