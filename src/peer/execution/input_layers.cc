#include "peer/execution/input_layers.h"

#include <algorithm>
#include <set>

#include "gpl/artifact/checkpoint_paths.h"
#include "gpl/core/command_line.h"
#include "gpl/core/grid.h"
#include "gpl/core/job_paths.h"
#include "gpl/core/text.h"
#include "peer/base/task_ranges.h"
#include "peer/storage/checkpoint_tree.h"

namespace gpl::peer {
namespace {

bool is_resumed(const JobDescription& job) { return job.checkpoint && *job.checkpoint->resumes; }

bool has_task_directories(const ListedLayer& listed) {
  return grid_of(*listed.job.description) != nullptr && !listed.layer.is_source &&
         (!listed.layer.tasks || listed.layer.tasks->count() > 1);
}

enum class TaskFate { counts, resumed, left_out, unrepaired };

TaskFate fate_of(const ListedLayer& listed, TaskId id) {
  if (listed.layer.tasks && !selects_id(*listed.layer.tasks, id)) return TaskFate::left_out;
  const TaskId task = first_node_of(*listed.job.description, id);
  TaskFate fate = has_task(listed.failed, task) ? TaskFate::unrepaired : TaskFate::counts;
  for (const auto& rerun : listed.reruns) {
    if (tasks_among(rerun->shape, {task, task}).empty()) continue;
    if (!is_resumed(*rerun)) return TaskFate::left_out;
    fate = TaskFate::resumed;
  }
  return fate;
}

std::optional<TaskId> find_task(const ListedLayer& listed, const std::vector<TaskRange>& ranges,
                                TaskFate fate) {
  for (const TaskRange& range : ranges)
    for (TaskId task = range.first; task <= range.last; ++task.value)
      if (fate_of(listed, task) == fate) return task;
  return std::nullopt;
}

bool counts_file(const ListedLayer& listed, const wire::ResultFile& file) {
  const TaskFate fate = fate_of(listed, file.task);
  // A rerun has its own version of the files that all tasks share.
  if (listed.layer.is_source)
    return *file.role == wire::SourceRole::shared
               ? listed.reruns.empty()
               : fate != TaskFate::left_out || *file.role == wire::SourceRole::skipped_output;
  // The job that resumed has all that remains of the checkpoint.
  const auto& checkpoint = listed.job.description->checkpoint;
  return fate == TaskFate::counts ||
         (fate == TaskFate::resumed && !(checkpoint && artifact::covers(*checkpoint, file.path)));
}

std::string content_of(const artifact::TreeEntry& entry) {
  std::string content;
  for (const artifact::Digest& chunk : entry.chunks) content += chunk.bytes();
  return content;
}

class LayerStack {
 public:
  explicit LayerStack(const JobInput& input) : result_{{input.name, {}, {}}} {}

  Status add(const ListedLayer& listed, bool is_top) {
    const InputLayer& layer = listed.layer;
    remove_deleted(listed);
    // A grid's source has no directory for each task.
    const JobInput part{layer.job, layer.path, layer.name,
                        layer.is_source ? TaskRange{} : layer.tasks};
    Result<SelectedInput> selected = select_input(part, listed.job, counted_results(listed, is_top),
                                                  !is_top || !entries_.empty());
    if (!selected.ok()) return selected.error();
    for (const artifact::TreeEntry& entry : selected.value().entries) {
      place_entry(entries_, entry);
      if (!listed.reruns.empty() && !layer.is_source)
        of_earlier_tasks_.emplace_back(listed.layer.redone_by, entry);
    }
    result_.parts.push_back({layer.job, layer.is_source, std::move(selected.value().files)});
    if (const auto task = find_task(listed, listed.failed, TaskFate::unrepaired);
        task && !layer.is_source)
      result_.warnings.push_back(in_quotes(relative_path(layer.name)) +
                                 " lacks the files of task " + format_task_id(*task) + " of " +
                                 name_of_job(layer.job) +
                                 ", which did not succeed and was not rerun");
    return success();
  }

  LayeredInput take() {
    std::set<std::string> contents;
    for (auto& [path, entry] : entries_) {
      contents.insert(content_of(entry));
      if (is_at_or_below(path, result_.selected.name))
        result_.selected.entries.push_back(std::move(entry));
    }
    for (LayeredInput::Part& part : result_.parts) {
      std::erase_if(part.files, [&](const wire::ResultFile& file) {
        return !contents.contains((*file.stored)->content);
      });
      const auto restarted = std::ranges::find_if(
          part.files, [](const wire::ResultFile& file) { return *file.was_restarted; });
      if (restarted != part.files.end())
        result_.warnings.push_back(
            in_quotes(relative_path(restarted->path)) + " of " + name_of_job(part.job) +
            " has only what its last attempt wrote. For the earlier versions, run 'gpl get " +
            std::to_string(part.job.value) + " " + std::string(wire::earlier_directory) + "'");
    }
    return std::move(result_);
  }

 private:
  wire::Results counted_results(const ListedLayer& listed, bool is_top) {
    const wire::Results& all = listed.listing->results;
    wire::Results some;
    for (const wire::ResultFile& file : all.files)
      if (counts_file(listed, file)) some.files.push_back(file);
    for (const wire::MissingFiles& missing : *all.missing) {
      if (!missing.tasks.empty() && !find_task(listed, missing.tasks, TaskFate::counts) &&
          !find_task(listed, missing.tasks, TaskFate::resumed))
        continue;
      // Such an attempt was lost, and a later job has continued from its checkpoint.
      if (is_top || (missing.cause != wire::MissingFiles::Cause::interrupted &&
                     (missing.cause != wire::MissingFiles::Cause::unverified ||
                      find_task(listed, missing.tasks, TaskFate::counts))))
        some.missing->push_back(missing);
      else if (!missing.message.empty())
        result_.warnings.push_back(missing.message);
    }
    return some;
  }

