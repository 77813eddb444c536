#include "client/functions/module_files.h"

#include <sys/stat.h>

#include <algorithm>
#include <filesystem>
#include <set>
#include <string>
#include <utility>

#include "client/environments/python_files.h"
#include "gpl/artifact/project_files.h"
#include "gpl/core/job_paths.h"
#include "gpl/core/text.h"

namespace gpl::client {
namespace {

constexpr std::uint64_t max_package_bytes = std::uint64_t{100} << 20U;
constexpr std::uint64_t max_package_files = 10'000;

Result<artifact::Selection> select_package(const std::string& path) {
  artifact::SelectionOptions options;
  options.max_bytes = max_package_bytes;
  options.max_files = max_package_files;
  Result<artifact::Selection> files = artifact::select(path, options);
  if (files.ok() && !(options.always = built_in_place(files.value())).empty())
    files = artifact::select(path, options);
  return files;
}

void warn_of_skipped_package(const std::string& path, const Error& error, const Voice& voice) {
  static std::set<std::string> warned;
  if (!warned.insert(path).second) return;
  voice.complain("warning: the package " + in_quotes(path) + " is not sent to the worker: " +
                 (error.code != Code::too_large
                      ? error.message
                      : "it has more than " + format_memory_size(max_package_bytes) + " or " +
                            counted(max_package_files, "file") +
                            ". Exclude its data in .gplignore"));
}

std::vector<artifact::Entry> module_entries(artifact::Selection inside, const std::string& name,
                                            const std::string& real, const struct stat& status) {
  std::vector<artifact::Entry> entries;
  entries.emplace_back(artifact::entry_of(name, status)).source = real;
  for (artifact::Entry& entry : inside.entries) {
    if (entry.path.find("__pycache__") != std::string::npos) continue;
    if (entry.source.empty()) entry.source = real + "/" + entry.path;
    entry.path.insert(0, name + "/");
    entries.push_back(std::move(entry));
  }
  return entries;
}

}  // namespace

void add_modules(artifact::Selection& selection, const std::vector<DataWish>& modules,
                 const JobSpec& spec, const Voice& voice) {
  if (modules.empty()) return;
  const std::string top(
      ancestor_of(spec.folder, *spec.omits_project_files ? 0 : project_levels(spec)));
  std::vector<artifact::Entry> entries;
  std::set<std::string> parents;
  for (const DataWish& module : modules) {
    std::error_code missing;
    const std::string real = std::filesystem::canonical(module.path, missing);
    struct stat status{};
    if (::stat(real.c_str(), &status) != 0 || !(S_ISDIR(status.st_mode) || S_ISREG(status.st_mode)))
      continue;
    Result<artifact::Selection> inside =
        S_ISDIR(status.st_mode) ? select_package(real) : artifact::Selection();
    if (!inside.ok()) {
      warn_of_skipped_package(module.path, inside.error(), voice);
      continue;
    }
    const std::filesystem::path path = module.path;
    const bool is_in_project = top != spec.folder && path_inside(top, path.parent_path());
    std::vector<artifact::Entry> files =
        module_entries(std::move(inside).value(),
                       is_in_project ? path.filename().string() : module.name, real, status);
    if (is_in_project) {
      // The module stays beside the files that it may read. The runner follows this link.
      artifact::Entry& link = entries.emplace_back();
      link.path = ancestor_of(module.name, 1);
      link.type = artifact::EntryType::symlink;
      link.link_target =
          "../../" + relative_path(stored_path_at(spec.folder, path.parent_path().native()));
      artifact::complete_selection(selection, spec.folder, {std::move(files), {}},
                                   path.parent_path());
    } else {
      std::ranges::move(files, std::back_inserter(entries));
    }
    for (std::size_t end = 0; (end = module.name.find('/', end + 1)) != std::string::npos;)
      parents.insert(module.name.substr(0, end));
  }
  for (const std::string& parent : parents) {
    artifact::Entry& entry = entries.emplace_back();
    entry.path = parent;
    entry.type = artifact::EntryType::directory;
    entry.mode = 0755;
  }
  entries.insert(entries.begin(), selection.entries.begin(), selection.entries.end());
  std::ranges::stable_sort(entries, {}, &artifact::Entry::path);
  const auto same_path = [](const artifact::Entry& one, const artifact::Entry& other) {
    return one.path == other.path;
  };
  entries.erase(std::unique(entries.begin(), entries.end(), same_path), entries.end());
  selection.entries = std::move(entries);
}

}  // namespace gpl::client
