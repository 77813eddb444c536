#include "gpl/client/peer_run.h"

#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <csignal>
#include <map>
#include <optional>
#include <utility>

#include "client/run/failed_prerequisites.h"
#include "client/run/input_feed.h"
#include "gpl/client/build_watch.h"
#include "gpl/client/call_output.h"
#include "gpl/client/current_queue.h"
#include "gpl/client/failed_save.h"
#include "gpl/client/grid_status.h"
#include "gpl/client/job_choice.h"
#include "gpl/client/job_output.h"
#include "gpl/client/job_words.h"
#include "gpl/client/local_terminal.h"
#include "gpl/client/progress_line.h"
#include "gpl/core/attempt.h"
#include "gpl/core/gpu_idle.h"
#include "gpl/core/one_of.h"
#include "gpl/core/text.h"
#include "gpl/posix/clock.h"
#include "gpl/posix/error.h"
#include "gpl/posix/file.h"
#include "gpl/posix/signal_numbers.h"
#include "gpl/posix/signals.h"

namespace gpl::client {
namespace {

constexpr int most_connections = 5;

void say_outcome(Session& session, const RunReport& report, const JobSpec& spec,
                 const Voice& voice) {
  const std::string job = name_of_job(report.job);
  std::visit(
      Overloaded{[](const Exited&) {}, [](const Signalled&) {},
                 [&](const TimedOut& ended) {
                   if (!ended.is_time_limit())
                     return voice.say(job + " was stopped: " + format_timeout(ended));
                   voice.say("the time limit" +
                             (spec.time_limit ? " of " + format_duration(*spec.time_limit)
                                              : std::string()) +
                             " was reached");
                 },
                 [&](const Cancelled&) {
                   if (!report.interrupted)
                     voice.say(job + " was cancelled" + format_canceller(session, report.job));
                 },
                 [&](const FailedToStart& failed) { voice.complain(failed.message); },
                 [&](const Lost& lost) { voice.complain(job + " was lost: " + lost.why); }},
      *report.outcome);
}

/// Reports where an array kept failing, and its failed tasks with the commands that show their logs
/// and rerun them.
void say_failed_tasks(Session& session, const RunReport& report, const Attachment& attachment,
                      const Voice& voice) {
  if (report.interrupted || (!attachment.is_retried && *report.outcome == Outcome{Exited{0}}))
    return;
  Result<wire::JobList> list =
      session.ask_for<wire::JobList>(wire::ListJobs{ask_about(report.job).queries, true});
  if (!list.ok() || list.value().jobs.empty()) return;
  const wire::JobSummary& job = list.value().jobs.front();
  if (const std::string places = format_failing_places(job); !places.empty()) voice.say(places);
  if (const JobAction* cancel = find_action(job.oversight->get(), "cancel"))
    voice.say(name_of_job(job.id) + " was " + format_action(*cancel));
  if (job.failed_tasks.empty()) return;
  constexpr std::size_t most_named = 5;
  const std::string number = job_argument(job.id) + ".";
  std::string tasks;
  std::string again;
  for (std::size_t i = 0; i < std::min(job.failed_tasks.size(), most_named); ++i) {
    const TaskRange& range = job.failed_tasks[i];
    std::string words = std::to_string(range.first.value);
    if (range.count() > 1) words += "-" + std::to_string(range.last.value);
    tasks.append(i == 0 ? "" : ", ").append(words);
    again.append(" ").append(number).append(words);
  }
  const bool are_more = job.failed_tasks.size() > most_named;
  if (are_more) again = " \"$(gpl status -q --failed " + job_argument(job.id) + ")\"";
  // On their own, these tasks would run although the tasks that they follow have failed.
  std::string earlier;
  for (const JobId id : failed_prerequisites(session, job)) earlier += job_argument(id) + " ";
  if (!earlier.empty()) again = " --failed " + earlier + job_argument(job.id);
  const std::string rest = job.status.reason != JobReason::max_failures || job.cancelled == 0
                               ? ""
                               : ", " + std::to_string(job.cancelled) + " " + job.why;
  if (const auto* failed = std::get_if<FailedToStart>(&*report.outcome))
    voice.complain(failed->message);
  voice.say(std::to_string(job.failed) + " of " + std::to_string(job.tasks) + " tasks failed" +
            rest + " (" + tasks + (are_more ? ", ..." : "") + "). See 'gpl logs " + number +
            std::to_string(report.failed_task.value_or(job.failed_tasks.front().first).value) +
            "'. To retry them: gpl rerun" + again);
}

void check_last_save(Session& session, const RunReport& report, const Voice& voice) {
  const auto list =
      session.ask_for<wire::JobList>(wire::ListJobs{ask_about(report.job).queries, true});
  if (!list.ok())
    voice.complain("warning: cannot check whether the last checkpoint was saved: " +
                   list.error().message);
  else if (!list.value().jobs.empty())
    warn_of_failed_save(list.value().jobs.front(), voice);
}

/// A job that a withheld file has stopped will start again, and must not find its own partial work.
/// The other tasks of an array have finished, so --out still applies to them.
Attachment without_downloads(Attachment attachment) {
  attachment.downloads_changes = false;
  if (!attachment.array || attachment.array->tasks.count() == 1) attachment.spec.outputs.clear();
  return attachment;
}

RunReport settle(Session& session, RunReport report, const Attachment& attachment,
                 const std::vector<std::string>* staged, const Voice& voice) {
  if (!report.outcome) return report;
  if (attachment.has_checkpoint) check_last_save(session, report, voice);
  if (attachment.targets.grid && report.exit_status != 0 && !report.interrupted)
    report_failed_values(session, report.job, voice);
  if (attachment.array && attachment.array->tasks.count() > 1)
    say_failed_tasks(session, report, attachment, voice);
  else
    say_outcome(session, report, attachment.spec, voice);
  if (const std::string advice = loss_advice(attachment.on_loss);
      std::holds_alternative<Lost>(*report.outcome) && !advice.empty())
    voice.say(advice);
  // Nobody who left in the middle waits for files.
  if (report.interrupted && report.exit_status == 128 + SIGPIPE && !attachment.ends_with_client)
    return report;
  const auto* exited = std::get_if<Exited>(&*report.outcome);
  report.results = settle_files(
      session, report,
      exited != nullptr && !exited->withheld->empty() ? without_downloads(attachment) : attachment,
      staged, voice);
  if (report.results.complete || report.exit_status != 0) return report;
  report.interrupted = report.results.caught_signal != 0;
  report.exit_status = report.interrupted ? 128 + report.results.caught_signal : 125;
  return report;
}

constexpr TaskId attended_task{0};
constexpr Duration last_patience = seconds(15);  // for the end of what was cancelled
constexpr Duration again_after = milliseconds(50);
constexpr int most_signal_tries = 20;
constexpr Duration look_every = seconds(5);
constexpr Duration show_every = milliseconds(500);
constexpr Duration heard_within = seconds(3);  // that the job is to end

/// Stays with one job of a peer, from its submit or from now on, until it has ended and all its
/// output is handed on, or until there is a reason to leave.
class Attendance {
 public:
  Attendance(Session& session, const Attachment& attachment, const Voice& voice);
  Attendance(const Attendance&) = delete;
  Attendance& operator=(const Attendance&) = delete;

