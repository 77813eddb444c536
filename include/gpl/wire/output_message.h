#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "gpl/core/added.h"
#include "gpl/core/attempt.h"
#include "gpl/core/id.h"
#include "gpl/core/time.h"
#include "gpl/wire/keeper_message.h"

/// The input, output and end of a job's processes.
namespace gpl::wire {

/// How much of a task's stream the client has already.
struct Position {
  TaskId task;
  AttemptId attempt;
  OutputStream stream = OutputStream::out;
  std::uint64_t offset = 0;
};
/// The output of a job from these positions on (from the start where none is given), then what it
/// writes, until it has ended. Answered with Output, at last with TaskEnded (unless it is an array)
/// and JobEnded; another peer with Done once this one is drained, and has told all of an array.
struct Follow {
  JobId job;
  std::optional<TaskRange> tasks;  ///< of an array: only of these
  std::vector<Position> from;
  bool live = true;  ///< else: what there is now, then Done
  /// Nothing that the job writes may be dropped, and status tells when this client is gone.
  bool attached = false;
  std::optional<std::uint64_t> last_bytes = {};  ///< of what each stream has by now: no more
  // Between peers:
  Added<bool> confirms = {};   ///< requests Output::ends_attempt
  Added<PeerId> ran_on = {};   ///< selects the attempts of this worker, originals or copies
  Added<bool> is_caller = {};  ///< the job is a call that ends with this client
};
/// The client has handed on so many bytes of what was sent to it for this question: more may be
/// sent. At most `follow_window_bytes` are on their way.
struct Taken {
  std::uint32_t question = 0;
  std::uint64_t bytes = 0;
};
inline constexpr std::uint64_t follow_window_bytes = std::uint64_t{4} * 1024 * 1024;

/// Tells JobEnded of each, as they end, then Done.
struct WaitFor {
  std::vector<JobId> jobs;
  std::optional<TaskRange> tasks = {};  ///< of a single job: only these
};
/// For a job with pass_stdin, in order from offset 0. Answered with InputTaken. What is at an
/// offset that was taken before is passed over.
struct SendInput {
  JobId job;
  std::uint64_t offset = 0;
  std::string data;
  bool end = false;
};
/// A command inside a running attempt: its environment, folder and devices. Answered with Output
/// (of attempt 0) and ExecEnded; Taken and SignalExec go with the question's number.
struct ExecInTask {
  JobId job;
  std::optional<TaskId> task;
  std::vector<std::string> command;
  /// From its first InputTaken on it takes SendInput, of job 0, under the question's number.
  std::optional<ExecReading> reading = {};
};
/// Signal 0: the asker has lost interest; of a command it is ended, and what follows output is told
/// no more.
struct SignalExec {
  std::uint32_t question = 0;
  std::int32_t signal = 0;
};

/// What follows is asked by peers of each other, on behalf of their clients; each answers for what
/// is with itself alone.
///
/// The output of one attempt that ran, or runs, there, from these offsets on. Answered with Output
/// and at last AttemptOver, or Refused when its folder is not there.
struct FollowAttempt {
  Fence attempt;
  JobId job;
  TaskId task;
  std::uint64_t out_bytes = 0;
  std::uint64_t err_bytes = 0;
  bool attached = false;  ///< as in Follow
  /// The sender passes the output on to an attached client, so it counts as delivered.
  Added<bool> delivers = {};
  /// If the output is a record, AttemptOver has it, and Output may be left out.
  Added<bool> takes_record = {};
  /// If set, the only response is AttemptOver, with the records that these ended attempts have.
  Added<std::vector<Fence>> batch = {};
  static constexpr std::size_t max_batch = 128;
};
struct InputTaken {
  std::uint64_t offset = 0;  ///< all before it has been handed to the job
};
struct Output {
  Position at;  ///< of the first byte of `data`
  std::string data;
  std::uint64_t skipped_bytes = 0;  ///< before it: neither head nor tail of what nobody followed
  Instant written_at = {};          ///< by its worker's clock; 0: not known
  /// The attempt has ended and all its output has been sent. This message carries no data.
  Added<bool> ends_attempt = {};
};
struct TaskEnded {
  JobId job;
  TaskId task;
  AttemptId attempt;
  Outcome outcome;
  std::string peer;           ///< where it ran
  bool made_nothing = false;  ///< in any try: there is no need to ask for results
};
struct JobEnded {
  JobId job;
  std::optional<TaskId> failed_task;  ///< of lowest number
  Outcome outcome;                    ///< its, or that of the last one
  Added<std::string> warning = {};    ///< about the job as a whole
};
struct ExecEnded {
  Outcome outcome;
};

/// The whole output of an ended attempt that wrote little.
struct AttemptRecord {
  EndedAttempt ended;
  std::string packed;         ///< an attempt::OutputRecord
  bool made_nothing = false;  ///< it is known to have left no files
};

/// The attempt is over, and all of its output that is kept has been told. Without an outcome: it is
/// not known here.
struct AttemptOver {
  std::optional<Outcome> outcome;
  std::optional<Instant> started_at;
  Added<std::vector<AttemptRecord>> records = {};  ///< see FollowAttempt
};

}  // namespace gpl::wire
