#include "peer/execution/input_tree.h"

#include <algorithm>
#include <cstddef>
#include <filesystem>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "gpl/artifact/checkpoint_paths.h"
#include "gpl/artifact/chunk.h"
#include "gpl/core/grid.h"
#include "gpl/core/text.h"
#include "peer/storage/checkpoint_tree.h"

namespace gpl::peer {
namespace {

using FilesByPath = std::map<std::string, const wire::ResultFile*>;

constexpr int max_input_links = 8;

/// The path that `path` leads to through links among the output files, or else `path` itself.
std::string follow_links(const std::string& path, const std::vector<wire::ResultFile>& files) {
  std::string current = path;
  for (int hops = 0; hops < max_input_links; ++hops) {
    const auto found = std::ranges::find_if(
        files, [&](const wire::ResultFile& file) { return is_at_or_below(file.path, current); });
    if (found == files.end()) break;
    if (found->path != current || !found->is_link || !*found->stored) return current;
    const std::string& target = (*found->stored)->content;
    // Tasks whose links disagree are reported by the caller.
    const auto disagrees = [&](const wire::ResultFile& file) {
      return file.path == current && (!*file.stored || (*file.stored)->content != target);
    };
    if (std::ranges::any_of(files, disagrees)) return current;
    current = (std::filesystem::path(relative_path(current)).parent_path() / target)
                  .lexically_normal()
                  .string();
    current = stored_path(current);
    if (current.ends_with('/')) current.pop_back();
    if (!lies_in_a_folder(current)) break;
  }
  return path;
}

bool have_same_content(const wire::ResultFile& one, const wire::ResultFile& other) {
  if (one.is_folder || other.is_folder) return one.is_folder == other.is_folder;
  return one.is_link == other.is_link && (*one.stored)->content == (*other.stored)->content;
}

Error task_conflict(const JobInput& input, const wire::ResultFile& one,
                    const wire::ResultFile& other) {
  const auto [low, high] = std::minmax(one.task, other.task);
  const bool is_one_task = is_node_id(high) && array_task_of(low) == array_task_of(high);
  const std::string writers = is_one_task
                                  ? "nodes " + std::to_string(node_number_of(low)) + " and " +
                                        std::to_string(node_number_of(high)) + " of task " +
                                        format_task_id(array_task_of(low))
                                  : "tasks " + format_task_id(low) + " and " + format_task_id(high);
  return input_error(Code::invalid, input,
                     writers + " both wrote " + in_quotes(relative_path(one.path)) +
                         ", with different content. Let each " +
                         (is_node_id(high) ? "node" : "task") + " use its own file names");
}

bool has_no_file(const std::vector<const wire::ResultFile*>& found) {
  return std::ranges::all_of(found, &wire::ResultFile::is_folder);
}

/// Whether the files that `missing` describes can belong to the input.
bool affects_input(const wire::MissingFiles& missing, const std::string& path,
                   const JobRecord& producer, const std::vector<const wire::ResultFile*>& found) {
  using Cause = wire::MissingFiles::Cause;
  // Without a message, the files are listed, and each has its own reason.
  if (missing.message.empty()) return false;
  if (has_no_file(found)) return true;
  // The dependency's condition has accepted that these tasks never finished.
  if (missing.cause == Cause::interrupted) return false;
  const auto is_of_missing_task = [&](const wire::ResultFile* file) {
    return has_task(missing.tasks, file->task);
  };
  // A checkpoint is a complete copy of its directory.
  if (const auto& wish = producer.description->checkpoint; wish && artifact::covers(*wish, path)) {
    std::set<TaskId> restored;
    for (const wire::ResultFile* file : found)
      if (*file->stored && (*file->stored)->is_from_checkpoint) restored.insert(file->task);
    const auto is_covered = [&](const command::Checkpoint& saved) {
      return *saved.has_only_outputs || !has_task(missing.tasks, saved.attempt.task) ||
             restored.contains(saved.attempt.task);
    };
    if (!restored.empty() && std::ranges::all_of(producer.checkpoints, is_covered)) return false;
  }
  const bool is_directory = found.front()->is_folder || found.front()->path != path;
  return is_directory ||
         (missing.cause != Cause::left_out && std::ranges::any_of(found, is_of_missing_task));
}

/// A permanent loss is reported in preference to an unreachable holder, because waiting is no use.
Status check_complete(const JobInput& input, const std::string& path, const JobRecord& producer,
                      const wire::Results& results,
                      const std::vector<const wire::ResultFile*>& found) {
  using Cause = wire::MissingFiles::Cause;
  Status status = success();
  const auto is_waiting_for = [&](const wire::MissingFiles& missing, TaskId task) {
    return missing.cause == Cause::unreachable && has_task(missing.tasks, task);
  };
  for (const wire::ResultFile* file : found) {
    if (file->is_folder || (*file->stored && (*file->stored)->unavailable.empty())) continue;
    const bool may_return = std::ranges::any_of(
        *results.missing, [&](const auto& missing) { return is_waiting_for(missing, file->task); });
    status = input_error(
        may_return ? Code::busy : Code::invalid, input,
        file->path + " " + (*file->stored ? (*file->stored)->unavailable : "has no recorded hash"));
    if (!may_return) return status;
  }
  for (const wire::MissingFiles& missing : *results.missing) {
    if (!affects_input(missing, path, producer, found)) continue;
    const bool may_return = missing.cause == Cause::unreachable;
    // A file that was not found may be among the unreachable ones, whatever else is lost.
    if (may_return && has_no_file(found)) return input_error(Code::busy, input, missing.message);
    if (status.ok() || !may_return)
      status = input_error(may_return ? Code::busy : Code::invalid, input, missing.message);
  }
  return status;
}

std::string hint_for(const std::string& missing_path, const wire::Results& results) {
  if (missing_path.find_first_of("*?") != std::string::npos)
    return "Name a file or a directory, without wildcards";
  const auto count = std::ranges::count(results.files, false, &wire::ResultFile::is_folder);
  if (count == 0) return "The job created or changed no files";
  return "The job has " + counted(static_cast<std::size_t>(count), "output file") + ", such as " +
         in_quotes(relative_path(results.files.front().path));
}

/// Adds the files, which are at or below `root`, with `name` in its place.
Status add_input_files(const JobInput& input, const std::vector<const wire::ResultFile*>& found,
                       const std::string& root, const std::string& name, SelectedInput& selected) {
  FilesByPath files;
  for (const wire::ResultFile* file : found)
    if (const auto [first, is_new] = files.try_emplace(file->path, file);
        !is_new && !have_same_content(*first->second, *file))
      return task_conflict(input, *first->second, *file);
  for (const auto& [path, file] : files) {
    if (const auto below = files.lower_bound(path + '/');
        !file->is_folder && below != files.end() && is_at_or_below(below->first, path))
      return task_conflict(input, *file, *below->second);
    selected.entries.push_back(tree_entry_of(*file, name + path.substr(root.size())));
    if (!file->is_folder && !file->is_link) selected.files.push_back(*file);
  }
  return success();
}

/// Stages each task's files as NAME/DIRECTORY/PATH, the layout of `gpl get --into NAME`.
Result<SelectedInput> select_grid_input(const JobInput& input, const JobRecord& producer,
                                        const Grid& grid, const wire::Results& results,
                                        bool may_be_empty) {
  std::map<TaskId, std::vector<wire::ResultFile>> by_task;
  for (const wire::ResultFile& file : results.files)
    by_task[array_task_of(file.task)].push_back(file);
  std::map<TaskId, std::pair<std::string, std::vector<const wire::ResultFile*>>> parts;
  std::vector<const wire::ResultFile*> all;
  for (const auto& [task, files] : by_task) {
    auto& [root, found] = parts[task];
    root = follow_links(input.path, files);
    for (const wire::ResultFile& file : files)
      if (is_at_or_below(file.path, root)) found.push_back(&file);
    all.insert(all.end(), found.begin(), found.end());
  }
  // As in a directory, the missing files of any task could belong to the input.
  if (Status complete = check_complete(input, "", producer, results, all); !complete.ok())
    return complete.error();
  if (all.empty() && !may_be_empty)
    return input_error(Code::invalid, input,
                       "no such output file. " + hint_for(input.path, results));
  SelectedInput selected{input.name, {}, {}};
  for (const auto& [task, part] : parts) {
    const std::string name =
        joined({input.name, task_directory(grid, task), enclosed_path(input.path)}, "/");
    if (Status added = add_input_files(input, part.second, part.first, name, selected); !added.ok())
      return added.error();
  }
  return selected;
}

}  // namespace

Error input_error(Code code, const JobInput& input, const std::string& reason) {
  return {code, "cannot use " + in_quotes(relative_path(input.path)) + " from " +
                    name_of_job(input.job) + ": " + reason};
}

void await_copies(wire::Results& results, const std::vector<TaskRange>& tasks) {
  using Cause = wire::MissingFiles::Cause;
  const auto has_copy = [&](const TaskRange& lost) {
    return std::ranges::any_of(tasks, [&](const TaskRange& each) {
      return each.first <= lost.last && lost.first <= each.last;
    });
  };
  for (wire::MissingFiles& missing : *results.missing) {
    if (missing.cause != Cause::lost || missing.message.empty() ||
        std::ranges::none_of(missing.tasks, has_copy))
      continue;
    missing.cause = Cause::unreachable;
    missing.message = "the only remaining copy is on an unreachable machine";
  }
}

Result<SelectedInput> select_input(const JobInput& input, const JobRecord& producer,
                                   const wire::Results& results, bool may_be_empty) {
  const bool is_one_task = *input.tasks && (*input.tasks)->count() == 1;
  if (const Grid* grid = grid_of(*producer.description); grid != nullptr && !is_one_task)
    return select_grid_input(input, producer, *grid, results, may_be_empty);
  const std::string root = follow_links(input.path, results.files);
  std::vector<const wire::ResultFile*> found;
  for (const wire::ResultFile& file : results.files)
    if (is_at_or_below(file.path, root)) found.push_back(&file);
  if (Status complete = check_complete(input, root, producer, results, found); !complete.ok())
    return complete.error();
  if (found.empty() && !may_be_empty)
    return input_error(Code::invalid, input, "no such output file. " + hint_for(root, results));

  SelectedInput selected{input.name, {}, {}};
  if (Status added = add_input_files(input, found, root, input.name, selected); !added.ok())
    return added.error();
  return selected;
}

artifact::Manifest compose_tree(const artifact::Manifest& base,
                                const std::vector<SelectedInput>& inputs,
                                const CheckpointWish* checkpoint) {
  EntriesByPath entries;
  for (const SelectedInput& input : inputs) {
    if (input.name == ".") continue;
    entries.erase(input.name);
    erase_below(entries, input.name);
    for (const artifact::TreeEntry& entry : input.entries)
      if (checkpoint == nullptr || !artifact::covers(*checkpoint, entry.path))
        place_entry(entries, entry);
  }
  for (const artifact::TreeEntry& entry : base.entries) place_entry(entries, entry);
  for (const SelectedInput& input : inputs) {
    if (input.name != ".") continue;
    for (const std::string& path : input.removed) {
      entries.erase(path);
      erase_below(entries, path);
    }
    for (const artifact::TreeEntry& entry : input.entries) place_entry(entries, entry);
  }
  return manifest_of(std::move(entries));
}

artifact::TreeEntry tree_entry_of(const wire::ResultFile& file, std::string path) {
  artifact::TreeEntry entry;
  entry.path = std::move(path);
  if (file.is_link) {
    entry.type = artifact::EntryType::symlink;
    entry.link_target = (*file.stored)->content;
    return entry;
  }
  entry.mode = file.mode & 0777U;
  if (file.is_folder) {
    entry.type = artifact::EntryType::directory;
    return entry;
  }
  entry.mtime_ns = file.mtime_ns;
  entry.size_bytes = file.size_bytes;
  constexpr std::size_t hash_bytes = artifact::Digest::size_bytes;
  const std::string_view hashes = (*file.stored)->content;
  for (std::size_t at = 0; at + hash_bytes <= hashes.size(); at += hash_bytes)
    entry.chunks.push_back(*artifact::Digest::from_bytes(hashes.substr(at, hash_bytes)));
  return entry;
}

}  // namespace gpl::peer
