#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "gpl/attempt/attempt_run.h"
#include "gpl/attempt/guard_runner.h"
#include "gpl/core/attempt.h"
#include "gpl/core/time.h"
#include "gpl/posix/fd.h"
#include "gpl/wire/keeper_message.h"

namespace gpl::attempt {

/// The input of an attempt on its way to the job: a stream that is told in pieces by offset.
class AttemptInput {
 public:
  /// Of what is on its way, at most.
  static constexpr std::uint64_t limit_bytes = std::uint64_t{4} * 1024 * 1024;

  /// Takes the write end of the job's pipe, and makes it non-blocking. With a copy of the
  /// `read_end`, bytes count as taken only once the job has read them.
  void attach(posix::Fd pipe, posix::Fd read_end = {});

  /// What is known already is passed over, and so is what comes after a gap: it was meant for an
  /// earlier attempt. False when more is on its way than anyone may send.
  bool put(std::uint64_t offset, std::string_view data, bool end);
  /// All before it has come.
  std::uint64_t next() const { return taken_ + waiting_.size() - written_; }

  /// The sender is gone. This has no effect until the job has read all that has arrived.
  void cut_off();
  /// Whether the job has tried to read beyond the point where its input was cut off.
  bool is_overrun() const { return has_marker_ && unread_ == 0; }
  /// Updates `taken`, and returns whether the job has read. Poll this while `has_unread`.
  bool count_reads();
  bool has_unread() const { return unread_ > 0; }

  /// The pipe, while there is something to write; else -1.
  int wanted() const;
  void write();
  bool open() const { return pipe_.valid(); }
  /// The job has ended, or has closed its input. Undelivered input does not count as taken.
  void close();
  bool awaits_discard() const { return closed_ && !discards_; }
  /// After `close`: counts the rest of the input as taken, so that its writer is not blocked.
  void discard_rest();

  /// The bytes that were handed to the job, or discarded.
  std::uint64_t taken() const { return has_marker_ ? taken_ : taken_ - unread_; }

 private:
  posix::Fd pipe_;
  posix::Fd read_end_;
  std::size_t unread_ = 0;  ///< in the pipe, at the last count
  bool has_sender_ = false;
  bool has_marker_ = false;
  std::string waiting_;
  std::size_t written_ = 0;  ///< of `waiting_`; less than half of it
  std::uint64_t taken_ = 0;
  bool ended_ = false;   ///< after `waiting_` comes nothing
  bool closed_ = false;  ///< by the job
  bool discards_ = false;
};

/// A command that somebody runs beside an attempt's own, in its environment, under a guard of its
/// own. Its output is handed on at once, as far as the taker keeps up; nobody keeps it.
class AttemptExec {
 public:
  AttemptExec(AttemptSite& site, const Fence& attempt, std::uint64_t number);
  AttemptExec(const AttemptExec&) = delete;

  /// `launch` lacks only its standard streams.
  void start(Launch launch, const std::optional<wire::ExecReading>& reading);
  /// As AttemptInput::put.
  bool put_input(const wire::to_keeper::Input& input);
  void signal(int number);
  /// The attempt is over: it ends too, and whoever reads its output slowly has only so long.
  void end(Duration grace);
  void taken(std::uint64_t bytes);
  /// Nobody takes its output any more: it is ended, and says nothing.
  void drop();

  void step();
  /// When `step` is due although no descriptor is ready.
  std::optional<Moment> wake_at(Moment at) const;
  bool over() const { return over_; }
  /// The command's first process, or 0 if that is not running.
  pid_t pid() const { return outcome_ ? 0 : pid_; }
  std::vector<wire::KeeperToPeer> take_news();

 private:
  Result<posix::Fd> open_input(bool is_given);
  void carry_input();
  std::uint64_t window_bytes() const;
  void take_events();
  void read(std::size_t stream);
  void add_notice(const std::string& text);
  void settle(Outcome outcome);
  void close(std::size_t stream);

  AttemptSite& site_;
  GuardRunner runner_;
  posix::Watch link_;  ///< the runner's, while it has something to say
  Fence attempt_;
  std::uint64_t number_;
  pid_t pid_ = 0;
  std::string program_;
  bool enforces_limits_ = false;
  std::string kill_notice_;  ///< see AllGone
  AttemptInput input_;
  posix::Watch input_room_;
  std::uint64_t input_told_ = 0;
  std::array<posix::Fd, 2> pipes_;
  std::array<posix::Watch, 2> watches_;  ///< of the pipes
  std::uint64_t sent_bytes_ = 0;
  std::uint64_t taken_bytes_ = 0;
  bool has_terminal_ = false;
  bool started_ = false;
  bool gone_ = false;  ///< none of its processes is left
  bool dropped_ = false;
  std::optional<Moment> give_up_at_;  ///< what of its output nobody takes by then is dropped
  bool over_ = false;
  std::optional<Outcome> outcome_;
  std::vector<wire::KeeperToPeer> news_;
};

}  // namespace gpl::attempt
