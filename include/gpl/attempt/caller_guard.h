#pragma once

#include <sys/types.h>

#include <cstdint>
#include <memory>
#include <string>

#include "gpl/attempt/guard_runner.h"
#include "gpl/core/result.h"
#include "gpl/posix/fd.h"

namespace gpl::attempt {

/// The socket for a Requirement::guard_id, in the state directory of the job's peer.
Result<std::string> guard_socket_path(const std::string& state_directory, std::uint64_t id);

/// A child of this process that forks the guards of one job, so that the job inherits this
/// process's groups, limits, cgroup and affinity. A running attempt ends with this object or this
/// process. See docs/internals/keeper.md.
class CallerGuard {
 public:
  /// Requires that this process has one thread. With `hands_input`, the command gets this process's
  /// standard input instead of the keeper's.
  static Result<std::unique_ptr<CallerGuard>> start(const std::string& state_directory,
                                                    bool hands_input);
  ~CallerGuard() { (void)finish(); }

  /// Ends the guards, and returns what they and the processes that they waited for have used.
  FirstProcessEnded finish();

  std::uint64_t id() const { return id_; }

 private:
  CallerGuard() = default;

  std::uint64_t id_ = 0;
  pid_t host_ = -1;
  posix::Fd lifeline_;
};

}  // namespace gpl::attempt
