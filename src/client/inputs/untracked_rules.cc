#include "client/inputs/untracked_rules.h"

#include <algorithm>
#include <map>
#include <ranges>

#include "gpl/client/file_fates.h"
#include "gpl/core/job_paths.h"

namespace gpl::client {

UntrackedRules::UntrackedRules(const JobDescription& job) : job_(job) {
  if (std::holds_alternative<Array>(job.shape) && count_tasks(job.shape) > 1)
    program_ = program_of(job.spec);
}

bool UntrackedRules::is_stale(const artifact::Entry& file) {
  if (program_.empty() || !delivered_.is_from(file, program_)) return false;
  for (std::string_view above = file.path; !(above = ancestor_of(above, 1)).empty();)
    emptied_.emplace(above);
  return true;
}

void UntrackedRules::apply(artifact::Selection& selection) {
  using Kind = artifact::Ignored::Kind;
  std::ranges::sort(selection.untracked);
  const auto source_of = [&](std::string_view path) {
    return placed_path(job_.spec.folder, path).value_or("");
  };
  std::map<std::string, bool, std::less<>> is_of_task;
  const auto is_in_task_directory = [&](std::string_view path) {
    for (; !split_level(path).rest.empty(); path = ancestor_of(path, 1)) {
      const auto [known, is_new] = is_of_task.try_emplace(std::string(path));
      if (is_new && (known->second = delivered_.is_task_directory(source_of(path))))
        selection.ignored.push_back(
            {known->first, true, "gpl, because it has a task's results", Kind::unlisted});
      if (known->second) return true;
    }
    return false;
  };
  std::erase_if(selection.entries, [&](const artifact::Entry& entry) {
    if (entry.type == artifact::EntryType::directory ||
        !std::ranges::binary_search(selection.untracked, entry.path))
      return false;
    const std::string source = source_of(entry.path);
    if (!entry.source.empty() && entry.source != source) return false;  // --data has replaced it
    if (is_secret(source, entry))
      selection.ignored.push_back(
          {entry.path, false, "gpl, because it looks like a credential", Kind::unlisted});
    else if (is_stale(entry))
      selection.ignored.push_back(
          {entry.path, false, "gpl, because it is a result of the same program", Kind::hidden});
    else
      return is_in_task_directory(ancestor_of(entry.path, 1));
    return true;
  });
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
