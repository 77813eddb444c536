#include "gpl/probe/pixi_project.h"

#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>

#include "gpl/core/environment.h"
#include "gpl/core/requirement.h"
#include "gpl/core/text.h"
#include "gpl/probe/machine.h"
#include "gpl/probe/toml_table.h"
#include "probe/devices/system_root.h"

namespace gpl::probe {
namespace {

/// Another user's manifest, in a shared directory above, must not run code in this user's job.
std::optional<TomlTable> read_own_toml(const std::string& path) {
  struct stat status;
  if (::stat(path.c_str(), &status) != 0 || !S_ISREG(status.st_mode) ||
      (status.st_uid != ::geteuid() && status.st_uid != 0))
    return std::nullopt;
  Result<TomlTable> table = TomlTable::parse(read_toml_file(path).value_or(""), path);
  return table.ok() ? std::optional(std::move(table).value()) : std::nullopt;
}

std::optional<TomlTable> read_pixi_manifest(const std::string& folder, std::string& path) {
  if (!SystemRoot().is_folder(folder + "/.pixi") &&
      ::access((folder + "/pixi.lock").c_str(), F_OK) != 0)
    return std::nullopt;
  path = folder + "/pixi.toml";
  if (auto manifest = read_own_toml(path)) return manifest;
  path = folder + "/pyproject.toml";
  const std::optional<TomlTable> project = read_own_toml(path);
  return project ? project->subtable({"tool", "pixi"}) : std::nullopt;
}

/// The tables that apply to the environment on this platform. Later ones take precedence.
std::vector<TomlTable> tables_of_environment(const TomlTable& manifest, const std::string& name) {
  std::vector<std::string> features;
  bool has_default = true;
  if (auto environments = manifest.subtable({"environments"})) {
    auto own = environments->subtable({name});
    features = (own ? own->strings("features") : environments->strings(name)).value_or(features);
    has_default = !own || !own->boolean("no-default-feature").value_or(false);
  }
  std::vector<std::vector<std::string>> paths;
  if (has_default) paths.emplace_back();
  for (auto feature = features.rbegin(); feature != features.rend(); ++feature)
    paths.push_back({"feature", *feature});
  const std::string platform = architecture() == "x86_64" ? "linux-64" : "linux-" + architecture();
  std::vector<TomlTable> tables;
  for (const std::vector<std::string>& path : paths) {
    auto feature = manifest.subtable(path);
    if (!feature) continue;
    tables.push_back(std::move(*manifest.subtable(path)));
    for (const std::string& target : {std::string("unix"), std::string("linux"), platform})
      if (auto table = feature->subtable({"target", target})) tables.push_back(std::move(*table));
  }
  return tables;
}

/// As in pixi, the value may refer to other variables.
std::string export_line(const std::string& name, const std::string& value) {
  std::string line = "export " + name + "=\"";
  for (const char c : value) line.append(c == '"' ? "\\" : "").push_back(c);
  return line + "\"\n";
}

/// A script that looks for its own path runs from the job's copy, where that is known.
std::string script_text(const std::filesystem::path& script, const std::string& workspace) {
  std::string text = SystemRoot().read(script, JobPython::max_activation_bytes + 1).value_or("");
  if (text.find("BASH_SOURCE") == std::string::npos) return text;
  const std::string copy =
      "\"$PIXI_PROJECT_ROOT\"/" + shell_words({script.lexically_relative(workspace).string()});
  return "if [[ $PIXI_PROJECT_ROOT = /* && -f " + copy + " ]]; then . " + copy + "; else :\n" +
         text + "\nfi";
}

}  // namespace

std::optional<PixiEnvironment> read_pixi_environment(const std::string& folder,
                                                     const std::string& name) {
  std::string to_workspace = ".";
  for (std::string workspace = folder; workspace.starts_with('/');
       workspace.resize(workspace.rfind('/')), to_workspace += "/..") {
    std::string path;
    const std::optional<TomlTable> manifest = read_pixi_manifest(workspace, path);
    if (!manifest) continue;
    PixiEnvironment found{joined({workspace, ".pixi/envs", name}, "/"), {}, {}, path};
    std::string variables;
    for (const TomlTable& table : tables_of_environment(*manifest, name)) {
      if (const auto tasks = table.subtable({"tasks"}))
        for (std::string& task : tasks->keys()) found.tasks.push_back(std::move(task));
      if (const auto packages = table.subtable({"pypi-dependencies"}))
        for (const std::string& package : packages->keys()) {
          if (auto source = packages->subtable({package});
              source && source->boolean("editable").value_or(false))
            found.editables.insert(normalised_package_name(package));
          else
            found.editables.erase(normalised_package_name(package));
        }
      std::optional<TomlTable> activation = table.subtable({"activation"});
      if (!activation) continue;
      if (const auto scripts = activation->strings("scripts"))
        for (const std::string& script : *scripts)
          found.scripts.push_back(std::filesystem::path(workspace) / script);
      if (const auto pairs = activation->string_table("env"))
        for (const auto& [key, value] : *pairs) variables += export_line(key, value);
    }
    for (const std::string& script : found.scripts)
      found.activation += script_text(script, workspace) + "\n";
    if (!found.activation.empty() || !variables.empty())
      found.activation =
          export_line("PIXI_PROJECT_ROOT", to_workspace) + found.activation + variables;
    return found;
  }
  return std::nullopt;
}

}  // namespace gpl::probe
