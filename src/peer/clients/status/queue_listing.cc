#include "peer/clients/status/queue_listing.h"

#include <algorithm>
#include <map>
#include <tuple>
#include <utility>
#include <vector>

#include "gpl/core/fair_share.h"
#include "peer/base/task_ranges.h"
#include "peer/execution/output/job_end.h"

namespace gpl::peer {
namespace {

class QueuePager {
 public:
  QueuePager(const ClusterState& state, const wire::AskQueue& request,
             const std::function<std::string(PeerId)>& peer_name, Instant now)
      : state_(state),
        request_(request),
        peer_name_(peer_name),
        first_in_queue_(queue_order(state, now, 1)) {
    page_.now = now;
  }

  wire::QueuePage fill() && {
    for (const JobRecord* job = job_from(request_.from.job); job != nullptr && !page_.next;
         job = job_from(JobId{job->id.value + 1})) {
      if (cost_ >= max_cost)
        page_.next = wire::QueueCursor{job->id};
      else if (!job->ended_at || is_recent(*job->ended_at) || !request_.jobs.empty())
        add(*job);
      cost_ += visit_cost;
    }
    return std::move(page_);
  }

 private:
  using Rows = std::vector<wire::QueueTasks>;
  using Phase = wire::QueueTasks::Phase;

  // The cost of a page approximates its size in bytes. It also bounds the time on the loop.
  static constexpr std::size_t max_cost = 250'000;
  static constexpr std::size_t visit_cost = 10;
  static constexpr std::size_t row_cost = 100;
  static constexpr std::size_t details_cost = 2500;
  static constexpr std::uint64_t window_tasks = 4096;

  const JobRecord* job_from(JobId first) const {
    if (request_.jobs.empty())
      return state_.job_after(JobId{std::max<std::uint64_t>(first.value, 1) - 1});
    for (auto id = std::ranges::lower_bound(request_.jobs, first); id != request_.jobs.end(); ++id)
      if (const JobRecord* job = state_.find_job(*id)) return job;
    return nullptr;
  }

  bool is_recent(Instant end) const {
    return request_.ended_within && page_.now - end <= *request_.ended_within;
  }

  /// The check may visit every assignment, so similar jobs share its result.
  bool waits_for_quota(const JobRecord& job) {
    if (*job.description->requirement.is_exclusive) return !format_quota_wait(state_, job).empty();
    const ResourceAmounts demand = demand_of(*job.description);
    const auto [known, is_new] = quota_waits_.try_emplace(
        std::make_tuple(queue_of(job), demand.gpus, demand.cpus, demand.memory_bytes));
    if (is_new) known->second = !format_quota_wait(state_, job).empty();
    return known->second;
  }

  /// A cheap subset of `why_it_waits`, which examines every peer.
  wire::QueueJob::Wait wait_of(const JobRecord& job) {
    using Reason = wire::QueueJob::Wait;
    if (job.held) return Reason::held;
    if (*job.is_deferred) return Reason::start_time;
    const std::optional<Instant> ready = state_.ready_at(job.id);
    if ((!ready && job.waiting_count > 0 && !job.description->after.empty()) ||
        !state_.blocked_by(job.id).empty())
      return Reason::dependency;
    if (ready && !is_due(*ready, page_.now)) return Reason::start_time;
    if (state_.placings_left(job.id) == 0) return Reason::task_limit;
    if (waits_for_quota(job)) return Reason::quota;
    return first_in_queue_.empty() || first_in_queue_.front() == job.id ? Reason::resources
                                                                        : Reason::priority;
  }

  void add(const JobRecord& job) {
    const JobDescription& description = *job.description;
    const JobSpec& spec = description.spec;
    wire::QueueJob& entry = page_.jobs.emplace_back();
    entry.id = job.id;
    entry.name = spec.name;
    if (entry.name.empty() && !spec.command.empty())
      entry.name = spec.command.front().substr(spec.command.front().rfind('/') + 1);
    if (const BatchScript* batch = spec.batch->get()) {
      entry.partition = batch->labels->partition;
      entry.account = batch->labels->account;
    }
    entry.submitted_at = job.submitted_at;
    entry.eligible_at = begin_time_of(spec);
    entry.time_limit = spec.time_limit;
    entry.priority = description.priority;
    entry.nodes = least_peers(description.shape);
    if (!job.has_ended()) entry.wait = wait_of(job);
    if (*request_.estimates_starts && job.waiting_count > 0) {
      if (!starts_)
        starts_ = estimate_starts(state_, page_.now,
                                  request_.jobs.size() == 1 ? std::optional(job.id) : std::nullopt);
      if (starts_->contains(job.id)) entry.start->emplace() = starts_->at(job.id);
    }
    cost_ += entry.name.size() + entry.partition.size() + entry.account.size() +
             (request_.details ? details_cost : 0);
    if (const auto* array = std::get_if<Array>(&description.shape)) {
      entry.is_array = true;
      entry.task_limit = array->limit;
      add_array(job, entry);
    } else {
      add_row(entry, whole_job(job));
    }
  }

  void add_row(wire::QueueJob& entry, wire::QueueTasks row) {
    const bool is_listed = !row.ended_at || is_recent(*row.ended_at);
    cost_ += is_listed ? row_cost : visit_cost;
    if (!is_listed) return;
    for (const std::string& peer : row.peers) cost_ += peer.size();
    row.restarts = state_.try_of(entry.id, row.tasks.first) - 1;
    entry.tasks.push_back(std::move(row));
  }

