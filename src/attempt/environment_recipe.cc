#include "gpl/attempt/environment_recipe.h"

#include <fcntl.h>

#include <algorithm>
#include <filesystem>

#include "gpl/artifact/chunk.h"
#include "gpl/core/text.h"
#include "gpl/posix/file.h"
#include "gpl/probe/toml_table.h"

namespace gpl::attempt {
namespace {

bool is_plain_package_word(std::string_view word) {
  return !word.empty() && word.front() != '.' && std::ranges::all_of(word, [](char c) {
    return is_alphanumeric(c) || std::string_view("-_.+!").find(c) != std::string_view::npos;
  });
}

/// Hex needs no quoting, and .pth files have no fixed encoding.
std::string python_string_of(std::string_view text) {
  return "os.fsdecode(bytes.fromhex('" + hex_of_bytes(text) + "'))";
}

/// `target` is MODULE:ATTRIBUTE, as in the entry points specification.
std::string entry_point_script(std::string_view target) {
  target = target.substr(0, target.find('['));
  const std::size_t colon = target.find(':');
  return "#!/usr/bin/env python3\nimport importlib, operator, os, sys\nmodule = "
         "importlib.import_module(" +
         python_string_of(trimmed(target.substr(0, colon))) +
         ")\nif __name__ == '__main__':\n    sys.exit(operator.attrgetter(" +
         python_string_of(trimmed(target.substr(colon + 1))) + ")(module)())\n";
}

void add_editable_package(const std::string& directory, const LockedEnvironment& locked,
                          const probe::LockedPackage& package, EnvironmentRecipe& recipe) {
  const probe::ProjectLayout layout = probe::read_project_layout(std::filesystem::path(directory) /
                                                                 path_in_job(locked, package.path));
  for (const std::string& root : layout.import_directories)
    recipe.site_files["gpl-project.pth"] +=
        "import os, sys; sys.path.append(os.path.abspath(os.path.join(os.environ.get('GPL_FOLDER', "
        "'.'), " +
        python_string_of(path_in_job(locked, package.path + "/" + root)) + ")))\n";
  if (!is_plain_package_word(package.name)) return;
  const std::string version = is_plain_package_word(package.version) ? package.version : "0";
  std::string info = package.name;
  std::ranges::replace(info, '-', '_');
  info += "-" + version + ".dist-info/";
  recipe.site_files[info + "METADATA"] =
      "Metadata-Version: 2.1\nName: " + package.name + "\nVersion: " + version + "\n";
  std::string& text = recipe.site_files[info + "entry_points.txt"] = "";
  for (const auto& [group, entries] : layout.entry_points) {
    text += "[" + group + "]\n";
    for (const auto& [name, target] : entries) {
      text.append(name).append(" = ").append(target).append("\n");
      if (group == "console_scripts" && is_plain_package_word(name))
        recipe.scripts[name] = entry_point_script(target);
    }
  }
}

/// In a project that is no package, an edit elsewhere in pyproject.toml must not cause a build.
std::string uv_tables_of(std::string_view pyproject) {
  std::string tables;
  bool is_inside = false;
  for (const std::string_view line : split(pyproject, '\n')) {
    if (line.starts_with('['))
      is_inside = line.find("[tool.uv") != std::string_view::npos || line.starts_with("[tool]");
    if (is_inside) tables += trimmed(line);
  }
  return tables;
}

}  // namespace

std::string path_in_job(const LockedEnvironment& locked, const std::string& path) {
  std::string normal = (std::filesystem::path(project_prefix(locked)) / path).lexically_normal();
  if (normal.size() > 1 && normal.ends_with('/')) normal.pop_back();
  return normal;
}

std::string EnvironmentRecipe::key_prefix(const LockedEnvironment& locked) const {
  return artifact::digest_of(digest + joined(locked.options, " "))
      .hex()
      .substr(0, locked_key_digits / 2);
}

Result<EnvironmentRecipe> read_recipe(const std::string& directory,
                                      const LockedEnvironment& locked) {
  const std::string path = directory + "/" + relative_path(locked.file);
  if (std::error_code ignored; !std::filesystem::is_regular_file(path, ignored))
    return Error{Code::not_found, std::string("the lock file does not exist. Create it with '") +
                                      (uses_pixi(locked) ? "pixi" : "uv") + " lock'"};
  const Result<std::string> text = posix::read_file_at(AT_FDCWD, path, probe::max_lock_file_bytes);
  if (!text.ok()) return text.error();
  EnvironmentRecipe recipe;
  recipe.lock =
      uses_pixi(locked) ? probe::parse_pixi_lock(text.value()) : probe::parse_uv_lock(text.value());
  for (const probe::LockedPackage& package : recipe.lock.packages)
    if (package.source == probe::LockedPackage::Source::editable)
      add_editable_package(directory, locked, package, recipe);
  std::vector<std::string> inputs = {locked.file, artifact::digest_of(text.value()).hex()};
  if (!uses_pixi(locked)) {
    const std::string project = directory + "/" + project_prefix(locked);
    inputs.push_back(uv_tables_of(probe::read_toml_file(project + "pyproject.toml").value_or("")));
    inputs.push_back(probe::read_toml_file(project + ".python-version").value_or(""));
  }
  for (const auto& [name, content] : recipe.site_files)
    inputs.insert(inputs.end(), {name, content});
  recipe.digest = artifact::digest_of(joined(inputs, std::string_view("\0", 1))).hex();
  return recipe;
}

}  // namespace gpl::attempt
