#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "core/state/next_step.h"
#include "core/state/state.h"
#include "gpl/core/cluster_state.h"
#include "gpl/core/command.h"
#include "gpl/core/result.h"

namespace gpl {

/// The digest after a command that changed the state: over the digest before it, the command and
/// what it did, in O(size of both). Independent of the machine. Not against an adversary.
std::uint64_t digest_after(std::uint64_t before, const Command& command, const Applied& applied);

/// Equal for equal requirements.
std::uint64_t digest_of(const Requirement& requirement);

/// The steps that commands are made of, on records and index together. A command is checked in full
/// before its first step: no step can fail. Requires `settle` after steps that end tasks.
class StateChange {
 public:
  StateChange(State& state, Applied& applied, Instant at)
      : state_(state), applied_(applied), at_(at) {}

  /// The record is new, or one that is to be changed in its own fields alone.
  void add_job(JobRecord job);
  JobRecord& write_job(JobId job);
  void hold(JobId job, bool held);
  void describe_anew(JobId job, JobDescription description);

  /// Tasks that are waiting.
  void place(JobId job, const command::Placing& placing, AttemptId slot = {});
  void start(const PlacedTasks& placed, TaskId task, Instant at);
  /// The peer is to end them. They are under way until that has been told.
  void tell_to_end(const PlacedTasks& placed, TaskRange tasks);

  /// Tasks of one placing. It may go with any step that ends some.
  struct Part {
    AttemptId placing;
    TaskRange tasks;
  };
  /// The tasks of the assignment that this command ends had ended `delay` ago.
  void backdate(const PlacedTasks& placed, Duration delay);
  /// Of tasks that are under way, as their peer reports it.
  void take_end(const Part& part, const TasksEnd& end);
  /// Tasks of which no outcome will be known: by `on_loss`, each is queued again or ends as lost,
  /// and a job that must not lose one ends. `is_gone` is as in Lost.
  void lose(const std::vector<Part>& parts, const std::string& why, bool is_gone = false);
  /// So many more of them at a time, by how long these took.
  void adapt_batch(JobId job, std::uint64_t count, Duration took);

  /// Tasks of the range that are waiting end so.
  void end_waiting(JobId job, TaskRange tasks, const Outcome& outcome);

  void forget(JobId job);
  void forget(const FencedAttempt& attempt);

  /// Attempts at these tasks, in the state or given up, have run: those that were given up before
  /// that was placed may have run on beside them.
  void note_run(JobId job, TaskRange tasks, AttemptId placing);
  /// It ran on after its lease, and has ended by now.
  void note_outlived(const FencedAttempt& attempt);

  /// Ends the jobs whose last task has ended, and those that can never begin for that.
  void settle();

 private:
  friend class GangChange;
  friend class ServiceChange;

  Instant end_time_of(JobId job) const;
  void leave(const Part& part);
  void record_worker(const PlacedTasks& placed, const Outcome& outcome);
  void end(const Part& part, const Outcome& outcome);
  void queue_again(const Part& part, Instant from);
  void queue_preempted(const Part& part, bool has_started);
  /// Applies `next_step` to tasks that nobody has cancelled.
  void take_next_step(const Part& part, AttemptEnd attempt);
  bool has_failed_too_often(JobId job) const;
  bool may_begin_elsewhere(const Part& part, const TasksEnd& end);
  /// As `lose`, for attempts that are already recorded in the table of stored tasks.
  void lose_recorded(const std::vector<Part>& parts, const Lost& lost);
  void lose_part(const Part& part, const Lost& lost);
  void end_rest(JobId job, const Outcome& of_waiting);
  void add_ended(JobId job, TaskRange tasks, const Outcome& outcome);
  void fence_off(const FencedAttempt& attempt);
  void record_overlap(const FencedAttempt& attempt);
  void review(JobId job);
  void finish(JobRecord& job);
  void wake_dependent(JobId job);
  /// Queues or ends the blocked tasks in the range whose After::each dependencies are decided.
  void unblock(JobId job, TaskRange among);

