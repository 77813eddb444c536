#include "attempt/limit_watch.h"

#include <algorithm>
#include <utility>

#include "gpl/posix/clock.h"
#include "gpl/posix/descendants.h"
#include "gpl/posix/process_usage.h"

namespace gpl::attempt {
namespace {

constexpr std::int64_t memory_sample_ms = 100;
constexpr std::int64_t process_sample_ms = 1000;
constexpr std::int64_t max_sample_interval_ms = 5000;
/// The pause after a sample is at least this multiple of its duration.
constexpr std::int64_t sample_pause_factor = 20;

}  // namespace

LimitWatch::LimitWatch(const ResourceLimits& limits, int cpus) : limits_(limits) {
  if (limits.is_enforced) {
    static const std::optional<std::string> parent = posix::prepare_delegated_cgroup();
    if (parent) cgroup_ = posix::JobCgroup::create(*parent, limits, cpus);
  }
  schedule(0);
}

void LimitWatch::schedule(std::int64_t least_ms) {
  if (limits_.memory_bytes == 0 && limits_.processes == 0) return due_at_ms_.reset();
  const std::int64_t usual_ms =
      limits_.memory_bytes != 0 && !cgroup_ ? memory_sample_ms : process_sample_ms;
  due_at_ms_ =
      posix::awake_clock().since_epoch_ms + std::clamp(least_ms, usual_ms, max_sample_interval_ms);
}

std::optional<LimitExceeded> LimitWatch::poll() {
  const std::int64_t started_ms = posix::awake_clock().since_epoch_ms;
  if (!due_at_ms_ || started_ms < *due_at_ms_) return std::nullopt;
  const std::optional<LimitExceeded> exceeded = cgroup_ ? poll_cgroup() : sample();
  if (exceeded && limits_.is_enforced) limits_ = {};
  schedule(excess_bytes_ != 0 && !has_reported_memory_
               ? 0
               : (posix::awake_clock().since_epoch_ms - started_ms) * sample_pause_factor);
  return exceeded;
}

std::optional<LimitExceeded> LimitWatch::poll_cgroup() {
  if (!cgroup_ || !limits_.is_enforced) return std::nullopt;
  const std::optional<LimitExceeded> exceeded = cgroup_->exceeded();
  if (exceeded) limits_ = {};
  return exceeded;
}

std::optional<LimitExceeded> LimitWatch::sample() {
  const std::uint64_t limit_bytes = limits_.memory_bytes != 0 ? limits_.memory_bytes : UINT64_MAX;
  const posix::ProcessUsage usage = posix::measure_usage(posix::descendants(false), limit_bytes);
  const std::uint64_t previous =
      std::exchange(excess_bytes_, usage.memory_bytes > limit_bytes ? usage.memory_bytes : 0);
  // The list is read again, because a process may have forked during the measurement.
  if (previous != 0 || excess_bytes_ != 0)
    posix::set_first_oom_victims(posix::descendants(false), excess_bytes_ != 0);
  if (limits_.processes != 0 && usage.threads > limits_.processes)
    return LimitExceeded{LimitExceeded::Resource::processes, std::exchange(limits_.processes, 0),
                         usage.threads};
  // One sample can count pages twice, if a process forks or exits meanwhile.
  if (previous == 0 || excess_bytes_ == 0 || std::exchange(has_reported_memory_, true))
    return std::nullopt;
  return LimitExceeded{LimitExceeded::Resource::memory, limits_.memory_bytes,
                       std::max(previous, usage.memory_bytes)};
}

}  // namespace gpl::attempt
