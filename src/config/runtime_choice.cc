#include "gpl/config/runtime_choice.h"

#include <unistd.h>

#include <algorithm>

#include "gpl/core/container.h"
#include "gpl/probe/container_runtimes.h"

namespace gpl::config {
namespace {

/// Why the runtime must not be used, or "".
std::string find_exclusion(const Configuration& configuration, RuntimeUser user,
                           ContainerRuntime runtime) {
  const auto& listed = configuration.container_runtimes;
  const bool is_docker = runtime == ContainerRuntime::docker;
  if (is_docker && user == RuntimeUser::system_worker)
    return "the system worker does not use Docker, because access to it amounts to root";
  if (listed && std::ranges::count(*listed, runtime) == 0)
    return "container_runtimes in gpl.toml does not list it";
  if (user == RuntimeUser::private_queue || is_apptainer_like(runtime)) return "";
  if (is_docker && !listed)
    return "a worker uses Docker only if container_runtimes in gpl.toml lists it";
  if (configuration.isolate_jobs == true)
    return "it cannot run in an isolated job's private mounts";
  if (configuration.hide_other_gpus == true && ::geteuid() != 0)
    return "it cannot run in the private mounts of hide_other_gpus";
  return "";
}

}  // namespace

RuntimeChoice choose_runtimes(const Configuration& configuration, RuntimeUser user) {
  const std::vector<ContainerRuntime> installed = probe::find_container_runtimes();
  RuntimeChoice choice;
  for (const ContainerRuntime runtime : configuration.container_runtimes.value_or(installed))
    if (!probe::find_container_runtime(runtime).empty() &&
        find_exclusion(configuration, user, runtime).empty())
      choice.allowed.push_back(runtime);
  for (const ContainerRuntime runtime : installed)
    if (const std::string why = find_exclusion(configuration, user, runtime); !why.empty())
      choice.excluded.push_back(
          {Finding::Level::ok, std::string(enumerator_name(runtime)), "not used: " + why});
  return choice;
}

}  // namespace gpl::config
