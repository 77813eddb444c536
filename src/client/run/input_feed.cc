#include "client/run/input_feed.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <utility>
#include <variant>

#include "gpl/client/peer_run.h"
#include "gpl/posix/error.h"
#include "gpl/posix/fd.h"
#include "gpl/posix/file.h"

namespace gpl::client {
namespace {

constexpr std::size_t min_input_window = std::size_t{256} * 1024;
constexpr std::size_t most_kept = 16 << 20;  // for a job that is started again
constexpr std::size_t piece_bytes = std::size_t{64} * 1024;
/// A worker takes 4 MiB. The last piece may reach beyond the window.
constexpr std::size_t max_input_window = (std::size_t{4} << 20U) - piece_bytes;
constexpr Duration first_pause = milliseconds(5);
constexpr Duration longest_pause = milliseconds(500);
/// Only the bytes in the caller's pipe can be on their way. Linux allows any user this size.
constexpr std::size_t max_pipe_bytes = std::size_t{1} << 20U;

short poll_input(int source) {
  pollfd event{source, POLLIN, 0};
  return ::poll(&event, 1, 0) > 0 ? event.revents : short{0};
}

}  // namespace

bool may_have_input() {
  struct stat file = {};
  if (::fstat(STDIN_FILENO, &file) != 0 || (::fcntl(STDIN_FILENO, F_GETFL) & O_ACCMODE) == O_WRONLY)
    return false;
  // Files in /proc report a size of 0.
  if (char byte = 0; S_ISREG(file.st_mode))
    return ::pread(STDIN_FILENO, &byte, 1, ::lseek(STDIN_FILENO, 0, SEEK_CUR)) != 0;
  return (S_ISFIFO(file.st_mode) || S_ISSOCK(file.st_mode)) &&
         ((poll_input(STDIN_FILENO) & POLLHUP) == 0 || posix::unread_bytes(STDIN_FILENO) > 0);
}

InputFeed::InputFeed(Session& session, int source, JobId job,
                     std::function<void(const std::string&)> on_loss, std::function<void()> reads,
                     bool peeks)
    : session_(session),
      source_(source),
      job_(job),
      on_loss_(std::move(on_loss)),
      reads_(std::move(reads)),
      seeks_(reads_ != nullptr),
      pause_(first_pause) {
  if (struct stat file = {}; peeks && ::fstat(source, &file) == 0)
    kind_ = S_ISREG(file.st_mode)    ? Source::file
            : S_ISFIFO(file.st_mode) ? Source::pipe
            : S_ISSOCK(file.st_mode) ? Source::socket
                                     : Source::stream;
  file_start_ = ::lseek(source, 0, SEEK_CUR);
  begin();
  // Even without input, the keeper must learn that the job has a sender.
  if (!reads_) send_rest();
}

/// It names no job: what comes after the command's end must not become the job's own input.
InputFeed::InputFeed(Session& session, int source, const Asked& exec)
    : session_(session), source_(source), exec_(exec.number()), accepted_(true) {
  begin();
}

void InputFeed::begin() {
  Result<posix::Watch> watch = session_.loop().watch_shared(source_, posix::Ready::read, [this] {
    readable_ = true;
    pump();
  });
  watched_ = watch.ok();  // a file cannot be waited for, and is always ready
  if (watch.ok()) watch_ = std::move(watch).value();
  pump();
}

wire::SendInput InputFeed::all_unconfirmed() {
  accepted_ = false;
  if (seeks_) return {job_, 0, "", false};
  sent_ = confirmed_;
  return take_unsent();
}

/// After a restart of the job, more may be kept than the window allows.
std::uint64_t InputFeed::sendable_end() const {
  return std::max(sent_, std::min(end(), confirmed_ + window() + piece_bytes));
}

wire::SendInput InputFeed::take_unsent() {
  const std::uint64_t from = std::exchange(sent_, sendable_end());
  end_sent_ = ended_ && sent_ == end();
  return {job_, from, kept_.substr(from - kept_at_, sent_ - from), end_sent_};
}

std::string_view InputFeed::unconfirmed() const {
  return std::string_view(kept_).substr(confirmed_ - kept_at_);
}

/// Until the first of it is taken no more is sent: a piece that is refused must not be followed by
/// one that is not.
void InputFeed::send_rest() {
  const std::uint32_t number = exec_ != 0 ? exec_ : question_.number();
  const bool has_news = sent_ != sendable_end() || (sent_ == end() && end_sent_ != ended_);
  if (retry_.pending() || (!has_news && (number != 0 || reads_))) return;
  if (number == 0) {
    question_ = session_.ask(
        all_unconfirmed(), [this](wire::Answer&& answer) { told(answer); },
        [this]() -> wire::Question { return all_unconfirmed(); });
  } else if (accepted_) {
    session_.say(number, take_unsent());
  }
}

void InputFeed::told(const wire::Answer& answer) {
  if (const auto* taken = std::get_if<wire::InputTaken>(&answer)) {
    accepted_ = true;
    pause_ = first_pause;
    if (reads_) reads_();
    if (reads_ &&
        (std::exchange(seeks_, false) || taken->offset < confirmed_ || taken->offset > end())) {
      kept_.erase(0, confirmed_ - kept_at_);
      kept_at_ = confirmed_ = sent_ = taken->offset;
      end_sent_ = false;
    }
    if (taken->offset < confirmed_) {  // of another attempt
      if (taken->offset < kept_at_) {
        if (on_loss_)
          on_loss_("the job was restarted, but its standard input was too large to replay");
        return;
      }
      confirmed_ = sent_ = taken->offset;
      end_sent_ = false;
    }
    confirmed_ = std::min(taken->offset, end());
    sent_ = std::max(sent_, confirmed_);
    consume();
    if (kept_at_ > 0 ? confirmed_ - kept_at_ >= unconfirmed().size() : confirmed_ > most_kept) {
      kept_.erase(0, confirmed_ - kept_at_);
      kept_at_ = confirmed_;
    }
    send_rest();
    return pump();
  }
  if (!std::holds_alternative<wire::Refused>(answer)) return;
  // It has not begun, or is between two attempts: what it has not taken is offered again.
  question_ = {};
  sent_ = confirmed_;
  end_sent_ = false;
  retry_ = session_.loop().after(pause_, [this] { send_rest(); });
  pause_ = std::min(longest_pause, milliseconds(pause_.count_ms * 2));
}

/// It grows with what the job has read, because all of it is sent again while the job is queued.
/// Ctrl-C on a terminal must not wait behind much.
std::size_t InputFeed::window() const {
  return reads_ ? min_input_window
                : std::clamp<std::uint64_t>(4 * confirmed_, min_input_window, max_input_window);
}

void InputFeed::pump() {
  if (kind_ == Source::pipe || kind_ == Source::socket) peek();
  if (kind_ == Source::pipe || kind_ == Source::socket) {
    send_rest();
    // The source stays readable until the job has read, and its response calls this again.
    return watch_.want(!ended_ && consumed_ == end());
  }
  while (!ended_ && unconfirmed().size() < window() && (readable_ || !watched_)) {
    read_some();
    send_rest();
  }
  watch_.want(!ended_ && unconfirmed().size() < window());
}

void InputFeed::read_some() {
  readable_ = false;
  if (yield_terminal_to_ssh(source_)) return;
  std::string piece(piece_bytes, '\0');
  ssize_t got = 0;
  do {
    got = kind_ == Source::file ? ::pread(source_, piece.data(), piece.size(),
                                          file_start_ + static_cast<off_t>(end()))
                                : ::read(source_, piece.data(), piece.size());
  } while (got < 0 && errno == EINTR);
  if (got <= 0) return take_end(got);
  kept_.append(piece, 0, static_cast<std::size_t>(got));
}

/// Takes the result of a read that returned no bytes.
void InputFeed::take_end(ssize_t result) {
  if (result < 0 && (errno == EAGAIN || errno == EINTR)) return;
  ended_ = true;
  if (result < 0 && on_loss_) on_loss_("cannot read standard input: " + posix::errno_text(errno));
}

/// A peek always starts at the first unconsumed byte.
void InputFeed::peek() {
  const std::size_t known = end() - consumed_;
  const std::size_t limit = std::min(window(), max_pipe_bytes);
  if (ended_ || known > limit / 2) return;
  const bool has_hung_up = (poll_input(source_) & POLLHUP) != 0;
  const std::size_t waiting = posix::unread_bytes(source_);
  if (known == 0 || waiting > known) {
    std::string bytes(std::clamp<std::size_t>(waiting, 1, limit), '\0');
    const ssize_t got =
        kind_ == Source::socket
            ? ::recv(source_, bytes.data(), bytes.size(), MSG_PEEK | MSG_DONTWAIT)
            : posix::peek_pipe(source_, bytes, confirmed_ > 0 ? static_cast<int>(limit) : 0);
    if (got < 0 && errno == ENOSYS) {
      kind_ = Source::stream;
      return;
    }
    if (got <= 0) return take_end(got);
    bytes.resize(static_cast<std::size_t>(got));
    if (bytes.size() > known) kept_.append(bytes, known);
  }
  ended_ = has_hung_up && end() - consumed_ >= waiting;
}

/// Removes from the source what the job has read.
void InputFeed::consume() {
  if (kind_ == Source::stream || confirmed_ <= consumed_) return;
  const std::size_t count = confirmed_ - std::exchange(consumed_, confirmed_);
  if (kind_ == Source::file) return void(::lseek(source_, static_cast<off_t>(count), SEEK_CUR));
  // Another reader may have taken the bytes, and this must not block.
  (void)posix::read_bytes(source_, std::min(count, posix::unread_bytes(source_)));
}

}  // namespace gpl::client
