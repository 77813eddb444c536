#include "peer/results/replicator.h"

#include <algorithm>
#include <variant>

#include "gpl/core/job.h"
#include "gpl/posix/clock.h"
#include "gpl/raft/entry.h"
#include "gpl/wire/codec.h"
#include "peer/base/task_ranges.h"

namespace gpl::peer {
namespace {

/// Tasks that end within this time are copied and recorded together.
constexpr Duration copy_batch_delay = milliseconds(50);
/// The same after a run that made at least `min_busy_records`.
constexpr Duration busy_copy_batch_delay = milliseconds(200);
constexpr std::size_t min_busy_records = 16;
constexpr Duration copy_scan_delay = seconds(1);
constexpr Duration copy_retry_delay = seconds(5);
constexpr Duration copy_scan_interval = seconds(600);
constexpr std::uint64_t max_tasks_per_step = 500;
constexpr std::size_t max_record_proposals = 1024;

static_assert(max_tasks_per_step <= command::Copied::max_ranges);

/// Returns adjacent ranges that cover `all`. Each has at most `max_tasks_per_step` tasks of items.
std::vector<TaskRange> split_into_steps(TaskRange all, const std::vector<CopyItem>& items) {
  std::vector<TaskRange> ranges;
  ranges.reserve(items.size());
  for (const CopyItem& item : items) ranges.push_back(item.tasks);
  std::vector<TaskRange> steps = {all};
  std::uint64_t room = max_tasks_per_step;
  for (TaskRange rest : merge_task_ranges(std::move(ranges))) {
    while (rest.count() > room) {
      rest.first.value += room;
      steps.back().last = TaskId{rest.first.value - 1};
      steps.push_back({rest.first, all.last});
      room = max_tasks_per_step;
    }
    room -= rest.count();
  }
  return steps;
}

bool is_alone(const ClusterState& state) { return state.peers().size() < 2; }

}  // namespace

Replicator::Replicator(Dependencies dependencies, ClusterEvents& events)
    : deps_(std::move(dependencies)) {
  // An ephemeral worker keeps no copies, and hands its own results over.
  if (deps_.local.is_ephemeral) return;
  events.command_applied.subscribe(
      ticket_, [this](const Command& command, const Applied& result) { applied(command, result); });
  // The rows of a gang, and of a task that was cancelled between attempts, appear without a report.
  events.job_ended.subscribe(ticket_, [this](JobId job) { schedule(job, all_task_ids); });
  events.job_forgotten.subscribe(ticket_, [this](JobId job) { forgotten(job); });
  events.state_restored.subscribe(ticket_, [this](const ClusterState& state) {
    // A log that was replaced does not complete its proposals.
    proposal_ticket_ = Ticket();
    proposals_ = 0;
    old_before_ = next_old_before_ = state.next_job();
    for (const auto& [job, items] : singles_) to_count_.insert(job);
    schedule_scan(copy_scan_delay);
  });
  events.link_up.subscribe(ticket_, [this](PeerId peer) {
    const ClusterState* state = deps_.replicated.known_state();
    if (state != nullptr && state->roster().is_ephemeral(peer)) return;
    std::erase_if(refused_, [&](const CopyFetch& fetch) { return fetch.source == peer; });
    schedule_scan(copy_scan_delay);
  });
  events.leader_changed.subscribe(ticket_, [this] { schedule_scan(copy_scan_delay); });
  events.tick.subscribe(ticket_, [this] { tick(); });
  for (CopyStore* store : {&deps_.output, &deps_.files, &deps_.trees}) {
    store->changed.subscribe(ticket_, [this](JobId job, TaskRange tasks) { schedule(job, tasks); });
    store->failed.subscribe(ticket_, [this](const CopyFetch& fetch, CopyFailure failure) {
      fetch_failed(fetch, failure);
    });
  }
}

CopyStore& Replicator::store_of(CopyKind kind) const {
  if (kind == CopyKind::output) return deps_.output;
  return kind == CopyKind::files || kind == CopyKind::all_files ? deps_.files : deps_.trees;
}

void Replicator::abandon(JobId job, bool everything) {
  if (deps_.replicated.known_job(job) == nullptr) return;
  for (const CopyKind kind :
       {CopyKind::files, CopyKind::all_files, CopyKind::checkpoint, CopyKind::output}) {
    if (kind == CopyKind::output && !everything) continue;
    abandoned_.emplace(job, kind);
    store_of(kind).cancel(job);
  }
  schedule(job, all_task_ids);
  // A peer that is alone records no copies, but a rerun must know that the checkpoint is gone.
  if (deps_.replicated.known_job(job)->checkpoints.empty()) return;
  collected_[job].push_back(all_task_ids);
  schedule_run();
}

void Replicator::expire_output(JobId job) {
  if (deps_.replicated.known_job(job) != nullptr) expired_.insert(job);
  deps_.output.cancel(job);
  schedule(job, all_task_ids);
}

std::size_t Replicator::pending() const {
  const bool scans_soon =
      next_scan_.pending() && scan_at_ <= deps_.local.loop.now() + copy_scan_delay;
  return collected_.size() + due_.size() + deferred_.size() + arriving_.size() + records_.size() +
         proposals_ + (scans_soon ? 1 : 0);
}

void Replicator::applied(const Command& command, const Applied& result) {
  if (const auto* report = std::get_if<command::Report>(&command)) {
    for (const TasksEnd& end : report->ends)
      if (result.reported && (end.results->has_output || end.results->has_files))
        schedule(*result.reported, end.tasks);
    // The output of a task's earlier nodes counts as stored only when the last one has ended.
    if (const JobRecord* job = deps_.replicated.known_job(result.reported.value_or(JobId{}));
        job != nullptr && is_gang_array(*job->description))
      for (const TaskRange& ids : selected_ids(array_tasks_of(report->ends.front().tasks)))
        schedule(job->id, ids);
  } else if (const auto* copied = std::get_if<command::Copied>(&command)) {
    // A copy may have changed while its record was proposed, and the item may want another.
    const bool is_partial = !copied->tasks.empty() && copied->what != CopyKind::checkpoint;
    schedule(copied->job, is_partial
                              ? TaskRange{copied->tasks.front().first, copied->tasks.back().last}
                              : all_task_ids);
  } else if (const auto* saved = std::get_if<command::Checkpoint>(&command)) {
    if (const PlacedTasks* placed = deps_.replicated.known_state()->find_under_way(saved->attempt))
      schedule(placed->job, {saved->attempt.task, saved->attempt.task});
  } else if (std::holds_alternative<command::PeerUp>(command) ||
             std::holds_alternative<command::PeerDown>(command) ||
             std::holds_alternative<command::PeerForgotten>(command)) {
    notice_members();
  }
}

/// Most changes of an offer concern only its cards and data sets.
void Replicator::notice_members() {
  const ClusterState& state = *deps_.replicated.known_state();
  Members members;
  for (const PeerId id : state.peers()) {
    const PeerRecord& peer = *state.find_peer(id);
    if (!*peer.offer.ephemeral)
      members.emplace_back(id, peer.down_at.has_value(), *peer.offer.is_leaving,
                           peer.offer.closed == disk_full_word, peer.offer.closed.empty());
  }
  if (std::exchange(members_, members) == members) return;
  retry_refused_at_ = {};
  // A peer that leaves is waiting.
  const bool is_urgent =
      std::ranges::any_of(members, [](const auto& member) { return std::get<2>(member); });
  schedule_scan(is_urgent ? copy_batch_delay : copy_scan_delay);
}

void Replicator::fetch_failed(const CopyFetch& fetch, CopyFailure failure) {
  (failure == CopyFailure::refused ? refused_ : postponed_).insert(fetch);
  if (failure == CopyFailure::interrupted) schedule_scan(copy_retry_delay);
  const ClusterState* state = deps_.replicated.known_state();
  const JobRecord* job = deps_.replicated.known_job(fetch.job);
  const PeerId self = deps_.local.identity.peer;
  // A leaving peer cannot wait until this one tries again, so the next one must get its turn.
  const PeerRecord* source = state != nullptr ? state->find_peer(fetch.source) : nullptr;
  const bool declines =
      failure == CopyFailure::no_room ||
      (failure == CopyFailure::refused && source != nullptr && *source->offer.is_leaving);
  if (declines && declined_.insert(fetch.job).second && job != nullptr &&
      std::ranges::count(*job->full_peers, self) == 0)
    records_.push_back({.job = fetch.job,
                        .placing = {},
                        .tasks = {},
                        .holder = self,
                        .at = posix::wall_clock(),
                        .is_declined = true});
  // Another source may have it.
  collected_[fetch.job].push_back({fetch.attempt.task, fetch.attempt.task});
  schedule_run();
}

void Replicator::forgotten(JobId job) {
  deps_.output.cancel(job);
  deps_.trees.cancel(job);
  abandoned_.erase(abandoned_.lower_bound({job, CopyKind::output}),
                   abandoned_.lower_bound({JobId{job.value + 1}, CopyKind::output}));
  expired_.erase(job);
  drop_arriving(job, all_task_ids);
  count(job);
}

void Replicator::drop_arriving(JobId job, TaskRange tasks) {
  arriving_.erase(arriving_.lower_bound({job, tasks.first}),
                  arriving_.upper_bound({job, tasks.last}));
}

void Replicator::tick() {
  const ClusterState* state = deps_.replicated.known_state();
  if (state == nullptr) return;
  const JobId first =
      std::exchange(old_before_, std::exchange(next_old_before_, state->next_job()));
  const JobRecord* job =
      is_alone(*state) || first == JobId{} ? nullptr : state->job_after(JobId{first.value - 1});
  for (; job != nullptr && job->id < old_before_; job = state->job_after(job->id)) {
    if (job->has_ended()) continue;
    const TaskId task = tasks_of(job->description->shape).first;
    schedule(job->id, {task, task});
    for (const JobInput& input : *job->description->spec.inputs)
      for (const JobId producer : jobs_of(input)) schedule(producer, all_task_ids);
  }
  // A new result gets until the next tick for its copy, so that it does not count meanwhile.
  for (const JobId id : changed_jobs_)
    if (singles_.contains(id)) to_count_.insert(id);
  for (const JobId id : std::exchange(to_count_, std::exchange(changed_jobs_, {}))) count(id);
  // A cancelled fetch frees its store without an event.
  if (!deferred_.empty()) schedule_run();
}

std::vector<CopyItem> Replicator::items_of(const ClusterState& state, const JobRecord& job,
                                           std::optional<TaskRange> tasks) const {
  std::vector<CopyItem> items = copy_items(state, job, tasks);
  if (job.id >= old_before_ && !items.empty() && items.front().kind == CopyKind::inputs)
    items.erase(items.begin());
  return items;
}

void Replicator::count(JobId id) {
  if (const auto before = singles_.extract(id)) single_copies_ -= before.mapped();
  const ClusterState* state = deps_.replicated.known_state();
  const JobRecord* job = deps_.replicated.known_job(id);
  if (job == nullptr || is_alone(*state)) return;
  std::uint64_t singles = 0;
  for (const CopyItem& item : items_of(*state, *job, {}))
    if (item.kind != CopyKind::files && item.wanted > 1 && item.holders.size() == 1)
      singles += item.tasks.count();
  if (singles > 0) singles_.emplace(id, singles);
  single_copies_ += singles;
}

void Replicator::schedule(JobId job, TaskRange tasks) {
  const ClusterState* state = deps_.replicated.known_state();
  if (state == nullptr || is_alone(*state)) return;
  collected_[job].push_back(tasks);
  changed_jobs_.insert(job);
  schedule_run();
}

void Replicator::schedule_run() {
  if (!next_run_.pending())
    next_run_ = deps_.local.loop.after(is_busy_ ? busy_copy_batch_delay : copy_batch_delay,
                                       [this] { run(); });
}

void Replicator::schedule_scan(Duration delay) {
  const Moment at = deps_.local.loop.now() + delay;
  if (next_scan_.pending() && scan_at_ <= at) return;
  scan_at_ = at;
  next_scan_ = deps_.local.loop.after(delay, [this] { scan(); });
}

void Replicator::scan() {
  next_scan_.cancel();
  schedule_scan(copy_scan_interval);
  const ClusterState* state = deps_.replicated.known_state();
  if (state == nullptr) return;  // another scan follows when it is restored
  const Instant now = posix::wall_clock();
  for (const PeerId peer : state->peers())
    if (const std::optional<Instant> down_at = state->find_peer(peer)->down_at;
        down_at && now < *down_at + absence_before_repair)
      schedule_scan(std::max(copy_scan_delay, *down_at + absence_before_repair - now));
  if (deps_.local.loop.now() >= retry_refused_at_) {
    retry_refused_at_ = deps_.local.loop.now() + copy_scan_interval;
    refused_.clear();
  }
  postponed_.clear();
  declined_.clear();
  due_.clear();
  deferred_.clear();
  arriving_.clear();
  scan_ticket_ = Ticket();
  const PeerId self = deps_.local.identity.peer;
  const auto visit = [this, self, now](const JobRecord& job) {
    const ClusterState& current = *deps_.replicated.known_state();
    const std::vector<CopyItem> items = items_of(current, job, {});
    const auto is_single = [](const CopyItem& item) { return item.holders.size() < item.wanted; };
    if (singles_.contains(job.id) || (!is_alone(current) && std::ranges::any_of(items, is_single)))
      changed_jobs_.insert(job.id);
    if (std::ranges::none_of(items, [&](const CopyItem& item) {
          return (item.origin != self || !is_alone(current)) &&
                 concerns_peer(current, item, self, now);
        }))
      return;
    due_.push_back({job.id, all_task_ids});
    schedule_run();
  };
  deps_.replicated.walk_jobs(scan_ticket_, visit, [](bool) {});
}

void Replicator::run() {
  const ClusterState* state = deps_.replicated.known_state();
  if (state == nullptr) return;
  // Recent changes go before the rest of a scan.
  for (auto& [job, ranges] : std::exchange(collected_, {}))
    for (const TaskRange& tasks : merge_task_ranges(std::move(ranges)))
      due_.push_front({job, tasks});
  const auto may_plan = [this] {
    // A finished proposal or fetch schedules the next run.
    if (proposals_ + records_.size() >= max_record_proposals) return false;
    for (auto at = deferred_.begin(); due_.empty() && at != deferred_.end(); ++at) {
      if (at->first->is_saturated()) continue;
      due_.push_back(at->second.front());
      at->second.pop_front();
    }
    std::erase_if(deferred_, [](const auto& each) { return each.second.empty(); });
    return !due_.empty();
  };
  for (std::size_t work = 0; work < max_tasks_per_step && may_plan();) work += plan_next(*state);
  if (may_plan()) next_run_ = deps_.local.loop.after({}, [this] { run(); });
  propose_records();
}

/// Returns the amount of work done, in tasks.
std::size_t Replicator::plan_next(const ClusterState& state) {
  const JobTasks next = due_.front();
  due_.pop_front();
  drop_arriving(next.job, next.tasks);
  const JobRecord* job = state.find_job(next.job);
  if (job == nullptr) return 1;
  const CopyView view{deps_.local.identity.peer, deps_.replicated.consensus().leader(),
                      posix::wall_clock(), deps_.is_linked,
                      [this](const CopyItem& item, TaskId task) {
                        const Holding found = holding(item, task);
                        if (found == Holding::unknown) schedule_scan(copy_retry_delay);
                        if (found == Holding::unknown || found == Holding::arriving)
                          arriving_.emplace(item.job, task);
                        return found;
                      }};
  std::vector<CopyItem> items = items_of(state, *job, next.tasks);
  std::erase_if(items, [&](const CopyItem& item) {
    return (item.origin == view.self && is_alone(state)) ||
           !concerns_peer(state, item, view.self, view.now);
  });
  if (std::vector<TaskRange> steps = split_into_steps(next.tasks, items); steps.size() > 1) {
    for (; !steps.empty(); steps.pop_back()) due_.push_front({next.job, steps.back()});
    return 1;
  }
  std::size_t work = 1;
  std::set<CopyStore*> saturated;
  for (const CopyItem& item : items) {
    const CopyPlan plan = plan_copies(state, item, view);
    for (command::Copied& record : copy_records(item, plan, view))
      records_.push_back(std::move(record));
    if (!plan.fetch.empty() && !fetch(item, plan)) saturated.insert(&store_of(item.kind));
    work += item.tasks.count();
  }
  for (CopyStore* store : saturated) deferred_[store].push_back(next);
  return work;
}

bool Replicator::fetch(const CopyItem& item, const CopyPlan& plan) {
  if (abandoned_.contains({item.job, item.kind}) ||
      (item.kind == CopyKind::output && expired_.contains(item.job) && !plan.is_hand_over))
    return true;
  CopyStore& store = store_of(item.kind);
  if (store.is_saturated()) return false;
  for (const TaskRange& tasks : plan.fetch) {
    for (TaskId task = tasks.first; task <= tasks.last; ++task.value) {
      const auto source = std::ranges::find_if(plan.sources, [&](PeerId peer) {
        const CopyFetch attempt{item.job, item.kind, item.attempt_at(task), peer};
        return !refused_.contains(attempt) && !postponed_.contains(attempt);
      });
      if (source == plan.sources.end()) continue;
      arriving_.emplace(item.job, task);
      store.fetch(item, task, *source);
    }
  }
  return true;
}

/// Proposing may apply commands, so no reference into the state is held here.
void Replicator::propose_records() {
  std::vector<command::Copied> records = std::exchange(records_, {});
  is_busy_ = records.size() >= min_busy_records;
  for (auto next = records.begin(); next != records.end();) {
    if (deps_.replicated.known_state() == nullptr) return;
    // One record takes far less than the other half.
    std::vector<Command> entry;
    for (std::size_t bytes = 0; next != records.end() && bytes < raft::entry_limit_bytes / 2;
         ++next)
      bytes += wire::encode(entry.emplace_back(std::move(*next))).size();
    const std::size_t proposed = entry.size();
    proposals_ += proposed;
    deps_.replicated.consensus().propose_together(
        std::move(entry), proposal_ticket_.guard([this, proposed](const Result<Applied>& applied) {
          proposals_ -= proposed;
          if (!applied.ok()) schedule_scan(copy_retry_delay);
          schedule_run();
        }));
  }
}

}  // namespace gpl::peer
