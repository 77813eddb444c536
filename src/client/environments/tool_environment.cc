#include "client/environments/tool_environment.h"
#include <unistd.h>
#include <algorithm>
#include <filesystem>
#include "client/environments/project_python.h"
#include "client/environments/python_files.h"
#include "client/environments/unsent_environments.h"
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

}  // namespace

void choose_tools(SubmissionRequest& request, bool runs_here, const Voice& voice) {
  Requirement& asked = request.job.requirement;
  const Boxed<ToolEnvironment> earlier = std::exchange(*asked.tools, {});
  const bool is_named = !asked.environment.empty() &&
                        !is_lock_file(asked.environment.substr(0, asked.environment.find(':')));
  // A job of the private queue has the caller's PATH anyway.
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

void choose_shadowed_conda(SubmissionRequest& request) {
  const probe::EnvironmentSearch search = probe::own_environment_search();
  const std::string active = conda_root_of(search.conda_prefix);
  if (active.empty() || !can_add_conda(request)) return;
  // The job would call such a program by its name, and could get that of its Python instead.
  if (const std::vector<std::string>& command = request.job.spec.command;
      !command.empty() && command.front().find('/') != std::string::npos) {
    const auto directory = (std::filesystem::path(request.source) / command.front()).parent_path();
    if (std::error_code missing; std::filesystem::equivalent(directory, active + "/bin", missing))
      return;
  }
  request.tools = probe::read_tool_environment(active, needs_program_of(active, request, search));
  if (request.tools) request.tools->activation = pixi_activation_of(active, search);
}

void leave_needs_to_pixi(SubmissionRequest& request) {
  const std::optional<PixiRun> run = read_pixi_run(request.job.spec.command);
  if (!run || request.tools) return;
  if (const auto pixi = probe::read_pixi_environment(request.source, run->environment))
    std::erase_if(*request.job.spec.needs, [&](const std::string& name) {
      return ::access((pixi->root + "/bin/" + name).c_str(), X_OK) == 0;
    });
}

Result<std::vector<artifact::Entry>> settle_tools(Session& session, SubmissionRequest& request,
                                                  const Voice& voice) {
  using Files = std::vector<artifact::Entry>;
  Requirement& asked = request.job.requirement;
  if (!request.tools || request.python_is_settled || (*asked.locked && uses_pixi(**asked.locked)))
    return Files();
  const ToolEnvironment& tools = *request.tools;
  const auto do_without = [&](const std::string& cause) {
    voice.complain("warning: the job runs without the environment " +
                   printable(tools.root + ", because " + cause));
    return Files();
  };
  if (::access((tools.root + "/bin").c_str(), F_OK) != 0) return Files();
  const auto cluster = session.ask_for<wire::ClusterStatus>(wire::AskCluster{});
  if (!cluster.ok()) return cluster.error();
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
