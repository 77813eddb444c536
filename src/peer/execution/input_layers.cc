#include "peer/execution/input_layers.h"

#include <algorithm>
#include <set>

#include "gpl/artifact/checkpoint_paths.h"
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
  if (has_task(listed.pruned, task)) fate = TaskFate::left_out;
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

  /// The layers so far are what each task of a grid started with.
  void begin_task_directories() { staged_ = std::exchange(entries_, {}); }

  Status add(const ListedLayer& listed, bool is_top) {
    const InputLayer& layer = listed.layer;
    if (staged_) add_staged_files(listed);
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
    // A later attempt may have put a file in its place.
    const auto is_replaced = [&](const wire::ResultFile& directory) {
      const auto key_of = [](const wire::ResultFile& file) {
        return std::pair(file.task, std::string_view(file.path));
      };
      for (std::string_view path = directory.path; !path.empty(); path = ancestor_of(path, 1))
        if (const auto same =
                std::ranges::equal_range(all.files, std::pair(directory.task, path), {}, key_of);
            !same.empty() && !same.front().is_folder)
          return true;
      return false;
    };
    for (const auto& [key, directory] : listed.listing->directories)
      if (counts_file(listed, directory) && !is_replaced(directory))
        some.files.emplace_back(directory).mode =
            directory.mode == 0 ? 0755 : directory.mode | 0700U;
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

  /// Returns where the layer's path appears for this task.
  static std::string name_for(const ListedLayer& listed, TaskId task) {
    const InputLayer& layer = listed.layer;
    if (!has_task_directories(listed)) return layer.name;
    return joined({layer.name, task_directory(*grid_of(*listed.job.description), task),
                   enclosed_path(layer.path)},
                  "/");
  }

  void add_staged_files(const ListedLayer& listed) {
    const JobShape& shape = listed.job.description->shape;
    for (const TaskRange& tasks : tasks_among(shape, listed.layer.tasks.value_or(tasks_of(shape))))
      for (TaskId task = tasks.first; task <= tasks.last; ++task.value) {
        const TaskFate fate = fate_of(listed, task);
        if ((fate != TaskFate::counts && fate != TaskFate::resumed) || !begun_.insert(task).second)
          continue;
        const std::string root = name_for(listed, task);
        for (auto [path, entry] : *staged_) {
          if (!is_at_or_below(path, listed.layer.name) ||
              entries_.size() > artifact::max_tree_entries)
            continue;
          entry.path = root + path.substr(listed.layer.name.size());
          place_entry(entries_, entry);
        }
      }
  }

  void remove_deleted(const ListedLayer& listed) {
    const InputLayer& layer = listed.layer;
    if (has_task_directories(listed) && !staged_) return;
    for (const auto& [task, path] : listed.listing->removed) {
      const bool is_inside = is_at_or_below(path, layer.path);
      const TaskFate fate = fate_of(listed, task);
      if ((!is_inside && !is_at_or_below(layer.path, path)) ||
          (fate != TaskFate::counts && fate != TaskFate::resumed))
        continue;
      const std::string name =
          name_for(listed, array_task_of(task)) + (is_inside ? path.substr(layer.path.size()) : "");
      entries_.erase(name);
      erase_below(entries_, name);
    }
    // A rerun can have deleted only a downloaded copy of what the other tasks wrote.
    for (const auto& [reruns, entry] : of_earlier_tasks_)
      if (std::ranges::count(reruns.get(), layer.job) > 0 && !entries_.contains(entry.path))
        place_entry(entries_, entry);
  }

  EntriesByPath entries_;
  std::optional<EntriesByPath> staged_;
  std::set<TaskId> begun_;  ///< have got `staged_`
  std::vector<std::pair<std::reference_wrapper<const std::vector<JobId>>, artifact::TreeEntry>>
      of_earlier_tasks_;
  LayeredInput result_;
};

}  // namespace

Result<LayeredInput> combine_layers(const JobInput& input, const std::vector<ListedLayer>& layers,
                                    bool needs_success) {
  // The producer and the jobs that it continues follow the layers that it started with.
  const auto first_own = std::ranges::find_if(layers, [&](const ListedLayer& listed) {
    return &listed == &layers.back() ||
           (!listed.layer.is_source && std::ranges::contains(listed.layer.redone_by, input.job));
  });
  LayerStack stack(input);
  for (auto at = layers.begin(); at != layers.end(); ++at) {
    if (at == first_own && at != layers.begin() && has_task_directories(*at))
      stack.begin_task_directories();
    if (const auto task = find_task(*at, at->failed, TaskFate::unrepaired);
        task && needs_success && at >= first_own)
      return input_error(Code::invalid, input,
                         "task " + format_task_id(*task) + " of " + name_of_job(at->layer.job) +
                             " did not succeed. Rerun it too, or pass --after " +
                             std::to_string(input.job.value) + ":any to do without its files");
    if (Status added = stack.add(*at, &*at == &layers.back()); !added.ok()) return added.error();
  }
  return stack.take();
}

LayeredInput select_overlay(const ListedLayer& listed) {
  const auto belongs = [&](TaskId task, const std::string& path) {
    return fate_of(listed, task) == TaskFate::counts && lies_in_a_folder(path) &&
           !is_at_or_below(path, ".gpl") && !is_tree_note(path);
  };
  LayeredInput overlay{{".", {}, {}}, {{listed.job.id, false, {}}}};
  for (const auto& [task, path] : listed.listing->removed)
    if (belongs(task, path)) overlay.selected.removed.push_back(path);
  std::set<std::string_view> seen;  // the first node's version counts
  for (const wire::ResultFile& file : listed.listing->results.files) {
    if (!belongs(file.task, file.path) || !seen.insert(file.path).second) continue;
    if (!file.is_folder && (!*file.stored || !(*file.stored)->unavailable.empty())) {
      overlay.warnings.resize(
          1, "some output files of " + name_of_job(listed.job.id) + " are unavailable");
      continue;
    }
    overlay.selected.entries.push_back(tree_entry_of(file, file.path));
    if (!file.is_folder && !file.is_link) overlay.parts.front().files.push_back(file);
  }
  for (const wire::MissingFiles& missing : *listed.listing->results.missing)
    if (!missing.message.empty()) overlay.warnings.push_back(missing.message);
  return overlay;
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
