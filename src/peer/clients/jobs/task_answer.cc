// What goes into tasks that run: signals, input, and commands beside theirs.
#include <algorithm>
#include <array>
#include <utility>

#include "gpl/core/text.h"
#include "peer/clients/answers.h"

namespace gpl::peer {
namespace {

/// Of one client, beyond what the job has taken: the keeper holds it.
constexpr std::uint64_t most_input_bytes = std::uint64_t{4} * 1024 * 1024;

const LocalAttempt* running_attempt(const LocalAttempts& attempts, JobId job, TaskId task) {
  const LocalAttempt* running = nullptr;
  for (const LocalAttempt* at = attempts.next_of(job, task, Fence{}); at != nullptr;
       at = attempts.next_of(job, task, at->fence))
    if (at->running && at->ran_on == PeerId{}) running = at;
  return running;
}

/// The attempt that the question is about, here; or the question is refused.
std::optional<Fence> attempt_for(const TaskContext& context, ClientSession& session,
                                 const OpenQuestion& question, JobId job,
                                 std::optional<TaskId> task) {
  if (!context.keeper.connected()) {
    session.refuse(
        question,
        Error{Code::busy,
              "the worker's job supervisor (keeper) is still starting. Try again in a moment"});
    return std::nullopt;
  }
  const LocalAttempt* attempt = running_attempt(context.attempts, job, task.value_or(TaskId{}));
  if (attempt != nullptr) return attempt->fence;
  session.refuse(question, Error{Code::busy, name_of_job(job) + " is not running"});
  return std::nullopt;
}

/// What a client gives a job to read, piece by piece.
class InputAnswer : public AnsweringWith<TaskContext> {
 public:
  InputAnswer(ClientSession& session, OpenQuestion question, const TaskContext& context,
              wire::SendInput first)
      : AnsweringWith(session, std::move(question), context), first_(std::move(first)) {}

  void begin() override { give(first_); }
  bool input(wire::SendInput& more) override {
    if (!session().may_change(question(), more.job)) return true;
    if (const auto worker = session().worker_of(more.job, std::nullopt)) {
      session().hand_on(question(), *worker, std::move(more));
    } else {
      give(more);
    }
    return true;
  }

 private:
  void give(wire::SendInput& piece) {
    const std::optional<Fence> fence =
        attempt_for(context(), session(), question(), piece.job, std::nullopt);
    if (!fence) return;
    // Of a client that has come back: what it offers first has been taken up to there.
    const std::uint64_t taken =
        session().input_taken.try_emplace(*fence, piece.offset).first->second;
    if (piece.offset + piece.data.size() > taken + most_input_bytes)
      return refuse(Error{Code::busy, "too much unacknowledged input"});
    context().calls.input({*fence, piece.offset, std::move(piece.data), piece.end},
                          guarded([this, fence = *fence](std::optional<std::uint64_t> offset) {
                            if (!offset) return answer(wire::Again{});
                            std::uint64_t& known = session().input_taken[fence];
                            known = std::max(known, *offset);
                            answer(wire::InputTaken{*offset});
                          }));
  }

  wire::SendInput first_;
};

/// A command beside a task's own, with its output. It ends when nobody wants it any more.
class ExecAnswer : public AnsweringWith<TaskContext> {
 public:
  ExecAnswer(ClientSession& session, OpenQuestion question, const TaskContext& context,
             const Fence& attempt, wire::ExecInTask asked)
      : AnsweringWith(session, std::move(question), context),
        attempt_(attempt),
        asked_(std::move(asked)) {}
  ~ExecAnswer() override { context().calls.drop_exec(number_); }

  void begin() override {
    number_ = context().calls.exec(
        attempt_, std::move(asked_.command),
        {guarded([this](const wire::from_keeper::ExecGrew& grew) { told(grew); }),
         guarded([this](const Outcome& outcome) { answer(wire::ExecEnded{outcome}); }),
         guarded([this](std::uint64_t offset) {
           input_taken_ = offset;
           answer(wire::InputTaken{offset});
         })},
        asked_.reading);
  }
  bool input(wire::SendInput& more) override {
    if (!asked_.reading) return false;
    input_given_ += more.data.size();
    if (input_given_ > input_taken_ + most_input_bytes)
      refuse(Error{Code::busy, "too much unacknowledged input"});
    else
      context().keeper.send(
          wire::to_keeper::Input{attempt_, more.offset, std::move(more.data), more.end, number_});
    return true;
  }
  void taken(std::uint64_t bytes) override { context().calls.exec_taken(number_, bytes); }
  void signal(std::int32_t number) override { context().calls.signal_exec(number_, number); }

 private:
  void told(const wire::from_keeper::ExecGrew& grew) {
    std::uint64_t& offset = bytes_[grew.stream == wire::OutputStream::out ? 0 : 1];
    const wire::Position at{TaskId{}, AttemptId{}, grew.stream, offset};
    offset += grew.data.size();
    answer(wire::Output{at, grew.data, 0});
  }

  Fence attempt_;
  wire::ExecInTask asked_;
  std::uint64_t input_given_ = 0;
  std::uint64_t input_taken_ = 0;
  std::uint64_t number_ = 0;
  std::array<std::uint64_t, 2> bytes_{};
};

}  // namespace

void signal_task(const TaskContext& context, ClientSession& session, const OpenQuestion& question,
                 wire::SignalTask& asked) {
  if (!session.may_change(question, asked.job)) return;
  if (const auto worker = session.worker_of(asked.job, asked.task))
    return session.hand_on(question, *worker, asked);
  const std::optional<Fence> attempt =
      attempt_for(context, session, question, asked.job, asked.task);
  if (!attempt) return;
  context.keeper.send(wire::to_keeper::Signal{*attempt, asked.signal, asked.target});
  session.answer(question, wire::Done{});
}

void send_input(const TaskContext& context, ClientSession& session, const OpenQuestion& question,
                wire::SendInput& asked) {
  if (!session.may_change(question, asked.job)) return;
  if (const auto worker = session.worker_of(asked.job, std::nullopt))
    return session.hand_on(question, *worker, std::move(asked));
  session.work_on<InputAnswer>(question, context, std::move(asked));
}

void exec_in_task(const TaskContext& context, ClientSession& session, const OpenQuestion& question,
                  wire::ExecInTask& asked) {
  if (!session.may_change(question, asked.job)) return;
  if (const auto worker = session.worker_of(asked.job, asked.task))
    return session.hand_on(question, *worker, std::move(asked));
  const std::optional<Fence> attempt =
      attempt_for(context, session, question, asked.job, asked.task);
  if (!attempt) return;
  if (asked.command.empty())
    return session.refuse(question, Error{Code::invalid, "no command given"});
  if (asked.reading && asked.reading->terminal_type.find('\0') != std::string::npos)
    return session.refuse(question, Error{Code::invalid, "TERM contains a null byte"});
  session.work_on<ExecAnswer>(question, context, *attempt, std::move(asked));
}

}  // namespace gpl::peer
