#include "engine/variables.h"

#include <algorithm>

#include "gpl/config/configuration.h"
#include "gpl/core/text.h"
#include "gpl/posix/spawn.h"
#include "gpl/probe/glob.h"

namespace gpl::engine {
namespace {

bool matches_any(std::string_view globs, std::string_view name) {
  return std::ranges::any_of(split(globs, ' '),
                             [&](std::string_view glob) { return probe::matches(glob, name); });
}

}  // namespace

bool is_in_slurm_job(const Variables& environment) {
  const auto value = [&](const char* name) {
    return posix::value_in(environment, name).value_or("");
  };
  // A real sbatch inside a gpl job passes gpl's variables on, but its job has another number.
  const std::string job(value("GPL_JOB_ID"));
  const auto task = number_in<std::uint64_t>(value("SLURM_ARRAY_TASK_ID"));
  const std::string own =
      task ? std::to_string(number_in<std::uint64_t>(job).value_or(0) * 1'000'000 + *task) : job;
  return !value("SLURM_JOB_ID").empty() && (job.empty() || value("SLURM_JOB_ID") != own);
}

bool is_allocation_variable(std::string_view name) {
  return !matches_any("SLURM_CONF SLURM_CONF_SERVER", name) &&
         matches_any(
             "SLURM_* SLURMD_* SBATCH_* SRUN_* SALLOC_* PMI_* PMIX_* HYDRA_BOOTSTRAP "
             "HYDRA_LAUNCHER_EXTRA_ARGS I_MPI_HYDRA_BOOTSTRAP* *_MCA_plm_slurm_args "
             "CUDA_VISIBLE_DEVICES ROCR_VISIBLE_DEVICES HIP_VISIBLE_DEVICES GPU_DEVICE_ORDINAL "
             "ZE_AFFINITY_MASK KUBERNETES_SERVICE_* KUBERNETES_PORT* GPL_POD_*",
             name);
}

Variables tool_environment(Variables environment) {
  const bool is_nested = is_in_slurm_job(environment);
  std::erase_if(environment, [&](std::string_view entry) {
    const std::string_view name = entry.substr(0, entry.find('='));
    // The programs need these to reach their servers.
    if (matches_any("KUBERNETES_* SLURM_JWT SLURM_CLUSTERS", name)) return false;
    return is_allocation_variable(name) || (is_nested && name == "TMPDIR") ||
           matches_any("GPL_* SQUEUE_* SCANCEL_* SACCT_* SINFO_* XDG_RUNTIME_DIR NOTIFY_SOCKET",
                       name);
  });
  return environment;
}

}  // namespace gpl::engine
