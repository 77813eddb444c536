#include "gpl/client/project_layout.h"

#include <algorithm>
#include <filesystem>

#include "client/environments/python_files.h"
#include "gpl/attempt/lent_work.h"
#include "gpl/client/project_notes.h"
#include "gpl/client/upload_check.h"
#include "gpl/core/job_reach.h"
#include "gpl/probe/directory_identity.h"
#include "gpl/probe/machine.h"

namespace gpl::client {
namespace {

std::string with_short_parents(const std::string& directory, std::size_t named_levels) {
  const std::string_view parents = ancestor_of(directory, named_levels + 1);
  std::string placed;
  for (std::size_t i = 0; i < depth_of(parents); ++i) placed += "_/";
  return placed + directory.substr(parents.size() + 1);
}

}  // namespace

std::size_t find_project_levels(const std::string& directory) {
  const std::string top = project_top(directory);
  if (top == directory || !path_inside(top, directory)) return 0;
  const std::size_t levels = depth_of(directory) - depth_of(top);
  for (std::size_t level = 0; level <= levels; ++level)
    if (is_home_or_root(std::string(ancestor_of(directory, level)))) return 0;
  return levels;
}

std::string job_path_of(const std::string& text) {
  const std::filesystem::path given = text;
  if (given.is_relative() && std::ranges::count(given, "..") == 0) return text;
  const std::string here = probe::working_folder();
  std::string path = (here / given).lexically_normal();
  if (given.is_absolute()) {
    const std::string top(ancestor_of(here, find_project_levels(here)));
    // $PWD may lead through a link.
    if (std::error_code missing; !path_inside(top, path))
      path = std::filesystem::weakly_canonical(path, missing);
    if (!path_inside(top, path)) return text;
  }
  if (path.ends_with('/')) path.pop_back();
  const std::string stored = stored_path_at(here, path);
  return stored.empty() ? "." : stored;
}

std::size_t reach_of_files(const SubmissionRequest& request) {
  std::size_t reach = reach_of(request.job);
  for (const DataWish& wish : request.data) reach = std::max(reach, split_level(wish.name).level);
  if (!request.skips_directory)
    for (const std::string& path : request.job.spec.stage)
      reach = std::max(reach, split_level(staged_path_of(request.source, path)).level);
  return reach;
}

Status choose_layout(SubmissionRequest& request) {
  JobSpec& spec = request.job.spec;
  const std::string& source = request.source;
  if (spec.staging == StagingMode::none) request.job.requirement.same_path = false;
  if (request.skips_directory && *spec.layout && *request.job.requirement.same_path)
    (*spec.layout)->directory = spec.folder.substr(1);
  if (request.skips_directory) return check_layout(request.job, reach_of_files(request));
  *spec.layout = {};
  if (spec.staging == StagingMode::none) return success();
  const bool same_path = *request.job.requirement.same_path;
  if (same_path && is_home_or_root(source))
    return Error{
        Code::invalid,
        "--same-path cannot replace a home or root directory. Run gpl from a project directory"};
  if (source == "/" || depth_of(source) > max_parent_levels)
    return check_layout(request.job, reach_of_files(request));
  const std::size_t levels = find_project_levels(source);
  // A repository in the home directory is no project, but git needs the names below it.
  const std::string git_top = artifact::work_tree_above(source).value_or(source + "/");
  const std::size_t git_levels = depth_of(source) - depth_of(ancestor_of(git_top, 1));
  // The private queue is on this machine.
  const auto identity = *request.job.requirement.shell || is_home_or_root(source)
                            ? std::nullopt
                            : probe::identify_directory(std::string(ancestor_of(source, levels)));
  const bool may_be_mounted = same_path || (identity && !*request.job.requirement.no_same_path);
  *spec.layout = JobLayout{
      may_be_mounted ? source.substr(1) : with_short_parents(source, std::max(levels, git_levels)),
      static_cast<std::uint32_t>(levels)};
  if (identity) (*spec.layout)->identity = identity->to_text();
  return check_layout(request.job, reach_of_files(request));
}

std::string path_at_home(std::string_view path, const std::string& directory) {
  const std::vector<std::string_view> names = split(path, '/');
  const std::vector<std::string_view> own = split(directory, '/');
  for (std::size_t i = 1; i + 2 < names.size() && own.size() > 1; ++i) {
    const bool is_stable = names[i + 1].starts_with(attempt::stable_name_prefix);
    if ((names[i] != "attempts" && names[i] != "jobs") || (!is_stable && names[i + 2] != "work"))
      continue;
    std::vector<std::string> rest(
        names.begin() + static_cast<std::ptrdiff_t>(i) + (is_stable ? 2 : 3), names.end());
    if (rest.empty() || (rest.front() != "_" && rest.front() != own[1]))
      return directory + "/" + joined(rest, "/");
    for (std::size_t level = 0; level < std::min(rest.size(), own.size() - 1) && rest[level] == "_";
         ++level)
      rest[level] = own[level + 1];
    return "/" + joined(rest, "/");
  }
  return "";
}

}  // namespace gpl::client
