#pragma once

#include <algorithm>
#include <compare>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "core/place/fragmentation.h"
#include "core/place/peer_load.h"
#include "core/state/parted_table.h"
#include "gpl/core/attempt.h"
#include "gpl/core/cluster_state.h"
#include "gpl/core/peer_view.h"
#include "gpl/core/result.h"
#include "gpl/core/time.h"

/// Tables of task ranges ("runs"): neighbours of a job that are alike are one record.
namespace gpl {

struct TaskKey {
  JobId job;
  Instant from;  ///< of tasks that wait: those that may be placed first come first; else 0
  TaskId task;
  friend auto operator<=>(const TaskKey&, const TaskKey&) = default;
};

inline TaskKey key_of(const WaitingTasks& run) { return {run.job, run.from, run.tasks.first}; }
inline TaskKey key_of(const EndedTasks& run) { return {run.job, {}, run.tasks.first}; }
inline TaskKey key_of(const RetriedTasks& run) { return {run.job, {}, run.tasks.first}; }

inline TaskKey key_of(const StoredTasks& run) { return {run.job, {}, run.tasks.first}; }

// What makes neighbours one, and what becomes of the rest of them.
inline bool alike(const WaitingTasks&, const WaitingTasks&) { return true; }
inline bool alike(const EndedTasks& a, const EndedTasks& b) { return a.outcome == b.outcome; }
inline bool alike(const RetriedTasks& a, const RetriedTasks& b) {
  return a.count == b.count && a.lost == b.lost;
}
inline bool alike(const StoredTasks& a, const StoredTasks& b) {
  return a.placing == b.placing && a.worker == b.worker && a.results == b.results &&
         a.output_copy == b.output_copy && a.files_copy == b.files_copy &&
         a.more_output == b.more_output && a.more_files == b.more_files &&
         a.all_files == b.all_files && a.setup == b.setup;
}
inline void absorb(WaitingTasks&, const WaitingTasks&) {}
inline void absorb(EndedTasks& into, const EndedTasks& other) {
  into.last_at = std::max(into.last_at, other.last_at);
}
inline void absorb(RetriedTasks&, const RetriedTasks&) {}
inline void absorb(StoredTasks&, const StoredTasks&) {}

/// `second` could have been taken into `first`, its predecessor in the table.
template <class Run>
bool are_one(const Run& first, const Run& second) {
  return first.job == second.job && key_of(first).from == key_of(second).from &&
         first.tasks.last.value + 1 == second.tasks.first.value && alike(first, second);
}

/// The run that has the task, or null. `from`: of tasks that wait.
template <class Run>
const Run* run_of(const PartedTable<Run>& table, JobId job, TaskId task, Instant from = {}) {
  const Run* run = table.at_or_before({job, from, task});
  return run != nullptr && run->job == job && key_of(*run).from == from && run->tasks.contains(task)
             ? run
             : nullptr;
}

/// The first run of the job that has a task from `first` on, or null.
template <class Run>
const Run* run_from(const PartedTable<Run>& table, JobId job, TaskId first, Instant from = {}) {
  if (const Run* run = run_of(table, job, first, from)) return run;
  const Run* run = table.after({job, from, first});
  return run != nullptr && run->job == job && key_of(*run).from == from ? run : nullptr;
}

/// Requires that none of its tasks is there.
template <class Run>
void add_run(PartedTable<Run>& table, Run run) {
  std::optional<TaskKey> grown;
  if (const Run* before = table.at_or_before(key_of(run)); before && are_one(*before, run)) {
    grown = key_of(*before);
    Run& record = table.write(*grown);
    record.tasks.last = run.tasks.last;
    absorb(record, run);
    run = record;
  }
  if (const Run* next = table.after(key_of(run)); next && are_one(run, *next)) {
    run.tasks.last = next->tasks.last;
    absorb(run, *next);
    table.erase(key_of(*next));
    if (grown) table.write(*grown) = run;
  }
  if (!grown) table.insert(std::move(run));
}

/// Takes the tasks of the range out, those that are there, and returns them.
template <class Run>
std::vector<Run> take_runs(PartedTable<Run>& table, JobId job, TaskRange range, Instant from = {}) {
  std::vector<Run> taken;
  for (TaskId first = range.first;;) {
    const Run* found = run_from(table, job, first, from);
    if (found == nullptr || found->tasks.first > range.last) return taken;
    Run run = *found;
    table.erase(key_of(run));
    if (run.tasks.first < first) {
      Run left = run;
      left.tasks.last = TaskId{first.value - 1};
      run.tasks.first = first;
      table.insert(std::move(left));
    }
    if (run.tasks.last > range.last) {
      Run right = run;
      right.tasks.first = TaskId{range.last.value + 1};
      run.tasks.last = range.last;
      table.insert(std::move(right));
    }
    first = TaskId{run.tasks.last.value + 1};
    taken.push_back(std::move(run));
    if (first > range.last) return taken;
  }
}

/// Since when tasks of the job may be placed, each different moment once, ascending.
std::vector<Instant> waiting_from(const PartedTable<WaitingTasks>& table, JobId job);

// Ranges of tasks of one job, which ascend and are apart.
/// What of `range` is in them.
std::vector<TaskRange> common_tasks(const std::vector<TaskRange>& ranges, TaskRange range);
/// Takes `range` out, as far as it is there.
void take_tasks(std::vector<TaskRange>& ranges, TaskRange range);
/// Puts `range` in, as far as it is not there.
void put_tasks(std::vector<TaskRange>& ranges, TaskRange range);

/// What is found by other things than its id. It follows from the records, is kept up with every
/// change of them and is made anew after a restore: no part of snapshots.
struct StateIndex {
  std::map<RequestId, JobId> requests;
  std::set<QueuePlace> placeable;
  PersonalQueues queues;                         ///< the same jobs, by person
  std::set<QueuePlace> off_the_queue;            ///< held, blocked, or a notification
  std::set<JobId> notifications;                 ///< those that wait for a peer
  std::set<std::pair<Instant, JobId>> deferred;  ///< by begin time
  std::uint64_t peer_changes = 0;
  std::uint64_t queue_entries = 0;
  std::deque<QueuePlace> latest_entries;  ///< into `placeable`, oldest first
  RecentRequests recent_requests;
  ClusterState::Ends ends;
  std::set<std::pair<JobId, JobId>> dependents;       ///< (job, one that depends on it and lives)
  std::set<std::pair<JobId, JobId>> task_dependents;  ///< those among them with After::each
  std::set<std::pair<JobId, JobId>>
      children;  ///< (job, a later one that it submitted and that lives)
  std::map<CallingTask, NestedCalls> nested_calls;
  // Of placings.
  std::set<AttemptId> preemptible;
  std::set<std::pair<JobId, AttemptId>> by_job;
  std::set<std::pair<PeerId, AttemptId>> by_peer;
  std::set<std::pair<PlacingName, AttemptId>> by_slot;  ///< those that were assigned ahead
  std::map<PeerId, PeerLoad> loads;                     ///< of every known peer
  std::set<PeerId> peers_with_rules;
  std::set<std::tuple<JobId, TaskId, AttemptId>> fenced;
  /// For each assignment of an array, a range that covers all of its StoredTasks rows.
  std::map<std::pair<JobId, AttemptId>, TaskRange> stored_spans;
  std::set<std::pair<std::string, JobId>> services;         ///< that have not ended, by name
  std::set<std::pair<std::string, JobId>> service_waiters;  ///< JobRecord::awaited_services
  std::set<std::string> changed_services;  ///< by the current command; empty between commands
  /// The jobs with a PackageRecord, by submitter and digest. The first of each set has the list.
  std::map<std::pair<Submitter, std::string>, std::set<JobId>> package_users;

