#pragma once

#include <filesystem>
#include <optional>
#include <string>
#include <vector>

#include "gpl/probe/python_env.h"

/// The environments that uv and pixi manage for a project.
namespace gpl::client {

struct PixiRun {
  std::string environment;
  std::size_t program = 0;  ///< the index of the program or task in the command
};
/// Returns nothing for another command, or for a `pixi run` with options that gpl does not know.
std::optional<PixiRun> read_pixi_run(const std::vector<std::string>& command);

/// The environment that `uv run` or `pixi run` would use for this command, whichever one is active.
/// Also pixi's default environment, if no other is active. Removes `pixi run` from the command if a
/// program follows it, so that the worker needs no pixi.
std::optional<probe::LocalPython> take_project_python(std::vector<std::string>& command,
                                                      const probe::EnvironmentSearch& search);

/// JobPython::activation for the environment at `root`.
std::string pixi_activation_of(const std::filesystem::path& root,
                               const probe::EnvironmentSearch& search);

/// Fills in JobPython::serves_uv and JobPython::activation.
void add_project_settings(JobPython& python, const probe::EnvironmentSearch& search);

}  // namespace gpl::client
