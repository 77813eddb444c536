#include "gpl/probe/container_runtimes.h"

#include <unistd.h>

#include <filesystem>
#include <system_error>

#include "gpl/posix/spawn.h"
#include "gpl/probe/machine.h"
#include "probe/devices/probe_process.h"

namespace gpl::probe {

std::string find_container_runtime(ContainerRuntime runtime) {
  const posix::Program program =
      posix::find_program({{std::string(enumerator_name(runtime))}, own_environment(), "/"});
  return program.failure.errno_value == 0 && program.path.starts_with('/') ? program.path : "";
}

std::vector<ContainerRuntime> find_container_runtimes() {
  std::vector<ContainerRuntime> found;
  std::string previous;
  for (const ContainerRuntime runtime : all_container_runtimes) {
    std::string path = find_container_runtime(runtime);
    std::error_code ignored;
    const bool is_alias = runtime == ContainerRuntime::singularity &&
                          std::filesystem::equivalent(path, previous, ignored);
    if (!path.empty() && !is_alias) found.push_back(runtime);
    previous = std::move(path);
  }
  return found;
}

bool uses_rootless_podman(const Requirement& requirement, const HostFacts& host) {
  return choose_runtime(requirement, host) == ContainerRuntime::podman && ::geteuid() != 0;
}

bool needs_host_mounts(const Requirement& requirement, const HostFacts& host) {
  return uses_rootless_podman(requirement, host) ||
         choose_runtime(requirement, host) == ContainerRuntime::docker;
}

void start_podman_namespaces() {
  (void)run_probes({{{{"podman", "unshare", "true"}, own_environment(), "/"}}});
}

}  // namespace gpl::probe
