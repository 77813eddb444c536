#pragma once

#include <functional>
#include <list>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "gpl/client/ssh_host.h"
#include "gpl/net/dialer.h"
#include "gpl/posix/fd.h"
#include "gpl/posix/foreground_process.h"
#include "gpl/posix/loop.h"

namespace gpl::client {

/// One ssh session that runs `gpl ssh-relay`, and so leads to the Unix socket of the host's peer.
/// It owns the ssh process and must outlive the socket that it delivers. Used on the loop's thread.
class SshChannel {
 public:
  using Callback = std::function<void(Result<posix::Fd>)>;
  /// Includes the time at prompts. It equals sshd's default LoginGraceTime.
  static constexpr Duration timeout = seconds(120);

  /// Calls `done` once, from the loop; it may destroy the channel. Errors are those of
  /// SshHost::failure, or Code::not_found. With `is_first`, ssh writes straight to a terminal.
  SshChannel(posix::Loop& loop, SshHost host, bool is_first, Callback done);
  SshChannel(const SshChannel&) = delete;
  SshChannel& operator=(const SshChannel&) = delete;
  ~SshChannel();

 private:
  Status start(bool is_first);
  void read_greeting();
  void take_status(std::string_view status);
  void show_instructions();
  void fail(const std::string& reason);
  void finish(Result<posix::Fd> result);

  posix::Loop& loop_;
  SshHost host_;
  Callback done_;
  std::unique_ptr<posix::ForegroundProcess> ssh_;
  posix::Fd errors_;
  std::size_t errors_shown_bytes_ = 0;
  posix::Fd socket_;  ///< until it is delivered
  std::string greeting_;
  bool is_connecting_ = true;
  posix::Watch readable_;
  posix::Timer deadline_;
  posix::Timer next_display_;
};

/// Waits for the greeting of a host's sshd. It does not log in, so it never prompts, and many can
/// run at once. Used on the loop's thread.
class SshProbe {
 public:
  /// Calls `done` once, from the loop; it may destroy the probe. A host that only ssh can reach or
  /// resolve counts as responding.
  SshProbe(posix::Loop& loop, const SshHost& host, std::function<void(bool responds)> done);
  SshProbe(const SshProbe&) = delete;
  SshProbe& operator=(const SshProbe&) = delete;

 private:
  struct Attempt {
    std::optional<net::Dialer> dialer;
    posix::Fd socket;
    posix::Watch readable;
  };

  void connected(Attempt& attempt, Result<posix::Fd> socket);
  void ended(bool responds);
  void report_after(Duration delay, bool responds);

  posix::Loop& loop_;
  std::function<void(bool)> done_;
  std::list<Attempt> attempts_;  ///< one for each address
  std::size_t failures_ = 0;
  posix::Timer report_;
};

/// Returns true if `descriptor` is a terminal on which an ssh of this process may be prompting. The
/// caller must not read it then, or a password could reach a job. In that case the call sleeps for
/// a few milliseconds, so that pending input does not make the loop spin.
bool yield_terminal_to_ssh(int descriptor);

}  // namespace gpl::client
