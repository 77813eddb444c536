#include "gpl/engine/allocation.h"

#include <algorithm>
#include <cstdlib>

#include "engine/allocated_resources.h"
#include "engine/slurm/slurm_output.h"
#include "engine/tool.h"
#include "engine/variables.h"
#include "gpl/core/text.h"
#include "gpl/posix/clock.h"
#include "gpl/posix/spawn.h"
#include "gpl/probe/device_probe.h"
#include "gpl/probe/machine.h"

namespace gpl::engine {

bool is_in_slurm_allocation() { return is_in_slurm_job(probe::own_environment()); }

Result<config::Lending> restrict_to_allocation(config::Lending lending) {
  const Variables environment = probe::own_environment();
  limit_cpus_and_memory(environment, probe::host_facts(probe::SystemRoot("")), lending);
  if (restricts_devices(environment))
    lending.devices =
        allocated_devices(environment, probe::probe_devices({}).accelerators, lending);
  return lending;
}

std::optional<Duration> allocation_time_left() {
  const Variables environment = probe::own_environment();
  if (!is_in_slurm_job(environment)) return std::nullopt;
  const auto value = [&](const char* name) {
    return std::string(posix::value_in(environment, name).value_or(""));
  };
  // Slurm sets this from 23.02 on. Without a time limit, it is a year after the start.
  if (const auto end = number_in<std::uint32_t>(value("SLURM_JOB_END_TIME")); end && *end > 0) {
    const Duration left = Instant{} + seconds(*end) - posix::wall_clock();
    if (left > seconds(std::int64_t{364} * 86400)) return std::nullopt;
    return std::max(left, seconds(1));
  }
  // The last task of an array has the array's ID, which would select all of its tasks.
  const std::string id = value("SLURM_ARRAY_TASK_ID").empty()
                             ? value("SLURM_JOB_ID")
                             : value("SLURM_ARRAY_JOB_ID") + "_" + value("SLURM_ARRAY_TASK_ID");
  const ToolResult listed =
      run_engine_tool({"squeue", "-h", "-j", id, "-o", "%L"}, nullptr, {}, seconds(15));
  return listed.ok() ? parse_time_left(listed.out) : std::nullopt;
}

void remove_allocation_variables() {
  for (const std::string& entry : probe::own_environment()) {
    const std::string name = entry.substr(0, entry.find('='));
    if (is_allocation_variable(name)) ::unsetenv(name.c_str());
  }
}

}  // namespace gpl::engine
