#include "gpl/gang/child.h"

#include <sys/wait.h>
#include <unistd.h>

#include <csignal>

#include "gpl/core/text.h"
#include "gpl/posix/error.h"
#include "gpl/posix/signal_numbers.h"

namespace gpl::gang {

Child::Child(posix::Loop& loop, const posix::Command& command,
             std::function<void(wire::GangWord)> tell, int input)
    : tell_(std::move(tell)) {
  const posix::SpawnFailure failure = start(loop, command, input);
  if (pid_ > 0) return;
  watchdog_.dismiss();
  failure_ = loop.after({}, [this, failure, program = command.argv.front()] {
    tell_(wire::in_gang::Wrote{
        true, printable(program) + ": " + posix::errno_text(failure.errno_value) + "\n"});
    reaped(pid_, W_EXITCODE(failure.exit_status, 0));
  });
}

posix::SpawnFailure Child::start(posix::Loop& loop, const posix::Command& command, int input) {
  posix::Program program = posix::find_program(command);
  if (program.failure.errno_value != 0) return program.failure;
  std::array<posix::Fd, 2> its;
  for (std::size_t stream = 0; stream < its.size(); ++stream) {
    Result<posix::Pipe> pipe = posix::make_pipe();
    if (!pipe.ok()) return {errno, 126};
    Result<posix::Watch> watch =
        loop.watch(pipe.value().read.get(), posix::Ready::read, [this, stream] { read(stream); });
    if (!watch.ok()) return {errno, 126};
    pipes_[stream] = std::move(pipe.value().read);
    its[stream] = std::move(pipe.value().write);
    watches_[stream] = std::move(watch).value();
  }
  pid_ = posix::spawn(program.path, command, {input, its[0].get(), its[1].get()}, program.failure,
                      posix::signals_not_by_default(), watchdog_.descriptor());
  return program.failure;
}

bool Child::read(std::size_t stream) {
  if (!pipes_[stream].valid()) return false;
  char bytes[64 * 1024];
  const ssize_t got = ::read(pipes_[stream].get(), bytes, sizeof bytes);
  if (got == 0) {
    watches_[stream].cancel();
    pipes_[stream].reset();
  }
  if (got <= 0) return false;
  untaken_ += static_cast<std::size_t>(got);
  tell_(wire::in_gang::Wrote{stream == 1, {bytes, static_cast<std::size_t>(got)}});
  pace();
  return true;
}

void Child::pace() {
  constexpr std::uint64_t window = std::uint64_t{512} * 1024;
  for (std::size_t stream = 0; stream < pipes_.size(); ++stream)
    if (pipes_[stream].valid()) watches_[stream].want(untaken_ < window);
}

void Child::reaped(pid_t pid, int wait_status) {
  if (pid != pid_) return;
  watchdog_.dismiss();
  constexpr int reads_of_largest_pipe = 16;
  for (std::size_t stream = 0; stream < pipes_.size(); ++stream)
    for (int left = reads_of_largest_pipe; left > 0 && read(stream);) --left;
  pid_ = 0;
  tell_(wire::in_gang::Over{wait_status});
}

void Child::obey(const wire::GangWord& word) {
  if (const auto* signal = std::get_if<wire::in_gang::Signal>(&word); signal && pid_ > 0)
    ::kill(-pid_, posix::to_local_signal(signal->number));
  if (const auto* took = std::get_if<wire::in_gang::Took>(&word)) {
    untaken_ -= std::min(untaken_, took->bytes);
    pace();
  }
}

}  // namespace gpl::gang
