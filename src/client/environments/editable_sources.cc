#include "client/environments/editable_sources.h"

#include <fcntl.h>
#include <sys/stat.h>

#include <algorithm>
#include <cstdint>
#include <filesystem>
#include <map>
#include <string_view>
#include <utility>
#include <vector>

#include "client/environments/python_files.h"
#include "gpl/attempt/attachments.h"
#include "gpl/client/taken_files.h"
#include "gpl/core/job_paths.h"
#include "gpl/core/text.h"
#include "gpl/posix/error.h"
#include "gpl/posix/file.h"
#include "gpl/python/package.h"

namespace gpl::client {
namespace {

/// Every attempt gets its own copy of these.
constexpr std::uint64_t max_source_bytes = std::uint64_t{256} << 20U;

using AddedEntries = std::map<std::string, artifact::Entry>;

void add_with_parents(artifact::Entry entry, AddedEntries& entries) {
  for (std::string path = entry.path; path.find('/') != std::string::npos;) {
    path.resize(path.rfind('/'));
    artifact::Entry directory;
    directory.path = path;
    directory.type = artifact::EntryType::directory;
    directory.mode = 0755;
    if (!entries.try_emplace(path, std::move(directory)).second) break;
  }
  artifact::Entry& place = entries[entry.path];
  place = std::move(entry);
}

/// The time is fixed, so that the tree is the same each time.
Status add_hook_file(const std::string& name, std::string_view text,
                     const std::string& temp_directory, AddedEntries& entries) {
  const std::string path = temp_directory + "/hook-" + name;
  const posix::Fd file(::open(path.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600));
  const timespec times[] = {{0, UTIME_OMIT}, {1'000'000'000, 0}};
  struct stat status = {};
  if (!file.valid() || !posix::write_all(file.get(), text).ok() ||
      ::futimens(file.get(), times) != 0 || ::fstat(file.get(), &status) != 0)
    return posix::io_error("cannot write " + path);
  artifact::Entry entry =
      artifact::entry_of(std::string(attempt::import_hook_directory) + "/" + name, status);
  entry.source = path;
  add_with_parents(std::move(entry), entries);
  return success();
}

Status add_outside_source(const std::string& real, const std::string& environment, bool is_ignored,
                          const std::string& place, AddedEntries& entries) {
  Result<artifact::Selection> files = select_source(real, environment, is_ignored);
  if (!files.ok())
    return Error{files.error().code, std::string(split(files.error().message, '\n').front())};
  if (files.value().bytes > max_source_bytes)
    return Error{Code::too_large, "it is larger than " + format_memory_size(max_source_bytes)};
  for (artifact::Entry& entry : files.value().entries) {
    if (entry.path.find("__pycache__") != std::string::npos) continue;
    if (entry.source.empty()) entry.source = real + "/" + entry.path;
    if (const std::string target =
            (std::filesystem::path(entry.source).parent_path() / entry.link_target)
                .lexically_normal();
        entry.type == artifact::EntryType::symlink && !path_inside(real, target))
      entry.link_target = target;
    entry.path.insert(0, place + "/");
    add_with_parents(std::move(entry), entries);
  }
  return success();
}

bool is_installed(const std::string& path, const std::string& environment) {
  return path.find("site-packages") != std::string::npos ||
         path.find("dist-packages") != std::string::npos || path.starts_with("/usr/lib/") ||
         !path_inside(environment, path).value_or("").empty();
}

bool may_be_imported(const std::filesystem::path& path) {
  std::error_code missing;
  return path.filename() != "__pycache__" && path.extension() != ".pyc" &&
         (path.extension() == ".py" ||
          std::filesystem::exists(path.parent_path() / "__init__.py", missing));
}

void merge_into(artifact::Selection& selection, AddedEntries added) {
  std::vector<artifact::Entry>& all = selection.entries;
  std::erase_if(all, [&](const artifact::Entry& entry) { return added.contains(entry.path); });
  const auto own = std::ssize(all);
  for (auto& [path, entry] : added) all.push_back(std::move(entry));
  std::ranges::inplace_merge(all, all.begin() + own, {}, &artifact::Entry::path);
}

/// Returns the entry of JobSpec::python_path for the selected directory `source + below`.
std::string place_in_project(artifact::Selection& selection, const std::string& source,
                             const std::string& below) {
  const auto is_below = [&](const std::string& path) {
    return !is_above(path) && ("/" + path).starts_with(below + "/");
  };
  for (const std::string& path : built_in_place(selection))
    if (is_below(path))
      (void)add_data(selection, std::filesystem::path(source) / path,
                     path);  // else it stays ignored
  // An incomplete copy of a package must not hide the original, where that exists.
  const bool is_incomplete = std::ranges::any_of(selection.ignored, [&](const auto& each) {
    return is_below(each.path) && !each.path.ends_with(".DS_Store") &&
           may_be_imported(source + "/" + each.path);
  });
  return (is_incomplete ? "" : "./") + (below.empty() ? "." : below.substr(1));
}

}  // namespace

void add_python_path(artifact::Selection& selection, JobSpec& spec, const std::string& source,
                     const Voice& voice) {
  *spec.python_path = Boxed<std::string>();
  const auto variable = std::ranges::find(spec.env.rbegin(), spec.env.rend(), "PYTHONPATH",
                                          &EnvironmentVariable::name);
  if (variable == spec.env.rend() || spec.staging == StagingMode::none) return;
  std::vector<std::string> places;
  AddedEntries added;
  for (const std::string_view entry : split(variable->value, ':')) {
    std::string& place = places.emplace_back();
    std::error_code missing;
    const std::string real =
        std::filesystem::canonical(std::filesystem::path(source) / entry, missing);
    const std::optional<std::string> below = path_inside(source, real);
    // A relative entry inside the project already refers to the job's copy.
    if (missing || (below && !entry.starts_with('/') && !entry.starts_with(".."))) continue;
    const bool is_ignored = is_ignored_source(real, source, selection.ignored);
    if (const auto above = package_place(selection.packages, source, real);
        above && above->find(':') == std::string::npos) {
      place = "." + *above;
    } else if (below && !is_ignored && !is_home_or_root(source) &&
               below->find(':') == std::string::npos) {
      place = place_in_project(selection, source, *below);
    } else if (!is_installed(real, "/usr/local/lib")) {
      const std::string copy = ".gpl/path/" + std::to_string(places.size());
      const Status taken = add_outside_source(real, "", is_ignored, copy, added);
      if (taken.ok())
        place = copy;
      else
        voice.complain("warning: " + printable(entry) +
                       " of PYTHONPATH is not copied to the job: " + taken.error().message);
    }
  }
  if (std::ranges::all_of(places, &std::string::empty)) return;
  merge_into(selection, std::move(added));
  spec.python_path->emplace() = joined(places, ":");
}

bool can_copy_editable_sources(const probe::LocalPython& python) {
  return std::ranges::all_of(python.sources, [&](const std::string& source) {
    std::error_code missing;
    const std::filesystem::path real = std::filesystem::canonical(source, missing);
    if (missing || is_installed(source, python.environment.root)) return true;
    const Result<artifact::Selection> files = select_source(real, python.environment.root, false);
    return files.ok() &&
           std::ranges::none_of(files.value().ignored, [&](const artifact::Ignored& each) {
             return may_be_imported(real / each.path);
           });
  });
}

Result<bool> add_editable_sources(artifact::Selection& selection, const probe::LocalPython& python,
                                  const std::string& project, const std::string& temp_directory,
                                  const Voice& voice) {
  AddedEntries added;
  std::string pairs;
  for (std::size_t i = 0; i < python.sources.size(); ++i) {
    const std::string& source = python.sources[i];
    std::error_code missing;
    const std::string real = std::filesystem::canonical(source, missing);
    if (missing || is_installed(source, python.environment.root)) continue;
    const bool is_ignored = is_ignored_source(real, project, selection.ignored);
    std::string place = ".gpl/sources/" + std::to_string(i);
    if (const auto above = package_place(selection.packages, project, real)) {
      place = "." + *above;
    } else if (const auto below = path_inside(project, real); below && !is_ignored) {
      place = "." + *below;
    } else if (const Status taken =
                   add_outside_source(real, python.environment.root, is_ignored, place, added);
               !taken.ok()) {
      voice.complain("warning: on this machine, the job will see later edits to " +
                     printable(source) + ", which cannot be copied: " + taken.error().message);
      continue;
    }
    for (const std::string& name : {source, real})
      pairs.append(name).append(1, '\0').append(place).append(1, '\0');
  }
  if (pairs.empty()) return false;
  Status written = add_hook_file("sources", pairs, temp_directory, added);
  if (written.ok())
    written = add_hook_file("sitecustomize.py", python::package_file("_import_hook.py"),
                            temp_directory, added);
  if (!written.ok()) return written.error();
  merge_into(selection, std::move(added));
  return true;
}

}  // namespace gpl::client
