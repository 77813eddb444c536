#include "gpl/core/worker_role.h"

#include <algorithm>

#include "core/state/state.h"
#include "gpl/core/owner.h"
#include "gpl/core/service.h"

namespace gpl {
namespace {

std::optional<AttemptId> reported_assignment(const Command& command) {
  if (const auto* report = std::get_if<command::Report>(&command)) return report->placing.attempt;
  if (const auto* start = std::get_if<command::Start>(&command)) return start->attempt.attempt;
  if (const auto* saved = std::get_if<command::Checkpoint>(&command)) return saved->attempt.attempt;
  if (const auto* ready = std::get_if<command::SetReadiness>(&command))
    return ready->attempt.attempt;
  if (const auto* stop = std::get_if<command::Preempt>(&command)) return stop->placing.attempt;
  if (const auto* evict = std::get_if<command::Evict>(&command);
      evict != nullptr && evict->cause == EvictionCause::drain)
    return evict->placing.attempt;
  if (const auto* idle = std::get_if<command::SetGpuIdleness>(&command))
    return idle->placing.attempt;
  if (const auto* silence = std::get_if<command::SetSilence>(&command))
    return silence->placing.attempt;
  if (const auto* release = std::get_if<command::FreeResources>(&command))
    return release->placing.attempt;
  return std::nullopt;
}

bool is_about_itself(const ClusterState& state, PeerId worker, const Command& command) {
  if (const auto* up = std::get_if<command::PeerUp>(&command)) return up->peer == worker;
  if (const auto* add = std::get_if<command::AddGpuTime>(&command)) return add->peer == worker;
  if (const auto* copied = std::get_if<command::Copied>(&command))
    return copied->holder == worker && copied->dropped && !*copied->is_declined;
  if (const auto* wake = std::get_if<command::Wake>(&command))
    return uses_service(state, worker, wake->job);
  // `gpl leave --end-jobs` cancels the worker's own tasks, which it could as well report as failed.
  if (const auto* cancel = std::get_if<command::Cancel>(&command);
      cancel != nullptr && cancel->tasks)
    return std::ranges::any_of(state.placed_of(cancel->job), [&](AttemptId id) {
      const PlacedTasks& placed = *state.find_placed(id);
      return placed.peer == worker &&
             common_tasks(placed.tasks, *cancel->tasks) == std::vector{*cancel->tasks};
    });
  if (std::holds_alternative<command::Preempt>(command) && !state.roster().is_ephemeral(worker))
    return false;
  const std::optional<AttemptId> id = reported_assignment(command);
  // A report about an assignment that has ended cannot change an outcome.
  if (!id || state.find_placed(*id) == nullptr) return id.has_value();
  const PlacedTasks& placed = *state.find_placed(*id);
  const auto* saved = std::get_if<command::Checkpoint>(&command);
  // Otherwise a worker could name the hash of another job's tree, and then fetch it.
  return placed.peer == worker &&
         (saved == nullptr || uses_tree(*state.find_job(placed.job), saved->tree));
}

}  // namespace

bool runs_job(const ClusterState& state, PeerId peer,
              const std::function<bool(const JobRecord&)>& matches) {
  return std::ranges::any_of(state.placed_on(peer), [&](AttemptId id) {
    return matches(*state.find_job(state.find_placed(id)->job));
  });
}

bool uses_tree(const JobRecord& job, const ContentId& tree) {
  return std::ranges::count(trees_of(*job.description), tree) > 0 ||
         std::ranges::count(job.checkpoints, tree, &command::Checkpoint::tree) > 0;
}

bool uses_service(const ClusterState& state, PeerId peer, JobId service) {
  const JobRecord* target = state.find_job(service);
  const ServiceOptions* options = target != nullptr ? service_of(*target->description) : nullptr;
  return options != nullptr && runs_job(state, peer, [&](const JobRecord& job) {
           return std::ranges::any_of(*job.description->services, [&](const ServiceUse& use) {
             return use.name == target->description->spec.name &&
                    is_same_owner(use.owner, options->owner);
           });
         });
}

Status check_worker_command(const ClusterState& state, PeerId worker, const Command& command) {
  if (reported_assignment(command) >= state.next_attempt())
    return Error{Code::busy, "the leader has not applied the assignment yet"};
  if (is_about_itself(state, worker, command)) return success();
  return Error{Code::denied,
               "permission denied: a machine with the role worker can only report on itself"};
}

}  // namespace gpl
