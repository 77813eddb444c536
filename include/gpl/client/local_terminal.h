#pragma once

#include <termios.h>

#include <memory>
#include <optional>
#include <string>

#include "gpl/core/job.h"
#include "gpl/core/result.h"
#include "gpl/posix/fd.h"
#include "gpl/posix/loop.h"
#include "gpl/posix/signals.h"

namespace gpl::client {

/// 24 by 80 where it is no terminal, or does not say.
TerminalSize terminal_size(int descriptor);

/// While it lives, standard input gives every key at once, if it is a terminal; only Ctrl-\ is
/// still a signal.
class RawKeys {
 public:
  RawKeys();
  ~RawKeys();
  RawKeys(const RawKeys&) = delete;
  RawKeys& operator=(const RawKeys&) = delete;

 private:
  std::optional<termios> before_;
};

/// This process's end of a job's terminal: makes the job's input of standard input and its sizes.
class LocalTerminal {
 public:
  /// `loop` outlives it.
  static Result<std::unique_ptr<LocalTerminal>> open(posix::Loop& loop);

  /// To be read: as attempt/terminal.h says.
  int input() const { return pipe_.read.get(); }
  /// The job has begun: Ctrl-C is its own now.
  void hand_over();
  /// The program goes on, or was ended from outside: what it has switched on here is switched off.
  void reset_screen() const;

 private:
  LocalTerminal() = default;
  void read_keys();
  void send(const std::string& more);

  posix::Pipe pipe_;
  posix::Watch keys_;
  posix::Watch room_;
  std::optional<posix::Signals> resized_;
  std::optional<RawKeys> raw_;
  std::string unsent_;
  bool is_file_ = false;  ///< standard input: it is always ready
};

}  // namespace gpl::client
