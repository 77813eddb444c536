#pragma once

#include <string>
#include <vector>

#include "gpl/core/requirement.h"

namespace gpl::probe {

/// Returns the absolute path of the runtime on this process's PATH, or "".
std::string find_container_runtime(ContainerRuntime runtime);
/// The installed runtimes, whether or not they work. apptainer's link `singularity` is left out.
std::vector<ContainerRuntime> find_container_runtimes();

/// Whether this process would run the job with rootless podman.
bool uses_rootless_podman(const Requirement& requirement, const HostFacts& host);
/// Whether the job's runtime would not see the job's private mounts. Rootless podman joins
/// namespaces of its own, and Docker's containers are started by its daemon.
bool needs_host_mounts(const Requirement& requirement, const HostFacts& host);
/// Starts the process that holds podman's namespaces for all of a user's containers (blocking). If
/// a job started it, it would be killed when that job ends. A failure recurs in the job itself.
void start_podman_namespaces();

}  // namespace gpl::probe
