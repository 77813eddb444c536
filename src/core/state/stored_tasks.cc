#include "core/state/stored_tasks.h"

#include <algorithm>
#include <utility>
#include <variant>
#include <vector>

#include "core/state/run_records.h"
#include "core/state/state_change.h"

namespace gpl {
namespace {

bool has_stored_tasks(const JobRecord& job) { return !job.rules->has_no_rows; }

/// Calls `visit` with each run of the job that overlaps `range`, clipped to it.
template <class Run, class Visit>
void for_each_clipped(const PartedTable<Run>& table, JobId job, TaskRange range, Visit&& visit) {
  if (range.first > range.last) return;
  for (const Run* run = run_from(table, job, range.first);
       run != nullptr && run->job == job && run->tasks.first <= range.last;
       run = table.after(key_of(*run)))
    visit(*run, TaskRange{std::max(run->tasks.first, range.first),
                          std::min(run->tasks.last, range.last)});
}

std::vector<StoredTasks> rows_of_assignment(const State& state, JobId id,
                                            const PlacingName& placing,
                                            const std::vector<TaskRange>& among) {
  const JobShape& shape = state.jobs.find(id)->description->shape;
  TaskRange span = tasks_of(shape);
  if (std::holds_alternative<Array>(shape)) {
    const auto found = state.index.stored_spans.find({id, placing.attempt});
    if (found == state.index.stored_spans.end()) return {};
    span = found->second;
  }
  std::vector<TaskRange> ranges = common_tasks(among, span);
  std::ranges::sort(ranges);
  std::vector<StoredTasks> rows;
  TaskId next = span.first;  // the ranges may overlap
  for (const TaskRange& range : ranges) {
    for_each_clipped(state.stored, id, {std::max(next, range.first), range.last},
                     [&](const StoredTasks& row, TaskRange tasks) {
                       if (row.placing == placing) rows.emplace_back(row).tasks = tasks;
                     });
    next = std::max(next, TaskId{range.last.value + 1});
  }
  return rows;
}

void replace_rows(State& state, const StoredTasks& row) {
  take_runs(state.stored, row.job, row.tasks);
  add_run(state.stored, row);
}

bool tracks_earlier_attempts(const State& state, const JobRecord& job) {
  return !state.rules.drops_earlier_files && !is_service(*job.description);
}

/// Moves the rows that left files to JobRecord::earlier_attempts, before they are replaced.
void keep_earlier_attempts(State& state, JobId id, TaskRange tasks, const PlacingName& successor) {
  if (!tracks_earlier_attempts(state, *state.jobs.find(id))) return;
  for_each_clipped(state.stored, id, tasks, [&](StoredTasks row, TaskRange replaced) {
    if (!row.results.has_files || row.placing == successor) return;
    row.results.has_output = false;
    row.output_copy = {};
    row.more_output = MoreCopies{};
    std::vector<StoredTasks>& earlier = *state.jobs.write(id).earlier_attempts;
    for (TaskId task = replaced.first;
         task <= replaced.last && earlier.size() < JobRecord::max_earlier_attempts; ++task.value)
      earlier.emplace_back(row).tasks = {task, task};
  });
}

void add_attempt_peer(State& state, JobId id, PeerId peer) {
  const JobRecord& job = *state.jobs.find(id);
  if (!has_stored_tasks(job)) return;
  const auto at = std::ranges::lower_bound(*job.attempt_peers, peer, {}, &JobWorker::id);
  if (at != job.attempt_peers->end() && at->id == peer) return;
  const auto position = at - job.attempt_peers->begin();
  std::vector<JobWorker>& peers = *state.jobs.write(id).attempt_peers;
  peers.insert(peers.begin() + position, {peer, state.peers.find(peer)->offer.name});
  if (peers.size() > 1) return;
  for_each_of(state.index.dependents, id, [&](JobId other) {
    const JobRecord& dependent = *state.jobs.find(other);
    if (std::ranges::count(dependent.description->after, Dependency{id, After::start}) > 0)
      file_in_queue(state, dependent);
  });
}

}  // namespace

namespace stored_tasks {

void record_peer(State& state, const PlacedTasks& placed) {
  add_attempt_peer(state, placed.job, placed.peer);
}

void record_end(State& state, const PlacedTasks& placed, TaskRange tasks, const TasksEnd& end) {
  TaskResults results = *end.results;
  // Readers ask the row's peer whether a cancelled task left output, so that must be one that
  // stays.
  if (results == TaskResults{} && std::holds_alternative<Cancelled>(end.outcome))
    results.holder = state.jobs.find(placed.job)->submitter.peer;
  if (*results.holder != PeerId{} &&
      (!state.roster->is_ephemeral(placed.peer) || state.peers.find(*results.holder) == nullptr ||
       state.roster->is_worker(*results.holder)))
    results.holder = PeerId{};
  record_attempts(state, placed, tasks, results);
}

void record_attempts(State& state, const PlacedTasks& placed, TaskRange tasks,
                     TaskResults results) {
  record_peer(state, placed);
  const PeerId holder = *results.holder != PeerId{} ? *results.holder : placed.peer;
  add_attempt_peer(state, placed.job, holder);
  const JobRecord* job = state.jobs.find(placed.job);
  if (!has_stored_tasks(*job)) return;
  if (*placed.replica->is_outgoing)
    if (const StoredTasks* row = run_from(state.stored, job->id, tasks.first);
        row != nullptr && row->tasks.contains(tasks.first) && placed.name < row->placing)
      return;  // its replacement has ended first
  // An earlier attempt of a gang may have had nodes that this one lacks.
  if (const GangTry* gang = job->gang_at(tasks.first)) {
    const PlacingName current = gang->name;
    for (const TaskRange& nodes : selected_ids(job->gang ? all_task_ids : array_tasks_of(tasks))) {
      const StoredTasks* first = run_from(state.stored, placed.job, nodes.first);
      if (first == nullptr || first->placing >= current) continue;
      keep_earlier_attempts(state, placed.job, nodes, placed.name);
      take_runs(state.stored, placed.job, nodes);
    }
  }
  keep_earlier_attempts(state, placed.job, tasks, placed.name);
  StoredTasks row{placed.job, tasks, placed.name, holder, results};
  row.setup = run_records::record_setup(state, placed);
  replace_rows(state, row);
  index(state, row);
}

void erase(State& state, const JobRecord& job) {
  take_runs(state.stored, job.id, all_task_ids);
  auto& spans = state.index.stored_spans;
  spans.erase(spans.lower_bound({job.id, AttemptId{}}),
              spans.lower_bound({JobId{job.id.value + 1}, AttemptId{}}));
}

void index(State& state, const StoredTasks& row) {
  if (!std::holds_alternative<Array>(state.jobs.find(row.job)->description->shape)) return;
  TaskRange& span =
      state.index.stored_spans.try_emplace({row.job, row.placing.attempt}, row.tasks).first->second;
  span = {std::min(span.first, row.tasks.first), std::max(span.last, row.tasks.last)};
}

std::vector<StoredTasks> of_ended(const State& state, JobId id, TaskRange among) {
  std::vector<StoredTasks> rows;
  const JobRecord* job = state.jobs.find(id);
  if (job == nullptr) return rows;
  for_each_clipped(state.stored, id, among, [&](StoredTasks row, TaskRange tasks) {
    const auto add = [&](TaskRange ended) {
      row.tasks = ended;
      if (!rows.empty() && are_one(rows.back(), row))
        rows.back().tasks.last = ended.last;
      else
        rows.push_back(row);
    };
    if (job->has_ended() ||
        (is_node_id(tasks.first) && run_of(state.ended, id, array_task_of(tasks.first)) != nullptr))
      return add(tasks);
    for_each_clipped(state.ended, id, tasks,
                     [&](const EndedTasks&, TaskRange ended) { add(ended); });
  });
  return rows;
}

std::vector<StoredTasks> with_files(const State& state, JobId id, TaskRange among) {
  std::vector<StoredTasks> rows;
  const JobRecord* job = state.jobs.find(id);
  if (job == nullptr) return rows;
  if (tracks_earlier_attempts(state, *job)) {
    for_each_clipped(state.stored, id, among, [&](const StoredTasks& row, TaskRange tasks) {
      if (row.results.has_files) rows.emplace_back(row).tasks = tasks;
    });
    for (const StoredTasks& row : *job->earlier_attempts)
      if (among.contains(row.tasks.first)) rows.push_back(row);
  } else {
    rows = of_ended(state, id, among);
    std::erase_if(rows, [](const StoredTasks& row) { return !row.results.has_files; });
  }
  return rows;
}

bool update(State& state, JobId id, const PlacingName& placing, const std::vector<TaskRange>& tasks,
            const std::function<void(StoredTasks&)>& change) {
  bool has_changed = false;
  for (const StoredTasks& before : rows_of_assignment(state, id, placing, tasks)) {
    StoredTasks row = before;
    change(row);
    if (row == before) continue;
    replace_rows(state, row);
    has_changed = true;
  }
  for (std::size_t at = 0; at < state.jobs.find(id)->earlier_attempts->size(); ++at) {
    const StoredTasks& before = (*state.jobs.find(id)->earlier_attempts)[at];
    if (before.placing != placing || common_tasks(tasks, before.tasks).empty()) continue;
    StoredTasks row = before;
    change(row);
    if (row == before) continue;
    (*state.jobs.write(id).earlier_attempts)[at] = std::move(row);
    has_changed = true;
  }
  return has_changed;
}

}  // namespace stored_tasks
}  // namespace gpl
