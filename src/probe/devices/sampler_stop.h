#pragma once

#include <sys/types.h>

#include <chrono>
#include <condition_variable>
#include <csignal>
#include <mutex>

#include "gpl/core/time.h"

namespace gpl::probe {

/// Stops a sampler's threads and kills its tool, without waiting for either. Thread-safe.
class SamplerStop {
 public:
  void request() {
    const std::lock_guard lock(mutex_);
    requested_ = true;
    if (group_ > 0) ::kill(-group_, SIGKILL);
    changed_.notify_all();
  }

  bool requested() const {
    const std::lock_guard lock(mutex_);
    return requested_;
  }

  /// Returns true after `duration`, or false as soon as a stop is requested.
  bool sleep(Duration duration) {
    std::unique_lock lock(mutex_);
    return !changed_.wait_for(lock, std::chrono::milliseconds(duration.count_ms),
                              [this] { return requested_; });
  }

  /// Ends the current or the next `wait_for_wake`.
  void wake() {
    const std::lock_guard lock(mutex_);
    is_woken_ = true;
    changed_.notify_all();
  }

  /// Returns true after `wake`, or false as soon as a stop is requested.
  bool wait_for_wake() {
    std::unique_lock lock(mutex_);
    changed_.wait(lock, [this] { return requested_ || is_woken_; });
    is_woken_ = false;
    return !requested_;
  }

  /// Sets the process group to kill. Set it to 0 before reaping the leader, whose ID can be reused.
  void set_process_group(pid_t group) {
    const std::lock_guard lock(mutex_);
    group_ = group;
    if (requested_ && group_ > 0) ::kill(-group_, SIGKILL);
  }

 private:
  mutable std::mutex mutex_;
  std::condition_variable changed_;
  bool requested_ = false;
  bool is_woken_ = false;
  pid_t group_ = 0;
};

}  // namespace gpl::probe
