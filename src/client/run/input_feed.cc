#include "client/run/input_feed.h"

#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <utility>
#include <variant>

namespace gpl::client {
namespace {

constexpr std::size_t min_input_window = std::size_t{256} * 1024;
constexpr std::size_t most_kept = 16 << 20;  // for a job that is started again
constexpr std::size_t piece_bytes = std::size_t{64} * 1024;
/// A worker takes 4 MiB. The last piece may reach beyond the window.
constexpr std::size_t max_input_window = (std::size_t{4} << 20U) - piece_bytes;
constexpr Duration first_pause = milliseconds(5);
constexpr Duration longest_pause = milliseconds(500);

}  // namespace

InputFeed::InputFeed(Session& session, int source, JobId job, std::function<void()> gone,
                     std::function<void()> reads)
    : session_(session),
      source_(source),
      job_(job),
      gone_(std::move(gone)),
      reads_(std::move(reads)),
      seeks_(reads_ != nullptr),
      pause_(first_pause) {
  begin();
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
  if (retry_.pending() || (sent_ == sendable_end() && (sent_ < end() || end_sent_ == ended_)))
    return;
  const std::uint32_t number = exec_ != 0 ? exec_ : question_.number();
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
        if (gone_) gone_();
        return;
      }
      confirmed_ = sent_ = taken->offset;
      end_sent_ = false;
    }
    confirmed_ = std::min(taken->offset, end());
    sent_ = std::max(sent_, confirmed_);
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
    got = ::read(source_, piece.data(), piece.size());
  } while (got < 0 && errno == EINTR);
  if (got < 0 && errno == EAGAIN) return;
  if (got <= 0) {
    ended_ = true;
    return;
  }
  kept_.append(piece, 0, static_cast<std::size_t>(got));
}

}  // namespace gpl::client
