#pragma once

#include <cstdint>

#include "gpl/posix/spawn.h"
#include "slurm/runtime/batch_context.h"
#include "slurm/runtime/step.h"

namespace gpl::slurm {

/// Builds the commands of a step's tasks.
class StepTasks {
 public:
  /// `caller` is the step's command with srun's environment. `job` has the environment that the
  /// script started with. All arguments must outlive this object.
  StepTasks(const Step& step, const std::vector<TaskPlace>& places, const BatchContext& context,
            const posix::Command& caller, const posix::Command& job);

  /// On another node the command is a `gpl rsh`, which repeats the script's changes to the
  /// environment there. With `sends_input`, it passes its standard input on.
  posix::Command command_of(std::uint32_t rank, const TaskPlace& place,
                            bool sends_input = false) const;

 private:
  posix::Command with_rank(std::uint32_t rank, const TaskPlace& place) const;
  std::string remote_line(const posix::Command& task, std::uint32_t rank, bool sends_input) const;
  void add_node_variables(posix::Command& task, const TaskPlace& place) const;

  const Step& step_;
  const std::vector<TaskPlace>& places_;
  const BatchContext& context_;
  const posix::Command& caller_;
  const posix::Command& job_;
  bool uses_jax_;
};

}  // namespace gpl::slurm
