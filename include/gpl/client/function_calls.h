#pragma once

#include <algorithm>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "gpl/client/build_watch.h"
#include "gpl/client/call_values.h"
#include "gpl/client/submission.h"
#include "gpl/client/value_spool.h"

namespace gpl::client {

class DeadlockWatch;

/// Calls of one Python function, as the runner takes them (gpl-protocol(7), FUNCTIONS).
struct CallList {
  std::string header;  ///< a JSON object, to which "count" and "batch" are added
  std::string function;
  std::vector<std::string> arguments;   ///< of each call; at least one
  std::string folder = {};              ///< with files that `arguments` name; it may be written to
  std::size_t batch = 0;                ///< calls a task; 0: as is best
  std::vector<std::string> files = {};  ///< further such files, by their absolute paths
  std::vector<JobId> values = {};       ///< jobs whose stored return values are arguments
  CallFormat format = CallFormat::plain;
  std::uint32_t restarts = 0;  ///< of an actor
  /// The job keeps its one answer and needs nothing from this process, which only submits it.
  bool is_detached = false;
  /// For each of `values`, the job that has it now. Empty if none was computed again.
  std::vector<JobId> sources = {};
  /// Whether a failed download of output files replaces the job's last value with an error. It is
  /// for callers that do not see the exit status.
  bool fails_without_files = false;
  /// The directory for large return values: see ValueSpool.
  std::string segments = {};
  bool is_in_burst = false;  ///< see wire::SubmitJob
  bool is_alone = false;     ///< see Requirement::is_lone_call
};

/// Explains why a task with this outcome has left a call without an answer.
std::string format_unanswered(const Outcome& outcome);

/// Makes a job of calls, an array where they are several, and tells what became of each, once.
/// Calls that a task did not come to, since another had ended its interpreter, are a further job.
class FunctionCalls {
 public:
  enum class Answer { value = 0, raised = 1, lost = 2 };
  struct Told {
    /// `data`: the runner's; of one that is lost, why.
    std::function<void(std::size_t call, Answer, std::string_view data)> answer;
    std::function<void(std::string_view)> printed;
    std::function<void(JobId)> taken = {};  ///< the log has it
    std::function<void()> due = {};         ///< `is_due` has become true
    std::function<bool()> of_waiting = {};  ///< whether it is said what the job waits for
    /// Returns a line to print after that, or "". If it has one, the wait is reported early.
    std::function<std::string()> waiting_advice = {};
    /// With CallFormat::streamed: the runner waits for a connection to its socket.
    std::function<void()> awaits_connection = {};
    /// Tasks may have failed to start because a stored argument is lost. They wait for `resume`.
    std::function<void()> lacks_values = {};
    /// The job is being cancelled to end a deadlock of nested calls.
    std::function<void(const std::string& reason)> deadlocked = {};
  };
  /// The voice outlives it.
  FunctionCalls(SubmissionRequest request, CallList calls, Told told, const Voice& voice);
  ~FunctionCalls();

  /// Requires a request of PreparedCalls. Returns once the arguments are with the peer; answers are
  /// told from the loop. `session` and `values` outlive it.
  Status submit(Session& session, CallValues& values);
  bool is_answered() const { return !std::ranges::contains(answered_, false); }
  /// Its job has ended: `go_on` is due, from outside of the loop.
  bool is_due() const;
  /// Whether all calls have been told of. After an error the rest are not.
  Result<bool> go_on();
  /// Responds to `lacks_values`. If CallList::sources changes, those tasks are submitted again.
  void resume(std::vector<JobId> sources);
  /// Withdraws a job that is not acknowledged yet.
  void cancel();
  /// Cancels the job, and is due once the cluster has recorded that. Its worker may be unreachable.
  void abandon();
  /// Sets whether the enclosing job, if any, is blocked until these calls make progress. If they
  /// then cannot start because of a deadlock, they fail.
  void set_awaited(bool is_awaited);
  /// Cancels the job. The calls without an answer are lost for this reason.
  void cancel_for_deadlock(const std::string& reason);
  /// Cancels the job, and makes `go_on` return this error.
  void fail(Error error);
  /// For who leaves before a cancel has had its effect; from outside of the loop.
  void withdraw();

  /// That of gpl run for the last job that was lost or whose files did not come back; else 0.
  int exit_status() const { return exit_status_; }

 private:
  struct Stream {
    std::uint64_t offset = 0;
    std::string rest;  ///< of stdout: no whole answer yet
    ValueSpool spool;
  };
  /// What is known about the output files of the job that has ended.
  enum class Files { possible, checking, none };
  /// Details of its stored arguments.
  enum class Sources { unchecked, checking, unchanged, replaced };
  using StreamName = std::tuple<TaskId, AttemptId, wire::OutputStream>;

  Result<JobDescription> plan();
  Status add_arguments(JobDescription& job);
  void upload_again();
  void report_if_due();
  void heard(wire::Answer&& answer);
  wire::Question anew() const;
  void say_what_it_waits_for();
  void check_for_files();
  void take_output(wire::Output output);
  void take_answers(std::string& bytes);
  void lose_task(std::size_t task, const Outcome& outcome);
  void note_failed_download();
  void tell_held();
  bool may_lack_values() const;
  Result<wire::JobEnded> outcome_of(TaskId task);

  SubmissionRequest request_;
  CallList calls_;
  Told told_;
  const Voice& voice_;
  Instant taken_at_;
  std::optional<attempt::TempFolder> temp_;
  std::vector<bool> answered_;     ///< by call
  std::vector<std::size_t> open_;  ///< the calls of the present job
  std::size_t batch_ = 1;
  std::map<std::size_t, std::pair<Answer, std::string>> held_;  ///< until the job's end
  int exit_status_ = 0;

  Session* session_ = nullptr;
  CallValues* values_ = nullptr;
  wire::SubmitJob first_;
  std::optional<JobId> job_;
  std::string peer_;
  std::map<StreamName, Stream> streams_;
  std::optional<Outcome> ended_;
  std::optional<Error> refused_;
  bool cancelled_ = false;
  bool is_abandoned_ = false;
  Files files_ = Files::possible;
  Sources sources_ = Sources::unchecked;
  Asked question_;
  Asked cancelling_;
  Asked looking_;
  posix::Timer look_;
  std::optional<BuildWatch> build_;
  bool is_awaited_ = false;
  std::unique_ptr<DeadlockWatch> deadlock_watch_;
  std::string deadlock_;
};

}  // namespace gpl::client
