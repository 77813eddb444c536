#pragma once

#include <sys/resource.h>

#include <csignal>
#include <functional>
#include <string>
#include <vector>

#include "gpl/core/result.h"

/// Stops and restarts the worker that runs on this machine.
namespace gpl::startup {

/// Asks a worker to execute its binary again, with the same process ID and options.
inline constexpr int restart_signal = SIGUSR1;

/// `gpl worker stop`. Returns the exit code.
int stop_worker(bool is_coordinator);

/// Checks the arguments of a worker, from "worker" or "coordinator" on, against this release and
/// the configuration that this process finds.
using CheckWorkerArguments = std::function<Status(const std::vector<std::string>&)>;

/// `gpl worker restart`: replaces the running worker with this binary. The worker is left running
/// if `check` fails. Returns the exit code.
int restart_worker(const CheckWorkerArguments& check);

/// For `gpl init --upgrade`: checks that this binary can replace the account's worker, and changes
/// nothing. With `old_program`, it prints the reachable peers that this other gpl reports. Returns
/// the exit code.
int check_upgrade(const std::string& old_program, const CheckWorkerArguments& check);

/// For a package's script: checks that this binary can replace the running worker while the other
/// peers keep their version, and interrupts no job by that. Returns the exit code.
int check_package_restart(const CheckWorkerArguments& check);

/// The worker's side of a restart. Create it before the worker starts a thread or changes a limit.
/// It blocks `restart_signal` permanently, so that a signal which arrives during a restart waits
/// instead of killing the process.
class SelfRestart {
 public:
  explicit SelfRestart(std::string state_directory);

  /// Executes the binary that `gpl worker restart` asked for, or else the file that this process
  /// was started from. Falls back to the running binary, and returns an exit code if that fails
  /// too.
  int execute() const;

 private:
  std::string state_directory_;
  rlimit open_files_{};
};

}  // namespace gpl::startup
