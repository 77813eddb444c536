#pragma once

#include <filesystem>
#include <optional>
#include <string>
#include <vector>
#include "gpl/core/result.h"
#include "gpl/probe/lock_file.h"
#include "gpl/probe/python_env.h"

/// Asks this machine's uv and pixi about a project. The queries install nothing, and run no code of
/// the project or its environment. Each blocks for at most 10 seconds.
namespace gpl::probe {

/// Whether the project in `directory` needs a new uv.lock.
bool is_uv_lock_stale(const std::string& directory, const LockFile& lock);

/// The packages, as "NAME VERSION", that `uv sync` with these options would add or replace. Local
/// packages are left out, except wheels. Code::invalid if uv rejects the options or the project.
Result<std::vector<std::string>> pending_uv_packages(const std::string& directory,
                                                     const std::vector<std::string>& options,
                                                     const LocalPython& python);

/// When the package with this normalised name was installed, if it is.
std::optional<std::filesystem::file_time_type> installed_at(const LocalPython& python,
                                                            const std::string& name);

struct PixiState {
  bool is_lock_stale = false;
  std::vector<std::string> pending = {};  ///< what `pixi install` would add or replace
};
/// `root` is WORKSPACE/.pixi/envs/NAME.
PixiState ask_pixi(const std::string& root);

/// Evaluates a marker (PEP 508) in uv's normal form, "(A and B) or C", for this machine.
bool marker_applies(std::string_view marker, const std::string& python_version);

}  // namespace gpl::probe
