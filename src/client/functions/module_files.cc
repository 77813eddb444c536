#include "client/functions/module_files.h"

#include <sys/stat.h>

#include <algorithm>
#include <filesystem>
#include <set>
#include <string>
#include <utility>

#include "client/environments/python_files.h"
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
  voice.say("warning: the package " + in_quotes(path) + " is not sent to the worker: " +
            (error.code != Code::too_large
                 ? error.message
                 : "it has more than " + format_memory_size(max_package_bytes) + " or " +
                       counted(max_package_files, "file") + ". Exclude its data in .gplignore"));
}

}  // namespace

void add_modules(artifact::Selection& selection, const std::vector<DataWish>& modules,
                 const Voice& voice) {
  if (modules.empty()) return;
  std::vector<artifact::Entry>& entries = selection.entries;
  std::set<std::string> parents;
  for (const DataWish& module : modules) {
    std::error_code missing;
    const std::string real = std::filesystem::canonical(module.path, missing);
    struct stat status {};
    if (::stat(real.c_str(), &status) != 0 || !(S_ISDIR(status.st_mode) || S_ISREG(status.st_mode)))
      continue;
    Result<artifact::Selection> inside =
        S_ISDIR(status.st_mode) ? select_package(real) : artifact::Selection();
    if (!inside.ok()) {
      warn_of_skipped_package(module.path, inside.error(), voice);
      continue;
    }
    entries.emplace_back(artifact::entry_of(module.name, status)).source = real;
    for (artifact::Entry& entry : inside.value().entries) {
      if (entry.path.find("__pycache__") != std::string::npos) continue;
      if (entry.source.empty()) entry.source = real + "/" + entry.path;
      entry.path.insert(0, module.name + "/");
      entries.push_back(std::move(entry));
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
  std::ranges::stable_sort(entries, {}, &artifact::Entry::path);
  const auto same_path = [](const artifact::Entry& one, const artifact::Entry& other) {
    return one.path == other.path;
  };
  entries.erase(std::unique(entries.begin(), entries.end(), same_path), entries.end());
}

}  // namespace gpl::client
