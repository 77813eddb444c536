#include "peer/execution/preparation/job_prefetch.h"

#include <unistd.h>

#include <utility>

#include "gpl/core/fit.h"
#include "peer/execution/preparation/task_trees.h"

namespace gpl::peer {
namespace {

bool needs_sent_environment(const Requirement& asked, const DataSet& set, const PeerView& self) {
  if (set.kind == DataSet::Kind::tools)
    return *asked.tools && find_obstacle(**asked.tools, self.host).empty();
  return set.kind == DataSet::Kind::python && asked.python && !*asked.locked &&
         !has_python(self, *asked.python);
}

/// Predicts the choice of AttemptFiles. Only the keeper can tell whether this machine has the
/// project's directory, so a job that came through another peer is assumed to get a mount there.
Staging::Overlay predict_overlay(const JobRecord& job, PeerId self) {
  const JobDescription& description = *job.description;
  if (*description.requirement.no_same_path) return Staging::Overlay::never;
  const bool is_short = std::holds_alternative<Array>(description.shape) || description.spec.calls;
  const bool is_mounted =
      *description.requirement.same_path ||
      (job.submitter.peer != self && !layout_of(description.spec).identity->empty());
  return !is_short && (is_mounted || ::geteuid() == 0) ? Staging::Overlay::gladly
                                                       : Staging::Overlay::unless_shared;
}

}  // namespace

JobPrefetch::JobPrefetch(const Dependencies& deps, const JobRecord& job, const PeerView& self,
                         std::function<void(const Status&)> done)
    : deps_(deps),
      id_(job.id),
      job_(job.description),
      done_(std::move(done)),
      overlay_(predict_overlay(job, deps.local.identity.peer)),
      tree_(job_->tree) {
  std::vector<ContentId> trees = trees_of(*job_);
  for (const DataSet& set : job_->requirement.data) {
    if (needs_sent_environment(job_->requirement, set, self))
      environments_.push_back(set);
    else if (set.kind == DataSet::Kind::python || set.kind == DataSet::Kind::tools ||
             set.kind == DataSet::Kind::task_files)
      std::erase(trees, set.tree);
  }
  // With several tasks, it is not known whose checkpoint will be needed here.
  if (!is_spread(*job_) && job.tree_of(TaskId{}) != tree_) trees.push_back(job.tree_of(TaskId{}));
  for (const ContentId& tree : trees) deps_.storage.data().keep_prefetched(pin_, tree);
  std::erase_if(trees,
                [&](const ContentId& tree) { return deps_.storage.trees().is_pinned(tree); });
  const PeerId home = job.submitter.peer;
  deps_.storage.pulls().bring_all(
      std::move(trees), home == deps_.local.identity.peer ? std::nullopt : std::optional(home),
      pin_,
      ticket_.guard([this](const Status& pulled) { pulled.ok() ? add_inputs() : done_(pulled); }));
}

void JobPrefetch::add_inputs() {
  const JobRecord* job = deps_.replicated.known_job(id_);
  if (job == nullptr || job->has_ended())
    return done_(Error{Code::busy, "the job has ended or its state is unavailable"});
  if (!has_inputs_for(job_->spec, InputTarget::directory) ||
      directory_target(*job, TaskId{}) != InputTarget::directory)
    return unpack_environments();
  inputs_ =
      deps_.inputs.prefetch(*job, tree_, pin_, [this](const Result<JobInputs::Resolved>& composed) {
        inputs_.reset();
        if (!composed.ok()) return done_(composed.error());
        tree_ = composed.value().tree;
        deps_.storage.data().keep_prefetched(pin_, tree_);
        unpack_environments();
      });
}

void JobPrefetch::unpack_environments() {
  if (environments_.empty()) return unpack_tree();
  const DataSet set = std::move(environments_.back());
  environments_.pop_back();
  if (!deps_.storage.pulls().has_spare_room(set.size_bytes)) return unpack_environments();
  // JobPythons::unpack_tools would make attempts wait in line behind this call.
  JobPython tools;
  tools.has_interpreter = true;
  if (*job_->requirement.tools) tools.environment.root = (*job_->requirement.tools)->root;
  deps_.pythons.unpack(
      ticket_, set.kind == DataSet::Kind::tools ? tools : *job_->requirement.python, set.tree,
      [this](const Result<JobPythons::Found>&) { unpack_environments(); });
}

void JobPrefetch::unpack_tree() {
  if (!deps_.allows_overlays) return done_(success());
  deps_.storage.staging().unpack_ahead(ticket_, DiskSpace::of(deps_.local.state_folder), tree_,
                                       overlay_, job_->checkpoint ? job_->checkpoint->folder : "",
                                       layout_of(job_->spec).directory,
                                       [this] { done_(success()); });
}

}  // namespace gpl::peer
