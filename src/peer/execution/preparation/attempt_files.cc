#include "peer/execution/preparation/attempt_files.h"

#include <algorithm>
#include <cerrno>
#include <vector>

#include "peer/execution/preparation/task_trees.h"

namespace gpl::peer {

void AttemptFiles::bring_files(const wire::from_keeper::NeedsFiles& needs) {
  using Overlay = Staging::Overlay;
  // A user namespace breaks sudo and `rsync -a`, so it must save more than a second.
  const Overlay overlay = !needs.can_overlay || !deps_.allows_overlays ? Overlay::never
                          : *needs.overlay_costs_namespace             ? Overlay::unless_shared
                                                                       : Overlay::gladly;
  const auto [entry, is_new] =
      bringing_.try_emplace(needs.attempt, Bringing{needs.job, {}, {}, overlay});
  if (is_new) bring(needs.attempt, entry->second);
}

void AttemptFiles::bring(const Fence& attempt, Bringing& bringing) {
  const ClusterState* state = deps_.replicated.state();
  const JobRecord* job = state != nullptr ? state->find_job(bringing.job) : nullptr;
  // This peer may just have begun; and what is of no job any more is ended soon.
  if (job == nullptr) return retries_.add(attempt);
  bringing.tree = job->description->tree;
  bringing.remark.clear();
  bringing.own.reset();
  bringing.restored.clear();
  if (const auto& wish = job->description->checkpoint) bringing.checkpoint = wish->folder;
  bringing.directory = layout_of(job->description->spec).directory;
  std::vector<ContentId> trees = trees_of(*job->description);
  std::erase(trees, tree_of(*job->description, DataSet::Kind::python));
  std::erase(trees, tree_of(*job->description, DataSet::Kind::tools));
  std::erase(trees, tree_of(*job->description, DataSet::Kind::task_files));
  if (job->tree_of(attempt.task) != job->description->tree)
    trees.push_back(job->tree_of(attempt.task));
  if (const ContentId shared = first_node_changes(*job, attempt.task); !shared.empty())
    trees.push_back(shared);
  // The next save must carry these output files on.
  if (const command::Checkpoint* saved = job->latest_save_of(attempt.task);
      saved != nullptr && *saved->has_only_outputs &&
      std::ranges::any_of(saved->holders, [&](PeerId peer) { return deps_.mesh.is_up(peer); }))
    trees.push_back(saved->tree);
  bringing.is_array =
      std::holds_alternative<Array>(job->description->shape) && !job->description->spec.calls;
  const bool is_short = bringing.is_array || job->description->spec.calls;
  bringing.pin = deps_.trees.bring(
      *job, trees, bringing.failed_once,
      then(bringing_, attempt, [this, attempt, is_short](Bringing& here, const Status& brought) {
        brought.ok() ? add_inputs(attempt, here, is_short)
                     : fail_to_bring(attempt, here, brought.error());
      }));
}

/// The composed tree is known by now, unless this peer has restarted since the keeper got the job.
void AttemptFiles::add_inputs(const Fence& attempt, Bringing& bringing, bool is_short) {
  const ClusterState* state = deps_.replicated.state();
  const JobRecord* job = state != nullptr ? state->find_job(bringing.job) : nullptr;
  if (job == nullptr || job->has_ended()) return retries_.add(attempt);
  if (!has_inputs_for(job->description->spec, InputTarget::directory))
    return add_own_files(attempt, bringing, is_short);
  const auto resolved = [this, attempt, is_short](Bringing& here,
                                                  const Result<JobInputs::Resolved>& tree) {
    if (take_tree(attempt, here, tree)) add_own_files(attempt, here, is_short);
  };
  deps_.inputs.resolve(*job, directory_target(*job, attempt.task), bringing.tree,
                       bringing.failed_once, then(bringing_, attempt, resolved));
}

void AttemptFiles::add_own_files(const Fence& attempt, Bringing& bringing, bool is_short) {
  const JobRecord* job = deps_.replicated.state() != nullptr
                             ? deps_.replicated.state()->find_job(bringing.job)
                             : nullptr;
  if (job == nullptr || job->has_ended()) return retries_.add(attempt);
  if (!has_attempt_tree(*job, attempt.task)) return stage(attempt, bringing, is_short);
  bringing.shared = bringing.tree;
  const auto resolved = [this, attempt](Bringing& here, const Result<JobInputs::Resolved>& tree) {
    if (take_tree(attempt, here, tree)) stage(attempt, here, false);
  };
  bringing.own =
      deps_.inputs.for_attempt(*job, attempt, bringing.tree, then(bringing_, attempt, resolved));
}

bool AttemptFiles::take_tree(const Fence& attempt, Bringing& bringing,
                             const Result<JobInputs::Resolved>& tree) {
  if (!tree.ok()) {
    tree.error().code == Code::busy ? give_back(attempt, tree.error().message)
                                    : fail_to_bring(attempt, bringing, tree.error());
    return false;
  }
  bringing.tree = tree.value().tree;
  bringing.remark += tree.value().remark;
  bringing.restored = tree.value().restored;
  return true;
}

/// To mount an overlay takes longer than a short task: those of an array, and calls of functions,
/// hand their copies on.
void AttemptFiles::stage(const Fence& attempt, const Bringing& bringing, bool is_short) {
  using Overlay = Staging::Overlay;
  const Overlay overlay =
      is_short && bringing.overlay == Overlay::gladly ? Overlay::unless_shared : bringing.overlay;
  const auto staged = [this, attempt](Bringing& here, const Result<Staging::Files>& files) {
    files.ok() ? report(attempt, files.value()) : fail_to_bring(attempt, here, files.error());
  };
  std::optional<ContentId> base;
  if (!bringing.directory.empty()) base = bringing.shared != bringing.tree ? bringing.shared : "";
  // With the usage, an idle tree is updated, which spares each task an upper layer. Finding it
  // takes too long to repeat for every task.
  const bool may_update = !is_short || (bringing.is_array && bringing.job != staged_job_);
  deps_.staging.prepare(attempt, bringing.tree, then(bringing_, attempt, staged), overlay,
                        bringing.checkpoint, may_update ? deps_.data.usage() : std::nullopt,
                        bringing.directory, std::move(base), bringing.restored);
}

void AttemptFiles::report(const Fence& attempt, const Staging::Files& files) {
  const Bringing brought = std::move(bringing_.extract(attempt).mapped());
  if (brought.is_array) staged_job_ = brought.job;
  wire::to_keeper::Staged staged{attempt, {}, files.can_be_shared && !brought.own, files.lower};
  if (brought.own) {
    staged.tree = brought.tree;
    staged.remark = brought.remark;
  }
  staged.has_upper = !files.lower_tree.empty();
  if (*staged.has_upper)
    deps_.pins.pin(brought.job, files.lower_tree, [&local = deps_.local](const Status& pinned) {
      if (!pinned.ok()) local.note(pinned.error().message);
    });
  deps_.keeper.send(std::move(staged));
  if (files.unpacked) deps_.data.collect(DataSets::Need::tidy);
}

void AttemptFiles::fail_to_bring(const Fence& attempt, Bringing& bringing, const Error& why) {
  if (deps_.faults.tries_again(attempt, why, bringing.failed_once, retries_)) return;
  bringing_.erase(attempt);
  deps_.keeper.send(wire::to_keeper::Staged{
      attempt,
      "cannot transfer the job's files to " + deps_.local.identity.name + ": " + why.message, false,
      "", deps_.faults.is_disk_full_for_long() ? ENOSPC : 0});
}

void AttemptFiles::retry(const Fence& attempt) {
  if (const auto found = bringing_.find(attempt); found != bringing_.end())
    bring(attempt, found->second);
}

void AttemptFiles::give_back(const Fence& attempt, const std::string& reason) {
  deps_.local.note("a job goes back into the queue: " + reason);
  const wire::to_keeper::Staged refusal{attempt, reason, false, "", EBUSY};
  stop(attempt);
  deps_.keeper.send(refusal);
}

void AttemptFiles::give_back_stranded() {
  std::map<Fence, std::string> stranded;
  for (const auto& [attempt, bringing] : bringing_)
    if (std::string reason = deps_.faults.unreachable_data(bringing.job, attempt.task);
        !reason.empty())
      stranded.emplace(attempt, std::move(reason));
  for (const auto& [attempt, reason] : stranded)
    if (bringing_.contains(attempt)) give_back(attempt, reason);
}

void AttemptFiles::stop(const Fence& attempt) {
  const auto brought = bringing_.extract(attempt);
  if (brought.empty()) return;
  deps_.staging.cancel(attempt);
  if (brought.mapped().pin) deps_.pulls.release(*brought.mapped().pin);
  stopped.publish(brought.mapped().job);
}

bool AttemptFiles::has_attempt_of(JobId job) const {
  return std::ranges::any_of(bringing_, [&](const auto& each) { return each.second.job == job; });
}

}  // namespace gpl::peer
