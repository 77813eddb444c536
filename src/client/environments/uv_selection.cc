#include "client/environments/uv_selection.h"

#include <algorithm>
#include <filesystem>
#include <set>
#include <utility>

#include "gpl/core/requirement.h"
#include "gpl/core/text.h"
#include "gpl/probe/toml_table.h"

namespace gpl::client {
namespace {

using LockedDependencies = probe::LockedPackage::Dependencies;

/// The names of the installable packages that these dependencies need on every platform.
std::set<std::string> required_by(const probe::LockFile& lock, LockedDependencies pending) {
  std::multimap<std::string_view, const probe::LockedPackage*> by_name;
  for (const probe::LockedPackage& package : lock.packages) by_name.emplace(package.name, &package);
  std::set<std::string> names;
  std::set<const LockedDependencies*> seen;
  const auto visit = [&](const LockedDependencies& list) {
    if (seen.insert(&list).second) pending.insert(pending.end(), list.begin(), list.end());
  };
  // uv lists a dependency once for each version, if that differs between platforms or Pythons.
  while (!pending.empty()) {
    const probe::LockedDependency next = std::move(pending.back());
    pending.pop_back();
    const bool is_forked = by_name.count(next.name) > 1;
    const bool is_repeated =
        is_forked && !lock.has_conflicts && !pending.empty() && pending.back().name == next.name;
    const auto found = by_name.find(next.name);
    if (found == by_name.end() || (!next.marker.empty() && !is_repeated)) continue;
    const probe::LockedPackage& package = *found->second;
    if (package.source != probe::LockedPackage::Source::none) names.insert(next.name);
    if (is_forked) continue;
    visit(package.dependencies);
    for (const std::string& extra : next.extras)
      if (const auto list = package.extras.find(extra); list != package.extras.end())
        visit(list->second);
  }
  return names;
}

std::vector<std::string> default_groups_of(const std::string& project) {
  const std::string path = project + "/pyproject.toml";
  if (const auto file = probe::TomlTable::parse(probe::read_toml_file(path).value_or(""), path);
      file.ok())
    if (auto uv = file.value().subtable({"tool", "uv"}))
      if (auto groups = uv->strings("default-groups")) return *groups;
  return {"dev"};
}

LockedDependencies selected_dependencies(const probe::LockedPackage& root,
                                         const std::string& project,
                                         const std::vector<std::string>& selection) {
  const auto has = [&](const std::string& option) {
    return std::ranges::count(selection, option) > 0;
  };
  const bool has_only = std::ranges::any_of(
      selection, [](const std::string& each) { return each.starts_with("--only-"); });
  LockedDependencies all = has_only ? LockedDependencies() : root.dependencies;
  for (const auto& [name, list] : root.extras)
    if ((has("--extra=" + name) || has("--all-extras")) && !has("--no-extra=" + name))
      all.insert(all.end(), list.begin(), list.end());
  const auto defaults = has_only || has("--no-default-groups") ? std::vector<std::string>()
                                                               : default_groups_of(project);
  for (const auto& [name, list] : root.groups)
    if ((has("--group=" + name) || has("--only-group=" + name) || has("--all-groups") ||
         std::ranges::count(defaults, name) > 0) &&
        !has("--no-group=" + name) && (name != "dev" || !has("--no-dev")))
      all.insert(all.end(), list.begin(), list.end());
  return all;
}

/// The locked packages, as "NAME VERSION", that are installed in a version which no selection has.
std::vector<std::string> other_versions(const probe::LockFile& lock, std::string_view installed) {
  std::vector<std::string> wanted;
  for (const std::string_view line : split(installed, '\n')) {
    std::set<std::string, std::less<>> locked;
    for (const probe::LockedPackage& package : lock.packages)
      if (package.path.empty() && package.name == line.substr(0, line.find(' ')))
        locked.insert(package.name + " " + package.version);
    if (!locked.empty() && !locked.contains(line)) wanted.push_back(*locked.rbegin());
  }
  return wanted;
}

}  // namespace

UvRunOptions read_uv_run(const std::vector<std::string>& command) {
  UvRunOptions options;
  if (command.size() < 3 || std::filesystem::path(command[0]).filename() != "uv" ||
      command[1] != "run")
    return options;
  options.syncs_project = true;
  for (std::size_t i = 2; i < command.size() && command[i].starts_with('-') && command[i] != "--";
       ++i) {
    const std::size_t equals = command[i].find('=');
    const std::string name = command[i].substr(0, equals);
    const auto take_value = [&] {
      if (equals != std::string::npos) return command[i].substr(equals + 1);
      return ++i < command.size() ? command[i] : "";
    };
    if (name == "--no-editable") options.is_editable = false;
    if (name == "--exact") options.is_exact = true;
    if (has_word("--extra --no-extra --group --no-group --only-group --package", name))
      options.selection.push_back(name + "=" + normalised_package_name(take_value()));
    else if (has_word("--all-extras --all-groups --all-packages --no-dev --no-default-groups",
                      name))
      options.selection.push_back(name);
    else if (has_word("-w --with --with-editable --with-requirements --env-file", name))
      take_value();
    else if (!has_word("-m --module -q --quiet -n --no-cache --no-progress --dev --frozen "
                       "--locked --offline --exact --inexact --no-editable",
                       name))
      options.syncs_project = false;
  }
  return options;
}

const probe::LockedPackage* root_project_of(const probe::LockFile& lock) {
  const auto root = std::ranges::find(lock.packages, ".", &probe::LockedPackage::path);
  return root != lock.packages.end() ? &*root : nullptr;
}

const probe::LockedPackage* UvProject::selected_package() const {
  for (const probe::LockedPackage& package : lock.packages)
    if (std::ranges::count(selection, "--package=" + package.name) > 0) return &package;
  return root_project_of(lock);
}

std::vector<std::string> unlisted_packages(const probe::LockFile& lock,
                                           std::vector<std::string> names) {
  std::erase_if(names, [&](const std::string& name) {
    return std::ranges::count(lock.packages, name, &probe::LockedPackage::name) > 0 ||
           has_word("pip setuptools wheel uv gpulayer", name);
  });
  return names;
}

LockComparison compare_with_lock(const UvProject& project, const probe::LocalPython& python) {
  const probe::LockFile& lock = project.lock;
  const std::vector<std::string>& selection = project.selection;
  const std::vector<std::string> installed = probe::installed_package_names(python.sites);
  LockComparison result;
  result.unlisted = unlisted_packages(lock, installed);
  result.missing = other_versions(lock, python.package_list);
  const probe::LockedPackage* root = project.selected_package();
  if (root == nullptr) return result;
  const auto is_installed = [&](const std::string& name) {
    return std::ranges::count(installed, name) > 0;
  };
  const std::set<std::string> required =
      required_by(lock, selected_dependencies(*root, project.directory, selection));
  std::ranges::remove_copy_if(required, std::back_inserter(result.missing), is_installed);
  for (const probe::LockedPackage& member : lock.packages)
    if (&member != root && !member.path.empty() && is_installed(member.name) &&
        !required.contains(member.name) && std::ranges::count(selection, "--all-packages") == 0)
      result.not_kept.push_back(member.name);
  // uv refuses to combine these with --extra or --group.
  const auto is_exclusive = [](const std::string& each) {
    return each.starts_with("--only-") || each == "--all-extras";
  };
  if (std::ranges::any_of(selection, is_exclusive)) return result;
  if (std::ranges::none_of(selection,
                           [](const auto& each) { return each.starts_with("--extra="); }))
    for (const auto& [name, list] : root->extras)
      if (lock.has_conflicts || required_by(lock, list).empty())
        result.undecided_extras.push_back(name);
  if (lock.has_conflicts) return result;
  for (const auto& [option, lists] :
       {std::pair("--extra=", &root->extras), std::pair("--group=", &root->groups)})
    for (const auto& [name, list] : *lists)
      if (const std::set<std::string> added = required_by(lock, list);
          std::ranges::all_of(added, is_installed) && !std::ranges::includes(required, added)) {
        result.options.push_back(option + name);
        std::erase_if(result.not_kept,
                      [&](const std::string& each) { return added.contains(each); });
      }
  return result;
}

}  // namespace gpl::client
