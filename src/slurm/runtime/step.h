#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "gpl/core/job.h"
#include "gpl/core/result.h"
#include "slurm/runtime/batch_context.h"

namespace gpl::slurm {

/// What each of the job's nodes has.
struct JobResources {
  std::uint32_t nodes = 1;
  std::uint32_t cpus = 1;
  std::uint32_t gpus = 0;
  std::map<std::string, std::uint32_t> node_numbers = {};  ///< by name, alias or address
};

/// The value of --mpi.
enum class StepMpi { unspecified, none, requested };

/// One srun command line.
struct Step {
  std::vector<std::string> command;
  std::vector<std::vector<std::string>> programs;  ///< by rank, with --multi-prog
  std::string name;
  std::string directory;
  std::string input;  ///< a file name pattern or a rank; empty: srun's own stdin
  std::set<std::uint32_t> required_nodes;
  std::set<std::uint32_t> excluded_nodes;
  std::optional<std::set<std::string>> exported;  ///< unset: all of srun's variables
  std::vector<EnvironmentVariable> variables;     ///< from --export
  std::string output;                             ///< a file name pattern; empty: srun's own stdout
  std::string error;                              ///< likewise; empty: as `output`
  bool appends = false;
  std::uint32_t number = 0;  ///< among the job's steps
  std::uint32_t tasks = 1;
  std::uint32_t nodes = 1;
  std::uint32_t cpus_per_task = 1;
  std::uint32_t gpus_per_task = 0;  ///< 0: every task sees all GPUs of its node
  std::uint32_t tasks_per_gpu = 1;
  Duration time_limit = {};       ///< 0: none
  Duration wait = {};             ///< for the other tasks after the first has ended; 0: no limit
  bool is_cyclic = false;         ///< consecutive ranks are on different nodes
  bool preserves_counts = false;  ///< --preserve-env
  bool labels = false;
  bool overlaps = false;  ///< it does not wait for the resources of other steps
  bool kills_on_failure = false;
  StepMpi mpi = StepMpi::unspecified;
};

/// Returns Code::invalid for an option that gpl cannot honour, and for a step that needs more than
/// the job has. `caller` has srun's variables.
Result<Step> parse_step(const std::vector<std::string>& arguments, const BatchContext& context,
                        const JobResources& job, const posix::Command& caller);

/// Returns 0 for the job's first step, 1 for the next, and so on.
Result<std::uint32_t> next_step_number(const BatchContext& context);

struct TaskPlace {
  std::uint32_t node = 0;          ///< within the job
  std::uint32_t node_in_step = 0;  ///< SLURM_NODEID
  std::uint32_t local_rank = 0;
  std::uint32_t local_tasks = 1;
  std::vector<std::uint32_t> gpus = {};  ///< positions among the node's GPUs
};

/// Waits until other steps leave enough CPUs and GPUs free, and returns the place of each task. The
/// resources stay reserved until this process exits, even across exec.
Result<std::vector<TaskPlace>> reserve_step(const Step& step, const BatchContext& context,
                                            const JobResources& job);

}  // namespace gpl::slurm
