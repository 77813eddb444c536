#include "gpl/client/function_calls.h"

#include <algorithm>
#include <csignal>
#include <cstdlib>
#include <cstring>

#include "gpl/attempt/task_lines.h"
#include "gpl/client/caller_state.h"
#include "gpl/client/deadlock_watch.h"
#include "gpl/client/peer_run.h"
#include "gpl/core/gpu_idle.h"
#include "gpl/core/job_kind.h"
#include "gpl/posix/error.h"
#include "gpl/posix/file.h"
#include "gpl/posix/signal_numbers.h"
#include "gpl/wire/client_message.h"

namespace gpl::client {
namespace {

/// A task costs some milliseconds, and a call some microseconds.
constexpr std::size_t usual_most_tasks = 128;

bool has_ended_by_itself(const Outcome& outcome) {
  return std::holds_alternative<Exited>(outcome) || std::holds_alternative<Signalled>(outcome);
}

}  // namespace

std::string format_unanswered(const Outcome& outcome) {
  return std::visit(
      Overloaded{[](const Exited& exited) {
                   return "the Python interpreter exited with code " + std::to_string(exited.code) +
                          " before it returned a result";
                 },
                 [](const Signalled& by) -> std::string {
                   if (by.signal == SIGKILL)
                     return "the Python interpreter was killed by SIGKILL, possibly because the "
                            "machine ran out of memory. Request the memory that the function needs";
                   return "the Python interpreter was killed by signal " +
                          std::to_string(by.signal) + " (" +
                          ::strsignal(posix::to_local_signal(by.signal)) + ")";
                 },
                 [](const TimedOut& ended) {
                   return ended.is_time_limit() ? "the time limit was reached"
                                                : format_timeout(ended);
                 },
                 [](const Cancelled&) -> std::string { return "the call was cancelled"; },
                 [](const FailedToStart& failed) { return failed.message; },
                 [](const Lost& lost) { return "the call was lost: " + lost.why; }},
      outcome);
}

FunctionCalls::FunctionCalls(SubmissionRequest request, CallList calls, Told told,
                             const Voice& voice)
    : request_(std::move(request)),
      calls_(std::move(calls)),
      told_(std::move(told)),
      voice_(voice),
      taken_at_(request_.selected_at.value_or(posix::wall_clock())),
      answered_(calls_.arguments.size()) {
  if (calls_.sources.size() != calls_.values.size()) calls_.sources = calls_.values;
  // This marks the call as spawned, so that its value gets a second copy.
  if (calls_.is_detached) request_.job.spec.outputs.emplace_back(CallValues::value_path);
}

FunctionCalls::~FunctionCalls() = default;

bool FunctionCalls::is_due() const {
  if (refused_) return true;
  if (calls_.is_detached) return job_ && !cancelled_;
  return ended_ && files_ != Files::checking && (sources_ != Sources::checking || cancelled_);
}

/// The job of the unanswered calls. A time limit, retries and a checkpoint belong to a task, so
/// with any of them each call is its own task.
Result<JobDescription> FunctionCalls::plan() {
  JobDescription job = request_.job;
  job.spec.call_format = calls_.format;
  job.shape = Single{};
  const bool each_alone = job.spec.time_limit || job.retries > 0 || job.checkpoint;
  open_.clear();
  for (std::size_t call = 0; call < answered_.size(); ++call)
    if (!answered_[call]) open_.push_back(call);
  batch_ = each_alone         ? 1
           : calls_.batch > 0 ? calls_.batch
                              : (open_.size() - 1) / usual_most_tasks + 1;
  if (open_.size() > batch_)
    job.shape = Array{{TaskId{0}, TaskId{(open_.size() - 1) / batch_}}, std::nullopt};
  const std::string header = "{\"count\":" + std::to_string(open_.size()) +
                             ",\"batch\":" + std::to_string(batch_) + "," + calls_.header.substr(1);
  std::vector<std::string_view> records = {header, calls_.function};
  for (const std::size_t call : open_) records.push_back(calls_.arguments[call]);
  job.spec.calls = attempt::encode_lines(records);
  if (job.spec.calls->size() > most_inline_calls_bytes) {
    if (calls_.folder.empty()) {
      Result<attempt::TempFolder> made = attempt::TempFolder::make_at(attempt::TempFolder::plan());
      if (!made.ok()) return made.error();
      calls_.folder = temp_.emplace(std::move(made).value()).path();
    }
    const Result<posix::Fd> folder = posix::open_folder(calls_.folder);
    if (!folder.ok()) return folder.error();
    if (Status put = posix::replace_file_at(folder.value().get(), "calls",
                                            std::exchange(*job.spec.calls, {}));
        !put.ok())
      return put.error();
  }
  return job;
}

Status FunctionCalls::add_arguments(JobDescription& job) {
  for (std::size_t i = 0; i < calls_.values.size(); ++i) {
    const JobId producer = calls_.sources[i];
    job.spec.inputs->push_back({producer, CallValues::value_path,
                                ".gpl/values/" + std::to_string(calls_.values[i].value)});
    if (std::ranges::count(job.after, producer, &Dependency::job) == 0)
      job.after.push_back({producer, After::any});
  }
  const bool is_local = calls_.format != CallFormat::plain && !calls_.is_detached &&
                        values_->keep_local(calls_.files, !is_spread(job), job.requirement);
  const bool uploads_files = !is_local && calls_.format != CallFormat::streamed;
  if (calls_.folder.empty() && (!uploads_files || calls_.files.empty())) return success();
  Result<DataSet> set = values_->upload(
      calls_.folder, uploads_files ? calls_.files : std::vector<std::string>(), job.requirement);
  if (!set.ok()) return set.error();
  set.value().name = job.spec.command.front();
  std::vector<DataSet>& sets = job.requirement.data;
  // Data that loses its name is still part of the job's tree.
  if (sets.size() >= most_data_sets) sets.pop_back();
  sets.insert(sets.begin(), std::move(set).value());
  return success();
}

/// Another peer may lack the files. If they have changed since, it refuses the job and says so.
void FunctionCalls::upload_again() {
  SubmissionRequest request = request_;
  request.python_is_settled = false;
  std::erase_if(request.data, [](const DataWish& wish) { return !wish.job.empty(); });
  const Voice quiet{true};
  if (Result<Submission> files = Submission::begin(*session_, std::move(request), quiet);
      files.ok())
    (void)files.value().bring_tree(*session_, quiet);
}

Status FunctionCalls::submit(Session& session, CallValues& values) {
  session_ = &session;
  values_ = &values;
  if (std::exchange(request_.connection, session.connection()) != session.connection())
    upload_again();
  Result<JobDescription> job = plan();
  if (!job.ok()) return job.error();
  // Calls that are submitted together take a CPU each, which limits how many run at once.
  job.value().requirement.is_lone_call =
      session.is_private_queue() && calls_.is_alone && !is_spread(job.value());
  job.value().retries = std::max(job.value().retries, calls_.restarts);
  if (Status added = add_arguments(job.value()); !added.ok()) return added;
  if (Status valid = validate(job.value()); !valid.ok()) return valid;
  const Result<RequestId> id = draw_request_id();
  if (!id.ok()) return id.error();
  job_.reset();
  ended_.reset();
  files_ = Files::possible;
  sources_ = Sources::unchecked;
  streams_.clear();
  first_ = {id.value(), std::move(job).value(), request_.secrets, !calls_.is_detached};
  first_.is_in_burst = calls_.is_in_burst;
  first_.job.parent = enclosing_job();
  if (const char* task = std::getenv("GPL_TASK_ID"))
    first_.job.parent_task = TaskId{number_in<std::uint64_t>(task).value_or(0)};
  if (request_.python && !request_.python_is_settled)
    first_.packages = request_.python->package_list;
  question_ = session.ask(
      first_, [this](wire::Answer&& answer) { heard(std::move(answer)); },
      [this] { return anew(); });
  const bool has_advice = told_.waiting_advice && !told_.waiting_advice().empty();
  look_ = session.loop().after(seconds(has_advice || voice_.shows_progress() ? 2 : 10),
                               [this] { say_what_it_waits_for(); });
  return success();
}

/// Of the many calls that a program may have queued, the first speaks.
void FunctionCalls::say_what_it_waits_for() {
  if (!streams_.empty() || !told_.of_waiting || !told_.of_waiting()) return;
  if (!job_) return voice_.say("waiting for the cluster to accept the call. See 'gpl status'");
  looking_ =
      session_->ask(wire::AskExplanation{job_, {}}, [this, job = *job_](wire::Answer&& answer) {
        const auto* said = std::get_if<wire::Explained>(&answer);
        if (said == nullptr || said->explanation.verdict == Verdict::fits ||
            *said->explanation.started_tasks > 0)
          return;
        voice_.say(name_of_job(job) + ": " + said->explanation.headline);
        if (const std::string advice = told_.waiting_advice ? told_.waiting_advice() : "";
            !advice.empty())
          voice_.say(advice);
      });
}

wire::Question FunctionCalls::anew() const {
  if (!job_) return first_;
  wire::Follow follow{*job_, std::nullopt, {}, true, true};
  follow.is_caller = first_.attached;
  for (const auto& [name, stream] : streams_)
    follow.from.push_back({std::get<0>(name), std::get<1>(name), std::get<2>(name), stream.offset});
  return follow;
}

void FunctionCalls::heard(wire::Answer&& answer) {
  if (const auto* submitted = std::get_if<wire::Submitted>(&answer)) {
    job_ = submitted->job;
    if (*request_.job.requirement.locked && told_.of_waiting && told_.of_waiting())
      build_.emplace(*session_, *job_, voice_);
    if (told_.taken) told_.taken(*job_);
    set_awaited(is_awaited_);
    if (cancelled_) cancel();
  } else if (auto* output = std::get_if<wire::Output>(&answer)) {
    take_output(std::move(*output));
  } else if (const auto* task = std::get_if<wire::TaskEnded>(&answer)) {
    peer_ = task->peer;
    if (task->made_nothing && open_.size() <= batch_) files_ = Files::none;
  } else if (const auto* ended = std::get_if<wire::JobEnded>(&answer)) {
    ended_ = ended->outcome;
    check_for_files();
  } else if (const auto* refused = std::get_if<wire::Refused>(&answer)) {
    refused_ = refusal(*refused);
  }
  report_if_due();
}

void FunctionCalls::report_if_due() {
  if (told_.due && is_due()) told_.due();
}

/// Most calls save no file. Listing files in `go_on` would hold up the program's other calls, so
/// this request first finds out in the background whether there are any.
void FunctionCalls::check_for_files() {
  if (cancelled_ || files_ == Files::none || !request_.job.spec.outputs.empty()) return;
  files_ = Files::checking;
  look_ = session_->loop().after(seconds(5), [this] {
    if (files_ == Files::checking) files_ = Files::possible;
    report_if_due();
  });
  looking_ = session_->ask(wire::AskResults{*job_, std::nullopt}, [this](wire::Answer&& answer) {
    if (files_ != Files::checking) return;
    const auto* results = std::get_if<wire::Results>(&answer);
    files_ = results != nullptr && has_only_values(*results) ? Files::none : Files::possible;
    report_if_due();
  });
}

void FunctionCalls::take_output(wire::Output output) {
  session_->say(question_.number(), wire::Taken{question_.number(), output.data.size()});
  Stream& stream = streams_[{output.at.task, output.at.attempt, output.at.stream}];
  const bool has_gap = output.at.offset > stream.offset;
  if (!has_gap) output.data.erase(0, stream.offset - output.at.offset);
  stream.offset = std::max(stream.offset, output.at.offset) + output.data.size();
  if (output.at.stream == wire::OutputStream::err) return told_.printed(output.data);
  if (has_gap)
    refused_ = Error{Code::io, "some return values were lost because the worker's disk was full"};
  if (refused_) return;
  // A later attempt repeats answers, and nothing would delete their segments.
  const std::string_view head = std::string_view(stream.rest).substr(0, 32);
  const auto number = number_in<std::size_t>(head.substr(0, head.find(' ')));
  const bool is_new = number && *number < open_.size() && !answered_[open_[*number]];
  if (Status added = stream.spool.append(stream.rest, output.data, is_new ? calls_.segments : "");
      added.ok())
    take_answers(stream.rest);
  else
    refused_ = std::move(added).error();
}

/// Each is a line "NUMBER KIND SIZE" and so many bytes. Other lines were printed while Python
/// began.
void FunctionCalls::take_answers(std::string& bytes) {
  constexpr std::size_t max_reserved_bytes = std::size_t{4} << 30U;
  std::size_t expected_bytes = 0;
  std::string_view rest = bytes;
  for (std::size_t end = rest.find('\n'); end != rest.npos; end = rest.find('\n')) {
    const std::vector<std::string_view> words = split(rest.substr(0, end), ' ');
    const auto number = words.size() == 3 ? number_in<std::size_t>(words[0]) : std::nullopt;
    const std::size_t size = number ? number_in<std::size_t>(words[2]).value_or(0) : 0;
    if (size > rest.size() - end - 1) {
      expected_bytes = end + 1 + size;
      break;
    }
    std::string_view data = rest.substr(end + 1, size);
    rest.remove_prefix(end + 1 + size);
    if (!number || *number >= open_.size()) continue;
    if (words[1] == "connect") {
      if (told_.awaits_connection) told_.awaits_connection();
      continue;
    }
    const std::size_t call = open_[*number];
    if (answered_[call] && held_.erase(call) == 0) continue;
    answered_[call] = true;
    const Answer kind = words[1] == "0" ? Answer::value : Answer::raised;
    // The indentation keeps this line of the traceback out of the exception's message.
    std::string noted = kind == Answer::raised ? format_withheld(request_.job.spec) : "";
    if (!noted.empty()) data = noted.insert(0, " The job did not get ").append("\n").append(data);
    // The files and the last checkpoint come before the last answer. Another attempt may do better
    // than an exception, such as that of a call that saves and exits when it is preempted.
    const JobDescription& job = request_.job;
    const bool is_function = calls_.format != CallFormat::actor;
    if (((!job.spec.outputs.empty() || (is_function && job.checkpoint)) && call == open_.back()) ||
        (kind == Answer::raised && is_function && (job.retries > 0 || job.checkpoint)))
      held_[call] = {kind, std::string(data)};
    else
      told_.answer(call, kind, data);
  }
  bytes.erase(0, bytes.size() - rest.size());
  if (bytes.empty()) bytes.shrink_to_fit();
  // Growing step by step would copy a large value several times.
  if (expected_bytes <= max_reserved_bytes) bytes.reserve(expected_bytes);
}

/// An interpreter that has ended by itself did so in the first call that has no answer.
void FunctionCalls::lose_task(std::size_t task, const Outcome& outcome) {
  const std::string whose = name_of_job(*job_) + (peer_.empty() ? "" : " on " + peer_) + ": ";
  for (std::size_t i = task * batch_; i < std::min((task + 1) * batch_, open_.size()); ++i) {
    if (answered_[open_[i]]) continue;
    answered_[open_[i]] = true;
    held_[open_[i]] = {Answer::lost,
                       whose + (deadlock_.empty() ? format_unanswered(outcome) : deadlock_)};
    exit_status_ = deadlock_.empty() ? std::max(gpl::exit_status(outcome), 1) : 125;
    if (has_ended_by_itself(outcome)) return;
  }
}

void FunctionCalls::note_failed_download() {
  exit_status_ = 125;
  if (!calls_.fails_without_files) return;
  const std::string message =
      (job_ ? name_of_job(*job_) : "the call") +
      " returned, but some of its output files were not downloaded. See standard error for the "
      "cause, and retry with 'gpl get" +
      (job_ ? " " + std::to_string(job_->value) : "") + "'";
  for (auto& [call, answer] : held_)
    if (answer.first == Answer::value) answer = {Answer::lost, message};
}

void FunctionCalls::tell_held() {
  for (const auto& [call, answer] : std::exchange(held_, {}))
    told_.answer(call, answer.first, answer.second);
}

bool FunctionCalls::may_lack_values() const {
  return told_.lacks_values && !cancelled_ && sources_ == Sources::unchecked &&
         (open_.size() > batch_ || std::holds_alternative<FailedToStart>(*ended_)) &&
         !is_answered();
}

void FunctionCalls::resume(std::vector<JobId> sources) {
  if (sources_ != Sources::checking) return;
  const bool has_moved = sources.size() == calls_.sources.size() && sources != calls_.sources;
  sources_ = has_moved ? Sources::replaced : Sources::unchanged;
  if (has_moved) calls_.sources = std::move(sources);
  report_if_due();
}

Result<bool> FunctionCalls::go_on() {
  look_.cancel();
  build_.reset();
  deadlock_watch_.reset();
  if (refused_) {
    cancel();
    if (!request_.job.spec.outputs.empty()) note_failed_download();
    tell_held();
    return *refused_;
  }
  if (calls_.is_detached) return true;
  if (may_lack_values()) {
    sources_ = Sources::checking;
    told_.lacks_values();
    return false;
  }
  for (std::size_t task = 0; task * batch_ < open_.size(); ++task) {
    if (answered_[open_[std::min((task + 1) * batch_, open_.size()) - 1]]) continue;
    Result<wire::JobEnded> end = wire::JobEnded{*job_, {}, cancelled_ ? Cancelled{} : *ended_};
    if (open_.size() > batch_ && !cancelled_) end = outcome_of(TaskId{task});
    if (!end.ok()) end = wire::JobEnded{*job_, {}, Lost{end.error().message}};
    if (sources_ != Sources::replaced ||
        !std::holds_alternative<FailedToStart>(end.value().outcome))
      lose_task(task, end.value().outcome);
  }
  if (!cancelled_ && (files_ != Files::none || !request_.job.spec.outputs.empty())) {
    RunReport report;
    report.job = *job_;
    report.peer = peer_;
    Attachment attachment;
    attachment.spec = request_.job.spec;
    attachment.target_folder = request_.source;
    attachment.taken_at = taken_at_;
    attachment.follows_links = request_.follows_links;
    attachment.typed_outputs = request_.typed_outputs;
    if (!settle_files(*session_, report, attachment, nullptr, voice_).complete)
      note_failed_download();
  }
  tell_held();
  if (is_answered()) return true;
  if (Status again = submit(*session_, *values_); !again.ok()) return again.error();
  return false;
}

Result<wire::JobEnded> FunctionCalls::outcome_of(TaskId task) {
  Result<wire::JobEnded> end =
      Error{Code::not_found, name_of_job(*job_) + " is no longer in the cluster's history"};
  bool is_told = false;
  const Asked asked =
      session_->ask(wire::WaitFor{{*job_}, TaskRange{task, task}}, [&](wire::Answer&& answer) {
        if (const auto* ended = std::get_if<wire::JobEnded>(&answer)) end = *ended;
        is_told = true;
      });
  if (Status waited = session_->run_until([&] { return is_told; }); !waited.ok())
    return waited.error();
  return end;
}

void FunctionCalls::cancel() {
  cancelled_ = true;
  if (files_ == Files::checking) files_ = Files::possible;
  if (job_ && !ended_)
    cancelling_ = session_->ask(wire::CancelJob{*job_, std::nullopt}, [this](wire::Answer&&) {
      if (is_abandoned_ || calls_.is_detached) fail({Code::busy, format_unanswered(Cancelled{})});
    });
  if (!job_ && !refused_)
    cancelling_ = session_->ask(wire::WithdrawJob{first_.request}, [this](wire::Answer&& answer) {
      if (!std::holds_alternative<wire::Done>(answer)) return;
      question_.give_up();
      refused_ = Error{Code::busy, format_unanswered(Cancelled{})};
      report_if_due();
    });
  report_if_due();
}

void FunctionCalls::set_awaited(bool is_awaited) {
  is_awaited_ = is_awaited;
  if (!job_ || ended_ || first_.job.parent.is_default()) return;
  if (!deadlock_watch_)
    deadlock_watch_ =
        std::make_unique<DeadlockWatch>(*session_, *job_, [this](const std::string& reason) {
          cancel_for_deadlock(reason);
          if (told_.deadlocked) told_.deadlocked(reason);
        });
  deadlock_watch_->set_awaited(is_awaited);
}

void FunctionCalls::cancel_for_deadlock(const std::string& reason) {
  deadlock_ = reason;
  cancel();
}

void FunctionCalls::abandon() {
  is_abandoned_ = true;
  cancel();
}

void FunctionCalls::fail(Error error) {
  if (!refused_) refused_ = std::move(error);
  report_if_due();
}

void FunctionCalls::withdraw() {
  question_.give_up();
  session_->insist(wire::WithdrawJob{first_.request});
}

}  // namespace gpl::client
