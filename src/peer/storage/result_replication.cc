#include "peer/storage/result_replication.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <utility>
#include <variant>

#include "gpl/core/copies.h"
#include "gpl/core/text.h"
#include "gpl/posix/clock.h"
#include "peer/base/job_news.h"
#include "peer/base/task_ranges.h"

namespace gpl::peer {
namespace {

/// Tasks that end within this time are copied and recorded together.
constexpr Duration replication_delay = milliseconds(100);
constexpr Duration scan_delay = seconds(2);
constexpr Duration scan_interval = seconds(600);
constexpr std::size_t max_copying_jobs = 4;
constexpr std::size_t max_attempts_per_copy = 1000;
constexpr std::uint64_t max_compared_tasks =
    20'000;  ///< in one iteration of the loop, and one row more
constexpr std::size_t max_ranges_per_record = 1000;
constexpr TaskRange every_task{TaskId{0}, TaskId{last_task}};

bool is_intact_copy(const AttemptResults& copy) {
  return std::ranges::count(copy.presence, FilePresence::damaged) == 0;
}

}  // namespace

/// The attempts of one job to copy next. They are on one worker.
struct ResultReplication::Plan {
  PeerId worker;
  std::set<Fence> attempts;
};

ResultReplication::ResultReplication(Dependencies dependencies, ClusterEvents& events)
    : deps_(dependencies) {
  events.command_applied.subscribe(
      ticket_, [this](const Command& command, const Applied& result) { applied(command, result); });
  // The rows of a gang appear only when all its nodes have ended.
  events.job_ended.subscribe(ticket_, [this](JobId id) {
    if (const JobRecord* job = deps_.replicated.known_job(id); job != nullptr && job->gang)
      schedule(id, every_task);
  });
  events.job_forgotten.subscribe(ticket_, [this](JobId job) { remove_copies(job); });
  events.state_restored.subscribe(ticket_,
                                  [this](const ClusterState&) { schedule_scan(scan_delay); });
  events.link_up.subscribe(ticket_, [this](PeerId) { schedule_scan(scan_delay); });
  deps_.copy.results.copy_lost.subscribe(ticket_, [this](JobId job) { schedule(job, every_task); });
}

void ResultReplication::applied(const Command& command, const Applied& result) {
  if (const auto* report = std::get_if<command::Report>(&command)) {
    for (const TasksEnd& end : report->ends)
      if (end.results->has_declared_files && result.reported) schedule(*result.reported, end.tasks);
  } else if (std::holds_alternative<command::PeerDown>(command) ||
             std::holds_alternative<command::PeerForgotten>(command)) {
    schedule_scan(scan_delay);
  }
}

void ResultReplication::schedule(JobId job, TaskRange tasks) {
  TaskRange& due = due_.try_emplace(job, tasks).first->second;
  due = {std::min(due.first, tasks.first), std::max(due.last, tasks.last)};
  if (!next_run_.pending())
    next_run_ = deps_.copy.download.local.loop.after(replication_delay, [this] { run(); });
}

void ResultReplication::schedule_scan(Duration delay) {
  next_scan_ = deps_.copy.download.local.loop.after(delay, [this] { scan(); });
}

void ResultReplication::scan() {
  schedule_scan(scan_interval);
  const ClusterState* state = deps_.replicated.known_state();
  if (state == nullptr) return;
  for (const JobId job : deps_.copy.results.jobs())
    if (is_forgotten(*state, job)) remove_copies(job);
  if (state->peers().size() < 2) return;
  skipped_.clear();
  scan_ticket_ = Ticket();
  deps_.replicated.walk_jobs(
      scan_ticket_,
      [this](const JobRecord& job) {
        const std::vector<StoredTasks> rows = deps_.replicated.known_state()->stored(job.id);
        if (std::ranges::any_of(
                rows, [](const StoredTasks& row) { return row.results.has_declared_files; }))
          schedule(job.id, every_task);
      },
      [](bool) {});
}

void ResultReplication::run() {
  const ClusterState* state = deps_.replicated.known_state();
  if (state == nullptr) return;  // a scan follows when it is back
  std::size_t visited = 0;
  for (auto at = due_.begin(); at != due_.end() && copying_.size() < max_copying_jobs;) {
    if (++visited > jobs_a_step) {
      next_run_ = deps_.copy.download.local.loop.after({}, [this] { run(); });
      return;
    }
    const auto [id, tasks] = *at;
    if (!copying_.contains(id)) {
      due_.erase(at);
      if (const JobRecord* job = state->find_job(id)) reconcile(*state, *job, tasks);
    }
    at = due_.upper_bound(id);
  }
}

void ResultReplication::reconcile(const ClusterState& state, const JobRecord& job,
                                  TaskRange tasks) {
  Plan plan;
  std::uint64_t compared = 0;
  for (const StoredTasks& row : state.stored(job.id, tasks)) {
    if (!row.results.has_declared_files) continue;
    if (compared >= max_compared_tasks || plan.attempts.size() >= max_attempts_per_copy) {
      schedule(job.id, {row.tasks.first, tasks.last});
      tasks.last = TaskId{row.tasks.first.value - 1};
      break;
    }
    plan_row(state, job, row, plan);
    compared += row.tasks.count();
  }
  if (plan.attempts.empty()) return;
  tasks.first = std::ranges::min(plan.attempts, {}, &Fence::task).task;
  copying_[job.id] = std::make_unique<ResultCopy>(
      deps_.copy, ResultCopy::Kind::second_copy, job.id, plan.worker, plan.attempts,
      [this, id = job.id, tasks, attempts = plan.attempts](const Status& status) {
        copied(id, tasks, attempts, status);
      });
}

void ResultReplication::plan_row(const ClusterState& state, const JobRecord& job,
                                 const StoredTasks& row, Plan& plan) {
  const PeerId self = deps_.copy.download.local.identity.peer;
  const bool is_recorded = row.files_copy == self;
  if (row.worker == self || (!is_recorded && state.find_peer(row.files_copy) != nullptr)) return;
  const bool can_copy = deps_.mesh.is_up(row.worker);
  const bool should_copy =
      can_copy && !cancelled_.contains(job.id) && copy_holder(state, job, row.worker) == self;
  const auto skipped = skipped_.find(job.id);
  std::vector<TaskRange> misrecorded;
  for (TaskId task = row.tasks.first; task <= row.tasks.last; ++task.value) {
    const Fence attempt{row.placing.epoch, row.placing.attempt, task};
    const AttemptResults* copy = deps_.copy.results.find(job.id, attempt);
    // A damaged copy is still better than none while the original is out of reach.
    const bool is_held = copy != nullptr && (!can_copy || is_intact_copy(*copy));
    if (is_held != is_recorded) misrecorded.push_back({task, task});
    if (is_held || is_recorded || !should_copy) continue;
    const bool fits_plan = plan.attempts.empty() || (plan.worker == row.worker &&
                                                     plan.attempts.size() < max_attempts_per_copy);
    if (!fits_plan || (skipped != skipped_.end() && skipped->second.contains(attempt))) continue;
    plan.worker = row.worker;
    plan.attempts.insert(attempt);
  }
  record(job.id, row, merge_task_ranges(std::move(misrecorded)), is_recorded);
}

/// The job is compared again, which records the new copies and finds the next ones.
void ResultReplication::copied(JobId job, TaskRange tasks, const std::set<Fence>& attempts,
                               const Status& status) {
  for (const Fence& attempt : attempts)
    if (const AttemptResults* copy = deps_.copy.results.find(job, attempt);
        copy == nullptr || !is_intact_copy(*copy))
      skipped_[job].insert(attempt);
  for (auto [use, end] = pending_uses_.equal_range(job); use != end; ++use)
    deps_.copy.results.record_use(use->second);
  pending_uses_.erase(job);
  if (!status.ok() && status.error().code == Code::busy)
    schedule_scan(scan_delay);
  else if (!status.ok())
    deps_.copy.download.local.note("cannot keep a second copy of the output files of " +
                                   name_of_job(job) + ": " + status.error().message);
  schedule(job, tasks);
  copying_.erase(job);
}

void ResultReplication::record(JobId job, const StoredTasks& row, std::vector<TaskRange> tasks,
                               bool dropped) {
  if (tasks.size() > max_ranges_per_record) tasks.resize(max_ranges_per_record);
  if (tasks.empty()) return;
  // Proposing may apply commands, which the caller's references would not survive.
  deps_.copy.download.local.loop.post(ticket_.guard([this, job, row, tasks, dropped] {
    if (deps_.replicated.known_state() == nullptr) return;
    deps_.replicated.propose(
        command::Copied{job, row.placing, tasks, command::Copied::What::files,
                        deps_.copy.download.local.identity.peer, dropped, posix::wall_clock()},
        ticket_.guard([this, job, range = row.tasks](const Result<Applied>& applied) {
          if (!applied.ok())
            schedule_scan(scan_delay);
          else if (!applied.value().refused)
            schedule(job, range);
        }));
  }));
}

void ResultReplication::record_use(const wire::ForgetFiles& report) {
  if (copying_.contains(report.job)) pending_uses_.emplace(report.job, report);
}

void ResultReplication::cancel(JobId job) {
  pending_uses_.erase(job);
  copying_.erase(job);
  if (deps_.replicated.known_job(job) != nullptr) cancelled_.insert(job);
  schedule(job, every_task);
}

void ResultReplication::remove_copies(JobId job) {
  copying_.erase(job);
  skipped_.erase(job);
  cancelled_.erase(job);
  pending_uses_.erase(job);
  std::vector<Fence> copies;
  for (const AttemptResults* results : deps_.copy.results.of_job(job))
    if (results->is_copy() ||
        (results->is_adopted && !deps_.copy.results.has_kept(job, results->attempt)))
      copies.push_back(results->attempt);
  for (const Fence& attempt : copies) deps_.copy.results.remove_copy(job, attempt);
}

}  // namespace gpl::peer
