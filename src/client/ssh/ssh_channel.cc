#include "gpl/client/ssh_channel.h"

#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <utility>

#include "gpl/core/text.h"
#include "gpl/net/address.h"
#include "gpl/posix/error.h"
#include "gpl/posix/file.h"
#include "gpl/posix/socket.h"

namespace gpl::client {
namespace {

constexpr std::size_t max_greeting_bytes = std::size_t{1024} * 1024;

/// Process-wide, like the terminal that it protects.
int connecting_channels = 0;

/// A release without the relay exits with 2, as for any unknown command.
std::string relay_script() {
  return "s=missing; for p in " + std::string(remote_gpl_paths) +
         R"(; do [ -x "$p" ] || continue; "$p" ssh-relay 2>/dev/null; c=$?; )"
         R"([ $c = 2 ] || exit $c; s="old $p"; done; echo ")" +
         std::string(ssh_marker) + "$s\"";
}

}  // namespace

SshChannel::SshChannel(posix::Loop& loop, SshHost host, bool is_first, Callback done)
    : loop_(loop), host_(std::move(host)), done_(std::move(done)) {
  ++connecting_channels;
  const Status started = start(is_first);
  deadline_ = loop_.after(started.ok() ? timeout : Duration(), [this, started] {
    fail(started.ok() ? "no response within " + format_short(timeout) : started.error().message);
  });
}

SshChannel::~SshChannel() {
  if (is_connecting_) --connecting_channels;
  // ssh may still have to send the last messages.
  if (ssh_ && !socket_.valid()) (void)ssh_->wait_for(milliseconds(50));
}

Status SshChannel::start(bool is_first) {
  std::array<int, 2> ends{};
  if (!posix::make_socket_pair(ends.data())) return posix::io_error("cannot create a socket pair");
  socket_.reset(ends[0]);
  const posix::Fd other(ends[1]);
  Result<posix::Fd> errors = posix::make_stream_file();
  if (!errors.ok()) return errors.error();
  errors_ = std::move(errors).value();
  const bool has_terminal = ::isatty(STDERR_FILENO) != 0;
  auto ssh = posix::ForegroundProcess::start(
      host_.command(relay_script()),
      {other.get(), other.get(), has_terminal && is_first ? STDERR_FILENO : errors_.get()});
  if (!ssh.ok()) return ssh.error();
  ssh_ = std::move(ssh).value();
  auto watch = loop_.watch(socket_.get(), posix::Ready::read, [this] { read_greeting(); });
  if (!watch.ok()) return watch.error();
  readable_ = std::move(watch).value();
  if (has_terminal) show_instructions();
  return success();
}

/// An ssh that prints and then waits may need the user, for example to touch a security key.
void SshChannel::show_instructions() {
  next_display_ = loop_.after(seconds(1), [this] {
    const std::string text = posix::read_stream_file(errors_);
    if (text.size() > errors_shown_bytes_)
      (void)posix::write_all(STDERR_FILENO,
                             text.substr(std::exchange(errors_shown_bytes_, text.size())));
    show_instructions();
  });
}

/// Nothing follows the status line until the client has sent its hello.
void SshChannel::read_greeting() {
  std::array<char, 16384> buffer{};
  const ssize_t count = ::read(socket_.get(), buffer.data(), buffer.size());
  if (count < 0 && (errno == EAGAIN || errno == EINTR)) return;
  if (count <= 0) {
    const int exit_code = ssh_->wait_for(seconds(1)).value_or(255);
    return finish(host_.failure(exit_code, greeting_ + "\n" + posix::read_stream_file(errors_)));
  }
  greeting_.append(buffer.data(), static_cast<std::size_t>(count));
  const std::size_t start = greeting_.find(ssh_marker);
  if (const std::size_t end = greeting_.find('\n', start); end != std::string::npos)
    return take_status(greeting_.substr(0, end).substr(start + ssh_marker.size()));
  if (greeting_.size() > max_greeting_bytes)
    fail("the shell's start-up files printed more than 1 MiB");
}

void SshChannel::take_status(std::string_view status) {
  if (status == "ready") return finish(std::move(socket_));
  if (status == "missing")
    return fail("gpl is not installed there, on PATH or in ~/.local/bin. Run 'gpl init " +
                host_.address().url() + "'");
  TextCursor cursor(status);
  if (cursor.take("old "))
    return fail(std::string(cursor.rest()) +
                " there is too old for ssh://. Upgrade it, or copy gpl " GPL_VERSION
                " to ~/.local/bin/gpl");
  cursor.take("error ");
  fail(std::string(cursor.rest()));
}

void SshChannel::fail(const std::string& reason) {
  finish(Error{Code::not_found, host_.address().url() + ": " + reason});
}

void SshChannel::finish(Result<posix::Fd> result) {
  if (std::exchange(is_connecting_, false)) --connecting_channels;
  readable_.cancel();
  next_display_.cancel();
  if (!result.ok()) ssh_.reset();
  // The loop must release the socket before the callback registers it again.
  const auto held = std::make_shared<Result<posix::Fd>>(std::move(result));
  deadline_ = loop_.after({}, [done = done_, held] { done(std::move(*held)); });
}

SshProbe::SshProbe(posix::Loop& loop, const SshHost& host, std::function<void(bool)> done)
    : loop_(loop), done_(std::move(done)) {
  const SshAddress& sshd = host.destination();
  if (host.is_direct())
    for (const std::string& address : net::resolve(sshd.host).value_or({})) {
      Attempt& attempt = attempts_.emplace_back();
      attempt.dialer = net::Dialer::tcp(
          loop, {address, sshd.port},
          [this, &attempt](Result<posix::Fd> socket) { connected(attempt, std::move(socket)); });
    }
  report_after(seconds(attempts_.empty() ? 0 : SshHost::connect_timeout_seconds),
               attempts_.empty());
}

void SshProbe::connected(Attempt& attempt, Result<posix::Fd> socket) {
  if (!socket.ok()) return ended(false);
  attempt.socket = std::move(socket).value();
  auto watch = loop_.watch(attempt.socket.get(), posix::Ready::read, [this, &attempt] {
    char first = 0;
    const ssize_t count = ::read(attempt.socket.get(), &first, 1);
    if (count < 0 && (errno == EAGAIN || errno == EINTR)) return;
    attempt.readable.cancel();
    ended(count > 0);
  });
  if (!watch.ok()) return ended(false);
  attempt.readable = std::move(watch).value();
}

void SshProbe::ended(bool responds) {
  if (responds || ++failures_ == attempts_.size()) report_after({}, responds);
}

void SshProbe::report_after(Duration delay, bool responds) {
  report_ = loop_.after(delay, [done = done_, responds] { done(responds); });
}

bool yield_terminal_to_ssh(int descriptor) {
  if (connecting_channels == 0 || ::isatty(descriptor) == 0) return false;
  ::poll(nullptr, 0, 10);
  return true;
}

}  // namespace gpl::client
