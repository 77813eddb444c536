#include "gpl/posix/this_process.h"

#include <poll.h>
#include <unistd.h>

#include <algorithm>
#include <cstring>
#include <filesystem>
#include <span>

#include "gpl/posix/crash_report.h"
#include "gpl/posix/spawn.h"
#include "posix/back_end.h"
#include "posix/portable/fork_lock.h"
#include "posix/portable/helper_thread.h"
#include "posix/portable/process_support.h"

namespace gpl::posix {
namespace {

struct ProcessStart {
  std::string path;
  std::string real_path;
  std::vector<std::string> arguments;
  std::span<char> argument_memory;
};
ProcessStart process_start;

}  // namespace

void initialize_back_end(int argc, char** argv) {
  (void)lock_out_forks();  // Its first use must not overlap a fork by another thread.
  if (argc < 1) return;
  std::error_code ignored;
  process_start.path = std::filesystem::absolute(find_own_program(argv[0]), ignored);
  process_start.real_path = std::filesystem::canonical(process_start.path, ignored);
  process_start.arguments.assign(argv, argv + argc);
  char* end = argv[0];
  for (int i = 0; i < argc && argv[i] == end; ++i) end += std::strlen(end) + 1;
  process_start.argument_memory = {argv[0], end};
}

std::string started_as() { return process_start.path; }

/// A package manager may remove the old version's directory, and point its link to the new one.
std::string installed_program() {
  const bool exists = ::access(process_start.real_path.c_str(), X_OK) == 0;
  return exists ? process_start.real_path : process_start.path;
}

std::string own_program() { return installed_program(); }
std::string own_program_for_others() { return installed_program(); }
std::vector<std::string> own_arguments() { return process_start.arguments; }
std::optional<std::string> own_directory_link() { return std::nullopt; }
std::string pid_namespace() { return "pid:[unknown]"; }

void set_process_title(const char* title) {
  set_crash_role(title);
  const std::span<char> memory = process_start.argument_memory;
  if (memory.empty()) return;
  std::ranges::fill(memory, '\0');
  std::copy_n(title, std::min(memory.size() - 1, std::strlen(title)), memory.begin());
}

void signal_when_parent_ends(int number) {
  std::optional<std::thread> watcher = start_helper_thread([number, parent = ::getppid()] {
    while (::getppid() == parent) ::poll(nullptr, 0, 250);
    ::kill(::getpid(), number);
  });
  if (watcher) watcher->detach();
}

}  // namespace gpl::posix
