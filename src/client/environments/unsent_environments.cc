#include "client/environments/unsent_environments.h"

#include <unistd.h>

#include <cstdlib>
#include <filesystem>
#include <mutex>
#include <set>

#include "client/environments/project_python.h"
#include "gpl/core/command_line.h"
#include "gpl/core/job_paths.h"
#include "gpl/core/locked_environment.h"
#include "gpl/core/text.h"

namespace gpl::client {
namespace {

/// A process that submits function calls chooses their environment again and again.
void warn_once(const Voice& voice, void (Voice::*print)(std::string_view) const,
               const std::string& warning) {
  static std::mutex mutex;
  static std::set<std::string> printed;
  if (voice.is_quiet() && print == &Voice::say) return;
  const std::scoped_lock lock(mutex);
  if (printed.insert(warning).second) (voice.*print)("warning: " + warning);
}

/// Returns "" for a path that does not exist.
std::string real_path_of(const std::string& path) {
  std::error_code missing;
  return std::filesystem::canonical(path, missing);
}

bool is_conda_root(const std::string& root) {
  return !root.empty() && ::access((root + "/conda-meta").c_str(), F_OK) == 0;
}

/// Returns the real path of the directory in whose bin `path` finds the program, or "".
std::string environment_of(const std::string& program, const std::string& path,
                           const probe::EnvironmentSearch& search) {
  const posix::Program found = posix::find_program({{program}, {"PATH=" + path}, search.folder});
  if (found.failure.errno_value != 0 || !found.path.starts_with('/')) return "";
  return real_path_of(std::string(ancestor_of(found.path, 2)));
}

/// Whether the job gets this environment, or one that pixi installs in its place.
bool is_provided(const std::string& root, const SubmissionRequest& request) {
  const LockedEnvironment* locked = request.job.requirement.locked->get();
  const bool runs_pixi = (locked != nullptr && uses_pixi(*locked)) ||
                         (!request.tools && read_pixi_run(request.job.spec.command));
  return (request.python && root == real_path_of(request.python->environment.root)) ||
         (request.tools && root == request.tools->root) ||
         (runs_pixi && root.find("/.pixi/envs/") != root.npos);
}

/// conda records every earlier activation, but only a stacked one stays on PATH.
std::set<std::string> active_environments(const probe::EnvironmentSearch& search) {
  std::set<std::string> roots = {conda_root_of(search.conda_prefix)};
  for (int level = 1;; ++level) {
    const char* prefix = std::getenv(("CONDA_PREFIX_" + std::to_string(level)).c_str());
    if (prefix == nullptr) break;
    if (std::ranges::count(split(search.path, ':'), std::string(prefix) + "/bin") > 0)
      roots.insert(conda_root_of(prefix));
  }
  roots.erase("");
  return roots;
}

/// The job's PATH starts with the virtual environment, even if the caller's does not.
void warn_of_reversed_order(const SubmissionRequest& request,
                            const probe::EnvironmentSearch& search, const Voice& voice) {
  const std::vector<std::string>& command = request.job.spec.command;
  if (!request.python || request.python->kind != probe::LocalPython::Kind::venv || command.empty())
    return;
  const std::string& venv = request.python->environment.root;
  const std::string active = conda_root_of(search.conda_prefix);
  if (!active.empty() && real_path_of(search.virtual_env) == venv &&
      environment_of(command.front(), search.path, search) == active &&
      ::access((venv + "/bin/" + command.front()).c_str(), X_OK) == 0)
    warn_once(voice, &Voice::complain,
              "your " + printable(command.front()) + " is from " + printable(active) +
                  ", but the job gets that of VIRTUAL_ENV. To choose, pass --environment");
}

}  // namespace

std::string conda_root_of(const std::string& path) {
  const std::string root = real_path_of(path);
  return is_conda_root(root) && ::access((root + "/condabin").c_str(), F_OK) != 0 ? root : "";
}

std::map<std::string, std::string> programs_of_unsent_environments(
    const SubmissionRequest& request, const probe::EnvironmentSearch& search) {
  const JobSpec& spec = request.job.spec;
  const LockedEnvironment* locked = request.job.requirement.locked->get();
  // The worker's pixi may install any of them.
  if (!request.tools && read_pixi_run(spec.command)) return {};
  std::vector<std::string> programs = *spec.needs;
  // A build may have a program of the command's name.
  if ((request.python || locked == nullptr) && !spec.calls && !spec.command.empty()) {
    const std::optional<PixiRun> run = read_pixi_run(spec.command);
    programs.push_back(spec.command[run ? run->program : 0]);
  }
  const std::string python = request.python ? request.python->environment.root : "";
  const std::string tools = request.tools ? request.tools->root : "";
  std::string path = search.path;
  for (const std::string& own : {tools, python})
    if (!own.empty()) path.insert(0, own + "/bin:");
  std::map<std::string, std::string> unsent;
  for (const std::string& program : programs) {
    const std::string root = environment_of(program, path, search);
    if (is_conda_root(root) && !is_provided(root, request) &&
        !has_word("uv pixi", base_name(program)))
      unsent.emplace(root, program);
  }
  return unsent;
}

bool can_add_conda(const SubmissionRequest& request) {
  const LockedEnvironment* locked = request.job.requirement.locked->get();
  return !request.tools && !read_pixi_run(request.job.spec.command) &&
         ((request.python && request.python->kind == probe::LocalPython::Kind::venv) ||
          (locked != nullptr && !uses_pixi(*locked)));
}

void warn_of_unsent_environments(const SubmissionRequest& request, const Voice& voice) {
  const Requirement& asked = request.job.requirement;
  const bool has_environment =
      request.tools || request.python || *asked.locked || read_pixi_run(request.job.spec.command);
  if (!has_environment || *asked.image) return;
  const probe::EnvironmentSearch search = probe::own_environment_search();
  // These are certain to differ, so --quiet does not hide them.
  const auto programs = programs_of_unsent_environments(request, search);
  for (const auto& [root, name] : programs)
    warn_once(voice, &Voice::complain,
              "your " + printable(name) + " is from " + printable(root) +
                  ", which is not sent, so the job gets the worker's. To choose that "
                  "environment, pass --environment");
  warn_of_reversed_order(request, search, voice);
  for (const std::string& root : active_environments(search)) {
    if (is_provided(root, request) || programs.contains(root)) continue;
    const bool can_send = can_add_conda(request) && root == conda_root_of(search.conda_prefix);
    warn_once(voice, &Voice::say,
              "the active conda environment " + printable(base_name(root)) +
                  (can_send ? " is not sent, because the job has another Python. To send it, name "
                              "one of its programs with --needs"
                            : " is not sent, because the job has another one. A script that calls "
                              "its programs gets the worker's"));
  }
}

void warn_of_pathless_activation(const SubmissionRequest& request, const Voice& voice) {
  const JobSpec& spec = request.job.spec;
  const Requirement& asked = request.job.requirement;
  const std::string activation = request.tools  ? request.tools->activation
                                 : asked.python ? *asked.python->activation
                                                : "";
  if ((spec.calls || spec.staging == StagingMode::none) &&
      activation.find("BASH_SOURCE") != std::string::npos)
    warn_once(voice, &Voice::say,
              "a pixi activation script uses BASH_SOURCE, which is not set for functions or "
              "with --no-stage. Pass the variables that depend on it with --env");
}

}  // namespace gpl::client
