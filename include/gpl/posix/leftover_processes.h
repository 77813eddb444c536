#pragma once

#include <sys/types.h>

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "gpl/core/time.h"
#include "gpl/posix/process_info.h"

namespace gpl::posix {

/// Decides how long to wait for this process's descendants after a job's command has exited. Create
/// it at that moment, and call `should_wait` every `poll_interval`. It sends no signals.
class LeftoverProcesses {
 public:
  /// Every process gets this long after the command's exit, and after its own last write to a file.
  static constexpr Duration linger = milliseconds(700);
  /// A process that has an output file open gets this long after the last activity of any process.
  static constexpr Duration max_stall = seconds(5);
  /// The limit for processes that only write. There is none for those that compute.
  static constexpr Duration max_wait = seconds(30);
  /// The time between SIGTERM and SIGKILL once the wait is over.
  static constexpr Duration kill_grace = milliseconds(300);
  static constexpr Duration poll_interval = milliseconds(100);

  /// Files below `directory` are the job's output files.
  /// With a `root`, which contains `directory`, all files below that count as results.
  /// Work is awaited only if the command `has_succeeded`, because a crashed program's workers may
  /// spin forever. A nonzero `ancestor` selects that process's descendants instead.
  LeftoverProcesses(std::string directory, const std::string& root, bool has_succeeded,
                    pid_t ancestor = 0);

  /// Inspects the processes. Returns false once it is time to kill them.
  bool should_wait();
  /// Whether they use a GPU, or together over a tenth of a core, or keep waiting for one.
  bool is_working() const { return !workers_.empty(); }
  /// Once, when they are first seen to work, returns a message that names them. Otherwise "".
  std::string take_wait_notice();
  /// Call this before killing the processes.
  void note_kill();
  /// After the kill: the message for the user, or "" if no process was left.
  std::string format_kill_notice() const;
  /// After the kill: whether a successful job must fail, because its work was cut short.
  bool has_lost_work() const;

 private:
  struct Process {
    std::string name;
    pid_t parent = 0;
    std::vector<OpenFiles::Written> outputs;
    std::string stdout_path;
    std::uint64_t written = 0;  ///< changes when it writes
    std::uint64_t cpu_ms = 0;   ///< user and system, including its ended children
    bool is_runnable = false;
    bool is_writer = false;     ///< it has a file open for writing, or is a filter on a pipe
    bool holds_result = false;  ///< one of its output files is not merely its stderr
  };

  std::map<pid_t, Process> inspect_all() const;
  void inspect_files(pid_t pid, Process& process) const;
  void measure_work(Instant now);
  std::string format_names(const std::vector<pid_t>& pids) const;
  std::string half_written_file() const;
  std::string relative(const std::string& path) const;

  std::string directory_;
  std::string root_;
  bool has_succeeded_;
  pid_t ancestor_;
  std::map<pid_t, Process> processes_;     ///< as last seen
  std::map<pid_t, Process> window_start_;  ///< as seen at `window_at_`
  std::vector<pid_t> workers_;             ///< in the last window
  Duration window_ = milliseconds(500);    ///< over which CPU time is averaged
  Instant window_at_;
  Instant computed_at_;     ///< when they last used a hundredth of a core
  bool has_slept_ = false;  ///< all at once, at an inspection in this window
  bool has_announced_ = false;
  Instant idle_since_;
  Instant active_at_;
  Instant wrote_at_;
  bool held_result_ = false;  ///< any process, at the last inspection
};

}  // namespace gpl::posix
