#include "gpl/probe/lock_file.h"

#include <algorithm>
#include <filesystem>

#include "gpl/core/requirement.h"
#include "gpl/core/text.h"
#include "gpl/probe/toml_table.h"
#include "probe/python/site_packages.h"

namespace gpl::probe {
namespace {

std::string text_between(std::string_view line, std::string_view before, char after = '"') {
  const std::size_t at = line.find(before);
  if (at == std::string_view::npos) return "";
  line.remove_prefix(at + before.size());
  return std::string(line.substr(0, line.find(after)));
}

void add_locked_dependency(std::string_view line, LockedPackage::Dependencies& list) {
  LockedDependency dependency{
      text_between(line, "{ name = \""), {}, text_between(line, "marker = \"")};
  const std::string extras = text_between(line, "extra = [", ']');
  for (const std::string_view extra : split(extras, ','))
    if (!extra.empty()) dependency.extras.push_back(text_between(extra, "\""));
  if (!dependency.name.empty()) list.push_back(std::move(dependency));
}

void read_uv_field(std::string_view key, std::string_view line, LockedPackage& package) {
  using Source = LockedPackage::Source;
  if (key == "name") package.name = text_between(line, "\"");
  if (key == "version") package.version = text_between(line, "\"");
  if (key == "wheels") package.has_wheels = true;
  if (key != "source") return;
  const std::string kind = text_between(line, "{ ", ' ');
  if (kind == "path") package.archive = text_between(line, "\"");
  if (kind == "editable") package.source = Source::editable;
  if (kind == "directory") package.source = Source::directory;
  if (kind == "virtual") package.source = Source::none;
  if (package.source != Source::archive) package.path = text_between(line, "\"");
}

std::string yaml_value(std::string_view line) {
  line = trimmed(line.substr(line.find(':') + 1));
  if (line.size() >= 2 && (line.front() == '\'' || line.front() == '"'))
    line = line.substr(1, line.size() - 2);
  return std::string(line);
}

LockedPackage pixi_package_at(const std::string& location, bool is_conda) {
  LockedPackage package;
  package.has_wheels = is_conda || location.ends_with(".whl");
  if (is_conda) {
    // NAME-VERSION-BUILD.conda is named like the package's record in an environment.
    if (const auto record =
            parse_conda_record(location.substr(location.rfind('/') + 1) + ".json")) {
      package.name = record->name;
      package.version = record->version;
    }
  } else if (location.find("://") == std::string::npos && !location.ends_with(".whl") &&
             !location.ends_with(".tar.gz") && !location.ends_with(".zip")) {
    package.source = LockedPackage::Source::editable;
    package.path = location;
  }
  return package;
}

std::vector<std::string> declared_import_directories(const TomlTable& project) {
  if (auto uv = project.subtable({"tool", "uv", "build-backend"}))
    if (auto root = uv->string("module-root")) return {*root};
  if (auto setuptools = project.subtable({"tool", "setuptools", "package-dir"}))
    if (auto root = setuptools->string("")) return {*root};
  if (auto search = project.subtable({"tool", "setuptools", "packages", "find"}))
    if (auto roots = search->strings("where")) return *roots;
  std::vector<std::string> roots;
  if (auto hatch = project.subtable({"tool", "hatch", "build", "targets", "wheel"}))
    if (const auto packages = hatch->strings("packages"))
      for (const std::string& package : *packages)
        roots.push_back(std::filesystem::path(package).parent_path());
  return roots;
}

}  // namespace

bool LockFile::builds(LockedPackage::Source source) const {
  return std::ranges::any_of(packages, [&](const LockedPackage& package) {
    return package.source == source && !package.has_wheels;
  });
}

LockFile parse_uv_lock(std::string_view text) {
  LockFile lock;
  std::string_view table;
  LockedPackage::Dependencies* list = nullptr;
  for (const std::string_view line : split(text, '\n')) {
    if (line.starts_with(' ')) {
      if (list != nullptr) add_locked_dependency(line, *list);
      continue;
    }
    list = nullptr;
    if (line.starts_with('[')) {
      table = trimmed(line);
      if (table == "[[package]]") lock.packages.emplace_back();
    }
    const std::size_t equals = line.find(" = ");
    if (equals == std::string_view::npos) continue;
    const std::string key(line.substr(0, equals));
    if (table.empty() && key == "conflicts") lock.has_conflicts = true;
    if (table.empty() && key == "requires-python") lock.python = text_between(line, "\"");
    if (lock.packages.empty()) continue;
    LockedPackage& package = lock.packages.back();
    if (table == "[package.optional-dependencies]")
      list = &package.extras[key];
    else if (table == "[package.dev-dependencies]")
      list = &package.groups[key];
    else if (table == "[[package]]" && key == "dependencies")
      list = &package.dependencies;
    else if (table == "[[package]]")
      read_uv_field(key, line, package);
    if (list != nullptr) add_locked_dependency(line, *list);
  }
  return lock;
}

LockFile parse_pixi_lock(std::string_view text) {
  LockFile lock;
  const std::size_t packages = text.find("\npackages:");
  if (packages == std::string_view::npos) return lock;
  for (const std::string_view line : split(text.substr(packages), '\n')) {
    if (line.starts_with("- "))
      lock.packages.push_back(pixi_package_at(yaml_value(line), !line.starts_with("- pypi:")));
    if (lock.packages.empty()) continue;
    if (line.starts_with("  name:")) lock.packages.back().name = yaml_value(line);
    if (line.starts_with("  version:")) lock.packages.back().version = yaml_value(line);
  }
  return lock;
}

ProjectLayout read_project_layout(const std::string& directory) {
  ProjectLayout layout;
  const std::string path = directory + "/pyproject.toml";
  if (const Result<TomlTable> file = TomlTable::parse(read_toml_file(path).value_or(""), path);
      file.ok()) {
    layout.import_directories = declared_import_directories(file.value());
    const auto add = [&](const std::string& group, const std::vector<std::string>& keys) {
      if (auto table = file.value().subtable(keys))
        for (const std::string& name : table->keys())
          layout.entry_points[group][name] = table->string(name).value_or("");
    };
    add("console_scripts", {"project", "scripts"});
    if (const auto groups = file.value().subtable({"project", "entry-points"}))
      for (const std::string& group : groups->keys())
        add(group, {"project", "entry-points", group});
  }
  // Both usual layouts, so that moving the code needs no new environment.
  if (layout.import_directories.empty()) layout.import_directories = {"src", "."};
  return layout;
}

std::vector<std::string> installed_package_names(const std::vector<std::string>& sites) {
  std::vector<std::string> names;
  InstalledPackages installed = read_installed_packages(SystemRoot(), sites);
  names.reserve(installed.distributions.size());
  for (Distribution& each : installed.distributions) names.push_back(std::move(each.name));
  return names;
}

}  // namespace gpl::probe
