#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <vector>

#include "gpl/probe/device_probe.h"
#include "probe/devices/streaming_tool.h"

namespace gpl::probe {

/// One execution of nvidia-smi, read line by line on a sampling thread. The destructor kills the
/// tool, and blocks while it is stuck in the kernel.
class NvidiaRun {
 public:
  static constexpr std::size_t max_line_bytes = 256;

  NvidiaRun(const DeviceProbeOptions& options, std::vector<std::string> arguments,
            Duration interval, SamplerStop& stop);

  /// Returns the next line, cut to `max_line_bytes`. Returns nothing once the run is over: the tool
  /// has exited or failed, `deadline` on the awake clock has passed, or a stop is requested.
  std::optional<std::string> next_line(Instant deadline);

  /// Reads the remaining lines and returns them.
  std::string read_all(Instant deadline);

  /// Why the run is over; "" while it is not.
  const std::string& ending() const { return ending_; }
  bool has_timed_out() const { return has_timed_out_; }
  std::optional<int> exit_status() const { return exit_status_; }

 private:
  void read_more(Instant deadline);

  Duration interval_;
  SamplerStop& stop_;
  StreamingTool tool_;
  std::string unread_;
  std::string line_;
  Instant window_start_;
  std::size_t window_bytes_ = 0;
  std::optional<Instant> passed_deadline_;
  std::string ending_;
  bool has_timed_out_ = false;
  std::optional<int> exit_status_;
};

/// The arguments of the simplest query, which every working nvidia-smi answers.
std::vector<std::string> plain_nvidia_query();

}  // namespace gpl::probe
