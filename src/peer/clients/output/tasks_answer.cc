// Reports the state, run time and metrics of each task in a range.
#include <algorithm>
#include <map>
#include <utility>
#include <vector>

#include "gpl/posix/clock.h"
#include "gpl/views/metrics_file.h"
#include "peer/clients/answers.h"
#include "peer/results/task_metrics.h"

namespace gpl::peer {
namespace {

constexpr Duration task_times_timeout = seconds(2);
constexpr Duration task_metrics_timeout = seconds(12);

Status validate_task_request(const wire::AskTasks& request, const JobShape& shape) {
  std::uint64_t count = 0;
  if (request.tasks.first <= request.tasks.last)
    for (const TaskRange& range : tasks_among(shape, request.tasks)) count += range.count();
  if (count == 0 || count > (request.points > 0 ? 1 : wire::AskTasks::max_tasks) ||
      request.points > wire::AskTasks::max_points)
    return Error{Code::invalid,
                 "invalid request: it must name 1 to 250 tasks, or one with at most 200 points"};
  return views::validate_metrics_pattern(request.metrics);
}

/// The state has tasks only in ranges, and no times for them. Those come from the workers, together
/// with the metrics.
class TasksAnswer : public AnsweringWith<ResultsContext> {
 public:
  TasksAnswer(ClientSession& session, OpenQuestion question, const ResultsContext& context,
              wire::AskTasks request)
      : AnsweringWith(session, std::move(question), context), request_(std::move(request)) {}

  void begin() override {
    if (!session().caller().is_peer) ask_holders();
    if (request_.metrics.empty()) return add_own_report(wire::TaskReport());
    read_own_metrics(context().loose_files, context().reader, request_, ticket(),
                     [this](Result<wire::TaskReport> own) { add_own_report(std::move(own)); });
  }

 private:
  ResultQuery query(const ClusterState& state, const JobRecord& job) const {
    return {state,
            job,
            request_.tasks,
            true,
            [this, &job](PeerId peer) { return context().search.names.of(peer, job); },
            stored_before_};
  }

  template <class Change>
  void for_rows(TaskRange tasks, const Change& change) {
    for (auto at = rows_.lower_bound(tasks.first); at != rows_.end() && at->first <= tasks.last;
         ++at)
      change(at->second);
  }

  /// The outcomes are read before the files, so that a task that has ended has its final metrics.
  void read_state(const ClusterState& state, const JobRecord& job) {
    for (const TaskRange& range : tasks_among(job.description->shape, request_.tasks))
      for (TaskId task = range.first; task <= range.last; ++task.value)
        rows_[task].attempt.task = task;
    request_.succeeded.clear();
    for (const EndedTasks& ended : state.ended(job.id, request_.tasks)) {
      for_rows(ended.tasks, [&](wire::TaskRow& row) { row.outcome = ended.outcome; });
      if (ended.outcome == Outcome{Exited{0}}) request_.succeeded.push_back(ended.tasks);
    }
    for (const StoredTasks& stored : state.stored(job.id, request_.tasks)) {
      stored_before_.push_back(stored.tasks);
      for_rows(stored.tasks, [&](wire::TaskRow& row) {
        row.attempt = {stored.placing.epoch, stored.placing.attempt, row.attempt.task};
        row.machine = context().search.names.of(stored.worker, job);
      });
    }
    for (const AttemptId id : state.placed_of(job.id)) {
      const PlacedTasks& placed = *state.find_placed(id);
      for (const TaskRange& range : placed.tasks)
        for_rows(range, [&](wire::TaskRow& row) {
          row.attempt = placed.attempt_at(row.attempt.task);
          row.machine = context().search.names.of(placed.peer, job);
          row.is_running = placed.begun && placed.begun->task == row.attempt.task;
          if (row.is_running)
            row.run_time = std::max(posix::wall_clock() - placed.begun->at, Duration{});
        });
    }
  }

  void ask_holders() {
    const ClusterState& state = *context().replicated.state();
    const JobRecord& job = *state.find_job(request_.job);
    read_state(state, job);
    ResultSources sources = find_result_sources(query(state, job));
    sources.required.merge(sources.optional);
    std::vector<PeerId> peers;
    for (const PeerId peer : sources.required)
      if (peer != context().local.identity.peer && context().search.mesh.is_up(peer))
        peers.push_back(peer);
    ask_each(peers, request_, request_.metrics.empty() ? task_times_timeout : task_metrics_timeout,
             [this](const Said& responses) {
               for (const auto& [peer, response] : responses)
                 if (const auto* report = std::get_if<wire::TaskReport>(&response))
                   reports_.emplace(peer, *report);
                 else
                   refusal_ = " (" + context().search.names.of(peer) + ": " +
                              FarSessions::why_not(response).message + ")";
               finish_part();
             });
  }

  void add_own_report(Result<wire::TaskReport> report) {
    if (!report.ok()) return refuse(report.error());
    for (const Fence& fence : context().attempts.live()) {
      const LocalAttempt& attempt = *context().attempts.find(fence);
      if (attempt.running && attempt.job == request_.job && request_.tasks.contains(fence.task))
        report.value().rows.push_back({fence, true});
    }
    for (const auto& [fence, times] : context().attempts.times_of(request_.job, request_.tasks))
      report.value().rows.push_back({fence, true, {}, times.run_time, {}, times.started_at});
    if (session().caller().is_peer) return answer(std::move(report).value());
    reports_.emplace(context().local.identity.peer, std::move(report).value());
    finish_part();
  }

  void finish_part() {
    if (--pending_parts_ > 0) return;
    const ClusterState* state = context().replicated.state();
    const JobRecord* job = state != nullptr ? state->find_job(request_.job) : nullptr;
    if (job == nullptr) return answer(wire::Again{});
    for (const auto& [peer, report] : reports_)
      for (const wire::TaskRow& seen : report.rows) {
        const auto at = rows_.find(seen.attempt.task);
        if (!seen.is_running || at == rows_.end() || at->second.attempt != seen.attempt) continue;
        at->second.is_running = !at->second.outcome;
        if (seen.run_time) at->second.run_time = seen.run_time;
        if (seen.started_at) at->second.started_at = seen.started_at;
      }
    if (!request_.metrics.empty()) select_metrics(query(*state, *job), request_, reports_, rows_);
    wire::TaskReport response;
    for (auto& [task, row] : rows_) {
      if (!row.metrics.problem.empty()) row.metrics.problem += refusal_;
      response.rows.push_back(std::move(row));
    }
    answer(std::move(response));
  }

  wire::AskTasks request_;
  std::map<TaskId, wire::TaskRow> rows_;
  std::vector<TaskRange> stored_before_;
  std::map<PeerId, wire::TaskReport> reports_;
  std::string refusal_;
  int pending_parts_ = 2;  ///< this peer's report, and those of the others
};

}  // namespace

void report_tasks(const ResultsContext& context, ClientSession& session,
                  const OpenQuestion& question, wire::AskTasks& asked) {
  if (!session.may_change(question, asked.job)) return;
  // Another peer has validated the request, and may know a job that this one does not know yet.
  const Status valid =
      session.caller().is_peer
          ? success()
          : validate_task_request(
                asked, context.replicated.state()->find_job(asked.job)->description->shape);
  if (!valid.ok()) return session.refuse(question, valid.error());
  if (!asked.metrics.empty() && !context.attempts.complete())
    return session.answer(question, wire::Again{"the worker is still starting"});
  session.work_on<TasksAnswer>(question, context, std::move(asked));
}

}  // namespace gpl::peer
