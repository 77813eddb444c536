#pragma once

#include <functional>
#include <string>

#include "gpl/posix/loop.h"
#include "gpl/posix/spawn.h"
#include "gpl/wire/gang_message.h"

namespace gpl::gang {

/// The shell code of a task on another node starts with this.
inline constexpr const char* remote_task_prefix = ": srun;";

/// Puts the Slurm commands and gpl-task into a directory on the job's PATH.
Status link_batch_commands(const std::string& folder, const posix::Command& job);

/// Makes the name and the address of a job's only node usable. `folder` is not yet on the PATH.
Status prepare_single_node(const std::string& folder, posix::Command& job);

/// The additional work of each node if a gang runs a batch script. For any other command, the
/// methods do nothing.
class BatchNode {
 public:
  /// `plan` and `job` must outlive this object. `run_on_first_node` takes shell code.
  BatchNode(const wire::GangPlan& plan, posix::Command& job,
            std::function<void(std::string)> run_on_first_node)
      : plan_(plan), job_(job), run_on_first_node_(std::move(run_on_first_node)) {}

  /// Returns the value for NodeSite::host_name.
  std::string offered_host_name() const;

  /// Sets up the commands and node names, and forwards this node's signal requests from now on.
  Status prepare(posix::Loop& loop, const wire::in_gang::Go& go, const std::string& folder);

 private:
  Status name_nodes(const wire::in_gang::Go& go, const std::string& folder);
  void forward_signals() const;

  const wire::GangPlan& plan_;
  posix::Command& job_;
  std::function<void(std::string)> run_on_first_node_;
  posix::Fd fifo_;
  posix::Watch watch_;
};

}  // namespace gpl::gang