  State& state_;
  Applied& applied_;
  Instant at_;
  std::optional<std::pair<JobId, Instant>> backdated_;
  std::vector<JobId> unsettled_;                         ///< jobs whose tasks have changed
  std::vector<std::pair<JobId, TaskRange>> to_unblock_;  ///< tasks whose counterparts have ended
};

/// Whether such a note on this attempt, which was given up, would change anything.
bool is_news_that_ran(const State& state, const FencedAttempt& attempt);
bool is_news_that_outlived(const State& state, const FencedAttempt& attempt);

/// Fenced attempts that are remembered; beyond it those of lowest number are forgotten.
inline constexpr std::size_t most_fenced = 4096;

struct Effect {
  Applied applied;
  bool changed = true;  ///< false: the command was fine, and there was nothing left to do
};

// One for every command. An Error: it does not fit the state, and nothing was changed.
Status apply(State& state, const command::Submit& submit, Effect& effect);
Status apply(State& state, const command::RepeatSubmit& repeat, Effect& effect);
Status apply(State& state, const command::Place& place, Effect& effect);
Status apply(State& state, const command::PlaceGang& place, Effect& effect);
Status apply(State& state, const command::PlaceAhead& place, Effect& effect);
Status apply(State& state, const command::RecallCalls& recall, Effect& effect);
Status apply(State& state, const command::SetGpuIdleness& set, Effect& effect);
Status apply(State& state, const command::SetSilence& set, Effect& effect);
Status apply(State& state, const command::SetHistoryLimits& set, Effect& effect);
Status apply(State& state, const command::Requeue& requeue, Effect& effect);
Status apply(State& state, const command::BeginJobs& begin, Effect& effect);
Status apply(State& state, const command::Start& start, Effect& effect);
Status apply(State& state, const command::Report& report, Effect& effect);
Status apply(State& state, const command::Cancel& cancel, Effect& effect);
Status apply(State& state, const command::Hold& hold, Effect& effect);
Status apply(State& state, const command::Release& release, Effect& effect);
Status apply(State& state, const command::PeerUp& up, Effect& effect);
Status apply(State& state, const command::PeerDown& down, Effect& effect);
Status apply(State& state, const command::PeerForgotten& forgotten, Effect& effect);
Status apply(State& state, const command::LeasesOver& over, Effect& effect);
Status apply(State& state, const command::Prune& prune, Effect& effect);
Status apply(State& state, const command::SetFeatureLevel& set, Effect& effect);
Status apply(State& state, const command::SetEpoch& set, Effect& effect);
Status apply(State& state, const command::Modify& modify, Effect& effect);
Status apply(State& state, const command::Withdraw& withdraw, Effect& effect);
Status apply(State& state, const command::Checkpoint& checkpoint, Effect& effect);
Status apply(State& state, const command::GiveUpPeer& wish, Effect& effect);
Status apply(State& state, const command::Copied& copied, Effect& effect);
Status apply(State& state, const command::SetReadiness& report, Effect& effect);
Status apply(State& state, const command::ReplaceReplicas& replace, Effect& effect);
Status apply(State& state, const command::Wake& wake, Effect& effect);
Status apply(State& state, const command::ChangeRules& change, Effect& effect);
Status apply(State& state, const command::Evict& evict, Effect& effect);
Status apply(State& state, const command::Import& part, Effect& effect);

/// Removes a known peer. Its assignments are lost, as in StateChange::lose.
void remove_peer(State& state, PeerId peer, const Lost& lost, Instant at, Effect& effect);

/// Whether the tasks may be placed so.
Status check_placing(const State& state, const JobRecord& job, const command::Placing& placing,
                     Instant at);

Error no_such_job(JobId id);
Error no_such_peer(PeerId id);

}  // namespace gpl
