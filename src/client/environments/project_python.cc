#include "client/environments/project_python.h"

#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <filesystem>

#include "gpl/probe/pixi_project.h"

namespace gpl::client {
namespace {

bool starts_with_run(const std::vector<std::string>& command, std::string_view tool) {
  return command.size() > 2 && std::filesystem::path(command[0]).filename() == tool &&
         command[1] == "run";
}

/// The members of a workspace share the environment beside its uv.lock. Empty if there is none.
std::string uv_environment(const probe::EnvironmentSearch& search) {
  const char* configured = std::getenv("UV_PROJECT_ENVIRONMENT");
  const std::string name = configured != nullptr && *configured != '\0' ? configured : ".venv";
  std::error_code none;
  for (std::string folder = search.folder; folder.starts_with('/');
       folder.resize(folder.rfind('/'))) {
    if (!std::filesystem::exists(folder + "/uv.lock", none)) continue;
    if (name != ".venv")
      return std::filesystem::canonical(std::filesystem::path(folder) / name, none);
    probe::EnvironmentSearch in_workspace = search;
    in_workspace.folder = folder;
    return std::filesystem::canonical(probe::project_venv(in_workspace), none);
  }
  return std::filesystem::canonical(probe::project_venv(search), none);
}

std::optional<probe::LocalPython> take_pixi_run(std::vector<std::string>& command,
                                                const probe::EnvironmentSearch& search) {
  const std::optional<PixiRun> run = read_pixi_run(command);
  if (!run) return std::nullopt;
  const auto word = command.begin() + static_cast<std::ptrdiff_t>(run->program);
  const auto pixi = probe::read_pixi_environment(search.folder, run->environment);
  if (!pixi || std::ranges::count(pixi->tasks, *word) > 0 ||
      ::access((pixi->root + "/bin/" + *word).c_str(), X_OK) != 0)
    return std::nullopt;
  std::optional<probe::LocalPython> python = probe::read_python(pixi->root, search);
  if (python) command.erase(command.begin(), word);
  return python;
}

}  // namespace

std::optional<PixiRun> read_pixi_run(const std::vector<std::string>& command) {
  if (!starts_with_run(command, "pixi")) return std::nullopt;
  constexpr std::string_view long_option = "--environment=";
  std::string name = "default";
  auto word = command.begin() + 2;
  for (; command.end() - word > 1 && word->starts_with('-'); ++word) {
    if (*word == "-e" || *word == "--environment")
      name = *++word;
    else if (word->starts_with(long_option))
      name = word->substr(long_option.size());
    else if (*word != "--frozen" && *word != "--locked" && *word != "--as-is" && *word != "--")
      return std::nullopt;
  }
  if (word == command.end()) return std::nullopt;
  return PixiRun{name, static_cast<std::size_t>(word - command.begin())};
}

std::optional<probe::LocalPython> take_project_python(std::vector<std::string>& command,
                                                      const probe::EnvironmentSearch& search) {
  if (starts_with_run(command, "uv") && std::ranges::count(command, "--active") == 0)
    return probe::read_python(uv_environment(search), search);
  if (starts_with_run(command, "pixi")) return take_pixi_run(command, search);
  const bool is_conda_active = !search.conda_prefix.empty() &&
                               ::access((search.conda_prefix + "/condabin").c_str(), F_OK) != 0;
  if (!search.virtual_env.empty() || is_conda_active || !probe::project_venv(search).empty())
    return std::nullopt;
  const auto pixi = probe::read_pixi_environment(search.folder, "default");
  return pixi ? probe::read_python(pixi->root, search) : std::nullopt;
}

std::string pixi_activation_of(const std::filesystem::path& root,
                               const probe::EnvironmentSearch& search) {
  std::error_code none;
  const auto pixi = probe::read_pixi_environment(search.folder, root.filename());
  return pixi && std::filesystem::equivalent(pixi->root, root, none) ? pixi->activation : "";
}

void add_project_settings(JobPython& python, const probe::EnvironmentSearch& search) {
  python.serves_uv = python.environment.root == uv_environment(search);
  python.activation = pixi_activation_of(python.environment.root, search);
}

}  // namespace gpl::client
