#include "core/state/service_change.h"

#include <algorithm>
#include <cstdint>
#include <functional>
#include <utility>
#include <variant>
#include <vector>

#include "core/place/card_fitness.h"
#include "core/place/data_search.h"
#include "core/state/build_jobs.h"
#include "core/state/outcome_text.h"
#include "gpl/core/owner.h"
#include "gpl/core/text.h"

namespace gpl {
namespace {

/// After this many consecutive failures, a replica gives up its resources between attempts.
constexpr std::uint32_t max_restarts_in_place = 5;

/// The first restart is immediate. The next ones wait 1 s, 2 s, 4 s and so on.
Duration restart_delay(std::uint32_t failures) {
  if (failures < 2) return {};
  return std::min(longest_pause, seconds(std::int64_t{1} << std::min(failures - 2, 6U)));
}

template <class A, class B>
std::vector<B> values_of(const std::set<std::pair<A, B>>& pairs, const A& key) {
  std::vector<B> values;
  for_each_of(pairs, key, [&](B value) { values.push_back(value); });
  return values;
}

std::vector<JobId> active_ids(const State& state, const std::string& name) {
  std::vector<JobId> ids = values_of(state.index.services, name);
  std::erase_if(ids, [&](JobId id) { return !is_active_service(state.jobs.find(id)); });
  return ids;
}

template <class Test>
std::size_t count_replicas(const State& state, JobId job, Test test) {
  std::size_t count = 0;
  for_each_of(state.index.by_job, job, [&](AttemptId id) {
    const PlacedTasks& placed = *state.placed.find(id);
    if (!state.peers.find(placed.peer)->down_at && test(placed)) ++count;
  });
  return count;
}

std::optional<Instant> waits_from(const State& state, JobId job, TaskId task) {
  for (const Instant from : waiting_from(state.waiting, job))
    if (run_of(state.waiting, job, task, from) != nullptr) return from;
  return std::nullopt;
}

bool is_wanted_replica(const JobRecord& job, TaskId task) {
  return is_active_service(&job) && !job.service_state().is_idle &&
         task.value < replicas_of(*job.description);
}

bool has_reservation(const JobRecord& job, TaskId task) {
  return std::ranges::any_of(job.service_state().reservations,
                             [&](const auto& each) { return each.placing.tasks.first == task; });
}

/// Whether replicas of the previous version were stopped to make room for this one.
bool has_displaced_previous(const State& state, const JobRecord& job) {
  const JobRecord* previous = state.jobs.find(job.service_state().replaces);
  return is_active_service(previous) &&
         std::ranges::count(previous->service_state().reservations, job.id,
                            &ReplicaReservation::lent_to) > 0;
}

}  // namespace

void ServiceChange::submitted(JobId id) {
  const std::shared_ptr<const JobDescription> description = job(id).description;
  for (const ServiceUse& use : *description->services)
    for (const JobId version : active_ids(state_, use.name)) wake(version);
  // A job whose dependency has failed is about to end, and replaces nothing.
  if (!is_service(*description) || job(id).waiting_count == 0) return;
  // Of the versions that have worked, the one with the most ready replicas stays for a rollback.
  std::vector<JobId> others = active_ids(state_, description->spec.name);
  std::erase(others, id);
  std::ranges::stable_sort(others, std::greater{}, [&](JobId other) {
    return count_replicas(state_, other, accepts_connections);
  });
  for (const JobId other : others) {
    if (job(id).service_state().replaces == JobId{} && job(other).service_state().was_ready)
      write(id).replaces = other;
    else
      retire(other, id);
  }
  state_.index.touch(job(id));
}

void ServiceChange::resized(JobId id) {
  JobRecord& record = change_.write_job(id);
  std::uint64_t tasks = record.waiting_count + record.under_way_count + record.ended_count;
  for (const AttemptId attempt : values_of(state_.index.by_job, id))
    if (*state_.placed.find(attempt)->replica->is_outgoing) --tasks;
  const TaskRange added{{tasks}, tasks_of(record.description->shape).last};
  if (added.first <= added.last) {
    record.waiting_count += added.count();
    add_run(state_.waiting, WaitingTasks{id, added, once_unblocked});
    change_.review(id);
  }
  state_.index.touch(record);
}

void ServiceChange::end_replica(const PlacedTasks& placed, const TasksEnd& end) {
  const JobId id = placed.job;
  const StateChange::Part part{placed.name.attempt, placed.tasks.front()};
  if (asks_for_build(end.outcome) && !*placed.replica->is_outgoing) {
    change_.queue_again(part, {});
    return state_.index.touch(job(id));
  }
  const bool refused_before = worker_data_of(job(id).description->spec).empty() &&
                              !lacks_program(end.outcome) &&
                              refuses_permanently(job(id).refused_by, placed.peer);
  const bool goes_elsewhere = change_.may_begin_elsewhere(part, end) && !refused_before;
  JobRecord& record = change_.write_job(id);
  // The next restart searches again, because the data may return on any machine.
  if (*placed.allocation.is_last_resort &&
      (end.refusal == TasksEnd::Refusal::cannot || !missing_program(record).empty()))
    record.refused_by.clear();
  record.ran_on = state_.peers.find(placed.peer)->offer.name;
  if (placed.begun)
    record.started_at = std::min(record.started_at.value_or(placed.begun->at), placed.begun->at);
  if (*placed.replica->is_outgoing) {
    change_.leave(part);
    change_.unsettled_.push_back(id);
    return state_.index.touch(job(id));
  }
  count_attempt(id, part.tasks);
  change_.queue_again(part, {});
  state_.index.touch(job(id));
  if (std::vector<std::uint32_t>& failures = write(id).failures;
      is_stable(placed, change_.at_) && part.tasks.first.value < failures.size())
    failures[part.tasks.first.value] = 0;

  if (!is_active_service(&job(id)) || placed.replica->is_draining) return;
  if (!placed.cancelled.empty() || std::holds_alternative<Cancelled>(end.outcome))
    return write(id).reservations.push_back({{part.tasks, placed.peer, placed.allocation}});
  if (goes_elsewhere && !has_displaced_previous(state_, job(id))) return;
  const bool is_lost = std::holds_alternative<Lost>(end.outcome);
  if (std::holds_alternative<TimedOut>(end.outcome) ||
      (is_lost && job(id).description->on_loss == OnLoss::fail)) {
    write(id).ending = end.outcome;
    return;
  }
  record_failure(placed, end.outcome);
  const bool has_passed_trial = placed.replica->first_ready_at && !*placed.replica->is_on_trial;
  if (job(id).service_state().replaces == JobId{} || has_passed_trial || is_lost)
    return restart(placed, end.refusal == TasksEnd::Refusal::none);
  // The update has failed.
  write(id).ending = end.outcome == Outcome{Exited{0}}
                         ? FailedToStart{0, 125, outcome_text::exited_before_ready()}
                         : end.outcome;
}

void ServiceChange::count_attempt(JobId id, TaskRange task) {
  const std::vector<RetriedTasks> earlier = take_runs(state_.retried, id, task);
  add_run(state_.retried, RetriedTasks{id, task, earlier.empty() ? 1 : earlier[0].count + 1});
}

void ServiceChange::record_failure(const PlacedTasks& placed, const Outcome& outcome) {
  ServiceState& service = write(placed.job);
  const Fence attempt = attempt_of(placed);
  service.last_failure = ReplicaFailure{attempt, outcome, change_.at_};
  if (service.failures.size() <= attempt.task.value)
    service.failures.resize(attempt.task.value + 1);
  ++service.failures[attempt.task.value];
}

void ServiceChange::restart(const PlacedTasks& placed, bool in_place) {
  ServiceState& service = write(placed.job);
  ++service.restarts;
  const TaskId task = attempt_of(placed).task;
  const std::uint32_t failures = service.failures[task.value];
  if (in_place && failures <= max_restarts_in_place)
    service.reservations.push_back(
        {{{task, task}, placed.peer, placed.allocation}, {}, restart_delay(failures)});
  else
    wait_until(placed.job, task, std::max(Instant{}, change_.at_ + restart_delay(failures)));
}

void ServiceChange::set_readiness(const command::SetReadiness& report) {
  const Readiness readiness = report.readiness;
  PlacedTasks& placed = state_.placed.write(report.attempt.attempt);
  ReplicaState& replica = *placed.replica;
  ServiceState& service = write(placed.job);
  // A connection arrived while the service was becoming idle.
  if (service.is_idle && replica.readiness == Readiness::unused && readiness == Readiness::ready)
    service.is_idle = replica.is_draining = false;
  replica.readiness = readiness;
  replica.is_on_trial = *report.is_on_trial;
  if (readiness != Readiness::unready) {
    replica.first_ready_at = replica.first_ready_at.value_or(change_.at_);
    if (!*report.is_on_trial) service.was_ready = true;
  }
  state_.index.touch(job(placed.job));
}

void ServiceChange::replace(const command::ReplaceReplicas& command) {
  for (const PlacingName& name : command.replaced) {
    const PlacedTasks placed = *state_.placed.find(name.attempt);
    if (placed.job != command.job && !*placed.replica->is_outgoing)
      write(placed.job)
          .reservations.push_back(
              {{placed.tasks.front(), placed.peer, placed.allocation}, command.job});
    *command.overlaps ? begin_overlap(placed) : drain(name.attempt);
  }
  write(command.job).reservations.push_back({command.placing});
  state_.index.touch(job(command.job));
}

/// Queues the replica's task a second time.
void ServiceChange::begin_overlap(const PlacedTasks& placed) {
  state_.placed.write(placed.name.attempt).replica->is_outgoing = true;
  count_attempt(placed.job, placed.tasks.front());
  if (std::vector<std::uint32_t>& failures = write(placed.job).failures;
      attempt_of(placed).task.value < failures.size())
    failures[attempt_of(placed).task.value] = 0;
  ++change_.write_job(placed.job).waiting_count;
  add_run(state_.waiting, WaitingTasks{placed.job, placed.tasks.front(), {}});
  change_.review(placed.job);
}

void ServiceChange::abandon_update(JobId id) {
  write(id).ending = FailedToStart{0, 125, outcome_text::update_timed_out()};
  state_.index.touch(job(id));
}

void ServiceChange::wake(JobId id) {
  write(id).is_idle = false;
  state_.index.touch(job(id));
}

void ServiceChange::evict(AttemptId id) {
  drain(id);
  state_.index.touch(job(state_.placed.find(id)->job));
}

void ServiceChange::retire(JobId id, JobId successor) {
  write(id).ending = Cancelled{};
  write(id).replaced_by = successor;
}

void ServiceChange::drain(AttemptId id) {
  PlacedTasks& placed = state_.placed.write(id);
  placed.replica->is_draining = true;
  // It has never had a connection.
  if (!placed.replica->first_ready_at) placed.cancelled = placed.tasks;
}

void ServiceChange::wait_until(JobId id, TaskId task, Instant from) {
  take_runs(state_.waiting, id, {task, task}, *waits_from(state_, id, task));
  add_run(state_.waiting, WaitingTasks{id, {task, task}, from});
  change_.review(id);
}

void ServiceChange::reconcile() {
  std::set<std::string>& changed = state_.index.changed_services;
  while (!changed.empty()) {
    const std::string name = std::move(changed.extract(changed.begin()).value());
    for (const JobId id : active_ids(state_, name)) review_moves(id);
    for (const JobId id : active_ids(state_, name)) review_update(id);
    for (const JobId id : active_ids(state_, name)) review_idleness(id);
    for (const JobId id : values_of(state_.index.services, name)) remove_unwanted(id);
    for (const JobId id : active_ids(state_, name)) start_wanted(id);
    release_waiters(name);
    change_.settle();
  }
}

void ServiceChange::review_moves(JobId id) {
  for (const AttemptId attempt : values_of(state_.index.by_job, id)) {
    const PlacedTasks& placed = *state_.placed.find(attempt);
    if (!*placed.replica->is_outgoing || is_leaving(placed)) continue;
    const auto replaces_it = [&](const PlacedTasks& other) {
      return other.tasks == placed.tasks && has_proven_itself(other);
    };
    // The replacement may fail because the old replica holds a lock or a licence.
    constexpr std::uint32_t max_failures_beside = 2;
    const std::vector<std::uint32_t>& failures = job(id).service_state().failures;
    const std::uint64_t task = attempt_of(placed).task.value;
    if (count_replicas(state_, id, replaces_it) > 0 ||
        (task < failures.size() && failures[task] >= max_failures_beside))
      drain(attempt);
  }
}

void ServiceChange::review_update(JobId id) {
  const JobId previous = job(id).service_state().replaces;
  if (previous == JobId{}) return;
  if (is_active_service(state_.jobs.find(previous))) {
    const std::size_t ready = count_replicas(state_, id, has_proven_itself);
    // The cluster may have room for fewer replicas than were requested.
    const bool has_all_that_fit = ready > 0 && ready == job(id).under_way_count &&
                                  job(previous).under_way_count == 0 &&
                                  job(id).service_state().reservations.empty();
    if (ready < replicas_of(*job(id).description) && !has_all_that_fit) return;
    retire(previous, id);
  }
  write(id).replaces = {};
}

void ServiceChange::review_idleness(JobId id) {
  const auto count = [&](Readiness readiness) {
    return count_replicas(state_, id, [&](const PlacedTasks& placed) {
      return placed.replica->readiness == readiness && !is_leaving(placed);
    });
  };
  if (job(id).service_state().replaces == JobId{} && count(Readiness::unused) > 0 &&
      count(Readiness::ready) == 0)
    write(id).is_idle = true;
}

void ServiceChange::remove_unwanted(JobId id) {
  for (const AttemptId attempt : values_of(state_.index.by_job, id)) {
    const TaskId task = attempt_of(*state_.placed.find(attempt)).task;
    if (!is_wanted_replica(job(id), task) && !is_leaving(*state_.placed.find(attempt)))
      drain(attempt);
    const PlacedTasks& placed = *state_.placed.find(attempt);
    const PeerRecord& peer = *state_.peers.find(placed.peer);
    // The worker stops the replica when it returns, before it accepts other work.
    if (peer.down_at &&
        (is_active_service(&job(id)) ? is_leaving(placed) : placed.replica->is_draining) &&
        !service_of(*job(id).description)->has_loss_policy)
      change_.lose({{attempt, {task, task}}},
                   outcome_text::peer_unreachable(state_.rules, peer.offer.name));
  }
  if (is_active_service(&job(id))) return;
  write(id).reservations.clear();
  change_.end_waiting(id, tasks_of(job(id).description->shape),
                      job(id).service_state().ending.value_or(Cancelled{}));
}

bool ServiceChange::try_reservation(JobId id, const ReplicaReservation& reservation) {
  const command::Placing& placing = reservation.placing;
  const TaskId task = placing.tasks.first;
  if (!is_wanted_replica(job(id), task)) return false;
  if (is_active_service(state_.jobs.find(reservation.lent_to)) || !waits_from(state_, id, task))
    return true;
  const PeerRecord* peer = state_.peers.find(placing.peer);
  if (peer == nullptr || peer->down_at || !peer->offer.closed.empty()) return false;
  wait_until(id, task, {});
  if (lacks_gpu_room(peer->offer, placing.allocation, job(id).description->requirement, false))
    return false;
  // A hold does not prevent a rollback.
  JobRecord candidate = job(id);
  candidate.held = candidate.held && reservation.lent_to == JobId{};
  if (check_placing(state_, candidate, placing, change_.at_).ok()) {
    const AttemptId attempt = state_.counters.next_attempt;
    change_.place(id, placing);
    state_.placed.write(attempt).replica->start_delay = reservation.start_delay;
    return false;
  }
  const auto frees_resources = [&](const PlacedTasks& other) {
    return other.peer == placing.peer && is_leaving(other);
  };
  return std::ranges::any_of(
      values_of(state_.index.services, job(id).description->spec.name),
      [&](JobId version) { return count_replicas(state_, version, frees_resources) > 0; });
}

void ServiceChange::start_wanted(JobId id) {
  for (const ReplicaReservation& reservation : std::exchange(write(id).reservations, {})) {
    if (try_reservation(id, reservation))
      write(id).reservations.push_back(reservation);
    else
      state_.index.touch(job(id));  // an update may have waited only for this reservation
  }
  for (TaskId task; task <= tasks_of(job(id).description->shape).last; ++task.value) {
    const bool is_queued = is_wanted_replica(job(id), task) && !has_reservation(job(id), task);
    const std::optional<Instant> from = waits_from(state_, id, task);
    if (from && is_queued == (from == once_unblocked))
      wait_until(id, task, is_queued ? Instant{} : once_unblocked);
  }
}

void ServiceChange::release_waiters(const std::string& name) {
  const std::vector<JobId> versions = active_ids(state_, name);
  // The job's first connection wakes an idle service.
  const auto is_usable = [&](JobId id) {
    return count_replicas(state_, id, accepts_connections) > 0 || job(id).service_state().is_idle;
  };
  if (!versions.empty() && std::ranges::none_of(versions, is_usable)) return;
  for (const JobId waiter : values_of(state_.index.service_waiters, name)) {
    state_.index.service_waiters.erase({name, waiter});
    std::erase(*change_.write_job(waiter).awaited_services, name);
    if (versions.empty())
      change_.end_waiting(waiter, tasks_of(job(waiter).description->shape),
                          FailedToStart{0, 125, outcome_text::service_ended(name)});
    change_.review(waiter);
  }
}

Status check_service_names(const State& state, const JobDescription& job) {
  const auto check_owner = [&](const std::string& name, const Submitter& owner) -> Status {
    for (const JobId id : active_ids(state, name))
      if (!is_same_owner(service_of(*state.jobs.find(id)->description)->owner, owner))
        return Error{Code::denied, "permission denied: service " + name + " (" + name_of_job(id) +
                                       ") belongs to another user"};
    return success();
  };
  for (const ServiceUse& use : *job.services) {
    if (active_ids(state, use.name).empty())
      return Error{Code::not_found, "--service: no service is named " + in_quotes(use.name) +
                                        ". Start it with 'gpl serve'"};
    if (Status same = check_owner(use.name, use.owner); !same.ok()) return same;
  }
  return is_service(job) ? check_owner(job.spec.name, service_of(job)->owner) : success();
}

Status check_replica(const State& state, const JobRecord& job, const command::Placing& placing) {
  if (placing.tasks.count() != 1 || !is_wanted_replica(job, placing.tasks.first))
    return Error{Code::invalid, "an assignment of a service must be one of its replicas"};
  const std::uint16_t port = fixed_port_of(*job.description);
  if (port == 0) return success();
  for (const AttemptId id : values_of(state.index.by_peer, placing.peer)) {
    const JobRecord& other = *state.jobs.find(state.placed.find(id)->job);
    if (fixed_port_of(*other.description) == port)
      return Error{Code::busy,
                   "port " + std::to_string(port) + " is in use by " + name_of_job(other.id)};
  }
  return success();
}

Status apply(State& state, const command::SetReadiness& report, Effect& effect) {
  const PlacedTasks* placed = find_placing(state, report.attempt.placing());
  effect.changed = placed != nullptr && attempt_of(*placed) == report.attempt &&
                   is_service(*state.jobs.find(placed->job)->description) &&
                   (placed->replica->readiness != report.readiness ||
                    placed->replica->is_on_trial != report.is_on_trial);
  StateChange change(state, effect.applied, report.at);
  if (effect.changed) ServiceChange(change).set_readiness(report);
  return success();
}

Status apply(State& state, const command::ReplaceReplicas& replace, Effect& effect) {
  const JobRecord* job = state.jobs.find(replace.job);
  const TaskId task = replace.placing.tasks.first;
  const Error stale{Code::invalid, "the replicas of " + name_of_job(replace.job) + " have changed"};
  StateChange change(state, effect.applied, replace.at);
  if (*replace.abandons_update) {
    if (!is_active_service(job) || job->service_state().replaces == JobId{}) return stale;
    ServiceChange(change).abandon_update(job->id);
    return success();
  }
  if (job == nullptr || !is_wanted_replica(*job, task) || has_reservation(*job, task) ||
      replace.placing.tasks.last != task || replace.replaced.empty())
    return stale;
  const bool is_move = !waits_from(state, job->id, task);
  if (*replace.overlaps && !is_move) return stale;
  std::set<PlacingName> seen;
  for (const PlacingName& name : replace.replaced) {
    const PlacedTasks* placed = find_placing(state, name);
    if (placed == nullptr || is_leaving(*placed) || !seen.insert(name).second ||
        !is_active_service(state.jobs.find(placed->job)))
      return stale;
    if (is_move ? placed->job != job->id || attempt_of(*placed).task != task ||
                      *placed->replica->is_outgoing
                : placed->job != job->service_state().replaces)
      return stale;
  }
  ServiceChange(change).replace(replace);
  return success();
}

Status apply(State& state, const command::Wake& wake, Effect& effect) {
  const JobRecord* job = state.jobs.find(wake.job);
  effect.changed = is_active_service(job) && job->service_state().is_idle;
  StateChange change(state, effect.applied, wake.at);
  if (effect.changed) ServiceChange(change).wake(wake.job);
  return success();
}

}  // namespace gpl
