#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "gpl/posix/spawn.h"
#include "slurm/runtime/step.h"

namespace gpl::slurm {

/// Without Slurm's PMI server, each copy of such a program would run as rank 0 of 1.
bool is_mpi_program(const posix::Command& command);

/// Returns a warning if this process of a step with several tasks has loaded MPI or JAX, and cannot
/// find the others. Otherwise returns "".
std::string separate_tasks_warning(pid_t pid);

/// Lets the only task of a step initialize MPI without a launcher.
void allow_mpi_singleton(const Step& step, posix::Command& task);

/// Writes the host files of Open MPI and MPICH, whose paths start with `prefix`, and returns the
/// variables that select them. `slots` has a count for each node of the job.
Result<std::vector<EnvironmentVariable>> write_mpi_hosts(const std::string& prefix,
                                                         const std::vector<std::uint32_t>& slots,
                                                         const posix::Command& job);

/// Replaces this process with an mpirun that starts the step's tasks.
Result<int> run_under_mpirun(const Step& step, const BatchContext& context,
                             const std::vector<TaskPlace>& places, posix::Command command);

}  // namespace gpl::slurm
