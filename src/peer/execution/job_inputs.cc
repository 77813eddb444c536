#include "peer/execution/job_inputs.h"

#include <memory>
#include <utility>
#include <vector>

#include "peer/base/job_news.h"

namespace gpl::peer {

JobInputs::JobInputs(const InputResolution::Dependencies& deps, ClusterEvents& events)
    : deps_(deps), task_files_(deps, events) {
  events.tick.subscribe(ticket_, [this] {
    std::erase_if(known_, [this](const auto& entry) {
      return has_ended(deps_.replicated.known_state(), std::get<JobId>(entry.first));
    });
  });
}

void JobInputs::resolve(const JobRecord& job, InputTarget target, const ContentId& base, bool again,
                        Done done) {
  const Key key(job.id, target, base);
  if (again) known_.erase(key);
  if (const auto known = known_.find(key); known != known_.end()) {
    const Result<Resolved> tree = known->second;  // `done` may erase the entry
    return done(tree);
  }
  Pending& pending = pending_[key];
  pending.waiters.push_back(std::move(done));
  if (pending.resolution) return;
  pending.resolution = std::make_unique<InputResolution>(
      deps_, job, target, base, again,
      [this, key](const Result<Resolved>& tree) { resolved(key, tree); });
}

void JobInputs::cancel(JobId job) {
  pending_.erase(pending_.lower_bound({job, InputTarget::directory, ""}),
                 pending_.lower_bound({{job.value + 1}, InputTarget::directory, ""}));
}

void JobInputs::resolved(const Key& key, const Result<Resolved>& tree) {
  const std::vector<Done> waiters = std::move(pending_.extract(key).mapped().waiters);
  if (tree.ok() || tree.error().code == Code::invalid) known_.insert_or_assign(key, tree);
  for (const Done& waiter : waiters) waiter(tree);
}

}  // namespace gpl::peer
