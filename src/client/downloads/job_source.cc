#include "gpl/client/job_source.h"

#include <algorithm>
#include <utility>

#include "gpl/artifact/path_patterns.h"
#include "gpl/client/job_choice.h"
#include "gpl/core/job_paths.h"

namespace gpl::client {

std::string JobSource::addition_at(const std::string& path) const {
  if (is_tree_note(path)) return path;
  const auto [level, rest] = split_level(path);
  if (rest == ".gpl" || rest.starts_with(".gpl/")) return relative_path(stored_path(level, ".gpl"));
  const std::string enclosed = "/" + relative_path(path) + "/";
  for (const std::string& name : data)
    if (enclosed.starts_with("/" + name + "/")) return name;
  const std::size_t git = enclosed.find("/.git/");
  return git == std::string::npos ? "" : enclosed.substr(1, git) + ".git";
}

bool JobSource::selects(const std::vector<std::string>& patterns, const std::string& path) const {
  const std::string addition = addition_at(path);
  if (patterns.empty()) return addition.empty() && !is_above(path);
  const artifact::PathPatterns globs(patterns);
  return globs.matches(path) && (addition.empty() || globs.names_literally(addition));
}

std::vector<std::string> JobSource::with_project_git(std::vector<std::string> patterns) const {
  if (std::ranges::count(patterns, ".git") + std::ranges::count(patterns, ".git/") == 0)
    return patterns;
  for (const wire::ResultFile& file : files.listed())
    if (const auto [level, rest] = split_level(file.path); level > 0 && rest == ".git/HEAD")
      patterns.push_back(relative_path(stored_path(level, ".git")));
  return patterns;
}

std::string JobSource::project_pattern() const {
  std::size_t level = 0;
  for (const wire::ResultFile& file : files.listed())
    if (addition_at(file.path).empty()) level = std::max(level, split_level(file.path).level);
  return relative_path(stored_path(level, ""));
}

Result<JobSource> list_source(Session& session, JobId job) {
  wire::AskResults request{job, std::nullopt};
  request.source = true;
  Result<JobFiles> files = JobFiles::ask(session, request);
  if (!files.ok()) return std::move(files).error();
  const auto found = list_jobs(session, ask_about(job).queries, true);
  if (!found.ok()) return found.error();
  JobSource source{std::move(files).value(), {}};
  if (found.value().empty() || !found.value().front().description) return source;
  const JobSpec& spec = found.value().front().description->spec;
  if (spec.staging == StagingMode::none)
    return Error{Code::not_found,
                 name_of_job(job) + " used --no-stage, so its source was not stored"};
  constexpr std::string_view before_name = "=./";
  for (const std::string& data : spec.data)
    if (const std::size_t at = data.rfind(before_name); at != std::string::npos)
      source.data.push_back(relative_path(data.substr(at + before_name.size())));
  return source;
}

}  // namespace gpl::client
