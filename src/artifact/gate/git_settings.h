#pragma once

#include <functional>
#include <string>
#include <vector>

/// Queries git about configuration files, so that gpl needs no parser for them.
namespace gpl::artifact {

/// Whether the file has only settings that cannot run a program, such as those of a fresh clone.
/// `accepts_work_tree` judges the value of core.worktree. Returns false if git cannot read the
/// file.
bool is_inert_git_config(const std::string& file,
                         const std::function<bool(const std::string&)>& accepts_work_tree);

/// Returns the absolute paths of the hooks directory and the included files that the work tree's
/// configuration names. They need not exist.
std::vector<std::string> configured_git_paths(const std::string& work_tree);

/// Returns the paths at which git looks for the user's own configuration.
std::vector<std::string> global_git_configs();

}  // namespace gpl::artifact
