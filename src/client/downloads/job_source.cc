#include "gpl/client/job_source.h"

#include <utility>

#include "gpl/artifact/path_patterns.h"
#include "gpl/client/job_choice.h"

namespace gpl::client {

std::string JobSource::addition_at(const std::string& path) const {
  const std::string enclosed = "/" + path + "/";
  if (enclosed.starts_with("/.gpl/")) return ".gpl";
  for (const std::string& name : data)
    if (enclosed.starts_with("/" + name + "/")) return name;
  const std::size_t git = enclosed.find("/.git/");
  return git == std::string::npos ? "" : path.substr(0, git) + ".git";
}

bool JobSource::selects(const std::vector<std::string>& patterns, const std::string& path) const {
  const std::string addition = addition_at(path);
  if (patterns.empty()) return addition.empty();
  const artifact::PathPatterns globs(patterns);
  return globs.matches(path) && (addition.empty() || globs.names_literally(addition));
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
      source.data.push_back(data.substr(at + before_name.size()));
  return source;
}

}  // namespace gpl::client
