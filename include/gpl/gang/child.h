#pragma once

#include <array>
#include <functional>
#include <memory>

#include "gpl/posix/loop.h"
#include "gpl/posix/spawn.h"
#include "gpl/posix/watchdog.h"
#include "gpl/wire/gang_message.h"

namespace gpl::gang {

/// A process whose output and end are told as words: Wrote and Over. It waits while much of what it
/// wrote is not taken. What it leaves running may write on. Its owner reaps it.
class Child {
 public:
  /// One that cannot be started says why, and ends as it would in a shell. `tell` is called from
  /// the loop or from `reaped`, and does not drop this. `input` becomes its standard input.
  Child(posix::Loop& loop, const posix::Command& command, std::function<void(wire::GangWord)> tell,
        int input = 0);

  /// Passes over other processes.
  void reaped(pid_t pid, int wait_status);
  /// Took, Signal.
  void obey(const wire::GangWord& word);
  pid_t pid() const { return pid_; }
  bool is_gone() const { return pid_ == 0 && !pipes_[0].valid() && !pipes_[1].valid(); }

 private:
  posix::SpawnFailure start(posix::Loop& loop, const posix::Command& command, int input);
  bool read(std::size_t stream);
  void pace();

  std::function<void(wire::GangWord)> tell_;
  pid_t pid_ = -1;  ///< 0: it has ended
  std::array<posix::Fd, 2> pipes_;
  std::array<posix::Watch, 2> watches_;
  std::uint64_t untaken_ = 0;
  posix::Timer failure_;
  posix::Watchdog watchdog_;
};

}  // namespace gpl::gang
