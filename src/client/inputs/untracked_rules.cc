#include "client/inputs/untracked_rules.h"

#include <algorithm>
#include <ranges>

#include "gpl/client/file_fates.h"
#include "gpl/core/grid.h"
#include "gpl/core/job_paths.h"

namespace gpl::client {

UntrackedRules::UntrackedRules(const JobDescription& job) : job_(job) {
  if (grid_of(job) != nullptr ||
      (std::holds_alternative<Array>(job.shape) && count_tasks(job.shape) > 1))
    program_ = program_of(job.spec);
}

bool UntrackedRules::is_stale(const artifact::Entry& file) {
  if (program_.empty() || !delivered_.is_from(file, program_) || delivered_.has_users_data(file))
    return false;
  for (std::string_view above = file.path; !(above = ancestor_of(above, 1)).empty();)
    emptied_.emplace(above);
  return true;
}

std::string UntrackedRules::task_directory_of(std::string_view directory) {
  for (; !split_level(directory).rest.empty(); directory = ancestor_of(directory, 1)) {
    const auto [known, is_new] = is_of_task_.try_emplace(std::string(directory));
    if (is_new)
      known->second =
          delivered_.is_task_directory(placed_path(job_.spec.folder, directory).value_or(""));
    if (known->second) return known->first;
  }
  return "";
}

void UntrackedRules::apply(artifact::Selection& selection) {
  using Kind = artifact::Ignored::Kind;
  std::ranges::sort(selection.untracked);
  std::set<std::string> task_directories;
  std::erase_if(selection.entries, [&](const artifact::Entry& entry) {
    if (entry.type == artifact::EntryType::directory ||
        !std::ranges::binary_search(selection.untracked, entry.path))
      return false;
    const std::string source = placed_path(job_.spec.folder, entry.path).value_or("");
    if (!entry.source.empty() && entry.source != source) return false;  // --data has replaced it
    if (is_secret(source, entry))
      selection.ignored.push_back(
          {entry.path, false, "gpl, because it looks like a credential", Kind::unlisted});
    else if (is_stale(entry))
      selection.ignored.push_back(
          {entry.path, false, "gpl, because it is a result of the same program", Kind::hidden});
    else if (std::string top = task_directory_of(ancestor_of(entry.path, 1)); !top.empty())
      task_directories.insert(std::move(top));
    else
      return false;
    return true;
  });
  // Its row stands for the ignored files in it too.
  std::erase_if(selection.ignored, [&](const artifact::Ignored& each) {
    std::string top = task_directory_of(each.is_folder ? each.path : ancestor_of(each.path, 1));
    if (top.empty() || each.kind != Kind::ignored || top == each.path) return false;
    task_directories.insert(std::move(top));
    return true;
  });
  for (const std::string& path : task_directories)
    selection.ignored.push_back(
        {path, true, "gpl, because it has a task's results", Kind::unlisted});
  if (emptied_.empty()) return;
  // A program would take an empty directory such as checkpoint-500 for a checkpoint.
  std::set<std::string> used;
  for (artifact::Entry& entry : std::views::reverse(selection.entries))
    if (had_stale_file(entry.path) && !used.contains(entry.path))
      entry.path.clear();
    else
      used.emplace(ancestor_of(entry.path, 1));
  std::erase_if(selection.entries, [](const artifact::Entry& entry) { return entry.path.empty(); });
}

void remove_withheld(artifact::Selection& selection, const JobDescription& job) {
  UntrackedRules(job).apply(selection);
}

}  // namespace gpl::client
