#include "core/state/oversight_change.h"

#include <utility>

#include "gpl/core/claimant.h"
#include "gpl/core/fair_share.h"
#include "gpl/core/text.h"

namespace gpl {
namespace {

/// In a limit of time or tasks, zero means none.
template <class Limit>
bool raises_limit(const std::optional<Limit>& wanted, const std::optional<Limit>& limit) {
  return wanted && limit && *limit != Limit{} && (*wanted == Limit{} || *wanted > *limit);
}

bool exceeds_ceilings(const JobChange& change, const JobChange& ceilings) {
  return raises_limit(change.time_limit, ceilings.time_limit) ||
         raises_limit(*change.task_limit, *ceilings.task_limit) ||
         (ceilings.priority && change.priority > ceilings.priority) ||
         (*ceilings.replicas && *change.replicas > *ceilings.replicas);
}

/// Requires a change that extends the job's time limit.
Status check_extension(const State& state, const JobRecord& job, const command::Modify& modify) {
  const Duration limit = *modify.change.time_limit;
  JobDescription extended = *job.description;
  extended.spec.time_limit = limit == Duration{} ? std::nullopt : std::optional(limit);
  if (Status valid = validate(extended); !valid.ok()) return valid;
  Status allowed = check_max_time(state.accounts.quota_of(person_of(job)), person_of(job),
                                  extended.spec.time_limit);
  for_each_of(state.index.by_job, job.id, [&](AttemptId id) {
    const PlacedTasks& placed = *state.placed.find(id);
    const PeerRecord& peer = *state.peers.find(placed.peer);
    Claimant claimant = claimant_of(extended, person_of(job), state.rules);
    if (claimant.span && !claimant.yields && placed.begun && placed.begun->at < modify.at)
      claimant.span->count_ms -= (modify.at - placed.begun->at).count_ms;
    if (allowed.ok() &&
        access_to(*peer.rules, placed.allocation, claimant, modify.at) == Access::barred)
      allowed = Error{Code::denied, name_of_job(job.id) + " would run into a reservation of " +
                                        peer.offer.name + ". See 'gpl peers'"};
  });
  return allowed;
}

}  // namespace

void record_action(State& state, JobId job, JobAction action) {
  if (action.by.empty() || state.jobs.find(job) == nullptr) return;
  for (std::string* text : {&action.by, &action.action, &action.detail})
    text->resize(std::min(text->size(), JobAction::max_text_bytes));
  Boxed<JobOversight>& oversight = *state.jobs.write(job).oversight;
  std::vector<JobAction>& actions = (oversight ? *oversight : oversight.emplace()).actions;
  std::erase_if(actions, [&](const JobAction& earlier) {
    return earlier == JobAction{action.by, action.action, action.detail, earlier.at};
  });
  if (actions.size() >= JobOversight::max_actions) actions.erase(actions.begin());
  actions.push_back(std::move(action));
}

std::string format_action_tasks(const std::optional<TaskRange>& tasks) {
  if (!tasks) return "";
  return tasks->first == tasks->last
             ? "task " + format_task_id(tasks->first)
             : "tasks " + format_task_id(tasks->first) + " to " + format_task_id(tasks->last);
}

Status check_may_modify(const State& state, const command::Modify& modify) {
  if (modify.by->is_admin) return success();
  const JobRecord& job = *state.jobs.find(modify.job);
  if (*modify.locks) return Error{Code::denied, "only an administrator can use --lock"};
  if (const JobOversight* oversight = job.oversight->get();
      oversight != nullptr && exceeds_ceilings(modify.change, oversight->ceilings))
    return Error{Code::denied, "an administrator has locked " + name_of_job(job.id) + " to " +
                                   format_change(oversight->ceilings)};
  return raises_limit(modify.change.time_limit, job.description->spec.time_limit)
             ? check_extension(state, job, modify)
             : success();
}

bool update_ceilings(State& state, const command::Modify& modify) {
  const JobOversight* before = state.jobs.find(modify.job)->oversight->get();
  if (!modify.by->is_admin || (before == nullptr && !*modify.locks)) return false;
  Boxed<JobOversight>& oversight = *state.jobs.write(modify.job).oversight;
  JobChange& ceilings = (oversight ? *oversight : oversight.emplace()).ceilings;
  const JobChange earlier = ceilings;
  const auto update = [&](auto& ceiling, const auto& value) {
    if (value) ceiling = *modify.locks ? value : std::nullopt;
  };
  update(ceilings.time_limit, modify.change.time_limit);
  update(ceilings.priority, modify.change.priority);
  update(*ceilings.task_limit, *modify.change.task_limit);
  update(*ceilings.replicas, *modify.change.replicas);
  return ceilings != earlier || before == nullptr;
}

}  // namespace gpl
