#include "gpl/jobspec/rerun_order.h"

#include <algorithm>
#include <set>

#include "gpl/core/text.h"

namespace gpl::jobspec {

void sort_for_rerun(std::vector<client::ChosenJob>& jobs) {
  std::set<JobId> needed;
  for (const client::ChosenJob& each : jobs) {
    if (needed.contains(each.job.id))
      return std::stable_sort(jobs.begin(), jobs.end(),
                              [](const auto& a, const auto& b) { return a.job.id < b.job.id; });
    if (!each.job.description) continue;
    for (const Dependency& dependency : each.job.description->after) needed.insert(dependency.job);
  }
}

Result<std::vector<Dependency>> dependencies_of_rerun(const wire::JobSummary& job,
                                                      const Reruns& reruns) {
  std::vector<Dependency> after;
  if (!job.description) return after;
  for (const Dependency& dependency : job.description->after) {
    const auto found = reruns.find(dependency.job);
    if (found == reruns.end()) continue;
    if (found->second.empty())
      return Error{Code::invalid, "it depends on " + name_of_job(dependency.job) +
                                      ", which could not be resubmitted"};
    for (const JobId rerun : found->second) after.push_back({rerun, dependency.after});
  }
  return after;
}

void warn_of_dropped_dependency(client::Session& session, const wire::JobSummary& job,
                                const Reruns& reruns, const client::Voice& voice) {
  if (!job.description) return;
  std::vector<wire::JobQuery> queries;
  for (const auto& [other, after] : job.description->after)
    if ((after == After::ok || after == After::each) && !reruns.contains(other) &&
        !std::ranges::contains(*job.description->spec.inputs, other, &JobInput::job))
      queries.push_back(client::ask_about(other).queries.front());
  if (queries.empty()) return;
  const auto others = client::list_jobs(session, std::move(queries), false);
  // The rerun is already submitted, and must not fail over a warning.
  if (!others.ok()) return;
  for (const wire::JobSummary& other : others.value())
    if (other.succeeded < other.tasks)
      return voice.say("warning: the rerun of " + name_of_job(job.id) + " does not wait for " +
                       name_of_job(other.id) +
                       ", in which not every task has succeeded. To keep the order, name both jobs "
                       "in one 'gpl rerun'");
}

}  // namespace gpl::jobspec
