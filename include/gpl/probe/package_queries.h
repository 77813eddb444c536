#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>
#include "gpl/core/result.h"
#include "gpl/probe/lock_file.h"
#include "gpl/probe/python_env.h"

/// Asks this machine's uv and pixi about a project. The queries install nothing, and run no code of
/// the project or its environment. Each blocks for at most 10 seconds.
namespace gpl::probe {

enum class LockState {
  current,
  stale,
  needs_build,  ///< only the project's build backend could decide
  unchecked,    ///< uv is missing, or has failed
};
/// Asks whether the project in `directory` needs a new uv.lock.
LockState check_uv_lock(const std::string& directory, const LockFile& lock);

/// What `uv sync` would change. Packages have their normalised names.
struct UvPlan {
  /// The version of each package that it would install, or "" if that is unknown before a build.
  std::map<std::string, std::string> additions;
  std::set<std::string> replaced;  ///< the additions that are installed in another form
  std::set<std::string> removals;  ///< installed, and not selected
  bool replaces_python = false;
};
/// Reads the standard error of `uv sync --dry-run`. Code::invalid if uv rejects the selection or
/// the project, and Code::unsupported if the text has no plan.
Result<UvPlan> parse_uv_plan(std::string_view text);
/// Asks what `uv sync --frozen` with these options would do to the virtual environment at `root`.
/// uv starts its interpreter, and the one that --python names, so the project must control neither.
Result<UvPlan> plan_uv_sync(const std::string& directory, const std::string& root,
                            const std::vector<std::string>& options);

struct PixiState {
  bool is_lock_stale = false;
  std::vector<std::string> pending = {};  ///< what `pixi install` would add or replace
};
/// `root` is WORKSPACE/.pixi/envs/NAME.
PixiState ask_pixi(const std::string& root);

}  // namespace gpl::probe
