#include "peer/execution/output/follower.h"

#include <algorithm>
#include <cstddef>
#include <utility>
#include <variant>
#include <vector>

#include "gpl/core/job.h"
#include "gpl/core/text.h"
#include "peer/execution/output/job_end.h"

namespace gpl::peer {
namespace {

constexpr std::size_t max_open_attempts = 256;  // each holds file descriptors
constexpr int max_rounds_per_iteration = 4;
constexpr TaskId only_task{0};

wire::Follow as_follow(const wire::FollowAttempt& request) {
  wire::Follow follow;
  follow.job = request.job;
  follow.from = {
      {request.task, request.attempt.attempt, wire::OutputStream::out, request.out_bytes},
      {request.task, request.attempt.attempt, wire::OutputStream::err, request.err_bytes}};
  follow.attached = request.attached;
  return follow;
}

/// Peers name the tasks of an array or a gang, because the receiver may not know the job yet.
bool follows_spread_job(const ClusterState* state, const wire::Follow& request) {
  const JobRecord* job = state != nullptr ? state->find_job(request.job) : nullptr;
  return job != nullptr ? is_spread(*job->description) : request.tasks.has_value();
}

}  // namespace

Follower::Follower(const OutputSources& sources, wire::Follow request, Respond respond,
                   bool is_for_peer)
    : sources_(sources),
      request_(std::move(request)),
      respond_(std::move(respond)),
      scope_(follows_spread_job(sources.replicated.state(), request_) ? Scope::spread_job
                                                                      : Scope::single_job),
      is_for_peer_(is_for_peer && scope_ == Scope::spread_job) {
  for (const wire::Position& position : std::exchange(request_.from, {}))
    start_offsets_[{position.task, position.attempt, position.stream}] = position.offset;
  if (!is_attached()) return;
  sources_.watch.attach(request_.job);
  if (is_for_peer_) ++sources_.far_followers;
}

Follower::Follower(const OutputSources& sources, const wire::FollowAttempt& request,
                   Respond respond)
    : Follower(sources, as_follow(request), std::move(respond)) {
  scope_ = Scope::attempt;
  requested_ = request.attempt;
  takes_record_ = *request.takes_record;
}

Follower::~Follower() {
  open_.clear();
  if (!is_attached()) return;
  if (is_for_peer_) --sources_.far_followers;
  sources_.watch.detach(request_.job);
  // This peer is drained. The client is not gone: it has all the output from here.
  if (scope_ == Scope::spread_job && finished_ && !has_sent_end_)
    sources_.watch.forget(request_.job);
}

void Follower::start() {
  subscription_ = sources_.news.subscribe(request_.job, [this] { advance(); });
  advance();
}

void Follower::taken(std::uint64_t bytes) {
  window_.taken(bytes, [this](const Fence& attempt, wire::OutputStream stream, std::uint64_t end) {
    if (const auto open = open_.find(attempt); open != open_.end())
      open->second->stream.was_given(stream, end);
  });
  advance();
}

void Follower::mute() {
  finished_ = true;
  respond_ = {};
  subscription_ = {};
}

void Follower::advance() {
  if (finished_ || std::exchange(advancing_, true)) return;
  bool has_closed_any = true;
  for (int round = 0; has_closed_any && !finished_ && round < max_rounds_per_iteration; ++round) {
    open_attempts();
    has_closed_any = send_output();
  }
  if (finished_)
    open_.clear();
  else if (has_closed_any)
    next_round_ = sources_.local.loop.after({}, [this] { advance(); });
  else if (open_.empty() && scope_ == Scope::attempt)
    conclude_attempt();
  else if (open_.empty() && sources_.attempts.complete())
    scope_ == Scope::single_job ? conclude_single_job() : conclude_spread_job();
  advancing_ = false;
}

void Follower::open_attempts() {
  const std::size_t limit = scope_ == Scope::spread_job ? max_open_attempts : 1;
  while (open_.size() < limit) {
    const LocalAttempt* attempt = next_attempt();
    if (attempt == nullptr) return;
    last_opened_ = attempt->fence;
    may_reopen_ = false;
    last_worker_ = attempt->ran_on;
    const auto offset = [&](wire::OutputStream stream) {
      const auto known = start_offsets_.find({attempt->task, attempt->fence.attempt, stream});
      return first_wanted(sources_, request_, attempt->fence, stream,
                          known == start_offsets_.end() ? 0 : known->second);
    };
    const wire::FollowAttempt from{attempt->fence,
                                   request_.job,
                                   attempt->task,
                                   offset(wire::OutputStream::out),
                                   offset(wire::OutputStream::err),
                                   is_attached()};
    open_.emplace(attempt->fence, std::make_unique<OpenAttempt>(sources_, window_, *attempt, from));
  }
}

/// An attempt is opened only once it is known here, because the keeper ignores a request to watch
/// an attempt that it does not have.
const LocalAttempt* Follower::next_attempt() {
  const LocalAttempts& attempts = sources_.attempts;
  if (scope_ == Scope::attempt)
    return last_opened_ == requested_ ? nullptr : attempts.find(requested_);
  if (scope_ == Scope::single_job) {
    if (const LocalAttempt* again = may_reopen_ ? attempts.find(last_opened_) : nullptr)
      return again;
    const LocalAttempt* attempt = attempts.next_of(request_.job, only_task, last_opened_);
    while (attempt != nullptr && !is_selected(*attempt))
      attempt = attempts.next_of(request_.job, only_task, attempt->fence);
    return attempt;
  }
  while (const LocalAttempt* attempt = attempts.next_by_age(request_.job, last_serial_)) {
    last_serial_ = attempt->serial;
    if (is_selected(*attempt)) return attempt;
  }
  return nullptr;
}

bool Follower::is_selected(const LocalAttempt& attempt) const {
  const auto or_self = [&](PeerId peer) {
    return peer == PeerId{} ? sources_.local.identity.peer : peer;
  };
  // The state names the holder of an adopted attempt as its worker.
  const bool is_of_worker =
      attempt.is_adopted || or_self(attempt.ran_on) == or_self(*request_.ran_on);
  if (scope_ == Scope::single_job) return is_of_worker || *request_.ran_on == PeerId{};
  const bool wrote_nothing = attempt.output_complete && attempt.outcome && attempt.out_bytes == 0 &&
                             attempt.err_bytes == 0;
  return is_of_worker && !wrote_nothing &&
         (!request_.tasks || selects_id(*request_.tasks, attempt.task));
}

/// Returns whether an attempt was closed.
bool Follower::send_output() {
  bool awaits_disk = false;  // stored attempts are sent in their order
  return std::erase_if(open_, [&](const auto& entry) {
           if (finished_ || awaits_disk) return false;
           if (send_attempt(entry.first, *entry.second)) return true;
           awaits_disk = entry.second->stream.awaits_disk();
           return false;
         }) > 0;
}

/// Sends as much as the window allows. Returns whether the attempt can be closed.
bool Follower::send_attempt(const Fence& fence, OpenAttempt& open) {
  if (const LocalAttempt* ended = takes_record_ ? sources_.attempts.find(fence) : nullptr;
      ended != nullptr && ended->record && ended->collected && !ended->record->is_cold())
    return true;  // the final response has the output
  const Status sent = open.stream.give(respond_);
  const LocalAttempt* attempt = sources_.attempts.find(fence);
  if (attempt == nullptr) {
    may_reopen_ = true;
    return true;
  }
  if (!sent.ok()) {
    if (read_error_.empty()) read_error_ = "cannot read the job's output: " + sent.error().message;
    if (scope_ != Scope::spread_job) refuse(read_error_);
    return true;
  }
  if (open.stream.awaits_disk()) return false;
  if (!open.stream.drained()) return window_.room() > 0 && !awaits_more(*attempt, open);
  if (attempt->missing != Missing::nothing || attempt->out_bytes + attempt->err_bytes == 0)
    return true;
  last_whole_ = fence;
  if (*request_.confirms) {
    wire::Output confirmation;
    confirmation.at.task = attempt->task;
    confirmation.at.attempt = fence.attempt;
    confirmation.ends_attempt = true;
    respond_(std::move(confirmation));
  }
  return true;
}

/// Whether the request waits for more output of an attempt whose known output has been sent.
bool Follower::awaits_more(const LocalAttempt& attempt, const OpenAttempt& open) {
  if (attempt.ran_on == PeerId{})  // the keeper responds to a new watcher with the current size
    return request_.live || attempt.outcome || attempt.tellings <= open.updates_at_open;
  const ClusterState* state = sources_.replicated.state();
  const bool is_running = state == nullptr || !state->outcome_of(request_.job, attempt.task);
  if (attempt.missing == Missing::away) return awaits_worker(attempt, is_running);
  unreachable_since_.reset();
  return request_.live || !is_running;
}

/// Decides about an incomplete copy whose worker is unreachable. It may refuse the request.
bool Follower::awaits_worker(const LocalAttempt& attempt, bool is_running) {
  if (scope_ != Scope::single_job) return false;
  if (request_.live && is_running) {
    unreachable_since_.reset();
    return true;
  }
  const Moment now = sources_.local.loop.now();
  if (!unreachable_since_) unreachable_since_ = now;
  const bool has_timed_out = now - *unreachable_since_ >= unreachable_output_timeout(request_.live);
  if (sources_.attempts.next_of(request_.job, attempt.task, attempt.fence) != nullptr) {
    // The task was retried, and only its last attempt is required.
    if (request_.live && !has_timed_out) return true;
    unreachable_since_.reset();
    return false;
  }
  // With `confirms`, the client's peer tries the other holders of an ended task, and waits itself.
  // An attached client stays with this copy, or a returning worker would send the rest twice.
  if (has_timed_out || (*request_.confirms && !is_running && !request_.attached))
    refuse("the rest of the output of " + name_of_job(request_.job) + " is on " +
           sources_.names.of(attempt.ran_on) + ", which is unreachable");
  return true;
}

void Follower::conclude_attempt() {
  const ClusterState* state = sources_.replicated.state();
  if (const LocalAttempt* attempt = sources_.attempts.find(requested_)) {
    if (attempt->missing != Missing::nothing)
      return refuse("this peer's copy of the job's output is incomplete");
    if (are_files_settled(*attempt, state != nullptr ? state->find_job(request_.job) : nullptr))
      finish_attempt(*attempt);
    return;
  }
  // An unknown attempt may still be about to start.
  const bool has_task_ended =
      has_ended(state, request_.job) ||
      (state != nullptr && state->outcome_of(request_.job, requested_.task).has_value());
  if (last_opened_ == requested_ || (sources_.attempts.complete() && has_task_ended))
    refuse("the job's output is no longer stored on this peer");
}

void Follower::finish_attempt(const LocalAttempt& attempt) {
  wire::AttemptOver over{attempt.outcome, attempt.started_at};
  if (takes_record_ && attempt.record) {
    const Result<attempt::OutputRecord> record = attempt.record->read();
    if (!record.ok()) return refuse("cannot read the job's output: " + record.error().message);
    over.records->push_back({attempt.record->ended, record.value().pack(), attempt.made_nothing});
  } else if (takes_record_ && attempt.outcome && attempt.out_bytes + attempt.err_bytes == 0) {
    over.records->push_back(
        {{attempt.fence, attempt.started_at, *attempt.outcome, {}}, "", attempt.made_nothing});
  }
  finish(std::move(over));
}

void Follower::conclude_single_job() {
  if (std::string missing = missing_output(); !missing.empty()) return refuse(std::move(missing));
  if (!request_.live) return finish(wire::Done{});
  const ClusterState* state = sources_.replicated.state();
  if (state == nullptr) return;
  if (is_forgotten(*state, request_.job))
    return refuse("the job is no longer in the cluster's history");
  const JobRecord* job = state->find_job(request_.job);
  if (job == nullptr || !job->has_ended()) return;

  wire::TaskEnded task{job->id, only_task, last_opened_.attempt, {}, ""};
  if (last_opened_ != Fence{} || !job->ran_on.empty()) task.peer = sources_.names.of(last_worker_);
  wire::JobEnded end = end_of(*state, job->id);
  const LocalAttempt* last = sources_.attempts.find(last_opened_);
  task.outcome = state->outcome_of(job->id, only_task).value_or(end.outcome);
  task.made_nothing = last != nullptr && last->made_nothing && last->outcome == task.outcome &&
                      state->try_of(job->id, only_task) == 1 && !job->description->checkpoint &&
                      job->checkpoints.empty() &&
                      state->stored_files(job->id, TaskRange{only_task, only_task}).empty();
  respond_(std::move(task));
  finish(std::move(end));
}

/// Returns why the output of the ended task was not sent completely, or "".
std::string Follower::missing_output() const {
  const ClusterState* state = sources_.replicated.state();
  const JobRecord* job = state != nullptr ? state->find_job(request_.job) : nullptr;
  if (job == nullptr || *request_.ran_on != PeerId{}) return "";
  const LocalAttempt* last = sources_.attempts.find(last_opened_);
  const bool is_truncated = last != nullptr && last->missing == Missing::gone;
  if (!job->rules->has_no_rows) {
    const std::vector<StoredTasks> rows = state->stored(job->id);
    if (rows.empty() || rows.front().placing == last_whole_.placing()) return "";
    // A lost attempt was never reported. An attached client learns of that from the outcome.
    if (!rows.front().results.has_output && (!is_truncated || request_.attached)) return "";
  } else {
    const std::optional<Outcome> outcome = state->outcome_of(job->id, only_task);
    if (!outcome || !has_begun(*outcome) || (last_opened_ != Fence{} && !is_truncated)) return "";
  }
  if (!is_truncated) return "the output of " + name_of_job(job->id) + " is no longer stored";
  return "the rest of the output of " + name_of_job(job->id) + " was on " +
         sources_.names.of(last_worker_) + " and is lost";
}

void Follower::conclude_spread_job() {
  const ClusterState* state = sources_.replicated.state();
  const bool sends_end = request_.live && have_ended(state, request_.job, request_.tasks);
  if (request_.live && !sends_end && !(is_for_peer_ && sources_.replicated.is_drained())) return;
  if (!read_error_.empty()) return refuse(read_error_);
  if (!sends_end) return finish(wire::Done{});
  finish(end_of(*state, request_.job, request_.tasks));
}

void Follower::refuse(std::string message) { finish(wire::Refused{125, std::move(message), {}}); }

void Follower::finish(wire::Answer last) {
  finished_ = true;
  has_sent_end_ = std::holds_alternative<wire::JobEnded>(last) ||
                  std::holds_alternative<wire::AttemptOver>(last);
  respond_(std::move(last));
}

}  // namespace gpl::peer
