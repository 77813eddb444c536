#pragma once

#include <sys/types.h>

#include "gpl/posix/fd.h"

namespace gpl::posix {

/// Kills the process group of one child if this process dies, or the object is destroyed, before
/// `dismiss`. It is another child: a shell that waits for a pipe to close. On Linux it does
/// nothing, because the kernel kills the child, though not its group, when this process dies.
class Watchdog {
 public:
  Watchdog() { start(); }
  Watchdog(const Watchdog&) = delete;
  Watchdog& operator=(const Watchdog&) = delete;

  /// The argument for `spawn`. -1 if there is no watchdog process.
  int descriptor() const { return pipe_.write.get(); }
  /// Call this when the child has ended, because its ID may then be reused.
  void dismiss();

 private:
  void start();

  pid_t pid_ = -1;
  Pipe pipe_;  ///< the read end stays open, so that the child cannot get SIGPIPE
};

}  // namespace gpl::posix
