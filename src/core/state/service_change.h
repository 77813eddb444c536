#pragma once

#include <optional>
#include <string>

#include "core/state/state.h"
#include "core/state/state_change.h"
#include "gpl/core/service.h"

namespace gpl {

/// The steps of a StateChange that concern services. Commands record what happened and touch the
/// service. `reconcile` then derives the consequences, within the same command.
class ServiceChange {
 public:
  explicit ServiceChange(StateChange& change) : change_(change), state_(change.state_) {}

  /// Call it for every new job. It starts an update, and wakes the services that the job uses.
  void submitted(JobId id);
  /// The description has a new number of replicas.
  void resized(JobId id);
  /// `placed` must be a copy, because the assignment is removed.
  void end_replica(const PlacedTasks& placed, const TasksEnd& end);
  void set_readiness(const command::SetReadiness& report);
  void replace(const command::ReplaceReplicas& command);
  void abandon_update(JobId id);
  void wake(JobId id);
  /// Drains a replica, which then waits for another place.
  void evict(AttemptId id);

  /// Brings every touched service in line with its description, and settles the StateChange.
  void reconcile();

 private:
  const JobRecord& job(JobId id) const { return *state_.jobs.find(id); }
  ServiceState& write(JobId id) { return **change_.write_job(id).service; }
  void retire(JobId id, JobId successor);
  void drain(AttemptId id);
  /// Requires a waiting task.
  void wait_until(JobId id, TaskId task, Instant from);
  void record_failure(const PlacedTasks& placed, const Outcome& outcome);
  void restart(const PlacedTasks& placed, bool in_place);

  void begin_overlap(const PlacedTasks& placed);
  void count_attempt(JobId id, TaskRange task);

  void review_moves(JobId id);
  void review_update(JobId id);
  void review_idleness(JobId id);
  void remove_unwanted(JobId id);
  /// Returns whether the reservation is still needed.
  bool try_reservation(JobId id, const ReplicaReservation& reservation);
  void start_wanted(JobId id);
  void release_waiters(const std::string& name);

  StateChange& change_;
  State& state_;
};

/// Checks that the services that a new job updates or uses still have the owners that it names.
Status check_service_names(const State& state, const JobDescription& job);
/// The additional conditions for assigning a replica.
Status check_replica(const State& state, const JobRecord& job, const command::Placing& placing);

}  // namespace gpl
