#include "sim/quota_checker.h"

#include "gpl/core/fair_share.h"
#include "gpl/core/text.h"

namespace gpl::sim {

std::map<std::string, CurrentUse> count_use(const ClusterState& state) {
  std::map<std::string, CurrentUse> uses;
  for (const PeerId peer : state.peers())
    for (const AttemptId id : state.placed_on(peer)) {
      const PlacedTasks& placed = *state.find_placed(id);
      const JobDescription& job = *state.find_job(placed.job)->description;
      CurrentUse& use = uses[*job.submitted_by];
      ResourceAmounts& sum = *job.preemptible ? use.preemptible : use.regular;
      sum = sum + amounts_of(placed.allocation);
    }
  return uses;
}

void QuotaChecker::applied(const peer::AppliedEntry& entry, const ClusterState& state) {
  if (entry.index <= seen_) return;
  seen_ = entry.index;
  for (std::size_t i = 0; i < entry.commands.size(); ++i) {
    if (std::holds_alternative<command::Preempt>(entry.commands[i]))
      world_.count(Figure::preemptions);
    for (const AttemptId id : entry.results[i].placed)
      if (const PlacedTasks* placed = state.find_placed(id)) check_assignment(*placed, state);
    for (const JobId id : entry.results[i].ended)
      if (const JobRecord* job = state.find_job(id)) check_ended(*job, state);
  }
}

/// Use may be above a cap that was lowered, but then no assignment may add to it.
void QuotaChecker::check_assignment(const PlacedTasks& placed, const ClusterState& state) {
  const JobDescription& job = *state.find_job(placed.job)->description;
  const std::string& person = *job.submitted_by;
  const CurrentUse use = count_use(state).at(person);
  if (use != state.accounts().use_of(person))
    world_.violate("the current use of " + person + " differs from the assignments");
  if (*job.preemptible) return;
  const ResourceAmounts caps = state.accounts().quota_of(person).caps;
  for (const auto resource :
       {&ResourceAmounts::gpus, &ResourceAmounts::cpus, &ResourceAmounts::memory_bytes}) {
    if (amounts_of(placed.allocation).*resource == 0) continue;
    if (use.regular.*resource == caps.*resource) world_.count(Figure::caps_reached);
    if (use.regular.*resource > caps.*resource)
      world_.violate(gpl::name_of_job(placed.job) + " takes " + person + " over a cap");
  }
}

/// A preempted attempt is reported as cancelled, which must never become its task's outcome.
void QuotaChecker::check_ended(const JobRecord& job, const ClusterState& state) {
  for (const EndedTasks& ended : state.ended(job.id))
    if (!job.cancelled && std::holds_alternative<Cancelled>(ended.outcome))
      world_.violate(gpl::name_of_job(job.id) + " has a cancelled task, but nobody cancelled it");
}

}  // namespace gpl::sim
