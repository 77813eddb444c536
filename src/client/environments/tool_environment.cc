#include "client/environments/tool_environment.h"
#include <unistd.h>
#include <algorithm>
#include <filesystem>
#include <map>
#include <mutex>
#include <set>
#include "client/environments/project_python.h"
#include "client/environments/python_files.h"
#include "gpl/client/upload_check.h"
#include "gpl/core/command_line.h"
#include "gpl/core/job_paths.h"
#include "gpl/core/locked_environment.h"
#include "gpl/core/text.h"
#include "gpl/probe/conda_environment.h"
#include "gpl/probe/package_queries.h"
#include "gpl/probe/pixi_project.h"

namespace gpl::client {
namespace {

std::string find_active_conda(const std::vector<std::string>& command,
                              const probe::EnvironmentSearch& search) {
  const std::optional<PixiRun> run = read_pixi_run(command);
  const auto pixi = probe::read_pixi_environment(search.folder, run ? run->environment : "default");
  if (run) {
    // The worker's pixi runs a task or a shell line, and installs a missing program.
    if (!pixi || std::ranges::count(pixi->tasks, command[run->program]) > 0) return "";
    const posix::Command program{
        {command[run->program]}, {"PATH=" + pixi->root + "/bin:" + search.path}, search.folder};
    return posix::find_program(program).failure.errno_value == 0 ? pixi->root : "";
  }
  const bool is_chosen = !search.conda_prefix.empty() &&
                         ::access((search.conda_prefix + "/condabin").c_str(), F_OK) != 0;
  return pixi && !is_chosen ? pixi->root : search.conda_prefix;
}

/// The job's PATH has the environment, so the worker needs neither pixi nor this path.
void call_tool_directly(SubmissionRequest& request) {
  std::vector<std::string>& command = request.job.spec.command;
  if (const std::optional<PixiRun> run = read_pixi_run(command);
      run && request.tools->root.ends_with("/.pixi/envs/" + run->environment))
    command.erase(command.begin(), command.begin() + static_cast<std::ptrdiff_t>(run->program));
  if (const auto path =
          (std::filesystem::path(request.source) / command.front()).lexically_normal();
      path.parent_path() == request.tools->root + "/bin")
    command.front() = path.filename();
}

/// A process that submits function calls chooses their environment again and again.
void warn_once(const Voice& voice, const std::string& warning) {
  static std::mutex mutex;
  static std::set<std::string> printed;
  const std::scoped_lock lock(mutex);
  if (!voice.is_quiet() && printed.insert(warning).second) voice.say("warning: " + warning);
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

/// Returns the conda environments, beside the job's own, from which the shell takes the command or
/// one of --needs. Each has the name of such a program.
std::map<std::string, std::string> programs_of_unsent_environments(
    const SubmissionRequest& request, const probe::EnvironmentSearch& search) {
  const JobSpec& spec = request.job.spec;
  const LockedEnvironment* locked = request.job.requirement.locked->get();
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
    const bool is_built =
        locked != nullptr && uses_pixi(*locked) && root.find("/.pixi/envs/") != root.npos;
    if (is_conda_root(root) && root != real_path_of(python) && root != tools && !is_built &&
        !has_word("uv pixi", base_name(program)))
      unsent.emplace(root, program);
  }
  return unsent;
}

}  // namespace

void choose_tools(SubmissionRequest& request, bool runs_here, const Voice& voice) {
  Requirement& asked = request.job.requirement;
  const Boxed<ToolEnvironment> earlier = std::exchange(*asked.tools, {});
  const bool is_named = !asked.environment.empty() &&
                        !is_lock_file(asked.environment.substr(0, asked.environment.find(':')));
  // A local run has the caller's PATH anyway.
  if (*asked.image || (!earlier && (asked.environment == "none" || (runs_here && !is_named))))
    return;
  const probe::EnvironmentSearch search = probe::own_environment_search();
  request.tools = probe::read_tool_environment(
      earlier    ? earlier->root
      : is_named ? (std::filesystem::path(request.source) / asked.environment).string()
                 : find_active_conda(request.job.spec.command, search),
      static_cast<bool>(earlier));
  if (earlier && !request.tools)
    voice.complain("warning: the job runs without " + printable(earlier->root) +
                   ", which is gone. Pass --environment, or --as-it-was");
  // An outdated environment must not replace the one that the worker's pixi would install.
  if (request.tools && !is_named && read_pixi_run(request.job.spec.command))
    if (const probe::PixiState state = probe::ask_pixi(request.tools->root);
        state.is_lock_stale || !state.pending.empty())
      request.tools.reset();
  if (!request.tools) return;
  // A rerun has lost its `pixi run`, so no worker would update the environment.
  if (earlier && ancestor_of(earlier->root, 1).ends_with("/.pixi/envs"))
    if (const probe::PixiState state = probe::ask_pixi(earlier->root);
        state.is_lock_stale || !state.pending.empty())
      voice.complain("warning: the job gets " + printable(earlier->root) +
                     " as it is, although pixi would update it. Run 'pixi install'");
  if (is_named && !earlier) asked.environment.clear();
  request.tools->activation = pixi_activation_of(request.tools->root, search);
}

void choose_shadowed_conda(SubmissionRequest& request, const Voice& voice) {
  const std::vector<std::string>& command = request.job.spec.command;
  const LockedEnvironment* locked = request.job.requirement.locked->get();
  if (!request.tools && (read_pixi_run(command) || (!request.python && locked == nullptr))) return;
  const probe::EnvironmentSearch search = probe::own_environment_search();
  const std::string active = real_path_of(search.conda_prefix);
  const std::string program = command.empty() ? "" : command.front();
  const bool has_venv = request.python && request.python->kind == probe::LocalPython::Kind::venv;
  // The job would call such a program by its name, and could get that of its Python instead.
  const bool names_path =
      program.find('/') != program.npos &&
      real_path_of((std::filesystem::path(request.source) / program).parent_path()) ==
          active + "/bin";
  const bool can_send =
      !request.tools && !names_path && (has_venv || (locked != nullptr && !uses_pixi(*locked))) &&
      is_conda_root(active) && ::access((active + "/condabin").c_str(), F_OK) != 0;
  const auto unsent = programs_of_unsent_environments(request, search);
  if (can_send) {
    request.tools = probe::read_tool_environment(active, unsent.contains(active));
    if (request.tools)
      request.tools->activation = pixi_activation_of(active, search);
    else
      warn_once(voice,
                "the active conda environment " + printable(base_name(active)) +
                    " is not sent, because the job has another Python. To send it, name one of "
                    "its programs with --needs");
  }
  for (const auto& [root, name] : unsent)
    if (!request.tools || request.tools->root != root)
      warn_once(voice, "your " + printable(name) + " is from " + printable(root) +
                           ", which is not sent, so the job gets the worker's. To choose that "
                           "environment, pass --environment");
  if (can_send && has_venv &&
      real_path_of(search.virtual_env) == request.python->environment.root &&
      environment_of(program, search.path, search) == active &&
      ::access((request.python->environment.root + "/bin/" + program).c_str(), X_OK) == 0)
    warn_once(voice, "your " + printable(program) + " is from " + printable(active) +
                         ", but the job gets that of VIRTUAL_ENV. To choose, pass --environment");
}

void leave_needs_to_pixi(SubmissionRequest& request) {
  const std::optional<PixiRun> run = read_pixi_run(request.job.spec.command);
  if (!run || request.tools) return;
  if (const auto pixi = probe::read_pixi_environment(request.source, run->environment))
    std::erase_if(*request.job.spec.needs, [&](const std::string& name) {
      return ::access((pixi->root + "/bin/" + name).c_str(), X_OK) == 0;
    });
}

void warn_of_pathless_activation(const SubmissionRequest& request, const Voice& voice) {
  const JobSpec& spec = request.job.spec;
  const Requirement& asked = request.job.requirement;
  const std::string activation = request.tools  ? request.tools->activation
                                 : asked.python ? *asked.python->activation
                                                : "";
  if ((spec.calls || spec.staging == StagingMode::none) &&
      activation.find("BASH_SOURCE") != std::string::npos)
    warn_once(voice,
              "a pixi activation script uses BASH_SOURCE, which is not set for functions or "
              "with --no-stage. Pass the variables that depend on it with --env");
}

Result<std::vector<artifact::Entry>> settle_tools(Session& session, SubmissionRequest& request,
                                                  const Voice& voice) {
  using Files = std::vector<artifact::Entry>;
  Requirement& asked = request.job.requirement;
  if (!request.tools || request.python_is_settled || (*asked.locked && uses_pixi(**asked.locked)))
    return Files();
  const ToolEnvironment& tools = *request.tools;
  const auto do_without = [&](const std::string& cause) {
    voice.say("warning: the job runs without the environment " +
              printable(tools.root + ", because " + cause));
    return Files();
  };
  if (::access((tools.root + "/bin").c_str(), F_OK) != 0) return Files();
  const Result<wire::ClusterStatus> cluster = settled_cluster(session);
  if (!cluster.ok()) return cluster.error();
  if (std::min(session.level(), *cluster.value().feature_level) < decltype(asked.tools)::added_in)
    return do_without("some machines have an older gpl");
  std::vector<std::string> obstacles;
  for (const wire::PeerSummary& peer : cluster.value().peers)
    if (std::string obstacle = find_obstacle(tools, peer.view.host); !obstacle.empty())
      obstacles.push_back(std::move(obstacle));
  if (!obstacles.empty() && obstacles.size() == cluster.value().peers.size())
    return do_without(obstacles.front());

  // The selection and the upload gate treat it like a conda environment with Python.
  SubmissionRequest as_python = request;
  as_python.python = probe::LocalPython();
  as_python.python->kind = probe::LocalPython::Kind::conda;
  as_python.python->environment.root = tools.root;
  as_python.job.requirement.python.emplace().environment.root = tools.root;
  as_python.job.requirement.python->activation = tools.activation;
  Result<Files> files = python_files(*as_python.python, "", {}, "");
  if (!files.ok()) return do_without("gpl " + files.error().message);
  Status allowed = check_activation_scripts(as_python, voice);
  if (allowed.ok()) allowed = check_uploads(as_python, {}, files.value(), "", voice);
  if (!allowed.ok()) {
    voice.complain(allowed.error().message);
    return do_without("it cannot be uploaded");
  }
  *asked.tools = tools;
  if (obstacles.empty()) call_tool_directly(request);
  return files;
}

}  // namespace gpl::client
