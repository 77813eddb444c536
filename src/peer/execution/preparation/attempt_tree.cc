#include "peer/execution/preparation/attempt_tree.h"

#include <algorithm>

#include "gpl/artifact/checkpoint_paths.h"
#include "gpl/artifact/path_patterns.h"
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
          Composition{job.description, std::move(base), std::move(listings), attempt.task})) {
  const auto& wish = job.description->checkpoint;
  const command::Checkpoint* saved = job.checkpoint_of(attempt.task);
  composition_->of_first_node = first_node_changes(job, attempt.task);
  if (saved != nullptr && (!*wish->is_pattern || saved->attempt.task == attempt.task))
    composition_->checkpoint = saved->tree;
  composition_->is_inherited = saved != nullptr && *saved->is_inherited;
  if (const command::Checkpoint* latest = job.latest_save_of(attempt.task); latest != saved)
    composition_->own_outputs = latest->tree;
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

/// Puts the newest version of each of the task's output files where the job wrote it.
void AttemptTree::Composition::place_outputs(const EntriesByPath& saved,
                                             EntriesByPath& tree) const {
  std::multimap<Fence, artifact::TreeEntry> outputs;
  for (const auto& [path, entry] : saved)
    if (const std::optional<SavedOutput> output = saved_output_at(path);
        output && output->attempt.task == task && entry.type != artifact::EntryType::directory)
      outputs.emplace(output->attempt, entry)->second.path = output->path;
  const artifact::PathPatterns declared(job->spec.outputs);
  for (const auto& [attempt, file] : outputs) {
    const auto given = tree.find(file.path);
    const bool was_edited =
        is_inherited && given != tree.end() && given->second.mtime_ns > file.mtime_ns;
    if (!artifact::covers(*job->checkpoint, file.path) &&
        (declared.matches(file.path) || (saves_unnamed_outputs(*job) && !was_edited)))
      place_entry(tree, file);
  }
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
      shared.ok() ? load_or_empty(chunks, checkpoint) : shared.error();
  if (!saved.ok()) return saved.error();
  artifact::Manifest tree =
      compose_tree(shared.value(), fetched.inputs,
                   is_pattern || checkpoint.empty() ? nullptr : job->checkpoint.get());
  EntriesByPath entries = is_pattern || checkpoint.empty()
                              ? entries_by_path(saved.value())
                              : saved_part_of(saved.value(), *job->checkpoint);
  // Its holder may be unreachable.
  EntriesByPath outputs = entries_by_path(load_or_empty(chunks, own_outputs).value_or({}));
  outputs.insert(entries.begin(), entries.end());
  for (const artifact::TreeEntry& entry : unsaved) place_entry(outputs, entry);
  if (!outputs.empty()) {
    EntriesByPath all = entries_by_path(tree);
    if (!is_pattern && !checkpoint.empty()) {
      all.erase(job->checkpoint->folder);
      erase_below(all, job->checkpoint->folder);
      for (const auto& [path, entry] : std::exchange(entries, {}))
        if (!is_among_saved_outputs(path)) place_entry(all, entry);
    }
    place_outputs(outputs, all);
    tree = manifest_of(std::move(all));
  }
  if (!of_first_node.empty()) {
    const Result<artifact::Manifest> changes = load_or_empty(chunks, of_first_node);
    if (!changes.ok()) return changes.error();
    EntriesByPath first = entries_by_path(changes.value());
    outputs.insert(first.begin(), first.end());
    rebase_changes(first, tree);
    tree = with_changes(tree, manifest_of(std::move(first)), {});
  }
  forget_applied_changes(tree);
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
  for (const auto& [path, entry] : outputs) {
    const std::optional<SavedOutput> output = saved_output_at(path);
    if (const artifact::TreeEntry* file = tree.find(output ? output->path : path);
        file != nullptr && file->type == artifact::EntryType::file)
      restored[file->path] = file->mtime_ns;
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
  tree.ok() ? done(InputResolution::Resolved{tree.value(), composition_->fetched.remark,
                                             std::move(composition_->restored)})
            : done(tree.error());
}

}  // namespace gpl::peer
