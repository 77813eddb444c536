#pragma once

#include <string>
#include <string_view>
#include <vector>

namespace gpl::engine {

/// Entries of the form NAME=VALUE.
using Variables = std::vector<std::string>;

/// A pod's resource requests, which the kubelet fills in. 0 means that there is no request.
inline constexpr const char* pod_cpus_variable = "GPL_POD_CPUS";
inline constexpr const char* pod_memory_variable = "GPL_POD_MEMORY";

bool is_in_slurm_job(const Variables& environment);

/// Whether the variable describes the allocation in which this process runs.
bool is_allocation_variable(std::string_view name);

/// Removes gpl's variables, which can hold keys, and those that would change the request or the
/// output of an engine's program. sbatch passes the rest on to the worker.
Variables tool_environment(Variables environment);

}  // namespace gpl::engine
