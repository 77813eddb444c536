// Selects the files of a job from the current directory and the rest of its project.
#include <sys/stat.h>

#include <filesystem>
#include <map>

#include "client/environments/python_files.h"
#include "gpl/artifact/path_patterns.h"
#include "gpl/artifact/project_files.h"
#include "gpl/client/delivered_files.h"
#include "gpl/client/project_layout.h"
#include "gpl/client/taken_files.h"
#include "gpl/client/upload_check.h"
#include "gpl/core/job_paths.h"

namespace gpl::client {
namespace {

void add_project_files(artifact::Selection& selection, artifact::ProjectFiles& project,
                       const JobSpec& spec, const std::string& source,
                       const std::function<std::vector<std::string>()>& needed_by_git) {
  Result<artifact::Selection> files = Error{Code::denied, "--no-project-files"};
  if (!*spec.omits_project_files) files = project.select_all();
  if (!files.ok()) std::ranges::move(project.list_rest(), std::back_inserter(selection.ignored));
  if (!files.ok() && needed_by_git) files = project.select_only(needed_by_git());
  if (!files.ok()) return;
  artifact::merge_selection(selection, source, std::move(files).value(), project.top());
}

}  // namespace

void add_output_directories(artifact::Selection& selection, const JobDescription& job,
                            const std::string& source) {
  if (!*job.spec.layout) return;
  std::vector<std::string> named = job.spec.outputs;
  if (job.checkpoint) named.push_back(job.checkpoint->folder);
  const artifact::PathPatterns patterns(named);
  for (const std::string& literal : patterns.literal_paths()) {
    const auto [level, rest] = split_level(literal);
    const std::string root = std::string(ancestor_of(source, level)) + "/";
    for (std::size_t names = depth_of(rest); level > 0 && names > 0; --names) {
      const std::string_view path = ancestor_of(rest, names - 1);
      struct stat status = {};
      if (::lstat((root + std::string(path)).c_str(), &status) != 0 || !S_ISDIR(status.st_mode))
        break;
      artifact::merge_selection(selection, source,
                                {{artifact::entry_of(std::string(path), status)}, {}}, root);
    }
  }
}

std::string staged_path_of(const std::string& source, const std::string& path) {
  std::filesystem::path named = (std::filesystem::path(source) / path).lexically_normal();
  if (!named.has_filename()) named = named.parent_path();
  if (std::error_code missing; !path_inside(source, named)) {
    const std::filesystem::path real = std::filesystem::weakly_canonical(named, missing);
    if (path.starts_with('/') && !path_inside(project_top(source), named))
      named = real == source ? real
                             : std::filesystem::weakly_canonical(named.parent_path(), missing) /
                                   named.filename();
  }
  return stored_path_at(source, named.native());
}

Result<artifact::Selection> select_files(
    const JobSpec& spec, const std::string& source, std::shared_ptr<artifact::GitListing> listing,
    std::vector<std::string> never,
    const std::function<std::vector<std::string>()>& needed_by_git) {
  if (spec.staging == StagingMode::none) return artifact::Selection();
  artifact::SelectionOptions options;
  // The layout may be that of a job from the cluster, which must not widen the project.
  const std::size_t levels = options.project_levels =
      project_levels(spec) > 0 ? std::min(project_levels(spec), find_project_levels(source)) : 0;
  std::map<std::size_t, artifact::SelectionOptions> named_above;
  for (const std::string& path : spec.stage) {
    const std::string stored = staged_path_of(source, path);
    const auto [level, rest] = split_level(stored);
    if (level == 0 || !*spec.layout || (level > levels && (path.starts_with('/') || rest.empty())))
      options.always.push_back(path);
    else
      named_above[std::max(level, levels)].always.push_back(
          placed_path(source, stored).value_or(path));
    if (level > 0) never.push_back(stored);
    if (level > 0 && level <= levels && rest.empty()) options.always.emplace_back(".");
  }
  for (const WorkerData& data : worker_data_of(spec))
    if (!data.name.empty()) never.push_back(data.name);
  std::optional<artifact::ProjectFiles> project;
  if (levels > 0) project.emplace(source, levels, never);
  options.never = std::move(never);
  options.listing = std::move(listing);
  DeliveredFiles delivered;
  options.is_exempt = [&](const artifact::Entry& file) { return delivered.contains(file); };
  options.takes_nothing = is_home_or_root(source);
  Result<artifact::Selection> selected = artifact::select(source, options);
  if (!selected.ok()) return selected;
  artifact::Selection& selection = selected.value();
  // A tree stores the files of parent directories under these names.
  std::erase_if(selection.entries, [&](const artifact::Entry& entry) {
    const bool is_reserved =
        is_above(entry.path) || is_tree_note(entry.path.substr(0, entry.path.find('/')));
    if (is_reserved && depth_of(entry.path) == 1)
      selection.notes.push_back(
          {artifact::Note::Kind::left_out, "./" + entry.path, "has a name that gpl reserves"});
    return is_reserved;
  });
  if (project) add_project_files(selection, *project, spec, source, needed_by_git);
  for (auto& [level, named] : named_above) {
    const std::string root = std::string(ancestor_of(source, level)) + "/";
    named.only_always = true;
    Result<artifact::Selection> files = artifact::select(root, named);
    if (!files.ok()) return files;
    for (const std::string& path : named.always)
      std::erase_if(selection.ignored, [&](const artifact::Ignored& each) {
        return path_inside(path, placed_path(source, each.path).value_or("")).has_value();
      });
    artifact::merge_selection(selection, source, std::move(files).value(), root);
  }
  if (project || !named_above.empty()) artifact::settle_link_notes(selection, source);
  if (Status added = add_worker_links(selection, spec); !added.ok()) return added.error();
  return selected;
}

}  // namespace gpl::client
