#include "gpl/client/local_terminal.h"

#include <sys/ioctl.h>
#include <unistd.h>

#include <cerrno>
#include <csignal>

#include "gpl/attempt/terminal.h"
#include "gpl/client/ssh_channel.h"
#include "gpl/posix/file.h"

namespace gpl::client {

TerminalSize terminal_size(int descriptor) {
  winsize size{};
  if (::ioctl(descriptor, TIOCGWINSZ, &size) != 0 || size.ws_col == 0) return {};
  return {size.ws_row > 0 ? size.ws_row : TerminalSize().rows, size.ws_col};
}

RawKeys::RawKeys() {
  termios modes;
  if (::tcgetattr(STDIN_FILENO, &modes) != 0) return;
  before_ = modes;
  ::cfmakeraw(&modes);
  modes.c_lflag |= ISIG | NOFLSH;
  modes.c_cc[VINTR] = modes.c_cc[VSUSP] = _POSIX_VDISABLE;
  ::tcsetattr(STDIN_FILENO, TCSADRAIN, &modes);
}

RawKeys::~RawKeys() {
  if (before_) ::tcsetattr(STDIN_FILENO, TCSADRAIN, &*before_);
}

Result<std::unique_ptr<LocalTerminal>> LocalTerminal::open(posix::Loop& loop) {
  std::unique_ptr<LocalTerminal> made(new LocalTerminal);
  LocalTerminal* self = made.get();
  Result<posix::Pipe> pipe = posix::make_pipe();
  if (!pipe.ok()) return pipe.error();
  self->pipe_ = std::move(pipe).value();
  const auto tell_size = [self](int) {
    self->send(attempt::encode_size(terminal_size(STDIN_FILENO)));
  };
  Result<posix::Signals> resized = posix::Signals::create(loop, {SIGWINCH}, tell_size);
  if (!resized.ok()) return resized.error();
  self->resized_.emplace(std::move(resized).value());
  Result<posix::Watch> room = loop.watch(self->pipe_.write.get(), posix::Ready::write, [self] {
    self->is_file_ && self->unsent_.empty() ? self->read_keys() : self->send("");
  });
  if (!room.ok()) return room.error();
  self->room_ = std::move(room).value();
  Result<posix::Watch> keys =
      loop.watch_shared(STDIN_FILENO, posix::Ready::read, [self] { self->read_keys(); });
  self->is_file_ = !keys.ok();
  if (keys.ok()) self->keys_ = std::move(keys).value();
  tell_size(0);
  return made;
}

void LocalTerminal::hand_over() {
  if (!raw_) raw_.emplace();
}

/// The other screen, a hidden cursor, colours, the mouse, brackets around what is pasted, the
/// keypad.
void LocalTerminal::reset_screen() const {
  if (raw_ && ::isatty(STDOUT_FILENO) != 0)
    (void)posix::write_all(
        STDOUT_FILENO,
        "\x1b[?1047l\x1b[?25h\x1b[m\x1b[?1000;1002;1003;1004;1006l\x1b[?2004l\x1b[?1l\x1b>\r\n");
}

void LocalTerminal::read_keys() {
  if (yield_terminal_to_ssh(STDIN_FILENO)) return;
  char bytes[4096];
  const ssize_t got = ::read(STDIN_FILENO, bytes, sizeof bytes);
  if (got > 0) return send(attempt::encode_keys({bytes, static_cast<std::size_t>(got)}));
  if (got < 0 && (errno == EAGAIN || errno == EINTR)) return;
  if (::isatty(STDIN_FILENO) != 0) return send({CEOF});  // typed before the job has begun
  keys_.cancel();
  if (errno == EIO) return;  // hung up: the job keeps its terminal for gpl attach
  room_.cancel();
  pipe_.write.reset();
}

void LocalTerminal::send(const std::string& more) {
  unsent_ += more;
  const ssize_t put = ::write(pipe_.write.get(), unsent_.data(), unsent_.size());
  if (put > 0) unsent_.erase(0, static_cast<std::size_t>(put));
  room_.want(is_file_ || !unsent_.empty());
  keys_.want(unsent_.empty());
}

}  // namespace gpl::client
