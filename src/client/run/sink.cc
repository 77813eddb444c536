#include "client/run/sink.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <climits>
#include <string>
#include <utility>

#include "gpl/client/python_hints.h"
#include "gpl/posix/error.h"

namespace gpl::client {
namespace {

constexpr Duration retry_pause = milliseconds(10);

}  // namespace

Sink::Sink(int fd, bool closed_at_start) : fd_(fd) {
  struct stat status;
  if (closed_at_start) {
    kind_ = Kind::closed;
    return;
  }
  if (::fstat(fd, &status) != 0 || S_ISREG(status.st_mode)) return;
  if (S_ISSOCK(status.st_mode)) {
    kind_ = Kind::socket;
    return;
  }
  // A description of our own can be non-blocking; the one we were given is shared with whoever
  // else writes there. It fails for a pipe or terminal of another user (after su).
  own_ = posix::reopen(fd, O_WRONLY | O_NONBLOCK | O_NOCTTY | O_CLOEXEC);
  kind_ = own_.valid() ? Kind::reopened : Kind::shared;
}

bool Sink::is_terminal() const { return ::isatty(fd_) != 0; }

ssize_t Sink::write_once(std::string_view bytes) const {
  pollfd ready{fd_, POLLOUT, 0};
  switch (kind_) {
    case Kind::closed:
      errno = EPIPE;
      return -1;
    case Kind::file:
    case Kind::reopened:
      return ::write(target(), bytes.data(), bytes.size());
    case Kind::socket:
      return posix::send_without_waiting(fd_, bytes);
    case Kind::shared:
      // A pipe that poll finds ready has room for this many; else this write would block.
      if (::poll(&ready, 1, 0) <= 0) return 0;
      return ::write(fd_, bytes.data(), std::min<std::size_t>(bytes.size(), PIPE_BUF));
  }
  return 0;
}

std::size_t Sink::write_some(std::string_view bytes) {
  if (error_ != 0) return 0;
  ssize_t put = 0;
  do {
    put = write_once(bytes);
  } while (put < 0 && errno == EINTR);
  if (put >= 0) return static_cast<std::size_t>(put);
  const bool reset = kind_ == Kind::socket && errno == ECONNRESET;
  if (errno != EAGAIN) error_ = reset ? EPIPE : errno;
  return 0;
}

OutputQueue::OutputQueue(posix::Loop& loop, int target, bool closed_at_start, Told told)
    : loop_(loop), sink_(target, closed_at_start), told_(std::move(told)) {}

void OutputQueue::add(const wire::Position& at, std::string data, bool known) {
  if (data.empty()) return;
  const bool was_empty = pieces_.empty();
  const std::size_t size = data.size();
  if (!known && !source_directory_.empty() && localize_tracebacks(data, source_directory_))
    pieces_.push_back({at, std::move(data), false, size, 0, true});
  else
    pieces_.push_back({at, std::move(data), known});
  if (was_empty) write();
}

void OutputQueue::add_words(const wire::Position& at, std::string words, std::size_t stand_for) {
  const bool was_empty = pieces_.empty();
  if (!source_directory_.empty()) localize_tracebacks(words, source_directory_);
  pieces_.push_back({at, std::move(words), false, stand_for});
  if (was_empty) write();
}

void OutputQueue::show_sources_in(const std::string& directory) {
  if (!directory.empty() && sink_.is_terminal()) source_directory_ = directory;
}

void OutputQueue::drop() {
  pieces_.clear();
  wait();
}

void OutputQueue::write() {
  while (!pieces_.empty() && !failed_) {
    Piece& piece = pieces_.front();
    const std::string_view left = std::string_view(piece.data).substr(piece.done);
    const std::size_t put = piece.known || left.empty() ? left.size() : sink_.write_some(left);
    if (put == 0 && !left.empty()) break;
    piece.done += put;
    const Piece now{piece.at,          {}, false, piece.stands_for, piece.data.size() - piece.done,
                    piece.is_rewritten};
    if (!piece.stands_for) piece.at.offset += put;
    if (piece.done == piece.data.size()) pieces_.pop_front();
    tell(now, put);
  }
  if (sink_.error() != 0 && !std::exchange(failed_, true)) told_.failed(sink_.error());
  if (failed_) pass_over();
  wait();
}

/// As if it were written: the job is not to wait for it.
void OutputQueue::pass_over() {
  for (const Piece& piece : std::exchange(pieces_, {}))
    tell({piece.at, {}, false, piece.stands_for, 0, piece.is_rewritten},
         piece.data.size() - piece.done);
}

/// `piece.done`: what is left of it.
void OutputQueue::tell(const Piece& piece, std::size_t put) {
  if (piece.stands_for && piece.done > 0) return;
  wire::Position end = piece.at;
  end.offset += piece.stands_for.value_or(put);
  told_.handed_on(end,
                  piece.stands_for && !piece.is_rewritten ? 0 : piece.stands_for.value_or(put));
}

void OutputQueue::wait() {
  const bool wanted = !pieces_.empty();
  const int descriptor = sink_.poll_descriptor();
  if (wanted && !watched_ && descriptor >= 0) {
    Result<posix::Watch> watch =
        loop_.watch_shared(descriptor, posix::Ready::write, [this] { write(); });
    watched_ = watch.ok();
    if (watch.ok()) writable_ = std::move(watch).value();
  } else if (watched_) {
    writable_.want(wanted);
  }
  // /dev/null cannot be waited for, nor one socket that is both streams; they seldom block.
  if (wanted && !watched_) retry_ = loop_.after(retry_pause, [this] { write(); });
}

std::string words_on_failure(wire::OutputStream stream, int error) {
  const char* name = stream == wire::OutputStream::out ? "output" : "error";
  return std::string("cannot write to standard ") + name + ": " + posix::errno_text(error);
}

}  // namespace gpl::client
