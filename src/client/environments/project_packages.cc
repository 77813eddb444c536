// Python packages that lie in the project, but outside the current directory.
#include <algorithm>
#include <filesystem>

#include "client/environments/python_files.h"
#include "gpl/artifact/project_files.h"
#include "gpl/client/project_layout.h"
#include "gpl/client/project_notes.h"
#include "gpl/core/job_paths.h"

namespace gpl::client {
namespace {

constexpr std::uint64_t max_project_package_bytes = std::uint64_t{256} << 20U;

/// Returns false if the package belongs in the copy, but is ignored or too large.
bool add_project_package(artifact::Selection& selection, const JobDescription& job,
                         std::string_view package) {
  const std::string& source = job.spec.folder;
  const std::string top(ancestor_of(source, project_levels(job.spec)));
  const std::string environment =
      job.requirement.python ? job.requirement.python->environment.root : "";
  std::error_code missing;
  const std::string real =
      std::filesystem::canonical(std::filesystem::path(source) / package, missing);
  if (!path_inside(top, real) || path_inside(source, real) || path_inside(environment, real) ||
      !std::filesystem::is_directory(real, missing) ||
      std::ranges::count(selection.packages, real) > 0)
    return true;
  artifact::SelectionOptions options;
  options.project_levels = depth_of(real) - depth_of(top);
  options.is_implied = true;
  Result<artifact::Selection> files = select_source(real, environment, false, options);
  if (!files.ok() || files.value().files == 0 || files.value().bytes > max_project_package_bytes)
    return false;
  files.value().packages = {real};
  artifact::complete_selection(selection, source, std::move(files).value(), real);
  return true;
}

}  // namespace

void add_project_packages(artifact::Selection& selection, const SubmissionRequest& request,
                          const Voice& voice) {
  const JobDescription& job = request.job;
  if (project_levels(job.spec) == 0) return;
  for (const std::string& package : request.locked_packages)
    if (std::ranges::count(job.spec.stage, package) == 0 &&
        !add_project_package(selection, job, package))
      voice.complain("warning: the package in " + printable(package) +
                     " is ignored or too large, so the job may lack its files. Add --data " +
                     printable(shell_words({package})));
  // Whatever is not added here is copied to a place of its own.
  if (!*job.spec.omits_project_files) {
    if (request.python)
      for (const std::string& package : request.python->sources)
        add_project_package(selection, job, package);
    for (const auto& [name, value] : job.spec.env)
      if (name == "PYTHONPATH")
        for (const std::string_view entry : split(value, ':'))
          add_project_package(selection, job, entry);
  }
  if (*job.spec.is_session)
    write_note(job.spec.folder, "packages " + job.spec.name,
               joined(selection.packages, std::string_view("\0", 1)));
}

void add_session_packages(artifact::Selection& selection, const JobDescription& job) {
  if (project_levels(job.spec) == 0) return;
  const std::string packages = read_note(job.spec.folder, "packages " + job.spec.name);
  for (const std::string_view package : split(packages, '\0'))
    add_project_package(selection, job, package);
}

}  // namespace gpl::client
