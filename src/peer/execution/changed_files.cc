#include "peer/execution/changed_files.h"

#include <algorithm>
#include <set>

#include "gpl/artifact/checkpoint_paths.h"
#include "gpl/core/command_line.h"
#include "gpl/core/job_paths.h"
#include "gpl/core/text.h"

namespace gpl::peer {

Result<ChangedFiles> find_changed_files(const JobDescription& job, const std::string& work,
                                        const StagedFiles& staged) {
  const std::string& start = layout_of(job.spec).directory;
  artifact::StartMark mark = staged.start_mark(work);
  mark.finds_removed = true;
  Result<artifact::MadeFiles> made = artifact::made_files(work, mark, start);
  if (!made.ok()) return made.error();
  const auto is_covered = [&](const std::string& path) {
    return artifact::covers(*job.checkpoint, path);
  };
  std::set<std::string> directories;
  const auto add_directory = [&](std::string_view path) {
    while (!path.empty() && directories.emplace(path).second) path = ancestor_of(path, 1);
  };
  ChangedFiles changed;
  for (const artifact::Entry& file : made.value().files) {
    if (!is_covered(file.path)) continue;
    changed.entries.push_back(file);
    add_directory(ancestor_of(file.path, 1));
  }
  for (const std::string& path : made.value().folders)
    if (is_covered(path) && base_name(path) != "__pycache__") add_directory(path);
  for (const std::string& path : directories) {
    struct stat status = {};
    if (::lstat((work + "/" + placed_path(start, path).value_or("")).c_str(), &status) != 0 ||
        !S_ISDIR(status.st_mode))
      return Error{Code::busy, "the job keeps changing its directories"};
    changed.entries.push_back(artifact::entry_of(path, status));
  }
  std::ranges::sort(changed.entries, {}, &artifact::Entry::path);
  const std::vector<artifact::Entry>& all = staged.tree()->entries;
  for (const std::string& path : made.value().removed) {
    if (is_covered(path)) {
      changed.removed.push_back(path);
      continue;
    }
    for (auto at = std::ranges::lower_bound(all, path + "/", {}, &artifact::Entry::path);
         at != all.end() && is_at_or_below(at->path, path); ++at)
      if (is_covered(at->path)) changed.removed.push_back(at->path);
  }
  return changed;
}

}  // namespace gpl::peer