  /// `submit`, or an attached Follow of `job`.
  Status stay(wire::Question first, std::optional<JobId> job);
  /// Whether there is a job: else `stay` failed before.
  bool submitted() const { return job_.has_value(); }
  /// For the silent tasks of an array that has ended, if all have run.
  void add_empty_files();
  /// Without results. Requires that `stay` succeeded.
  RunReport report() const;

 private:
  void told(wire::Answer&& answer);
  void show_answers(const wire::Output& output);
  void begun(JobId job);
  wire::Question anew();
  void look();
  void listed(const wire::JobSummary& job);
  void feed_input();
  void await_hearing();
  void take_leave();
  bool has_ended_all_the_same();
  void on_signal(int number);
  void interrupt(int number);
  void show_progress(const wire::JobSummary& job);
  void on_state(const wire::Answer& answer, int number);
  void pass_on(int number);
  void cancel();
  void output_failed(wire::OutputStream stream, int error);
  void file_failed(const std::string& path, int error);
  bool done() const;
  int exit_status() const;

  Session& session_;
  const Attachment& attachment_;
  const Voice& voice_;
  JobOutput output_;
  CallDecoder calls_;
  wire::Question first_;
  std::optional<JobId> job_;
  std::optional<wire::TaskEnded> task_;
  std::optional<wire::JobEnded> ended_;
  std::optional<Error> refused_;
  std::optional<int> exit_instead_;
  std::optional<int> cancel_on_submit_;  ///< a signal that came before there was a job
  Asked question_;
  std::map<int, Asked> passed_on_;  ///< by signal: of two that wait one is enough
  Asked cancelling_;
  posix::Timer signal_again_;
  Asked state_question_;
  Asked look_question_;
  std::optional<bool> is_queue_current_ = true;  ///< absent while `queue_check_` is open
  Asked queue_check_;
  bool has_reported_no_leader_ = false;
  posix::Timer look_;
  ProgressLine progress_;
  std::optional<TransferWatch> transfers_;
  std::optional<NotTaken> not_taken_;
  bool said_lost_ = false;
  bool has_output_ = false;
  bool has_lost_output_ = false;     ///< stdout or stderr could not be written
  bool lacks_a_file_ = false;        ///< of the folder for output
  int looks_after_end_ = 0;          ///< while its end is not told here
  std::optional<QueueWatch> queue_;  ///< until it has written something
  std::optional<BuildWatch> build_;  ///< likewise
  bool is_unheard_ = false;          ///< it is to end, and the cluster has not said that it knows
  posix::Timer unheard_;
  bool lets_go_ = false;  ///< this process leaves once there is a job, which goes on
  int interrupts_ = 0;
  int signal_tries_ = 0;
  bool leave_ = false;
  bool leave_when_cancelled_ = false;
  std::unique_ptr<LocalTerminal> terminal_;
  std::optional<InputFeed> input_;
  posix::Timer patience_;
};

Attendance::Attendance(Session& session, const Attachment& attachment, const Voice& voice)
    : session_(session),
      attachment_(attachment),
      voice_(voice),
      output_(session.loop(), attachment.targets,
              attachment.spec.calls ? std::optional(wire::OutputStream::err) : std::nullopt,
              {[this](std::uint64_t bytes) {
                 session_.say(question_.number(), wire::Taken{question_.number(), bytes});
               },
               [this](wire::OutputStream stream, int error) { output_failed(stream, error); },
               [this](std::uint64_t bytes) { voice_.complain(skipped_words(bytes)); },
               [this](const std::string& path, int error) { file_failed(path, error); }}) {
  if (attachment.hide_repetitions) output_.pass_over_repetitions();
}

Status Attendance::stay(wire::Question first, std::optional<JobId> job) {
  Result<posix::Signals> signals =
      posix::Signals::create(session_.loop(), {SIGINT, SIGTERM, SIGHUP, SIGQUIT, SIGUSR1, SIGUSR2},
                             [this](int number) { on_signal(number); });
  if (!signals.ok()) return std::move(signals).error();
  if (attachment_.spec.terminal && attachment_.spec.pass_stdin) {
    Result<std::unique_ptr<LocalTerminal>> terminal = LocalTerminal::open(session_.loop());
    if (!terminal.ok()) return terminal.error();
    terminal_ = std::move(terminal).value();
  }
  first_ = first;
  const auto* submit = std::get_if<wire::SubmitJob>(&first);
  transfers_.emplace(
      session_, submit != nullptr ? submit->job.requirement.data : std::vector<DataSet>(), voice_);
  look_ = session_.loop().after(look_every, [this] { look(); });
  if (job)
    begun(*job);
  else
    not_taken_.emplace(session_, &*transfers_, voice_);
  question_ = session_.ask(
      std::move(first), [this](wire::Answer&& answer) { told(std::move(answer)); },
      [this] { return anew(); });
  Status waited = session_.run_until([this] { return done(); });
  look_.cancel();
  question_.forget();
  look_question_.forget();
  queue_check_.forget();
  not_taken_.reset();
  input_.reset();
  transfers_.reset();
  progress_.clear();
  queue_.reset();
  build_.reset();
  take_leave();
  if (leave_) return success();
  if (!waited.ok()) return waited;
  return refused_ && !has_ended_all_the_same() ? Status(*refused_) : success();
}

/// An array, some of whose output is out of reach: how it went is told, and the other files come.
bool Attendance::has_ended_all_the_same() {
  if (!job_ || !attachment_.array) return false;
  const auto list = session_.ask_for<wire::JobList>(ask_about(*job_));
  if (!list.ok() || list.value().jobs.empty() || !list.value().jobs.front().outcome) return false;
  voice_.complain(refused_->message);
  ended_.emplace().outcome = *list.value().jobs.front().outcome;
  return true;
}

void Attendance::take_leave() {
  if (terminal_ && !(ended_ && std::holds_alternative<Exited>(ended_->outcome)))
    terminal_->reset_screen();
  terminal_.reset();
  if (ended_ || refused_) return;
  if (is_unheard_) {
    question_.give_up();
    if (job_) return session_.insist(wire::CancelJob{*job_, std::nullopt});
    return session_.insist(wire::WithdrawJob{std::get<wire::SubmitJob>(first_).request});
  }
  if (lets_go_ && job_) voice_.say(goes_on_words(*job_));
}

void Attendance::feed_input() {
  if (terminal_) {
    input_.emplace(session_, terminal_->input(), *job_, nullptr,
                   [this] { terminal_->hand_over(); });
    return;
  }
  const auto on_loss = [this](const std::string& reason) {
    voice_.complain(reason + ". Cancelling the job");
    exit_instead_ = 125;
    cancel();
  };
  input_.emplace(session_, STDIN_FILENO, *job_, on_loss, nullptr, *attachment_.spec.offers_stdin);
}

void Attendance::await_hearing() {
  if (std::exchange(is_unheard_, true)) return;
  unheard_ = session_.loop().after(heard_within, [this] {
    if (!is_unheard_ || ended_) return;
    exit_instead_ = exit_instead_.value_or(128 + (interrupts_ > 0 ? SIGINT : SIGTERM));
    leave_ = true;
  });
}

/// A wait that may be long is told of once: nobody takes the job, or what runs it is out of reach.
void Attendance::look() {
  if (ended_ || done()) return;
  look_ = session_.loop().after(look_every, [this] { look(); });
  if (!session_.connected()) return;
  if (!job_) return;
  if (is_queue_current_.has_value()) {
    const bool is_leaderless = !*std::exchange(is_queue_current_, std::nullopt);
    if (!std::exchange(has_reported_no_leader_, is_leaderless) && is_leaderless)
      voice_.say("no leader is reachable. " + name_of_job(*job_) +
                 " is not affected, but only a leader can record its end. See 'gpl status'");
    queue_check_ = check_queue(session_, is_queue_current_);
  }
  look_question_ = session_.ask(ask_about(*job_), [this](wire::Answer&& answer) {
    const auto* list = std::get_if<wire::JobList>(&answer);
    if (list != nullptr && !list->jobs.empty() && !ended_) listed(list->jobs.front());
  });
}

void Attendance::listed(const wire::JobSummary& job) {
  const std::string name = name_of_job(job.id);
  const JobStatus status = job.status;
  if (status.state == JobState::running) transfers_->stop();
  if (attachment_.shows_progress && !is_waiting(job)) return show_progress(job);
  // One look may come between the end and its telling.
  if (status.state == JobState::ended && ++looks_after_end_ == 2)
    voice_.say(
        name +
        " has ended, but the rest of its output is on an unreachable peer. Waiting for that peer");
  const bool is_lost = status.reason == JobReason::lost_contact;
  if (is_lost && !said_lost_)
    voice_.say(job.why + ". Waiting, because " + name + " may still be running there");
  said_lost_ = is_lost;
}

void Attendance::show_progress(const wire::JobSummary& job) {
  progress_.show(progress_words(job, posix::wall_clock()));
  look_ = session_.loop().after(show_every, [this] { look(); });
}

wire::Question Attendance::anew() {
  if (!job_) return first_;
  if (!attachment_.takes_output()) return wire::WaitFor{{*job_}, std::nullopt};
  wire::Follow follow;
  follow.job = *job_;
  follow.from = output_.begin_anew();
  follow.attached = true;
  return follow;
}

void Attendance::begun(JobId job) {
  if (job_) return;
  not_taken_.reset();
  job_ = job;
  session_.set_job(job);
  if (attachment_.on_submitted) attachment_.on_submitted(job);
  if (const auto* submit = std::get_if<wire::SubmitJob>(&first_);
      submit == nullptr || *submit->job.requirement.locked)
    build_.emplace(session_, job, voice_);
  if (!voice_.is_quiet()) queue_.emplace(session_, job, attachment_.on_terminal, voice_);
  if (!attachment_.takes_output())
    question_ = session_.ask(
        anew(), [this](wire::Answer&& answer) { told(std::move(answer)); },
        [this] { return anew(); });
  if (attachment_.shows_progress) look_ = session_.loop().after(show_every, [this] { look(); });
  if (takes_stdin(attachment_.spec)) feed_input();
  if (lets_go_) leave_ = true;
  if (cancel_on_submit_) {
    exit_instead_ = 128 + *cancel_on_submit_;
    cancel();
  }
}

void Attendance::told(wire::Answer&& answer) {
  if (const auto* submitted = std::get_if<wire::Submitted>(&answer)) {
    begun(submitted->job);
  } else if (auto* output = std::get_if<wire::Output>(&answer)) {
    transfers_->stop();
    queue_.reset();
    build_.reset();
    looks_after_end_ = 0;  // it is only much
    has_output_ = true;
    if (terminal_) terminal_->hand_over();
    if (attachment_.spec.calls) show_answers(*output);
    output_.take(std::move(*output));
  } else if (auto* task = std::get_if<wire::TaskEnded>(&answer)) {
    task_ = std::move(*task);
  } else if (auto* ended = std::get_if<wire::JobEnded>(&answer)) {
    ended_ = std::move(*ended);
    output_.finish();
    if (!ended_->warning->empty()) voice_.complain("warning: " + printable(*ended_->warning));
    // What it wrote is all here: a connection that is lost from now on does not matter.
    question_.forget();
  } else if (const auto* refused = std::get_if<wire::Refused>(&answer)) {
    refused_ = refusal(*refused);
    output_.finish();
  }
}

void Attendance::show_answers(const wire::Output& output) {
  const bool had_gap = calls_.has_gap();
  std::string text;
  for (const CallAnswer& answer : calls_.take(output))
    text += (attachment_.array ? "[" + std::to_string(output.at.task.value) + "] " : "") +
            format_answer(answer);
  if (calls_.has_gap() && !had_gap)
    voice_.complain("some results were omitted from the job's output");
  if (!has_lost_output_ && !posix::write_all(attachment_.targets.out, text).ok())
    output_failed(wire::OutputStream::out, errno);
}

bool Attendance::done() const { return leave_ || ((refused_ || ended_) && output_.drained()); }

void Attendance::on_signal(int number) {
  if (attachment_.ends_with_client && number == SIGQUIT)
    return voice_.complain(
        "cannot detach from this job, which ends with 'gpl run'. For one that you can leave, use "
        "'gpl submit' and 'gpl attach'");
  if (attachment_.ends_with_client && number == SIGHUP) {
    if (ended_) return;
    exit_instead_ = 128 + SIGHUP;
    cancel_on_submit_ = SIGHUP;
    return job_ ? cancel() : await_hearing();
  }
  if (number == SIGHUP) {
    exit_instead_ = 128 + SIGHUP;
    leave_ = true;
    return;
  }
  const bool would_end = number == SIGINT || number == SIGTERM;
  if (number == SIGQUIT || (attachment_.only_looks && would_end)) {
    exit_instead_ = 128 + number;
    lets_go_ = true;
    leave_ = job_.has_value();
    if (!job_)
      voice_.say("detaching as soon as the cluster accepts the job. Press Ctrl-C to withdraw it");
    return;
  }
  if (number == SIGINT && ++interrupts_ > 1) {
    exit_instead_ = 128 + SIGINT;
    if (interrupts_ > 2 || !job_ || ended_) {
      leave_ = true;
      return;
    }
    patience_ = session_.loop().after(last_patience, [this] { leave_ = true; });
    cancel();
    return pass_on(SIGKILL);
  }
  if (ended_) return;
  if (!would_end) return pass_on(number);
  lets_go_ = false;
  await_hearing();
  interrupt(number);
}

/// To the job if it runs. One that waits has nothing to send it to: it is cancelled.
void Attendance::interrupt(int number) {
  if (!job_) {
    cancel_on_submit_ = number;
    return;
  }
  if (attachment_.array || attachment_.targets.of_gang || attachment_.is_retried ||
      attachment_.cancels_on_interrupt) {
    exit_instead_ = 128 + number;
    return cancel();
  }
  state_question_ = session_.ask(
      ask_about(*job_), [this, number](wire::Answer&& answer) { on_state(answer, number); });
}

void Attendance::on_state(const wire::Answer& answer, int number) {
  const auto* list = std::get_if<wire::JobList>(&answer);
  // One that is starting for long waits for its files.
  const bool is_slow =
      list != nullptr && !list->jobs.empty() &&
      list->jobs.front().status.state == JobState::starting &&
      (++signal_tries_ > most_signal_tries || (attachment_.ends_with_client && !has_output_));
  if (!is_slow && (list == nullptr || list->jobs.empty() || !is_waiting(list->jobs.front()))) {
    return pass_on(number);
  }
  exit_instead_ = 128 + number;
  cancel();
}

void Attendance::pass_on(int number) {
  if (!job_) return;
  passed_on_[number] =
      session_.ask(wire::SignalTask{*job_, attended_task, posix::to_cluster_signal(number)},
                   [this, number](wire::Answer&& answer) {
                     const bool ends = number == SIGINT || number == SIGTERM;
                     if (ends && std::holds_alternative<wire::Done>(answer)) is_unheard_ = false;
                     // It is just starting, or its keeper is: in a moment there is somebody to
                     // take it.
                     if (std::holds_alternative<wire::Refused>(answer) && !ended_)
                       signal_again_ = session_.loop().after(again_after, [this, number, ends] {
                         if (!ended_) ends ? interrupt(number) : pass_on(number);
                       });
                   });
}

void Attendance::cancel() {
  await_hearing();
  cancelling_ =
      session_.ask(wire::CancelJob{*job_, std::nullopt, interrupts_ > 1}, [this](wire::Answer&&) {
        is_unheard_ = false;
        if (leave_when_cancelled_) leave_ = true;
      });
}

void Attendance::output_failed(wire::OutputStream stream, int error) {
  if (exit_instead_ && leave_when_cancelled_) return;
  if (error != EPIPE && error != EBADF) {
    has_lost_output_ = true;
    return voice_.complain(words_on_failure(stream, error) +
                           ". The job keeps running. Read its output with 'gpl logs " +
                           job_argument(job_.value_or(JobId{})) + "'");
  }
  exit_instead_ = 128 + SIGPIPE;
  if (attachment_.only_looks) leave_ = true;
  if (ended_ || !job_ || leave_) return;
  leave_when_cancelled_ = !attachment_.ends_with_client;
  cancel();
}

void Attendance::file_failed(const std::string& path, int error) {
  if (std::exchange(lacks_a_file_, true)) return;
  progress_.clear();
  voice_.complain("cannot write " + path + ": " + posix::errno_text(error) +
                  ". Read the output with 'gpl logs " + job_argument(job_.value_or(JobId{})) + "'");
}

void Attendance::add_empty_files() {
  if (!ended_ || refused_ || !attachment_.array || attachment_.targets.task_folder.empty()) return;
  if (std::holds_alternative<FailedToStart>(ended_->outcome)) return;
  if (ended_->failed_task) {
    const auto list = session_.ask_for<wire::JobList>(ask_about(*job_));
    if (!list.ok() || list.value().jobs.empty() || list.value().jobs.front().cancelled > 0) return;
  }
  for (const TaskRange& tasks : tasks_among(*attachment_.array, attachment_.array->tasks))
    output_.add_empty_files(tasks);
}

RunReport Attendance::report() const {
  RunReport report;
  report.job = job_.value_or(JobId{});
  if (task_) {
    report.attempt = task_->attempt;
    report.peer = task_->peer;
    report.made_nothing = task_->made_nothing;
  }
  if (ended_) report.outcome = ended_->outcome;
  if (ended_) report.failed_task = ended_->failed_task;
  report.exit_status = exit_status();
  report.interrupted = exit_instead_.has_value();
  report.lacks_output = refused_.has_value();
  return report;
}

int Attendance::exit_status() const {
  if (exit_instead_) return *exit_instead_;
  const int status = ended_ ? gpl::exit_status(ended_->outcome) : 125;
  const bool has_gap = output_.has_gap() || calls_.has_gap();
  return status == 0 && (refused_ || lacks_a_file_ || has_lost_output_ || has_gap) ? 125 : status;
}

}  // namespace

std::string format_canceller(Session& session, JobId job) {
  const auto list = session.ask_for<wire::JobList>(ask_about(job));
  if (!list.ok()) return " (cannot look up by whom: " + list.error().message + ")";
  if (list.value().jobs.empty()) return "";
  return format_author(list.value().jobs.front().oversight->get(), "cancel");
}

Result<RunReport> run_on_peer(Session& session, Submission& submission,
                              const Attachment& attachment, const Voice& voice) {
  for (int tries = 1;; ++tries) {
    if (Status brought = submission.bring_tree(session, voice); !brought.ok()) {
      return std::move(brought).error();
    }
    const std::uint32_t connection = session.connection();
    Attendance attendance(session, attachment, voice);
    Status stayed = attendance.stay(submission.question(attachment.takes_output()), std::nullopt);
    if (stayed.ok()) {
      attendance.add_empty_files();
      return settle(session, attendance.report(), attachment, &submission.staged(), voice);
    }
    // The tree was safe on that connection alone, and another one has refused the job.
    const bool again = !attendance.submitted() && session.connection() != connection;
    if (!again || tries == most_connections) return std::move(stayed).error();
  }
}

Result<RunReport> attach_to(Session& session, JobId job, const Attachment& attachment,
                            const Voice& voice) {
  wire::Follow follow;
  follow.job = job;
  follow.attached = true;
  Attendance attendance(session, attachment, voice);
  Status stayed = attendance.stay(follow, job);
  if (!stayed.ok()) return std::move(stayed).error();
  attendance.add_empty_files();
  return settle(session, attendance.report(), attachment, nullptr, voice);
}

}  // namespace gpl::client
