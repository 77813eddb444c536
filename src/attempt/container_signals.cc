#include "attempt/container_signals.h"

#include <unistd.h>

#include <algorithm>
#include <array>
#include <csignal>
#include <string_view>

#include "gpl/attempt/docker_lifeline.h"
#include "gpl/posix/descendants.h"

namespace gpl::attempt {
namespace {

std::vector<pid_t> descendants_without_runtime() {
  constexpr auto runtime_programs = std::to_array<std::string_view>(
      {"starter", "starter-suid", "squashfuse", "squashfuse_ll", "fuse-overlayfs", "fuse2fs",
       "gocryptfs", "podman", "podman pause", "catatonit", "conmon", "crun", "runc", "docker"});
  std::vector<pid_t> processes = posix::descendants(false);
  std::erase_if(processes, [&](pid_t pid) {
    return std::ranges::count(runtime_programs, std::string_view(posix::process_name(pid))) > 0;
  });
  return processes;
}

}  // namespace

std::vector<pid_t> commands_in_container() {
  std::vector<pid_t> processes = with_docker_processes(descendants_without_runtime());
  std::erase_if(processes, [](pid_t pid) {
    const std::string name = posix::process_name(pid);
    return name == "gpl-node" || name.starts_with("gpl-docker ");
  });
  return processes;
}

bool signal_container(int signal_number, bool only_first_group) {
  const std::vector<pid_t> processes = descendants_without_runtime();
  if (processes.empty()) return false;
  const pid_t first_group = ::getpgid(processes.front());
  for (const pid_t pid : processes)
    if (!only_first_group || ::getpgid(pid) == first_group) ::kill(pid, signal_number);
  return true;
}

}  // namespace gpl::attempt
