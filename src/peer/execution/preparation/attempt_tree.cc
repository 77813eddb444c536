#include "peer/execution/preparation/attempt_tree.h"

#include <algorithm>

#include "gpl/core/job_paths.h"
#include "gpl/core/text.h"
#include "peer/execution/preparation/task_trees.h"
#include "peer/storage/checkpoint_tree.h"

namespace gpl::peer {
namespace {

/// A task without a counterpart has waited for the whole job, and gets all of its files.
JobInput input_for_task(const ClusterState& state, JobInput input, TaskId task) {
  const TaskRange own{array_task_of(task), array_task_of(task)};
  const auto has_counterpart = [&](JobId id) {
    const JobRecord* job = state.find_job(id);
    return job != nullptr && std::holds_alternative<Array>(job->description->shape) &&
           !tasks_among(job->description->shape, own).empty();
  };
  for (InputLayer& layer : *input.layers)
    if (layer.shares_task_numbers && has_counterpart(layer.job)) *input.tasks = own;
  if (has_counterpart(input.job)) *input.tasks = own;
  for (InputLayer& layer : *input.layers)
    if (layer.shares_task_numbers) layer.tasks = *input.tasks;
  return input;
}

}  // namespace

AttemptTree::AttemptTree(const InputFetch::Dependencies& deps, TaskFiles& task_files,
                         std::shared_ptr<TreeListings> listings, const JobRecord& job,
                         const Fence& attempt, ContentId base, InputResolution::Done done)
    : deps_(deps),
      id_(job.id),
      attempt_(attempt),
      done_(std::move(done)),
      composition_(std::make_shared<Composition>(
          Composition{job.description, std::move(base), std::move(listings)})) {
  const auto& wish = job.description->checkpoint;
  const command::Checkpoint* saved = job.checkpoint_of(attempt.task);
  composition_->of_first_node = first_node_changes(job, attempt.task);
  if (saved != nullptr && (!*wish->is_pattern || saved->attempt.task == attempt.task))
    composition_->checkpoint = saved->tree;
  std::deque<JobInput> inputs;
  for (const JobInput& input : *job.description->spec.inputs)
    if (*input.is_by_task)
      inputs.push_back(input_for_task(*deps_.replicated.state(), input, attempt.task));
  const bool adds_unsaved = wish && *wish->generation == Generation::unsaved &&
                            (saved == nullptr || *saved->is_inherited);
  if (adds_unsaved)
    inputs.push_back(
        {*wish->rerun_of, "", "", std::optional(TaskRange{attempt.task, attempt.task})});
  fetch_.emplace(deps_, id_, job.description, std::move(inputs),
                 [this, adds_unsaved, &task_files](Result<InputFetch::Fetched> fetched) {
                   if (!fetched.ok()) return finish(fetched.error());
                   if (adds_unsaved) {
                     composition_->unsaved = std::move(fetched.value().inputs.back().entries);
                     fetched.value().inputs.pop_back();
                   }
                   composition_->fetched = std::move(fetched).value();
                   add_task_file(task_files);
                 });
}

void AttemptTree::add_task_file(TaskFiles& task_files) {
  if (tree_of(*composition_->job, DataSet::Kind::task_files).empty()) return compose();
  const JobRecord* job = deps_.replicated.known_job(id_);
  if (job == nullptr) return finish(Error{Code::busy, "the write-ahead log is not open"});
  task_files.find(
      *job, ticket_.guard([this](const Result<std::shared_ptr<const TaskFiles::Index>>& index) {
        if (!index.ok()) return finish(index.error());
        holder_ = index.value()->holder;
        std::vector<SelectedInput>& inputs = composition_->fetched.inputs;
        inputs.insert(inputs.begin(), index.value()->files_of(attempt_.task));
        compose();
      }));
}

/// Decodes only the affected pages.
Result<std::vector<ContentId>> AttemptTree::Composition::store_in_pages(const PagedTree& shared) {
  std::set<std::string> names;
  for (const SelectedInput& input : fetched.inputs) names.insert(input.name);
  const Result<artifact::Manifest> before = shared.slice(names, true);
  if (!before.ok()) return before.error();
  const artifact::Manifest after = compose_tree(before.value(), fetched.inputs, nullptr);
  const Result<artifact::Digest> part = fetched.intake->put_tree(after);
  const auto whole = part.ok() ? shared.replace(before.value(), after) : part.error();
  const auto id = whole.ok()
                      ? fetched.intake->put_encoded_tree(whole.value().root, whole.value().pages)
                      : whole.error();
  if (!id.ok()) return id.error();
  if (const auto committed = fetched.intake->commit(); !committed.ok()) return committed.error();
  own = part.value().bytes();
  return std::vector<ContentId>{own, ContentId(id.value().bytes())};
}

Result<std::vector<ContentId>> AttemptTree::Composition::store(const artifact::ChunkStore& chunks) {
  const auto is_local = [](const SelectedInput& input) {
    return input.name != "." && std::ranges::all_of(input.entries, artifact::fits_into_page);
  };
  if (!job->checkpoint && std::ranges::all_of(fetched.inputs, is_local))
    if (const std::optional<PagedTree> shared = PagedTree::open(*listings, base))
      return store_in_pages(*shared);
  const bool is_pattern = job->checkpoint && *job->checkpoint->is_pattern;
  const Result<artifact::Manifest> shared = load_or_empty(chunks, base);
  const Result<artifact::Manifest> saved =
      shared.ok() ? load_or_empty(chunks, is_pattern ? checkpoint : "") : shared.error();
  if (!saved.ok()) return saved.error();
  artifact::Manifest tree =
      compose_tree(shared.value(), fetched.inputs,
                   is_pattern || checkpoint.empty() ? nullptr : job->checkpoint.get());
  if (!of_first_node.empty()) {
    const Result<artifact::Manifest> changes = load_or_empty(chunks, of_first_node);
    if (!changes.ok()) return changes.error();
    EntriesByPath first = entries_by_path(changes.value());
    rebase_changes(first, tree);
    tree = with_changes(tree, manifest_of(std::move(first)), {});
  }
  forget_applied_changes(tree);
  EntriesByPath entries = entries_by_path(saved.value());
  for (const artifact::TreeEntry& entry : unsaved) place_entry(entries, entry);
  if (const std::vector<std::string> lost = rebase_changes(entries, tree);
      !lost.empty() && of_first_node.empty())
    fetched.remark += "gpl: warning: " + printable(in_quotes(relative_path(lost.front()))) +
                      (lost.size() > 1 ? " and " + counted(lost.size() - 1, "other file") : "") +
                      " changed both in your directory and in the job. The job uses the version in "
                      "its checkpoint\n";
  std::vector<ContentId> trees;
  if (!entries.empty()) {
    const artifact::Manifest changes = manifest_of(std::move(entries));
    const Result<artifact::Digest> id = fetched.intake->put_tree(changes);
    if (!id.ok()) return id.error();
    trees.emplace_back(id.value().bytes());
    tree = with_changes(tree, changes, id.value());
  }
  const Result<artifact::Digest> id = fetched.intake->put_tree(tree);
  if (!id.ok()) return id.error();
  if (const auto committed = fetched.intake->commit(); !committed.ok()) return committed.error();
  trees.emplace_back(id.value().bytes());
  return trees;
}

void AttemptTree::compose() {
  deps_.pool.ask(
      ticket_,
      [composition = composition_, &store = deps_.store] { return composition->store(store); },
      [this](const Result<std::vector<ContentId>>& trees) {
        trees.ok() ? pin(trees.value()) : finish(trees.error());
      },
      Pool::Length::lengthy);
}

void AttemptTree::pin(std::vector<ContentId> trees) {
  const ContentId tree = trees.front();
  trees.erase(trees.begin());
  deps_.pins.pin(id_, attempt_, tree, ticket_.guard([this, tree, trees](const Status& pinned) {
    if (!pinned.ok()) return finish(pinned.error());
    if (!trees.empty()) return pin(trees);
    if (!holder_) return finish(tree);
    const auto pulled = [this, tree](const Status& status) {
      status.ok() ? finish(tree) : finish(status.error());
    };
    deps_.pulls.set_job(pin_, id_);
    deps_.pulls.bring(composition_->own.empty() ? tree : composition_->own,
                      holder_ == deps_.local.identity.peer ? std::nullopt : holder_, pin_,
                      ticket_.guard(pulled), false,
                      {tree_of(*composition_->job, DataSet::Kind::task_files)});
  }));
}

void AttemptTree::finish(const Result<ContentId>& tree) {
  const InputResolution::Done done = std::move(done_);
  tree.ok() ? done(InputResolution::Resolved{tree.value(), composition_->fetched.remark})
            : done(tree.error());
}

}  // namespace gpl::peer
