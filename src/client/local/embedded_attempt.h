#pragma once

#include <csignal>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "client/run/sink.h"
#include "gpl/attempt/attempt_run.h"
#include "gpl/client/local_terminal.h"
#include "gpl/client/voice.h"
#include "gpl/core/time.h"
#include "gpl/posix/fd.h"
#include "gpl/posix/loop.h"

namespace gpl::client {

/// The attempt of a `gpl run` that no cluster knows: its keeper is this process, whose input,
/// output and signals are its own. Output that this process cannot write (a full disk) goes on into
/// the attempt's folder, and `voice` says so.
class EmbeddedAttempt : public attempt::AttemptRun {
 public:
  /// See AttemptRun.
  EmbeddedAttempt(attempt::AttemptSite& site, AttemptOrder order, attempt::AttemptFolder folder,
                  std::string temp_folder, const OutputTargets& targets, const Voice& voice,
                  std::unique_ptr<attempt::Runner> runner = nullptr);

  /// The first SIGINT goes to the job, a second one kills it. SIGHUP ends it: its terminal is gone.
  /// SIGQUIT does nothing, and says why. Any other signal is passed on. One that has not begun is
  /// over with the first of them.
  void on_signal(int number);
  /// Nobody takes the job's output any more: it is stopped. Also when it is over, and what its
  /// pipes still held could not be delivered: its own exit status would claim that all was.
  void leave_with(int exit_status);

  /// What gpl exits with: that of the outcome, unless a signal to gpl or its output says otherwise.
  /// Requires `ended`.
  int exit_status() const;
  /// The end of what it wrote, that of stderr last; or why it did not start.
  std::string last_words() const;

 private:
  /// One stream on its way, and the file that takes over when its target fails. The job's pipe is
  /// read only when all that was read before has been written: a slow reader makes the job wait as
  /// on any pipe.
  struct Channel {
    Channel(posix::Loop& loop, wire::OutputStream which, posix::Fd from, int target, bool closed,
            OutputQueue::Told told)
        : stream(which), source(std::move(from)), queue(loop, target, closed, std::move(told)) {}
    wire::OutputStream stream;
    posix::Fd source;  ///< closed once no more comes
    posix::Watch readable;
    posix::Fd kept;
    OutputQueue queue;
    std::string last;
  };

  Result<posix::Fd> open_input() override;
  void take_output(posix::Pipe out, posix::Pipe err) override;
  void carry(Moment now) override;
  bool take_rest(Moment now) override;
  std::string sole_error_output() override;

  void say_news();
  void open(std::optional<Channel>& channel, wire::OutputStream stream, posix::Fd source);
  void read_some(Channel& channel);
  void close(Channel& channel);
  void target_failed(Channel& channel, int error);

  OutputTargets targets_;
  const Voice& voice_;
  std::optional<Channel> out_;
  std::optional<Channel> err_;
  std::unique_ptr<LocalTerminal> terminal_;
  bool diverted_ = false;
  std::optional<int> exit_instead_;
  int interrupts_ = 0;
  bool said_waiting_ = false;
  bool said_limit_ = false;
  bool said_failure_ = false;
};

}  // namespace gpl::client
