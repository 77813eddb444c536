#pragma once

#include <optional>
#include <string>
#include <vector>

#include "gpl/artifact/selection.h"
#include "gpl/probe/python_env.h"

namespace gpl::client {

/// A Python environment as the entries of a tree that works wherever it lies, ordered by path:
///
///   bin/, lib/, ...  a venv without its interpreter and pyvenv.cfg, which a peer adds; all of
///   conda's sites/N/         its other folders of packages: the user's, its base's, pyenv's
///   sources/N/       of editable installs, by their ignore rules
///   interpreter/     uv's build of Python
///
/// No bytecode is in it, and no link that leads out. Scripts, and the files by which editable
/// installs are found, are written anew in `temp_folder` without the paths of this machine; sources
/// in `project` ("": none) that are not `ignored` there are then those of the job's own folder.
Result<std::vector<artifact::Entry>> python_files(const probe::LocalPython& python,
                                                  const std::string& project,
                                                  const std::vector<artifact::Ignored>& ignored,
                                                  const std::string& temp_folder,
                                                  const std::vector<std::string>& packages = {});

/// Whether the source of an editable install lies in a part of the project that is not staged.
bool is_ignored_source(const std::string& source, const std::string& project,
                       const std::vector<artifact::Ignored>& ignored);
/// The files of such a source, by its own ignore rules unless the project ignores all of it.
Result<artifact::Selection> select_source(const std::string& real_path,
                                          const std::string& environment, bool is_ignored,
                                          artifact::SelectionOptions options = {});

/// If `real_path` is among Selection::packages, returns what leads there after `directory`.
std::optional<std::string> package_place(const std::vector<std::string>& packages,
                                         const std::string& directory,
                                         const std::string& real_path);

/// Of what is ignored, that without which an editable install does not work: extensions, metadata,
/// its version.
std::vector<std::string> built_in_place(const artifact::Selection& selection);

/// "/b" of "/a/b" in "/a", "" of the folder itself; nothing where it lies elsewhere.
std::optional<std::string> path_inside(const std::string& folder, const std::string& path);

}  // namespace gpl::client