  /// A job that has not ended.
  void add_live(const JobRecord& job);
  /// It has ended.
  void end(const JobRecord& job);
  /// Updates `nested_calls` for a job that has not ended.
  void index_call(const JobRecord& job);
  void add_to_queue(const JobRecord& job);
  void take_from_queue(const JobRecord& job);
  /// Has the job reconciled at the end of the command, if it is a service.
  void touch(const JobRecord& job);

  void add(const PlacedTasks& placed);
  void remove(const PlacedTasks& placed);
  void add(const FencedAttempt& attempt);
  void remove(const FencedAttempt& attempt);

  bool has_dependents(JobId job) const;
  /// Requires a known peer.
  const PeerLoad& load_of(PeerId peer) const;
};

/// The second halves of the pairs that begin with `first`, in order.
template <class A, class B, class F>
void for_each_of(const std::set<std::pair<A, B>>& pairs, const A& first, F&& f) {
  for (auto at = pairs.lower_bound({first, B{}}); at != pairs.end() && at->first == first; ++at)
    f(at->second);
}

struct State;

QueuePlace place_of(const JobRecord& job);
/// Returns the task that submitted the job, if the job is a nested function call.
std::optional<CallingTask> caller_of(const JobRecord& job);

/// Counts the assignments of a known job. The nodes of an array's task count as one.
std::uint64_t count_placings(const State& state, JobId job);
/// The limit of an array, or nothing.
std::optional<std::uint64_t> limit_of(const JobDescription& description);
/// What is placed under this name, or null.
const PlacedTasks* find_placing(const State& state, const PlacingName& name);

/// The oldest assignment that is left of the slot, or null.
const PlacedTasks* find_slot_holder(const State& state, const PlacingName& slot);
std::size_t count_in_slot_after(const State& state, const PlacedTasks& placed, std::size_t at_most);

inline JobId key_of(const JobRecord& job) { return job.id; }
inline AttemptId key_of(const PlacedTasks& placed) { return placed.name.attempt; }
inline std::pair<AttemptId, TaskId> key_of(const FencedAttempt& attempt) {
  return {attempt.fence.attempt, attempt.fence.task};
}
inline PeerId key_of(const PeerRecord& peer) { return peer.id; }
inline std::uint64_t key_of(const PoolRecord& pool) { return pool.id; }
inline std::pair<AuditEvent::Kind, std::uint64_t> key_of(const AuditEvent& event) {
  return {event.kind, event.number};
}

/// All that the replicated state is; the index follows from it.
struct State {
  StateCounters counters;
  PartedTable<JobRecord> jobs;
  PartedTable<WaitingTasks> waiting;
  PartedTable<EndedTasks> ended;
  PartedTable<RetriedTasks> retried;
  PartedTable<PlacedTasks> placed;
  PartedTable<FencedAttempt> fenced;
  PartedTable<PeerRecord> peers;
  /// Also has rows for tasks that await a retry: they may end without starting again.
  PartedTable<StoredTasks> stored;
  PartedTable<AuditEvent> audit_trail;
  std::shared_ptr<const Roster> roster = std::make_shared<const Roster>();  ///< replaced as a whole
  Accounts accounts;
  PartedTable<PoolRecord> pools;
  StateIndex index;
  RulesOfLevel rules_of_level = [](std::uint32_t) { return ReplayRules(); };
  ReplayRules rules;  ///< of the level in `counters`
};

/// Returns an empty record with the rules of a job that is added now.
inline JobRecord new_job(const State& state) {
  JobRecord job;
  job.rules = state.rules.job;
  if (state.rules.records_job_level) job.submitted_at_level = state.counters.feature_level;
  return job;
}

struct FrozenTables {
  StateCounters counters;
  PartedTable<JobRecord>::Frozen jobs;
  PartedTable<WaitingTasks>::Frozen waiting;
  PartedTable<EndedTasks>::Frozen ended;
  PartedTable<RetriedTasks>::Frozen retried;
  PartedTable<PlacedTasks>::Frozen placed;
  PartedTable<FencedAttempt>::Frozen fenced;
  PartedTable<PeerRecord>::Frozen peers;
  PartedTable<StoredTasks>::Frozen stored;
  PartedTable<AuditEvent>::Frozen audit_trail;
  std::shared_ptr<const Roster> roster;
  std::vector<AccountsPart> accounts;
  PartedTable<PoolRecord>::Frozen pools;
};

/// Puts it into the index's queue if it has tasks to place and is neither held nor blocked, or
/// beside that if it is one of these.
void file_in_queue(State& state, const JobRecord& job);

/// Whether the records are those of a state that commands can make, but for the index, which is not
/// looked at. The records may be hostile. Code::invalid with what is wrong with which; Code::
/// unsupported when a newer gpl wrote them.
Status audit(const State& state);

/// Fills the empty index of sound records.
void build_index(State& state);

}  // namespace gpl
