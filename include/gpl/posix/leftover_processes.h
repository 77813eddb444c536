#pragma once

#include <sys/types.h>

#include <cstdint>
#include <map>
#include <string>

#include "gpl/core/time.h"

namespace gpl::posix {

/// Decides how long to wait for this process's descendants after a job's command has exited. Create
/// it at that moment, and call `should_wait` every `poll_interval`. It sends no signals.
class LeftoverProcesses {
 public:
  /// Every process gets this long after the command's exit, and after its own last write to a file.
  static constexpr Duration linger = milliseconds(700);
  /// A process that has an output file open gets this long after the last activity of any process.
  static constexpr Duration max_stall = seconds(5);
  static constexpr Duration max_wait = seconds(30);
  /// The time between SIGTERM and SIGKILL once the wait is over.
  static constexpr Duration kill_grace = milliseconds(300);
  static constexpr Duration poll_interval = milliseconds(100);

  /// Files below `directory` are the job's output files.
  /// With a `root`, which contains `directory`, all files below that count as results.
  explicit LeftoverProcesses(std::string directory, const std::string& root = {});

  /// Inspects the processes. Returns false once it is time to kill them.
  bool should_wait();
  /// Returns a message that names the processes that are about to be killed, or "" if none is left.
  std::string format_kill_notice();

 private:
  struct Process {
    std::string name;
    std::string output_file;    ///< one that it has open for writing, relative to the directory
    std::uint64_t written = 0;  ///< changes when it writes
    std::uint64_t cpu_ms = 0;   ///< user and system
    bool is_writer = false;     ///< it has a file open for writing, or is a filter on a pipe
    bool holds_result = false;  ///< one of its output files is not merely its stderr
  };

  std::map<pid_t, Process> inspect_all() const;
  void inspect_files(pid_t pid, Process& process) const;

  std::string directory_;
  std::string root_;
  std::map<pid_t, Process> processes_;  ///< as last seen
  Instant started_at_;
  Instant active_at_;
  Instant wrote_at_;
  bool held_result_ = false;  ///< any process, at the last inspection
};

}  // namespace gpl::posix
