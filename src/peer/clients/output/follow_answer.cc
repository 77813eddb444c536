// Routes a client's request for a job's output to the peers that store it.
#include <algorithm>
#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "gpl/core/copies.h"
#include "gpl/core/job.h"
#include "gpl/core/text.h"
#include "peer/base/job_news.h"
#include "peer/base/task_ranges.h"
#include "peer/clients/answers.h"
#include "peer/clients/output/output_gaps.h"
#include "peer/clients/output/output_reads.h"
#include "peer/execution/output/follower.h"
#include "peer/execution/output/job_end.h"
#include "peer/results/mirrors.h"

namespace gpl::peer {
namespace {

constexpr Duration routing_interval = milliseconds(200);
/// How long this peer's state may lag behind what the client or another peer knows.
constexpr Duration state_lag_timeout = seconds(5);

bool is_ahead_of_state(const FollowContext& context, JobId job) {
  const Consensus& consensus = context.replicated.consensus();
  const ClusterState* state = consensus.state();
  return state != nullptr && consensus.may_lag() && state->find_job(job) == nullptr &&
         !is_forgotten(*state, job);
}

bool has_output_rows(const JobRecord& job) { return !job.rules->has_no_rows; }

/// Streams a job's output in two phases. First it reads a job with one task from one peer, or an
/// array or a gang from each of its workers. Then it compares the result with the state, reads what
/// is missing from the other holders, and reports the rest.
class FollowAnswer : public AnsweringWith<FollowContext> {
 public:
  FollowAnswer(ClientSession& session, OpenQuestion question, const FollowContext& context,
               wire::Follow request, bool is_authorized)
      : AnsweringWith(session, std::move(question), context),
        request_(std::move(request)),
        self_(context.local.identity.peer),
        reads_(context.output_sources, context.far, std::exchange(request_.from, {}),
               {[this](wire::Output output) { send(std::move(output)); },
                [this, &context] {
                  context.local.loop.at_end_of_turn(guarded([this] { route(); }));
                }}),
        last_progress_(now()),
        is_authorized_(is_authorized) {}

  ~FollowAnswer() override {
    reads_.clear();
    if (has_sent_end_ && request_.attached) context().ended.delivered(request_.job);
    if (has_sent_end_ && call_) context().call_owners.remove(session().number(), *call_);
  }

  void begin() override { route(); }
  void taken(std::uint64_t bytes) override { reads_.taken(bytes); }

 private:
  using Read = OutputReads::Read;

  void route();
  void route_unknown_job(const ClusterState* state);
  void route_single_job(const ClusterState& state, const JobRecord& job);
  std::optional<PeerId> single_job_holder(const ClusterState& state, const JobRecord& job) const;
  void route_spread_job(const ClusterState& state, const JobRecord& job);
  void route_without_rows(const ClusterState& state, const JobRecord& job);
  void expect_workers(const ClusterState& state, const JobRecord& job);
  void verify(const ClusterState& state, const JobRecord& job);
  bool has_read_unfinished(const JobRecord& job, PeerId worker) const;
  std::vector<TaskRange> unconfirmed(const ExpectedOutput& expected) const;
  bool read_missing(const ClusterState& state, const JobRecord& job,
                    const ExpectedOutput& expected);
  OutputGap explain(const ClusterState& state, const JobRecord& job, const ExpectedOutput& expected,
                    std::vector<TaskRange> tasks) const;
  void finish(const ClusterState& state, const JobRecord& job);
  void finish_with(const Read& read);
  void send(wire::Output output);

  bool try_read(const OutputReads::Key& key, bool is_main);
  const Read* whole_job_read() const;
  bool has_read(const OutputReads::Key& key) const;
  bool is_reachable(PeerId peer) const { return peer == self_ || context().mesh.is_up(peer); }
  bool has_attempts_here() const { return !context().attempts.of(request_.job, 1).empty(); }
  bool has_timed_out() const {
    return now() - last_progress_ >= unreachable_output_timeout(request_.live);
  }
  Moment now() const { return context().local.loop.now(); }

