#include "core/state/stored_tasks.h"

#include <algorithm>
#include <string>
#include <variant>
#include <vector>

#include "core/state/state_change.h"
#include "gpl/core/command.h"
#include "gpl/core/text.h"

namespace gpl {
namespace {

bool has_stored_tasks(const JobRecord& job) { return job.feature_level() >= StoredPart::added_in; }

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

/// The rows that the command refers to. The work is bounded by the size of the assignment.
std::vector<StoredTasks> rows_named_by(const State& state, const command::Copied& copied) {
  const JobShape& shape = state.jobs.find(copied.job)->description->shape;
  TaskRange span = tasks_of(shape);
  if (std::holds_alternative<Array>(shape)) {
    const auto found = state.index.stored_spans.find({copied.job, copied.placing.attempt});
    if (found == state.index.stored_spans.end()) return {};
    span = found->second;
  }
  std::vector<TaskRange> ranges = common_tasks(copied.tasks, span);
  std::ranges::sort(ranges);
  std::vector<StoredTasks> rows;
  TaskId next = span.first;  // the ranges may overlap
  for (const TaskRange& range : ranges) {
    for_each_clipped(state.stored, copied.job, {std::max(next, range.first), range.last},
                     [&](const StoredTasks& row, TaskRange tasks) {
                       if (row.placing == copied.placing) rows.emplace_back(row).tasks = tasks;
                     });
    next = std::max(next, TaskId{range.last.value + 1});
  }
  return rows;
}

void replace_rows(State& state, const StoredTasks& row) {
  take_runs(state.stored, row.job, row.tasks);
  add_run(state.stored, row);
}

void add_attempt_peer(State& state, JobId id, PeerId peer) {
  const JobRecord& job = *state.jobs.find(id);
  if (!has_stored_tasks(job)) return;
  const auto at = std::ranges::lower_bound(*job.attempt_peers, peer, {}, &JobWorker::id);
  if (at != job.attempt_peers->end() && at->id == peer) return;
  const auto position = at - job.attempt_peers->begin();
  std::vector<JobWorker>& peers = *state.jobs.write(id).attempt_peers;
  peers.insert(peers.begin() + position, {peer, state.peers.find(peer)->offer.name});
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
  const JobRecord& job = *state.jobs.find(placed.job);
  if (!has_stored_tasks(job)) return;
  // An earlier attempt of a gang may have had nodes that this one lacks.
  if (job.gang)
    if (const StoredTasks* first = run_from(state.stored, job.id, TaskId{});
        first != nullptr && first->placing < job.gang->name)
      erase(state, job);
  const StoredTasks row{job.id, tasks, placed.name, holder, results};
  replace_rows(state, row);
  index(state, row);
}

void erase(State& state, const JobRecord& job) {
  take_runs(state.stored, job.id, tasks_of(job.description->shape));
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
    if (job->has_ended()) return add(tasks);
    for_each_clipped(state.ended, id, tasks,
                     [&](const EndedTasks&, TaskRange ended) { add(ended); });
  });
  return rows;
}

}  // namespace stored_tasks

Status apply(State& state, const command::Copied& copied, Effect& effect) {
  if (copied.tasks.size() > command::Copied::max_ranges)
    return Error{Code::too_large, counted(copied.tasks.size(), "task range") +
                                      " in one copy record exceed the limit of " +
                                      std::to_string(command::Copied::max_ranges)};
  if (std::ranges::any_of(copied.tasks, [](TaskRange range) { return range.first > range.last; }))
    return Error{Code::invalid, "invalid task range: the last task is lower than the first"};
  if (state.jobs.find(copied.job) == nullptr) return no_such_job(copied.job);
  const PeerRecord* holder = state.peers.find(copied.holder);
  if (holder == nullptr) return no_such_peer(copied.holder);
  std::vector<StoredTasks> rows = rows_named_by(state, copied);
  if (std::ranges::count(rows, copied.holder, &StoredTasks::worker) > 0)
    return Error{Code::invalid,
                 holder->offer.name + " ran these tasks, so it cannot hold their second copy"};

  effect.changed = false;
  for (StoredTasks& row : rows) {
    PeerId& copy = copied.what == command::Copied::What::output ? row.output_copy : row.files_copy;
    const bool is_on_record = copy == copied.holder;
    if (is_on_record != copied.dropped) continue;
    copy = copied.dropped ? PeerId{} : copied.holder;
    replace_rows(state, row);
    effect.changed = true;
  }
  return success();
}

}  // namespace gpl
