#include "attempt/attempt_exec.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <csignal>
#include <utility>

#include "gpl/attempt/guard_runner.h"
#include "gpl/attempt/terminal.h"
#include "gpl/core/one_of.h"
#include "gpl/posix/clock.h"
#include "gpl/posix/error.h"

namespace gpl::attempt {
namespace {

constexpr std::size_t exec_chunk_bytes = std::size_t{64} * 1024;
constexpr Duration drop_grace = seconds(2);
constexpr Duration take_within = seconds(10);

Moment now() { return Moment{posix::boot_clock().since_epoch_ms}; }

}  // namespace

void AttemptInput::attach(posix::Fd pipe, posix::Fd read_end) {
  read_end_ = std::move(read_end);
  const int flags = ::fcntl(pipe.get(), F_GETFL);
  ::fcntl(pipe.get(), F_SETFL, flags | O_NONBLOCK);
  pipe_ = std::move(pipe);
  if (closed_ || (ended_ && waiting_.empty())) pipe_.reset();
}

bool AttemptInput::put(std::uint64_t offset, std::string_view data, bool end) {
  const std::uint64_t next = this->next();
  has_sender_ = true;
  if (ended_ || offset > next) return true;
  const std::uint64_t known = next - offset;
  if (known > data.size()) return true;
  data.remove_prefix(static_cast<std::size_t>(known));
  ended_ = end;
  if (discards_) {
    taken_ += data.size();
    return true;
  }
  waiting_.append(data);
  if (ended_ && waiting_.empty()) pipe_.reset();
  return waiting_.size() - written_ <= limit_bytes;
}

void AttemptInput::cut_off() {
  if (ended_ || !waiting_.empty() || unread_ > 0) return;
  ended_ = true;
  // A sender that had nothing, such as an idle ssh connection, has lost nothing.
  if (!read_end_.valid() || (has_sender_ && taken_ == 0)) return pipe_.reset();
  // An end of file would pass for the real one. This byte shows whether the job wants more.
  has_marker_ = ::write(pipe_.get(), "", 1) == 1;
  unread_ = 1;
}

bool AttemptInput::count_reads() {
  const std::size_t before = unread_;
  if (read_end_.valid() && unread_ > 0) unread_ = posix::unread_bytes(read_end_.get());
  return unread_ != before;
}

int AttemptInput::wanted() const { return waiting_.empty() ? -1 : pipe_.get(); }

void AttemptInput::write() {
  if (wanted() < 0) return;
  const ssize_t put = ::write(pipe_.get(), waiting_.data() + written_, waiting_.size() - written_);
  if (put > 0) {
    taken_ += static_cast<std::uint64_t>(put);
    if (read_end_.valid()) unread_ = posix::unread_bytes(read_end_.get());
    written_ += static_cast<std::size_t>(put);
    if (2 * written_ >= waiting_.size()) waiting_.erase(0, std::exchange(written_, 0));
    if (ended_ && waiting_.empty()) pipe_.reset();
  } else if (put < 0 && errno != EAGAIN && errno != EINTR) {
    close();
  }
}

void AttemptInput::close() {
  count_reads();
  closed_ = true;
  pipe_.reset();
  read_end_.reset();
}

void AttemptInput::discard_rest() {
  discards_ = true;
  taken_ += waiting_.size() - std::exchange(written_, 0);
  waiting_.clear();
}

AttemptExec::AttemptExec(AttemptSite& site, const Fence& attempt, std::uint64_t number)
    : site_(site), runner_(site.family), attempt_(attempt), number_(number) {}

void AttemptExec::start(Launch launch, const std::optional<wire::ExecReading>& reading) {
  posix::Command& command = launch.command;
  program_ = command.argv.front();
  if (reading && reading->terminal) {
    has_terminal_ = true;
    give_terminal(*reading->terminal, command.argv);
    std::erase_if(command.environment, [](const auto& each) {
      return each.starts_with("TERM=") || each.starts_with("APPTAINERENV_TERM=") ||
             each.starts_with("SINGULARITYENV_TERM=");
    });
    command.environment.push_back("TERM=" + reading->terminal_type);
  }
  enforces_limits_ = launch.limits.is_enforced;
  const Result<posix::Fd> input = open_input(reading.has_value());
  if (!input.ok()) return settle(FailedToStart{0, 125, input.error().message});
  std::array<posix::Fd, 2> write_ends;
  for (std::size_t i = 0; i < pipes_.size(); ++i) {
    Result<posix::Pipe> pipe = posix::make_pipe();
    if (!pipe.ok()) return settle(FailedToStart{0, 125, pipe.error().message});
    pipes_[i] = std::move(pipe.value().read);
    write_ends[i] = std::move(pipe.value().write);
    ::fcntl(pipes_[i].get(), F_SETFL, O_NONBLOCK);
    watches_[i] = site_.watch(pipes_[i].get(), posix::Ready::read, [this, i] { read(i); });
  }
  launch.stdio = {input.value().get(), write_ends[0].get(), write_ends[1].get()};
  if (Status begun = runner_.start(launch); !begun.ok()) {
    return settle(FailedToStart{0, 125, begun.error().message});
  }
  started_ = true;
  link_ = site_.watch(runner_.descriptor(), posix::Ready::read, [this] { take_events(); });
}

Result<posix::Fd> AttemptExec::open_input(bool is_given) {
  if (!is_given) return posix::Fd(::open("/dev/null", O_RDONLY | O_CLOEXEC));
  Result<posix::Pipe> pipe = posix::make_pipe();
  if (!pipe.ok()) return pipe.error();
  input_.attach(std::move(pipe.value().write));
  news_.push_back(wire::from_keeper::InputTaken{attempt_, 0, number_});
  return std::move(pipe.value().read);
}

bool AttemptExec::put_input(const wire::to_keeper::Input& input) {
  return input_.put(input.offset, input.data, input.end);
}

/// The pipe is watched only while something waits for room: with the last of it, it may be closed.
void AttemptExec::carry_input() {
  input_room_.cancel();
  input_.write();
  if (input_.awaits_discard()) input_.discard_rest();
  if (input_.wanted() >= 0) input_room_ = site_.watch(input_.wanted(), posix::Ready::write, [] {});
  if (!dropped_ && std::exchange(input_told_, input_.taken()) != input_.taken())
    news_.push_back(wire::from_keeper::InputTaken{attempt_, input_.taken(), number_});
}

void AttemptExec::signal(int number) {
  if (started_ && !gone_) runner_.signal(number);
}

void AttemptExec::end(Duration grace) {
  if (!give_up_at_) give_up_at_ = now() + grace + take_within;
  if (has_terminal_) signal(SIGHUP);  // a shell ignores SIGTERM
  if (started_ && !gone_) runner_.end(grace.count_ms);
}

void AttemptExec::taken(std::uint64_t bytes) {
  taken_bytes_ = std::min(sent_bytes_, taken_bytes_ + std::min(bytes, sent_bytes_));
}

void AttemptExec::drop() {
  dropped_ = true;
  news_.clear();
  for (std::size_t i = 0; i < pipes_.size(); ++i) close(i);
  end(drop_grace);
}

/// After Ctrl-C, a terminal should not show much more.
std::uint64_t AttemptExec::window_bytes() const {
  constexpr std::uint64_t terminal_window_bytes = std::uint64_t{256} << 10U;
  return has_terminal_ ? terminal_window_bytes : wire::to_keeper::exec_window_bytes;
}

void AttemptExec::step() {
  if (over_) return;
  carry_input();
  if (started_ && !gone_ && runner_.wait_ms() >= 0) take_events();
  const bool room = sent_bytes_ - taken_bytes_ < window_bytes();
  for (std::size_t i = 0; i < pipes_.size(); ++i) {
    if (!pipes_[i].valid()) continue;
    watches_[i].want(room);
    // What it wrote last; whoever else holds the pipe has nothing to say.
    if (gone_ && room) read(i);
  }
  if (gone_ && give_up_at_ && *give_up_at_ <= now())
    for (std::size_t i = 0; i < pipes_.size(); ++i) close(i);
  if (gone_ && !pipes_[0].valid() && !pipes_[1].valid()) settle(std::move(*outcome_));
}

std::optional<Moment> AttemptExec::wake_at(Moment at) const {
  if (over_) return std::nullopt;
  if (started_ && !gone_ && runner_.wait_ms() >= 0) return at + milliseconds(runner_.wait_ms());
  const bool room = sent_bytes_ - taken_bytes_ < window_bytes();
  if (gone_ && room) return at;
  return gone_ ? give_up_at_ : std::nullopt;
}

std::vector<wire::KeeperToPeer> AttemptExec::take_news() { return std::exchange(news_, {}); }

void AttemptExec::take_events() {
  if (gone_) return;
  for (const RunnerEvent& event : runner_.take_events()) {
    std::visit(
        Overloaded{
            [&](const Started& started) { pid_ = started.pid; },
            [&](const SpawnFailed& failed) {
              outcome_ = failure_of(program_, failed.failure);
              gone_ = true;
            },
            [&](const FirstProcessEnded& ended) { outcome_ = outcome_of(ended.wait_status); },
            [&](const AllGone& gone) {
              if (kill_notice_.empty()) kill_notice_ = gone.kill_notice;
              if (gone.has_lost_work) outcome_ = Exited{125};
              gone_ = true;
            },
            [&](const AwaitsLeftovers& waiting) { add_notice(waiting.notice); },
            [&](const LimitExceeded& exceeded) {
              kill_notice_ = format_limit_notice(exceeded, enforces_limits_);
            },
            [](RequeueRequest) {}, [](const LeaseExpired&) {},  // only the attempt has a lease
            [&](const GuardLost&) { gone_ = true; }},
        event);
  }
  if (runner_.descriptor() < 0 || gone_) {
    link_.cancel();
    if (!outcome_ && gone_) outcome_ = Lost{"its guard process was killed"};
  }
}

void AttemptExec::read(std::size_t stream) {
  if (!pipes_[stream].valid()) return;
  const std::uint64_t on_their_way = sent_bytes_ - taken_bytes_;
  if (on_their_way >= window_bytes()) return;
  std::string chunk(std::min<std::uint64_t>(exec_chunk_bytes, window_bytes() - on_their_way), '\0');
  const ssize_t got = ::read(pipes_[stream].get(), chunk.data(), chunk.size());
  if (got > 0) {
    chunk.resize(static_cast<std::size_t>(got));
    sent_bytes_ += chunk.size();
    news_.push_back(wire::from_keeper::ExecGrew{number_, static_cast<wire::OutputStream>(stream),
                                                std::move(chunk)});
  } else if (got == 0 || (errno != EINTR && errno != EAGAIN) || (errno == EAGAIN && gone_)) {
    close(stream);
  }
}

void AttemptExec::settle(Outcome outcome) {
  for (std::size_t i = 0; i < pipes_.size(); ++i) close(i);
  gone_ = true;
  over_ = true;
  if (dropped_) return;
  add_notice(kill_notice_);
  news_.push_back(wire::from_keeper::ExecEnded{number_, std::move(outcome)});
}

void AttemptExec::add_notice(const std::string& text) {
  if (!dropped_ && !text.empty())
    news_.push_back(wire::from_keeper::ExecGrew{number_, wire::OutputStream::err,
                                                "gpl: " + text + (has_terminal_ ? "\r\n" : "\n")});
}

void AttemptExec::close(std::size_t stream) {
  watches_[stream].cancel();
  pipes_[stream].reset();
}

}  // namespace gpl::attempt
