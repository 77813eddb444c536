#include "client/local/embedded_attempt.h"

#include <fcntl.h>
#include <unistd.h>

#include <cerrno>
#include <csignal>
#include <string>
#include <utility>

#include "gpl/client/left_behind.h"
#include "gpl/posix/error.h"

namespace gpl::client {

EmbeddedAttempt::EmbeddedAttempt(attempt::AttemptSite& site, AttemptOrder order,
                                 attempt::AttemptFolder folder, std::string temp_folder,
                                 const OutputTargets& targets, const Voice& voice,
                                 std::unique_ptr<attempt::Runner> runner)
    : AttemptRun(site, std::move(order), std::move(folder), std::move(temp_folder),
                 std::move(runner)),
      targets_(targets),
      voice_(voice) {}

void EmbeddedAttempt::on_signal(int number) {
  if (closing() || over()) return;
  if (number == SIGQUIT)
    return voice_.complain(
        "cannot detach from a job that runs without a worker. To make later jobs detachable, run "
        "'gpl worker --detach'");
  if (!running()) {
    exit_instead_ = 128 + number;
    return end_as(Cancelled{}, Duration{});
  }
  if (number == SIGHUP) {
    exit_instead_ = 128 + SIGHUP;
    return end(site().options.times.grace);
  }
  // This is how a call is cancelled, and its function may be slow to unwind.
  if (number == SIGTERM && order().description.spec.calls) return end(grace_period());
  if (number == SIGINT && ++interrupts_ > 1) {
    exit_instead_ = 128 + SIGINT;
    return end_as(Cancelled{}, Duration{});
  }
  signal(number);
}

void EmbeddedAttempt::leave_with(int exit_status) {
  if (exit_instead_) return;
  exit_instead_ = exit_status;
  if (!ended()) end(site().options.times.grace);
}

int EmbeddedAttempt::exit_status() const {
  if (exit_instead_) return *exit_instead_;
  const int status = gpl::exit_status(outcome());
  return status == 0 && diverted_ ? 125 : status;
}

std::string EmbeddedAttempt::last_words() const {
  if (const auto* failed = std::get_if<FailedToStart>(&outcome())) return failed->message;
  return out_ ? out_->last + "\n" + err_->last : "";
}

Result<posix::Fd> EmbeddedAttempt::open_input() {
  if (order().description.spec.terminal) {
    Result<std::unique_ptr<LocalTerminal>> terminal = LocalTerminal::open(site().loop);
    if (!terminal.ok()) return terminal.error();
    terminal_ = std::move(terminal).value();
    terminal_->hand_over();
  }
  const bool passed = order().description.spec.pass_stdin;
  posix::Fd in(passed ? ::fcntl(terminal_ ? terminal_->input() : STDIN_FILENO, F_DUPFD_CLOEXEC, 3)
                      : ::open("/dev/null", O_RDONLY | O_CLOEXEC));
  if (in.valid()) return in;
  if (passed) return posix::io_error("cannot forward standard input");
  // No /dev/null in a bare root: a pipe that nobody writes to reads as empty too.
  Result<posix::Pipe> pipe = posix::make_pipe();
  if (!pipe.ok()) return std::move(pipe).error();
  return std::move(pipe.value().read);
}

void EmbeddedAttempt::take_output(posix::Pipe out, posix::Pipe err) {
  open(out_, wire::OutputStream::out, std::move(out.read));
  open(err_, wire::OutputStream::err, std::move(err.read));
}

void EmbeddedAttempt::open(std::optional<Channel>& channel, wire::OutputStream stream,
                           posix::Fd source) {
  const bool is_out = stream == wire::OutputStream::out;
  const auto handed_on = [this, &channel](const wire::Position&, std::size_t) {
    channel->readable.want(channel->queue.drained());
    if (closing()) site().stir();
  };
  const auto failed = [this, &channel](int error) { target_failed(*channel, error); };
  channel.emplace(site().loop, stream, std::move(source), is_out ? targets_.out : targets_.err,
                  is_out && targets_.out_closed, OutputQueue::Told{handed_on, failed});
  channel->queue.show_sources_in(targets_.source_directory);
  channel->readable = site().watch(channel->source.get(), posix::Ready::read, [] {});
}

void EmbeddedAttempt::carry(Moment) {
  say_news();
  for (std::optional<Channel>* channel : {&out_, &err_})
    if (channel->has_value()) read_some(**channel);
}

void EmbeddedAttempt::read_some(Channel& channel) {
  if (!channel.source.valid() || !channel.queue.drained()) return;
  // On the stack, the protection against clashes would touch each page of it.
  constexpr std::size_t pipe_capacity_bytes = 65536;
  const auto buffer = std::make_unique_for_overwrite<char[]>(pipe_capacity_bytes);
  char* const bytes = buffer.get();
  ssize_t got = 0;
  do {
    got = ::read(channel.source.get(), bytes, pipe_capacity_bytes);
  } while (got < 0 && errno == EINTR);
  if (got > 0) {
    const std::size_t last = std::min(static_cast<std::size_t>(got), last_words_bytes);
    channel.last.erase(
        0, channel.last.size() - std::min(channel.last.size(), last_words_bytes - last));
    channel.last.append(bytes + got - last, last);
    channel.queue.add({}, std::string(bytes, static_cast<std::size_t>(got)));
    channel.readable.want(channel.queue.drained());
  } else if (got == 0 || errno != EAGAIN || closing()) {
    // With no writer left what the pipe held is all, though it may stay open.
    close(channel);
  }
}

/// Who closes a descriptor that is watched has to say so before its number is another's.
void EmbeddedAttempt::close(Channel& channel) {
  channel.readable.cancel();
  channel.source.reset();
}

bool EmbeddedAttempt::take_rest(Moment) {
  const auto has_all = [](const Channel& channel) {
    return !channel.source.valid() && channel.queue.drained();
  };
  if (out_ && !(has_all(*out_) && has_all(*err_))) return false;
  if (const std::string notice = take_kill_notice(); !notice.empty()) voice_.say(notice);
  if (terminal_ && !std::holds_alternative<Exited>(outcome())) terminal_->reset_screen();
  return true;
}

std::string EmbeddedAttempt::sole_error_output() {
  return out_ && out_->last.empty() && err_->last.size() < last_words_bytes ? err_->last : "";
}

void EmbeddedAttempt::say_news() {
  if (!obstacle().empty() && !std::exchange(said_waiting_, true))
    voice_.say("waiting for " + obstacle());
  if (timed_out() && !std::exchange(said_limit_, true))
    voice_.say("the time limit of " + format_duration(*order().description.spec.time_limit) +
               " was reached. The job gets SIGKILL in " + format_duration(grace_period()) +
               " unless it exits");
  for (const std::string& warning : take_warnings()) voice_.say(warning);
  for (const std::string& note : take_notes()) voice_.complain(note);
  if (!ended() || std::exchange(said_failure_, true)) return;
  if (const auto* failed = std::get_if<FailedToStart>(&outcome())) voice_.complain(failed->message);
  if (const auto* lost = std::get_if<Lost>(&outcome()))
    voice_.complain("the job was lost: " + lost->why + ". All of its processes were killed");
}

void EmbeddedAttempt::target_failed(Channel& channel, int error) {
  const bool reader_gone = error == EPIPE || error == EBADF;
  if (!reader_gone && !channel.kept.valid()) {
    const bool is_out = channel.stream == wire::OutputStream::out;
    channel.kept.reset(::openat(folder().descriptor(), is_out ? "stdout" : "stderr",
                                O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC | O_NOFOLLOW, 0600));
    diverted_ = channel.kept.valid();
    voice_.complain(
        words_on_failure(channel.stream, error) +
        (diverted_
             ? ". The job keeps running, and the rest of its output is saved in " + folder().path()
             : ". Stopping the job"));
    if (diverted_) return channel.queue.redirect(channel.kept.get());
  }
  close(channel);  // the job finds its pipe closed
  leave_with(reader_gone ? 128 + SIGPIPE : 125);
  site().stir();
}

}  // namespace gpl::client
