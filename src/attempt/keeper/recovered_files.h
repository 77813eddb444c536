#pragma once

#include <set>
#include <string>

#include "attempt/attempt_folders.h"
#include "gpl/attempt/temp_folder.h"

/// Checks that a new keeper runs before it deletes anything that an earlier one has left.
namespace gpl::attempt {

/// Returns whether a command has created or changed files in the directory. True if in doubt.
bool has_job_files(const AttemptFolder& folder);

/// Returns the paths of all interpreters' directories.
std::set<std::string> list_interpreters(const AttemptFolders& folders);

/// Returns their files to the attempts that no process has locked any more. Then deletes those of
/// `interpreters` to which no attempt leads, and erases them from the set.
void retire_interpreters(std::set<std::string>& interpreters, const AttemptFolders& folders,
                         BackgroundRemoval& removal);

}  // namespace gpl::attempt
