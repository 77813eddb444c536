#include "peer/execution/output/output_replication.h"

#include <algorithm>
#include <cstdint>
#include <utility>
#include <variant>

#include "gpl/core/copies.h"
#include "gpl/core/job.h"
#include "gpl/posix/clock.h"
#include "peer/base/task_ranges.h"

namespace gpl::peer {
namespace {

/// Tasks that end within this time are copied and recorded together.
constexpr Duration output_batch_delay = milliseconds(50);
constexpr Duration output_scan_delay = seconds(1);
constexpr Duration output_scan_interval = seconds(600);
constexpr std::size_t max_tasks_per_step = 500;
constexpr std::size_t max_copies_in_progress = 1000;
constexpr std::size_t max_record_proposals = 64;
constexpr std::size_t max_examined_per_tick = 5000;
constexpr std::size_t max_evicted_per_tick = 500;
constexpr std::uint64_t copy_overhead_bytes = std::uint64_t{20} * 1024;  // a directory's blocks

static_assert(max_tasks_per_step <= command::Copied::max_ranges);

/// Returns consecutive ranges that cover the rows, each with at most `max_tasks_per_step` tasks.
std::vector<TaskRange> split_into_steps(const std::vector<StoredTasks>& rows) {
  std::vector<TaskRange> steps;
  std::uint64_t room = 0;
  for (const StoredTasks& row : rows) {
    for (TaskRange rest = row.tasks; rest.first <= rest.last;) {
      if (room == 0) {
        steps.push_back(rest);
        room = max_tasks_per_step;
      }
      const std::uint64_t count = std::min(room, rest.count());
      room -= count;
      rest.first.value += count;
      steps.back().last = TaskId{rest.first.value - 1};
    }
  }
  return steps;
}

}  // namespace

OutputReplication::OutputReplication(Dependencies dependencies, ClusterEvents& events)
    : deps_(std::move(dependencies)) {
  events.command_applied.subscribe(
      ticket_, [this](const Command& command, const Applied& result) { applied(command, result); });
  // The rows of a gang, and of a task that was cancelled between attempts, appear without a report.
  events.job_ended.subscribe(ticket_, [this](JobId id) {
    if (const JobRecord* job = deps_.replicated.known_job(id)) schedule_job(*job);
  });
  events.job_forgotten.subscribe(ticket_, [this](JobId job) {
    deps_.mirrors.cancel_background(job);
    abandoned_.erase(job);
    refused_.erase(job);
  });
  events.state_restored.subscribe(ticket_, [this](const ClusterState&) {
    // A log that was replaced does not complete its proposals.
    proposal_ticket_ = Ticket();
    proposals_ = 0;
    schedule_scan();
  });
  events.link_up.subscribe(ticket_, [this](PeerId) { schedule_scan(); });
  events.tick.subscribe(ticket_, [this] { evict(); });
  deps_.mirrors.changed.subscribe(ticket_,
                                  [this](const MirrorSubject& subject, Mirrors::Change change) {
                                    mirror_changed(subject, change);
                                  });
}

void OutputReplication::abandon(JobId job) {
  if (deps_.replicated.known_job(job) != nullptr) abandoned_.insert(job);
  deps_.mirrors.cancel_background(job);
}

void OutputReplication::applied(const Command& command, const Applied& result) {
  if (const auto* report = std::get_if<command::Report>(&command)) {
    for (const TasksEnd& end : report->ends)
      if (end.results->has_output && result.reported)
        schedule(to_copy_, *result.reported, end.tasks);
  } else if (const auto* copied = std::get_if<command::Copied>(&command)) {
    // A dropped copy is replaced. A copy may also have changed while its record was proposed.
    if (copied->what == command::Copied::What::output && !copied->tasks.empty() &&
        (copied->dropped || copied->holder == deps_.local.identity.peer))
      schedule(copied->dropped ? to_copy_ : to_record_, copied->job,
               {copied->tasks.front().first, copied->tasks.back().last});
  } else if (std::holds_alternative<command::PeerUp>(command) ||
             std::holds_alternative<command::PeerDown>(command) ||
             std::holds_alternative<command::PeerForgotten>(command)) {
    schedule_scan();
  }
}

void OutputReplication::mirror_changed(const MirrorSubject& subject, Mirrors::Change change) {
  const TaskRange task{subject.task, subject.task};
  const LocalAttempt* attempt = deps_.attempts.find(subject.fence);
  const bool is_removed = change == Mirrors::Change::removed;
  if (change == Mirrors::Change::refused) {
    refused_[subject.job].insert(subject.fence);
  } else if (change == Mirrors::Change::interrupted) {
    schedule_scan();
  } else if (!is_removed && attempt != nullptr && attempt->missing == Missing::gone) {
    schedule(to_copy_, subject.job, task);
  } else if (is_removed || (attempt != nullptr && attempt->out_bytes + attempt->err_bytes > 0)) {
    schedule(to_record_, subject.job, task);
  }
  if (!to_copy_.ready.empty()) schedule_run(output_batch_delay);
}

void OutputReplication::schedule(WorkQueue& queue, JobId job, TaskRange tasks) {
  queue.collected[job].push_back(tasks);
  schedule_run(output_batch_delay);
}

void OutputReplication::schedule_job(const JobRecord& job) {
  const ClusterState& state = *deps_.replicated.known_state();
  if (std::ranges::any_of(state.stored(job.id),
                          [&](const StoredTasks& row) { return concerns_this_peer(state, row); }))
    schedule(to_copy_, job.id, tasks_of(job.description->shape));
}

void OutputReplication::schedule_run(Duration delay) {
  if (!next_run_.pending()) next_run_ = deps_.local.loop.after(delay, [this] { run(); });
}

void OutputReplication::schedule_scan() {
  if (!std::exchange(is_scan_soon_, true))
    next_scan_ = deps_.local.loop.after(output_scan_delay, [this] { scan(); });
}

void OutputReplication::scan() {
  is_scan_soon_ = false;
  next_scan_ = deps_.local.loop.after(output_scan_interval, [this] { scan(); });
  const ClusterState* state = deps_.replicated.known_state();
  if (state == nullptr) return;  // another scan follows when it is restored
  if (state->peers().size() < 2 && deps_.mirrors.next_after({}) == nullptr) return;
  to_copy_ = {};
  scan_ticket_ = Ticket();
  deps_.replicated.walk_jobs(
      scan_ticket_, [this](const JobRecord& job) { schedule_job(job); }, [](bool) {});
}

void OutputReplication::run() {
  const ClusterState* state = deps_.replicated.known_state();
  if (state == nullptr) return;
  for (WorkQueue* queue : {&to_record_, &to_copy_})
    for (auto& [job, ranges] : std::exchange(queue->collected, {}))
      for (const TaskRange& tasks : merge_task_ranges(std::move(ranges)))
        queue->ready.push_back({job, tasks});
  // A finished proposal or copy schedules the next run.
  const auto next_queue = [this]() -> WorkQueue* {
    if (proposals_ + records_.size() >= max_record_proposals) return nullptr;
    if (!to_record_.ready.empty()) return &to_record_;
    const bool is_saturated = deps_.mirrors.background_in_progress() >= max_copies_in_progress;
    return to_copy_.ready.empty() || is_saturated ? nullptr : &to_copy_;
  };
  for (std::size_t work = 0; work < max_tasks_per_step && next_queue() != nullptr;)
    work += reconcile_next(*state, *next_queue());
  if (next_queue() != nullptr) next_run_ = deps_.local.loop.after({}, [this] { run(); });
  propose_records();
}

/// Returns the amount of work done, in tasks.
std::size_t OutputReplication::reconcile_next(const ClusterState& state, WorkQueue& queue) {
  const auto [job, tasks] = queue.ready.front();
  queue.ready.pop_front();
  std::vector<StoredTasks> rows = state.stored(job, tasks);
  std::erase_if(rows, [&](const StoredTasks& row) { return !concerns_this_peer(state, row); });
  if (std::vector<TaskRange> steps = split_into_steps(rows); steps.size() > 1) {
    for (; !steps.empty(); steps.pop_back()) queue.ready.push_front({job, steps.back()});
    return 1;
  }
  const bool may_copy = &queue == &to_copy_ && !rows.empty() && !abandoned_.contains(job) &&
                        deps_.space().has_room_for_copy(0);
  std::size_t work = 1;
  for (const StoredTasks& row : rows) {
    reconcile(state, row, may_copy);
    work += row.tasks.count();
  }
  return work;
}

bool OutputReplication::concerns_this_peer(const ClusterState& state,
                                           const StoredTasks& row) const {
  const PeerId self = deps_.local.identity.peer;
  return row.results.has_output && row.worker != self &&
         (row.output_copy == self || state.find_peer(row.output_copy) == nullptr);
}

void OutputReplication::reconcile(const ClusterState& state, const StoredTasks& row,
                                  bool may_copy) {
  using CopyState = Mirrors::CopyState;
  const PeerId self = deps_.local.identity.peer;
  const bool is_recorded = row.output_copy == self;
  const bool should_copy = may_copy && !is_recorded && deps_.is_linked(row.worker) &&
                           copy_holder(state, *state.find_job(row.job), row.worker) == self;
  const auto refused = refused_.find(row.job);
  std::vector<TaskRange> misrecorded;
  for (TaskId task = row.tasks.first; task <= row.tasks.last; ++task.value) {
    const Fence fence{row.placing.epoch, row.placing.attempt, task};
    const CopyState copy = deps_.mirrors.state_of(fence);
    if ((copy == CopyState::whole) != is_recorded) misrecorded.push_back({task, task});
    if (!should_copy || (refused != refused_.end() && refused->second.contains(fence))) continue;
    // Its worker was given up, but has since reported the attempt.
    if (copy == CopyState::truncated && !deps_.watch.is_watched(fence))
      deps_.mirrors.discard(fence);
    deps_.mirrors.copy_ended({fence, row.job, task, row.worker});
  }
  if (misrecorded.empty()) return;
  records_.push_back({row.job, row.placing, merge_task_ranges(std::move(misrecorded)),
                      command::Copied::What::output, self, is_recorded, posix::wall_clock()});
}

/// Proposing may apply commands, so no reference into the state is held here.
void OutputReplication::propose_records() {
  for (command::Copied& record : std::exchange(records_, {})) {
    if (deps_.replicated.known_state() == nullptr) return;
    ++proposals_;
    deps_.replicated.propose(std::move(record),
                             proposal_ticket_.guard([this](const Result<Applied>& applied) {
                               --proposals_;
                               if (!applied.ok()) schedule_scan();
                               schedule_run(output_batch_delay);
                             }));
  }
}

/// Continues with the oldest copies. Workers of earlier releases delete their originals.
void OutputReplication::evict() {
  if (deps_.mirrors.next_after({}) == nullptr) return;
  DiskSpace space = deps_.space();
  std::size_t evicted = 0;
  for (std::size_t examined = 0; examined < max_examined_per_tick && evicted < max_evicted_per_tick;
       ++examined) {
    const MirrorSubject* copy = deps_.mirrors.next_after(last_examined_);
    if (copy == nullptr || !space.is_under_pressure()) {
      last_examined_ = {};
      return;
    }
    last_examined_ = copy->fence;
    const JobRecord* job = deps_.replicated.known_job(copy->job);
    if (copy->is_adopted || job == nullptr || job->feature_level() < StoredPart::added_in ||
        deps_.mirrors.state_of(copy->fence) != Mirrors::CopyState::whole ||
        !deps_.is_linked(copy->worker) || deps_.watch.is_watched(copy->fence) ||
        deps_.watch.is_attached(copy->job))
      continue;
    const LocalAttempt& attempt = *deps_.attempts.find(copy->fence);
    space.free_bytes += attempt.out_bytes + attempt.err_bytes + copy_overhead_bytes;
    deps_.mirrors.discard(last_examined_);
    ++evicted;
  }
}

}  // namespace gpl::peer
