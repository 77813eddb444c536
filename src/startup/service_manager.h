#pragma once

#include <string>
#include <vector>

#include "gpl/core/time.h"

/// Runs the programs that control systemd and launchd. All functions block.
namespace gpl::startup {

struct ManagerResponse {
  bool ok = false;
  std::string out;      ///< without surrounding white space
  std::string message;  ///< the command and the reason for its failure
};

/// Runs a program from PATH, and kills it after `timeout`.
ManagerResponse ask_manager(const std::vector<std::string>& argv, Duration timeout = seconds(60));

/// Whether systemd is about to end this process's jobs: the machine is shutting down, or the user's
/// service manager that started this process is exiting. Takes at most 10 seconds.
bool is_system_shutting_down();

}  // namespace gpl::startup
