#pragma once

#include <sys/types.h>

#include <cstdint>
#include <vector>

#include "gpl/posix/loop.h"

namespace gpl::startup {

/// Kubernetes has the kernel kill all processes of a container that reaches its memory limit, so
/// one task would take the worker and its other tasks with it. In such a container, this kills the
/// largest task shortly before the limit. Elsewhere it does nothing. Used on the loop's thread.
class PodMemoryWatch {
 public:
  /// The tasks are descendants of `supervisor`.
  PodMemoryWatch(posix::Loop& loop, pid_t supervisor);
  PodMemoryWatch(const PodMemoryWatch&) = delete;
  PodMemoryWatch& operator=(const PodMemoryWatch&) = delete;

 private:
  void poll();
  void kill_largest_task(std::uint64_t limit_bytes);

  posix::Loop& loop_;
  pid_t supervisor_;
  std::vector<pid_t> killed_;  ///< by the last kill, while they still hold their memory
  posix::Timer next_poll_;
};

}  // namespace gpl::startup
