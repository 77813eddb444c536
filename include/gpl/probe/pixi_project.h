#pragma once

#include <optional>
#include <set>
#include <string>
#include <vector>

namespace gpl::probe {

/// One environment of a pixi workspace, as its manifest describes it.
struct PixiEnvironment {
  std::string root;                       ///< WORKSPACE/.pixi/envs/NAME; it may not be installed
  std::string activation;                 ///< the manifest's activation tables, as shell code
  std::vector<std::string> tasks;         ///< the names that `pixi run` does not treat as programs
  std::string manifest = {};              ///< the path of pixi.toml or pyproject.toml
  std::vector<std::string> scripts = {};  ///< the paths of the files that `activation` contains
  std::set<std::string> editables = {};   ///< the normalised names of its editable packages
};

/// Reads pixi.toml, or [tool.pixi] in pyproject.toml, from `folder` or the nearest directory above
/// it that has one. Nothing outside a workspace. In `activation`, PIXI_PROJECT_ROOT is relative to
/// `folder`, so that it also holds in the job's copy.
std::optional<PixiEnvironment> read_pixi_environment(const std::string& folder,
                                                     const std::string& name);

}  // namespace gpl::probe
