#include "core/state/gang_change.h"

#include <set>
#include <utility>
#include <variant>

#include "core/state/account_change.h"
#include "core/state/build_jobs.h"
#include "gpl/core/fair_share.h"
#include "gpl/core/text.h"

namespace gpl {
namespace {

/// The assignments of a gang have consecutive numbers.
std::vector<AttemptId> remaining_nodes(const State& state, JobId job, const GangTry& gang) {
  std::vector<AttemptId> nodes;
  for (std::size_t node = 0; node < gang.peers.size(); ++node)
    if (const AttemptId id{gang.name.attempt.value + node}; state.index.by_job.contains({job, id}))
      nodes.push_back(id);
  return nodes;
}

/// The first failure is the gang's. However, nodes also fail because another one was lost or timed
/// out, and may report that sooner.
bool outranks_failure(const Outcome& outcome, const Outcome& failure, OnLoss on_loss) {
  const auto* lost = std::get_if<Lost>(&failure);
  // A node that may still be running rules out a restart, whatever the others report.
  if (on_loss == OnLoss::restart && lost != nullptr && !*lost->is_gone) return false;
  // Only a loss outranks a requeue.
  if (requests_requeue(outcome)) return lost == nullptr;
  return std::holds_alternative<Lost>(outcome) ||
         (std::holds_alternative<TimedOut>(outcome) && !requests_requeue(failure));
}

}  // namespace

std::vector<AttemptId> placed_with(const State& state, const PlacedTasks& placed) {
  const GangTry* gang = state.jobs.find(placed.job)->gang_at(placed.tasks.front().first);
  return gang != nullptr ? remaining_nodes(state, placed.job, *gang)
                         : std::vector{placed.name.attempt};
}

GangTry& write_gang(State& state, const PlacedTasks& node) {
  JobRecord& job = state.jobs.write(node.job);
  return job.gang ? *job.gang : job.task_gangs->at(array_task_of(node.tasks.front().first));
}

Status apply(State& state, const command::PlaceGang& place, Effect& effect) {
  const JobRecord* job = state.jobs.find(place.job);
  if (job == nullptr) return no_such_job(place.job);
  const Gang* gang = gang_of(job->description->shape);
  const bool is_array = is_gang_array(*job->description);
  if (gang == nullptr || place.nodes.size() < gang->nodes ||
      (is_array ? place.nodes.size() > gang->nodes + gang->more_nodes : job->under_way_count > 0))
    return Error{Code::invalid, name_of_job(place.job) + " is not waiting for " +
                                    counted(place.nodes.size(), "node")};
  std::set<PeerId> peers;
  ResourceAmounts demand;
  for (const auto& [peer, allocation] : place.nodes) {
    const TaskId task = is_array ? *place.task : TaskId{peers.size()};
    if (!peers.insert(peer).second)
      return Error{Code::invalid, "the nodes of a gang must be on different peers"};
    if (Status fits = check_placing(state, *job, {{task, task}, peer, allocation}, place.at);
        !fits.ok())
      return fits;
    demand = demand + amounts_of(allocation);
  }
  if (Status allowed = check_caps(state, *job, demand); !allowed.ok()) return allowed;
  StateChange change(state, effect.applied, place.at);
  GangChange(change).place(place);
  return success();
}

void GangChange::place(const command::PlaceGang& gang) {
  GangTry next{{state_.counters.epoch, state_.counters.next_attempt}, gang.nodes.front().peer, {}};
  for (const auto& node : gang.nodes)
    next.peers.push_back(state_.peers.find(node.peer)->offer.name);
  JobRecord& job = change_.write_job(gang.job);
  const bool is_array = is_gang_array(*job.description);
  if (is_array) {
    job.task_gangs->emplace(*gang.task, std::move(next));
  } else {
    next.number = job.gang ? job.gang->number + 1 : 1;
    next.failures = job.gang ? job.gang->failures : 0;
    job.gang = std::move(next);
    job.started_at.reset();
  }
  for (std::size_t node = 0; node < gang.nodes.size(); ++node) {
    const TaskId id = is_array ? id_of_node(*gang.task, node) : TaskId{node};
    change_.place(gang.job, {{id, id}, gang.nodes[node].peer, gang.nodes[node].allocation});
  }
}

void GangChange::stop(const std::vector<AttemptId>& nodes) {
  for (const AttemptId id : nodes)
    change_.tell_to_end(PlacedTasks(*state_.placed.find(id)), all_task_ids);
}

bool GangChange::cancel_tasks(JobId job, TaskRange tasks) {
  if (state_.jobs.find(job)->task_gangs->empty()) return false;
  bool has_changed = false;
  for (auto& [task, gang] : *change_.write_job(job).task_gangs) {
    if (!tasks.contains(task) || std::exchange(*gang.is_cancelled, true)) continue;
    stop(remaining_nodes(state_, job, gang));
    has_changed = true;
  }
  return has_changed;
}

void GangChange::end_node(const StateChange::Part& part, const Outcome& outcome, bool is_refused) {
  const PlacedTasks placed = *state_.placed.find(part.placing);
  const std::vector<AttemptId> nodes = placed_with(state_, placed);
  JobRecord& job = change_.write_job(placed.job);
  if (!job.started_at && placed.begun) job.started_at = placed.begun->at;
  if (!is_success(outcome)) {
    GangTry& gang = write_gang(state_, placed);
    if (!gang.failure || outranks_failure(outcome, *gang.failure, job.description->on_loss)) {
      gang.failure = outcome;
      gang.was_refused = is_refused || requests_requeue(outcome);
    }
    stop(nodes);
  }
  if (job.gang) {
    change_.queue_again(part, {});
    if (nodes.size() == 1) end_single_gang(placed.job);
  } else if (nodes.size() == 1) {
    end_task(placed.job, part);
  } else {
    if (placed.begun) change_.record_worker(placed, outcome);
    change_.leave(part);
  }
}

void GangChange::end_single_gang(JobId id) {
  JobRecord& job = change_.write_job(id);
  GangTry& gang = *job.gang;
  const TaskRange all = tasks_of(job.description->shape);
  const Outcome outcome = gang.failure.value_or(Exited{0});
  if (job.cancelled && !is_success(outcome))
    return change_.end_waiting(id, all, cancelled_by(outcome));
  const NextStep step =
      next_step(job, {outcome, gang.was_refused}, {id, all, gang.failures}, change_.at_);
  if (step.outcome) return change_.end_waiting(id, all, *step.outcome);
  gang.failures = step.attempts.count;
  const bool is_searching = needs_shared_directory(job.description->spec) && gang.was_refused &&
                            std::holds_alternative<FailedToStart>(outcome);
  if (asks_for_build(outcome) || lacks_program(outcome) || is_searching)
    --gang.number;  // no rank has started
  for (const Instant from : waiting_from(state_.waiting, id))
    take_runs(state_.waiting, id, all, from);
  add_run(state_.waiting, WaitingTasks{id, all, retry_time(change_.at_, gang.number, outcome)});
}

void GangChange::end_task(JobId id, const StateChange::Part& last_node) {
  JobRecord& job = change_.write_job(id);
  const TaskId task = array_task_of(last_node.tasks.first);
  const GangTry gang = std::move(job.task_gangs->at(task));
  job.task_gangs->erase(task);
  const Outcome outcome = gang.failure.value_or(Exited{0});
  // Such a loss is what cancelled the array.
  const bool is_fatal_loss = job.description->on_loss == OnLoss::fail && !job.cancelled &&
                             std::holds_alternative<Lost>(outcome);
  if (*gang.is_cancelled && !is_success(outcome) && !is_fatal_loss)
    change_.end(last_node, cancelled_by(outcome));
  else if (gang.was_refused && std::holds_alternative<FailedToStart>(outcome))
    change_.queue_again(last_node, {});  // no rank has started
  else
    change_.take_next_step(last_node, {outcome, gang.was_refused});
}

}  // namespace gpl
