#pragma once

#include <cstdint>
#include <functional>
#include <string>

#include "gpl/posix/fd.h"
#include "gpl/posix/loop.h"
#include "gpl/wire/gang_message.h"

/// Streams standard input from a `gpl rsh` to a task of srun: see GANGS in gpl-protocol(7).
namespace gpl::gang {

/// The shell code of a task on another node starts with this.
inline constexpr const char* remote_task_prefix = ": srun;";
/// Starts the command of a task that gets input. It extends `remote_task_prefix`.
inline constexpr const char* remote_reader_prefix = ": srun; : input;";

/// Sends this process's standard input, which must not be shared with another reader.
class TaskInputSender {
 public:
  explicit TaskInputSender(std::function<void(wire::GangWord)> send) : send_(std::move(send)) {}

  /// Lets `bytes` more be sent. Stops the loop if the input cannot be read.
  void grant(posix::Loop& loop, std::uint64_t bytes);
  const Status& status() const { return status_; }

 private:
  void send_block(posix::Loop& loop);

  std::function<void(wire::GangWord)> send_;
  posix::Watch watch_;
  std::uint64_t credit_bytes_ = 0;
  bool has_started_ = false;
  bool has_ended_ = false;
  Status status_ = success();
};

/// Writes the input that it receives to a task's pipe. SIGPIPE must be ignored.
class TaskInputReceiver {
 public:
  explicit TaskInputReceiver(std::function<void(wire::GangWord)> send) : send_(std::move(send)) {}

  /// Grants the first window, and returns the task's end of the pipe.
  Result<posix::Fd> open(posix::Loop& loop);
  /// An empty block ends the input.
  void receive(const std::string& block);

 private:
  void write_pending();

  std::function<void(wire::GangWord)> send_;
  posix::Fd pipe_;
  posix::Watch watch_;
  std::string pending_;
  bool has_ended_ = false;
};

}  // namespace gpl::gang
