#pragma once

#include <optional>
#include <string>

#include "gpl/posix/spawn.h"
#include "gpl/posix/watchdog.h"
#include "probe/devices/sampler_stop.h"

namespace gpl::probe {

/// A long-lived child process whose stdout and stderr are read from one pipe. Use it from a single
/// background thread: the kernel kills the child when that thread exits.
class StreamingTool {
 public:
  explicit StreamingTool(SamplerStop& stop) : stop_(stop) {}
  /// Kills the process group and reaps the child. Blocks while the child is stuck in the kernel, so
  /// that the caller cannot accumulate unkillable processes.
  ~StreamingTool();
  StreamingTool(const StreamingTool&) = delete;
  StreamingTool& operator=(const StreamingTool&) = delete;

  /// Runs the program whose path is `argv[0]`. Call it once.
  Status start(const posix::Command& command);
  /// Returns the next output, "" after `timeout`, or nothing once the output has ended.
  std::optional<std::string> read(Duration timeout);
  /// Call it once the output has ended. Returns nothing if the child was killed by a signal, or
  /// does not exit within a few seconds.
  std::optional<int> exit_status();

 private:
  bool has_exited() const;

  SamplerStop& stop_;
  pid_t pid_ = -1;
  posix::Fd input_;
  posix::Fd output_;
  posix::Watchdog watchdog_;
};

}  // namespace gpl::probe
