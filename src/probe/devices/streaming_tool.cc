#include "probe/devices/streaming_tool.h"

#include <poll.h>
#include <sys/wait.h>

#include <algorithm>
#include <cerrno>
#include <climits>
#include <csignal>

#include "gpl/core/text.h"
#include "gpl/posix/error.h"
#include "gpl/posix/pipe_hangup.h"

namespace gpl::probe {

StreamingTool::~StreamingTool() {
  watchdog_.dismiss();
  if (pid_ < 0) return;
  ::kill(-pid_, SIGKILL);
  stop_.set_process_group(0);
  while (::waitpid(pid_, nullptr, 0) < 0 && errno == EINTR) {
  }
  // Behind a wrapper script, the stuck process is a grandchild. It holds the pipe until it exits.
  pollfd hangup{output_.get(), POLLHUP, 0};  // macOS ignores an entry without events
  while (!stop_.requested() && ::poll(&hangup, 1, 1000) == 0) {
  }
}

Status StreamingTool::start(const posix::Command& command) {
  Result<posix::Pipe> input = posix::make_pipe();
  if (!input.ok()) return input.error();
  Result<posix::Pipe> output = posix::make_pipe();
  if (!output.ok()) return output.error();
  const int in = input.value().read.get();
  const int out = output.value().write.get();
  const std::string& program = command.argv.front();
  posix::SpawnFailure failure;
  pid_ = posix::spawn(program, command, {in, out, out}, failure, posix::signals_not_by_default(),
                      watchdog_.descriptor());
  if (pid_ < 0)
    return Error{Code::io, "cannot run " + in_quotes(program) + ": " +
                               posix::errno_text(failure.errno_value)};
  // The parent-death signal alone would miss the children of a wrapper script. If this fails, they
  // still get SIGPIPE on their next write.
  posix::kill_group_on_hangup(in, pid_);
  stop_.set_process_group(pid_);
  input_ = std::move(input.value().write);
  output_ = std::move(output.value().read);
  return success();
}

std::optional<std::string> StreamingTool::read(Duration timeout) {
  // A descendant can keep the pipe open after the child has exited.
  const bool ended = has_exited();
  const auto timeout_ms = static_cast<int>(std::clamp<std::int64_t>(timeout.count_ms, 0, INT_MAX));
  pollfd readable{output_.get(), POLLIN, 0};
  if (::poll(&readable, 1, ended ? 0 : timeout_ms) <= 0) {
    if (ended) return std::nullopt;
    return "";
  }
  char buffer[4096];
  const ssize_t size = ::read(output_.get(), buffer, sizeof buffer);
  if (size <= 0) return std::nullopt;
  return std::string(buffer, static_cast<std::size_t>(size));
}

std::optional<int> StreamingTool::exit_status() {
  constexpr int max_polls = 1000;
  for (int polls = 0; polls < max_polls && !has_exited(); ++polls)
    if (!stop_.sleep(milliseconds(5))) break;
  siginfo_t info = {};
  if (::waitid(P_PID, static_cast<id_t>(pid_), &info, WEXITED | WNOHANG | WNOWAIT) != 0 ||
      info.si_pid != pid_ || info.si_code != CLD_EXITED)
    return std::nullopt;
  return info.si_status;
}

bool StreamingTool::has_exited() const {
  siginfo_t info = {};
  return ::waitid(P_PID, static_cast<id_t>(pid_), &info, WEXITED | WNOHANG | WNOWAIT) != 0 ||
         (info.si_pid == pid_ && info.si_code != CLD_STOPPED);
}

}  // namespace gpl::probe