  wire::Follow request_;
  std::optional<RequestId> call_;  ///< set if the job ends with this client
  PeerId self_;
  OutputReads reads_;
  /// Set when a live request's tasks have ended. For other requests it is set at the start, because
  /// tasks that end later may have been read only in part.
  std::optional<std::vector<ExpectedOutput>> expected_;
  std::optional<Notes> notes_;  ///< of all connected peers, for a job without rows
  Moment last_progress_;
  JobNews::Subscription subscription_;
  posix::Timer next_round_;
  bool is_authorized_;
  bool has_seen_job_ = false;
  bool confirms_ = false;
  bool has_verified_ = false;
  bool awaits_notes_ = false;
  bool has_sent_end_ = false;
};

void FollowAnswer::route() {
  if (!ticket().is_held() || awaits_notes_) return;
  if (!next_round_.pending())
    next_round_ = context().local.loop.after(routing_interval, [this] { route(); });
  const ClusterState* state = context().replicated.state();
  const JobRecord* job = state != nullptr ? state->find_job(request_.job) : nullptr;
  if (job == nullptr) return route_unknown_job(state);
  if (!std::exchange(has_seen_job_, true)) {
    if (!is_authorized_ && !session().may_change(question(), job->id)) return;
    if (*request_.is_caller) context().call_owners.add(session().number(), *(call_ = job->request));
    confirms_ = has_output_rows(*job);
    if (is_spread(*job->description)) {
      reads_.clear();  // while the log was closed, it may have been taken for a single job
      if (!request_.tasks && is_service(*job->description))  // it may get more replicas
        request_.tasks = tasks_of(Service{Service::max_replicas});
      if (!request_.tasks) request_.tasks = tasks_of(job->description->shape);
      subscription_ = context().news.subscribe(job->id, [this] { route(); });
    } else {
      request_.tasks.reset();
    }
  }
  if (!expected_ && (!request_.live || have_ended(state, job->id, request_.tasks))) {
    expected_ = expected_output(*state, *job, request_.tasks, !request_.live || !request_.attached);
    // The read for an attached client is refused only after it has waited for the worker.
    const Read* read = whole_job_read();
    if (!request_.attached || read == nullptr || !read->refusal) last_progress_ = now();
  }
  is_spread(*job->description) ? route_spread_job(*state, *job) : route_single_job(*state, *job);
}

/// The job has not reached this peer, has been pruned, or the log is closed. With a closed log the
/// job keeps running, and its local output is still served.
void FollowAnswer::route_unknown_job(const ClusterState* state) {
  if (reads_.is_reading()) return;
  if (const Read* read = whole_job_read()) return finish_with(*read);
  if (state == nullptr) {
    if (!request_.live && (request_.tasks || has_seen_job_)) return answer(wire::Again{});
    if (!has_seen_job_ && !request_.tasks && is_authorized_) try_read({PeerId{}, self_}, true);
    return;
  }
  if (is_forgotten(*state, request_.job))
    return refuse(Error{Code::not_found, "the job is no longer in the cluster's history"});
  // A restarted peer learns of a leader before it has applied its log again.
  const Consensus& consensus = context().replicated.consensus();
  const std::optional<Moment> led_since = consensus.led_since();
  if (has_seen_job_ || !led_since || !consensus.has_caught_up() || consensus.is_behind()) return;
  if (now() - std::max(last_progress_, *led_since) >= state_lag_timeout)
    refuse(Error{Code::not_found, "there is no " + name_of_job(request_.job)});
}

void FollowAnswer::route_single_job(const ClusterState& state, const JobRecord& job) {
  if (reads_.is_reading()) return next_round_.cancel();
  const Read* read = whole_job_read();
  if (read == nullptr) {
    if (expected_ && !has_output_rows(job)) return route_without_rows(state, job);
    const std::optional<PeerId> holder = single_job_holder(state, job);
    if (holder && try_read({PeerId{}, *holder}, true)) return;
  } else {
    // Without `job_end` the read was refused, although the job is still running.
    const bool is_final = read->job_end || now() - read->closed_at >= state_lag_timeout;
    const bool is_refused = read->refusal && expected_ && expected_->empty();
    if (!has_output_rows(job) || (is_final && !expected_) || is_refused) return finish_with(*read);
  }
  if (expected_) verify(state, job);
}

/// The home peer has a copy of every attempt, except those that ran while it was unreachable.
std::optional<PeerId> FollowAnswer::single_job_holder(const ClusterState& state,
                                                      const JobRecord& job) const {
  std::vector<PeerId> holders = {job.submitter.peer};
  if (has_attempts_here()) holders.push_back(self_);
  for (const AttemptId id : state.placed_of(job.id)) holders.push_back(state.find_placed(id)->peer);
  for (const StoredTasks& row : state.stored(job.id)) holders.push_back(row.worker);
  if (expected_) {
    // If the home peer is the worker, another peer may have a live copy that no row records.
    if (const auto mirror = keeps_copy(state, job, job.submitter.peer)) holders.push_back(*mirror);
    for (const JobWorker& worker : *job.attempt_peers) holders.push_back(worker.id);
  }
  const auto holder =
      std::ranges::find_if(holders, [this](PeerId peer) { return is_reachable(peer); });
  return holder != holders.end() ? std::optional(*holder) : std::nullopt;
}

void FollowAnswer::route_spread_job(const ClusterState& state, const JobRecord& job) {
  std::set<PeerId> busy;
  for (const AttemptId id : state.placed_of(job.id)) {
    const PlacedTasks& placed = *state.find_placed(id);
    if (clip_tasks({placed.tasks.front().first, placed.tasks.back().last}, request_.tasks))
      busy.insert(placed.peer);
  }
  std::set<PeerId> workers = busy;
  workers.insert(job.workers.begin(), job.workers.end());
  for (const JobWorker& worker : *job.attempt_peers) workers.insert(worker.id);
  for (const auto& [peer, notes] : notes_.value_or(Notes()))
    if (notes.has_output) workers.insert(peer);

  try_read({self_, self_}, true);
  for (const PeerId worker : workers) {
    if (!busy.contains(worker) && has_output_rows(job) && state.roster().is_ephemeral(worker)) {
      // The holder has its output. Waiting for a worker that has vanished would only delay the end.
      if (expected_ && request_.live && !has_verified_) reads_.cancel({worker, worker});
      continue;
    }
    const Read* read = reads_.find({worker, worker});
    const bool is_drained = read != nullptr && read->status == Read::Status::drained;
    // A drained worker may have been resumed. After the end, its remaining output is read once.
    if (!is_drained || busy.contains(worker))
      try_read({worker, worker}, true);
    else if (expected_)
      try_read({worker, worker}, false);
  }
  if (!expected_ || reads_.is_reading()) return;
  has_output_rows(job) ? verify(state, job) : route_without_rows(state, job);
}

/// For a job without rows: all connected peers are queried whether they have
/// output.
void FollowAnswer::route_without_rows(const ClusterState& state, const JobRecord& job) {
  const bool is_single = !is_spread(*job.description);
  const PeerId home = job.submitter.peer;
  if (is_single && home == self_ && has_attempts_here() && try_read({PeerId{}, self_}, true))
    return;
  if (!notes_) {
    awaits_notes_ = true;
    return ask_notes(job.id, context().mesh.up_among(state.peers()), [this](const Notes& notes) {
      notes_ = notes;
      awaits_notes_ = false;
      context().local.loop.at_end_of_turn(guarded([this] { route(); }));
    });
  }
  if (!is_single) {
    expect_workers(state, job);
    return verify(state, job);
  }

  std::vector<PeerId> holders;
  if (has_attempts_here()) holders.push_back(self_);
  for (const auto& [peer, notes] : *notes_)
    if (notes.has_output) holders.insert(peer == home ? holders.begin() : holders.end(), peer);
  for (const PeerId holder : holders)
    if (try_read({PeerId{}, holder}, true)) return;

  std::vector<std::string> silent;
  for (const PeerId peer : state.peers())
    if (peer != self_ && (!notes_->contains(peer) || notes_->at(peer).has_output))
      silent.push_back(context().names.of(peer));
  const std::optional<Outcome> outcome = state.outcome_of(job.id, TaskId{});
  const bool has_run = outcome ? has_begun(*outcome) : job.under_way_count > 0;
  if (silent.empty() || !has_run) {
    try_read({PeerId{}, self_}, true);  // it reports the outcome, or that the output is gone
  } else if (has_timed_out()) {
    const OutputGap gap{OutputGap::Cause::unreachable, joined(silent, " or "), {}};
    refuse(Error{Code::not_found, format_output_gaps(job, {gap})});
  } else {
    notes_.reset();
  }
}

/// Without rows, every peer that is known to have run a task must respond.
void FollowAnswer::expect_workers(const ClusterState& state, const JobRecord& job) {
  const bool ran_once = state.try_of(job.id, request_.tasks->first) == 1;
  if (!job.gang && request_.tasks->count() == 1 && ran_once && !reads_.ledger().empty()) return;
  std::set<PeerId> workers(job.workers.begin(), job.workers.end());
  // The outcome of a gang already reports a lost node.
  if (!job.gang || (ran_once && !std::holds_alternative<Lost>(end_of(state, job.id).outcome)))
    for (const OutputReads::Key& key : reads_.keys()) workers.insert(key.worker);
  for (const ExpectedOutput& expected : *expected_) workers.erase(expected.worker);
  for (const PeerId worker : workers) expected_->push_back({worker});
}

void FollowAnswer::verify(const ClusterState& state, const JobRecord& job) {
  has_verified_ = true;
  std::vector<OutputGap> gaps;
  bool has_started_read = false;
  for (const ExpectedOutput& expected : *expected_) {
    std::vector<TaskRange> tasks = unconfirmed(expected);
    if (expected.assignment ? tasks.empty() : has_read_unfinished(job, expected.worker)) continue;
    has_started_read = read_missing(state, job, expected) || has_started_read;
    gaps.push_back(explain(state, job, expected, std::move(tasks)));
  }
  if (has_started_read) return;
  if (gaps.empty()) return finish(state, job);
  const bool may_return =
      std::ranges::count(gaps, OutputGap::Cause::unreachable, &OutputGap::cause) > 0;
  if (!may_return || has_timed_out()) refuse(Error{Code::not_found, format_output_gaps(job, gaps)});
}

/// Whether all obtainable output of the worker's running or lost tasks has been read.
bool FollowAnswer::has_read_unfinished(const JobRecord& job, PeerId worker) const {
  if (has_read({worker, worker}) || has_read({PeerId{}, worker}) ||
      has_read({PeerId{}, job.submitter.peer}))
    return true;
  const Read* live_copy = whole_job_read();
  return job.has_ended() && live_copy != nullptr && !live_copy->refusal && !reads_.ledger().empty();
}

std::vector<TaskRange> FollowAnswer::unconfirmed(const ExpectedOutput& expected) const {
  if (!expected.assignment) return expected.tasks;
  return reads_.ledger().unconfirmed(*expected.assignment, expected.tasks.front());
}

/// Returns whether a read was started. A peer may have a complete copy that is not yet recorded,
/// for example because the worker's failure has cost the cluster its quorum.
bool FollowAnswer::read_missing(const ClusterState& state, const JobRecord& job,
                                const ExpectedOutput& expected) {
  const PeerId worker = expected.worker;
  if (try_read({worker, worker}, false)) return true;
  if (!expected.assignment) return false;
  std::vector<PeerId> holders = expected.copies;
  holders.insert(holders.end(),
                 {self_, job.submitter.peer, copy_holder(state, job, worker).value_or(PeerId{})});
  for (const PeerId holder : holders)
    if (holder != PeerId{} && try_read({worker, holder}, false)) return true;
  return false;
}

OutputGap FollowAnswer::explain(const ClusterState& state, const JobRecord& job,
                                const ExpectedOutput& expected,
                                std::vector<TaskRange> tasks) const {
  const auto gap = [&](OutputGap::Cause cause, PeerId peer, std::string detail = "") {
    return OutputGap{cause, context().names.of(peer, job), std::move(tasks), std::move(detail)};
  };
  std::vector<PeerId> holders = expected.copies;
  holders.insert(holders.begin(), expected.worker);
  for (const PeerId holder : holders) {
    const Read* read = reads_.find({expected.worker, holder});
    if (state.find_peer(holder) != nullptr &&
        (read == nullptr || read->status != Read::Status::done))
      return gap(OutputGap::Cause::unreachable, holder);
  }
  const Read* original = reads_.find({expected.worker, expected.worker});
  if (original == nullptr || original->status != Read::Status::done)
    return gap(OutputGap::Cause::lost, expected.worker);
  if (original->refusal)
    return gap(OutputGap::Cause::unreadable, expected.worker, original->refusal->message);
  return gap(OutputGap::Cause::deleted, expected.worker);
}

void FollowAnswer::finish(const ClusterState& state, const JobRecord& job) {
  if (!request_.live) return answer(wire::Done{});
  if (const Read* read = whole_job_read(); read != nullptr && read->job_end)
    return finish_with(*read);
  const wire::JobEnded end = end_of(state, job.id, request_.tasks);
  if (!is_spread(*job.description)) {
    const std::vector<StoredTasks> rows = state.stored(job.id);
    const StoredTasks row = rows.empty() ? StoredTasks{} : rows.front();
    const bool has_never_run = rows.empty() && job.ran_on.empty();
    answer(wire::TaskEnded{job.id, TaskId{}, row.placing.attempt, end.outcome,
                           has_never_run || *row.results.holder != PeerId{}
                               ? job.ran_on
                               : context().names.of(row.worker, job)});
  }
  has_sent_end_ = true;
  answer(end);
}

/// Passes on the final response of a read of all attempts.
void FollowAnswer::finish_with(const Read& read) {
  if (read.refusal) return answer(*read.refusal);
  if (!read.job_end) return answer(wire::Done{});
  if (read.task_end) answer(*read.task_end);
  has_sent_end_ = true;
  answer(*read.job_end);
}

void FollowAnswer::send(wire::Output output) {
  last_progress_ = now();
  answer(std::move(output));
}

/// Starts the read unless it is done, its holder is unreachable, or it is too early to repeat it.
/// Only a main read waits for new output.
bool FollowAnswer::try_read(const OutputReads::Key& key, bool is_main) {
  if (!is_reachable(key.holder) || reads_.is_reading(key.worker)) return false;
  if (const Read* read = reads_.find(key)) {
    const bool has_failed = read->status == Read::Status::failed;
    if (read->status == Read::Status::done || (has_failed && expected_ && has_timed_out()) ||
        ((has_failed || is_main) && now() - read->closed_at < routing_interval))
      return false;
  }
  wire::Follow request = request_;
  request.live = request_.live && is_main;
  request.confirms = confirms_;
  request.ran_on = confirms_ ? key.worker : PeerId{};
  reads_.open(key, std::move(request));
  return true;
}

/// Returns the completed read of all attempts of a job with one task, or null.
const OutputReads::Read* FollowAnswer::whole_job_read() const {
  for (const OutputReads::Key& key : reads_.keys())
    if (key.worker == PeerId{} && reads_.find(key)->status == Read::Status::done)
      return reads_.find(key);
  return nullptr;
}

bool FollowAnswer::has_read(const OutputReads::Key& key) const {
  const Read* read = reads_.find(key);
  return read != nullptr && !read->refusal &&
         (read->status == Read::Status::done || read->status == Read::Status::drained);
}

}  // namespace

void follow_job(const FollowContext& context, ClientSession& session, const OpenQuestion& question,
                wire::Follow& asked) {
  if (session.caller().is_peer)
    return follow_stored_output(context.peer_follow, session, question, asked);
  const bool is_deferred = is_ahead_of_state(context, asked.job);
  const bool needs_no_state = context.replicated.state() == nullptr && session.has_every_right();
  if (!is_deferred && !needs_no_state && !session.may_change(question, asked.job)) return;
  session.work_on<FollowAnswer>(question, context, std::move(asked), !is_deferred);
}

}  // namespace gpl::peer
