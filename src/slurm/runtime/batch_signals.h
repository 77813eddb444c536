#pragma once

#include <sys/types.h>

#include <list>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "gpl/posix/spawn.h"
#include "gpl/slurm/syntax/signal_request.h"

/// Delivery of --signal and `scancel --signal`: docs/internals/batch-scripts.md.
namespace gpl::slurm {

/// Creates the FIFO to which this node's guard writes. Reading it does not block.
Result<posix::Fd> open_signal_fifo(const posix::Command& job);
std::vector<SignalRequest> read_signal_requests(int fifo);

/// Records on the first node whether a process is a task. The record survives exec, and ends with
/// the calling process at the latest.
void mark_as_task(pid_t pid, bool is_task = true);
/// On the other nodes, a task has this file in SLURM_TMPDIR, with its process ID appended.
inline constexpr const char* remote_task_marker = "/.task";
/// Signals those tasks. The caller must be a child of the node, as they are.
void signal_remote_tasks(const posix::Command& job, int local_number);

/// Delivers requests in the process that runs the script.
class BatchSignals {
 public:
  /// `script` has the script's variables, and must outlive this object.
  BatchSignals(const posix::Command& script, std::string folder)
      : script_(script), folder_(std::move(folder)) {}

  void deliver(const SignalRequest& request, pid_t shell);
  /// Reports the nodes that could not be signalled. Call it after SIGCHLD.
  void reap();

 private:
  struct Delivery {
    Instant at;
    bool awaits_own_request = false;  ///< only other nodes have requested it so far
  };

  bool is_duplicate(const SignalRequest& request);

  const posix::Command& script_;
  std::string folder_;
  std::list<posix::ToolRun> remote_calls_;
  std::map<std::pair<int, SignalTarget>, Delivery> last_deliveries_;
};

}  // namespace gpl::slurm