  void remove_deleted(const ListedLayer& listed) {
    const InputLayer& layer = listed.layer;
    if (has_task_directories(listed)) return;
    for (const auto& [task, path] : listed.listing->removed) {
      const bool is_inside = is_at_or_below(path, layer.path);
      const TaskFate fate = fate_of(listed, task);
      if ((!is_inside && !is_at_or_below(layer.path, path)) ||
          (fate != TaskFate::counts && fate != TaskFate::resumed))
        continue;
      const std::string name = layer.name + (is_inside ? path.substr(layer.path.size()) : "");
      entries_.erase(name);
      erase_below(entries_, name);
    }
    // A rerun can have deleted only a downloaded copy of what the other tasks wrote.
    for (const auto& [reruns, entry] : of_earlier_tasks_)
      if (std::ranges::count(reruns.get(), layer.job) > 0 && !entries_.contains(entry.path))
        place_entry(entries_, entry);
  }

  EntriesByPath entries_;
  std::vector<std::pair<std::reference_wrapper<const std::vector<JobId>>, artifact::TreeEntry>>
      of_earlier_tasks_;
  LayeredInput result_;
};

}  // namespace

Result<LayeredInput> combine_layers(const JobInput& input, const std::vector<ListedLayer>& layers) {
  LayerStack stack(input);
  for (const ListedLayer& listed : layers)
    if (Status added = stack.add(listed, &listed == &layers.back()); !added.ok())
      return added.error();
  return stack.take();
}

std::string omission_warning(const JobInput& input, const SelectedInput& delivered,
                             const std::vector<ListedLayer>& layers) {
  LayerStack stack(input);
  // A layer that cannot be read must not hide the others.
  for (const ListedLayer& listed : layers) (void)stack.add(listed, false);
  std::vector<artifact::TreeEntry> lacking = stack.take().selected.entries;
  std::erase_if(lacking, [&](const artifact::TreeEntry& entry) {
    return entry.type == artifact::EntryType::directory ||
           std::ranges::binary_search(delivered.entries, entry.path, {},
                                      &artifact::TreeEntry::path);
  });
  if (lacking.empty()) return "";
  std::string job = std::to_string(input.job.value);
  if (const auto& tasks = *input.tasks)
    job += "." + format_task_id(tasks->first) +
           (tasks->count() > 1 ? "-" + format_task_id(tasks->last) : "");
  const std::string option =
      job + "+:" + relative_path(input.path) +
      (input.name == base_name(input.path) ? "" : "=" + relative_path(input.name));
  return in_quotes(relative_path(input.name)) + " lacks " + counted(lacking.size(), "file") +
         " that " + name_of_job(input.job) + " did not write, such as " +
         in_quotes(relative_path(lacking.front().path)) +
         (*input.is_whole ? ". To get the unchanged files of a grid, name one task"
                          : ". For the whole directory, pass --data " + shell_words({option}));
}

Result<LayeredInput> select_unsaved(const CheckpointWish& checkpoint, TaskId task,
                                    const ListedLayer& earlier) {
  using Cause = wire::MissingFiles::Cause;
  const wire::Results& results = earlier.listing->results;
  const JobInput input{earlier.job.id, checkpoint.folder, ""};
  const auto is_covered = [&](const wire::ResultFile& file) {
    return file.task == task && artifact::covers(checkpoint, file.path);
  };
  const TaskId own = task;
  if (std::ranges::none_of(results.files, is_covered))
    task = first_node_of(*earlier.job.description, task);
  LayeredInput unsaved{{}, {{earlier.job.id, false, {}}}};
  for (const wire::MissingFiles& missing : *results.missing) {
    if (missing.message.empty() || !has_task(missing.tasks, task)) continue;
    if (missing.cause != Cause::unverified && missing.cause != Cause::left_out)
      return input_error(missing.cause == Cause::unreachable ? Code::busy : Code::invalid, input,
                         missing.message);
    unsaved.warnings.push_back(missing.message);
  }
  for (const wire::ResultFile& file : results.files) {
    if (!*file.stored || (*file.stored)->is_from_checkpoint) continue;
    // The job will not write its newer output files again either.
    if (!is_covered(file) && !(file.task == own && (*file.stored)->is_declared)) continue;
    unsaved.selected.entries.push_back(tree_entry_of(
        file, is_covered(file) ? file.path : tree_path_of({file.attempt, file.path})));
    if (!file.is_link) unsaved.parts.front().files.push_back(file);
  }
  // The checkpoint of a directory replaces the staged files to which these refer.
  EntriesByPath removals;
  if (*checkpoint.is_pattern || earlier.job.checkpoints.empty())
    for (const auto& [remover, path] : earlier.listing->removed)
      if (remover == task && artifact::covers(checkpoint, path)) add_removal(removals, path);
  for (auto& [path, entry] : removals) unsaved.selected.entries.push_back(std::move(entry));
  if (unsaved.selected.entries.empty())
    unsaved.warnings.push_back(name_of_job(earlier.job.id) + " left no unsaved files in " +
                               in_quotes(relative_path(checkpoint.folder)));
  return unsaved;
}

}  // namespace gpl::peer
