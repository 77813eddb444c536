#include "probe/devices/nvidia_run.h"

#include <algorithm>
#include <utility>

#include "gpl/posix/clock.h"

namespace gpl::probe {
namespace {

/// More than a full pipe, which a peer finds when it continues after SIGSTOP.
constexpr std::size_t max_bytes_per_interval = std::size_t{128} << 10;

}  // namespace

NvidiaRun::NvidiaRun(const DeviceProbeOptions& options, std::vector<std::string> arguments,
                     Duration interval, SamplerStop& stop)
    : interval_(interval), stop_(stop), tool_(stop), window_start_(posix::awake_clock()) {
  const NvidiaTool found = find_nvidia_tool(options);
  if (stop.requested()) {
    ending_ = "sampling has stopped";
  } else if (found.path.empty()) {
    ending_ = found.problem.empty() ? "nvidia-smi is not on PATH" : found.problem;
  } else {
    arguments.insert(arguments.begin(), found.path);
    if (const Status status = tool_.start({std::move(arguments), options.environment, "/"});
        !status.ok())
      ending_ = status.error().message;
  }
}

std::optional<std::string> NvidiaRun::next_line(Instant deadline) {
  for (;;) {
    const std::size_t end = unread_.find('\n');
    line_.append(unread_, 0, std::min(end, max_line_bytes - line_.size()));
    if (end != std::string::npos) {
      unread_.erase(0, end + 1);
      return std::exchange(line_, {});
    }
    unread_.clear();
    if (!ending_.empty()) return std::nullopt;
    read_more(deadline);
  }
}

void NvidiaRun::read_more(Instant deadline) {
  std::optional<std::string> output =
      tool_.read(std::min(deadline - posix::awake_clock(), milliseconds(2 * interval_.count_ms)));
  if (!output) {
    exit_status_ = tool_.exit_status();
    ending_ = "nvidia-smi exited";
    // An unterminated row may end in a truncated number, so only a message is passed on.
    if (!line_.empty() && line_.find(',') == std::string::npos) unread_ = "\n";
    return;
  }
  unread_ = std::move(*output);
  const Instant now = posix::awake_clock();
  if (now - window_start_ > interval_) {
    window_start_ = now;
    window_bytes_ = 0;
  }
  window_bytes_ += unread_.size();
  if (stop_.requested()) {
    ending_ = "sampling has stopped";
  } else if (window_bytes_ > max_bytes_per_interval) {
    ending_ = "nvidia-smi printed too much output";
  } else if (now >= deadline) {
    // After SIGSTOP, rows wait in the pipe. The caller gets one chance to extend the deadline.
    has_timed_out_ = unread_.empty() || passed_deadline_ == deadline;
    passed_deadline_ = deadline;
    if (has_timed_out_) ending_ = "nvidia-smi printed no measurements in time";
  }
}

std::string NvidiaRun::read_all(Instant deadline) {
  std::string text;
  while (const std::optional<std::string> line = next_line(deadline))
    if (text.size() < max_bytes_per_interval) text.append(*line).append("\n");
  return text;
}

std::vector<std::string> plain_nvidia_query() {
  return {"--query-gpu=uuid", "--format=csv,noheader,nounits"};
}

}  // namespace gpl::probe