  void mark_running(const PlacedTasks& placed, TaskId task, wire::QueueTasks& row) const {
    row.phase =
        *placed.is_preempted || has_task(placed.cancelled, task) ? Phase::stopping : Phase::running;
    row.peers.push_back(peer_name_(placed.peer));
    if (!row.started_at) row.started_at = placed.begun ? placed.begun->at : placed.placed_at;
  }

  wire::QueueTasks whole_job(const JobRecord& job) const {
    wire::QueueTasks row;
    if (job.has_ended()) {
      row = {{}, Phase::ended, end_of(state_, job.id).outcome, {}, job.started_at, job.ended_at};
      if (!job.ran_on.empty()) row.peers = {job.ran_on};
    } else if (job.under_way_count > 0) {
      for (const AttemptId id : state_.placed_of(job.id))
        if (const PlacedTasks& placed = *state_.find_placed(id); !waits_in_slot(placed))
          mark_running(placed, placed.tasks.front().first, row);
    }
    if (job.gang && row.phase != Phase::waiting) row.peers = job.gang->peers;
    return row;
  }

  /// An assignment runs one task at a time. Its other tasks count as waiting. The rows ascend.
  Rows running_tasks(JobId job) const {
    Rows rows;
    for (const AttemptId id : state_.placed_of(job)) {
      const PlacedTasks& placed = *state_.find_placed(id);
      if (waits_in_slot(placed) || state_.placed_with(placed).front() != id) continue;
      const TaskId task = placed.begun && has_task(placed.tasks, placed.begun->task)
                              ? placed.begun->task
                              : placed.tasks.front().first;
      mark_running(placed, task, rows.emplace_back(wire::QueueTasks{array_tasks_of({task, task})}));
      if (const GangTry* gang = state_.find_job(job)->gang_at(task))
        rows.back().peers = gang->peers;
    }
    std::ranges::sort(rows, {}, &wire::QueueTasks::tasks);
    return rows;
  }

  /// Sorts the rows, and covers the rest of `range` with copies of `filler`.
  static Rows fill_gaps(Rows rows, TaskRange range, wire::QueueTasks filler) {
    std::ranges::sort(rows, {}, &wire::QueueTasks::tasks);
    Rows all;
    const auto fill_below = [&](std::uint64_t end) {
      filler.tasks = {range.first, TaskId{end - 1}};
      if (range.first.value < end) all.push_back(filler);
    };
    for (wire::QueueTasks& row : rows) {
      fill_below(row.tasks.first.value);
      range.first = TaskId{row.tasks.last.value + 1};
      all.push_back(std::move(row));
    }
    fill_below(range.last.value + 1);
    return all;
  }

  Rows ended_tasks(JobId job, TaskRange window) const {
    Rows rows;
    for (const EndedTasks& ended : state_.ended(job, window)) {
      const TaskRange range{std::max(ended.tasks.first, window.first),
                            std::min(ended.tasks.last, window.last)};
      const wire::QueueTasks row{range, Phase::ended, ended.outcome, {}, {}, ended.last_at};
      Rows started;
      if (is_recent(ended.last_at))
        for (const StoredTasks& stored : state_.stored(job, range)) {
          started.emplace_back(row).tasks = stored.tasks;
          for (const StoredTasks& node : selected_rows(state_, job, stored.tasks))
            started.back().peers.push_back(peer_name_(node.worker));
        }
      std::ranges::move(fill_gaps(std::move(started), range, row), std::back_inserter(rows));
    }
    return rows;
  }

  void add_array(const JobRecord& job, wire::QueueJob& entry) {
    const Rows running = running_tasks(job.id);
    auto next = running.begin();
    const TaskId first = job.id == request_.from.job ? request_.from.task : TaskId{};
    for (TaskRange rest : tasks_among(job.description->shape, {first, TaskId{last_task}}))
      for (; rest.first <= rest.last; rest.first.value += window_tasks) {
        if (cost_ >= max_cost) {
          page_.next = wire::QueueCursor{job.id, rest.first};
          return;
        }
        const TaskRange window{rest.first,
                               std::min(rest.last, TaskId{rest.first.value + window_tasks - 1})};
        Rows rows = ended_tasks(job.id, window);
        for (; next != running.end() && next->tasks.first <= window.last; ++next)
          if (window.contains(next->tasks.first)) rows.push_back(*next);
        for (wire::QueueTasks& row : fill_gaps(std::move(rows), window, {}))
          add_row(entry, std::move(row));
      }
  }

  const ClusterState& state_;
  const wire::AskQueue& request_;
  const std::function<std::string(PeerId)>& peer_name_;
  std::vector<JobId> first_in_queue_;
  std::optional<std::map<JobId, StartEstimate>> starts_;
  std::map<std::tuple<QueueName, std::uint64_t, std::uint64_t, std::uint64_t>, bool> quota_waits_;
  wire::QueuePage page_;
  std::size_t cost_ = 0;
};

}  // namespace

wire::QueuePage queue_page(const ClusterState& state, const wire::AskQueue& request,
                           const std::function<std::string(PeerId)>& peer_name, Instant now) {
  return QueuePager(state, request, peer_name, now).fill();
}

}  // namespace gpl::peer
