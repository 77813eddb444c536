#include "peer/execution/preparation/launch_spec.h"

#include <algorithm>
#include <utility>

#include "gpl/attempt/pixi_activation.h"
#include "gpl/config/caller_variables.h"
#include "gpl/core/packed_environment.h"

namespace gpl::peer {
namespace {

void merge_values(JobSpec& values, bool restricts_caller, JobDescription& job) {
  job.spec.env = std::move(values.env);
  if (values.calls) job.spec.calls = std::move(values.calls);
  if (*values.caller) job.spec.caller = std::move(values.caller);
  job.spec.sealed->clear();
  job.spec.variables_tree->clear();
  if (!restricts_caller || !*job.spec.caller) return;
  // A job of a private queue that has become a cluster has all of its caller's variables.
  auto shell = std::exchange(*job.requirement.shell, {});
  config::restrict_variables(**job.spec.caller, job);
  *job.requirement.shell = std::move(shell);
}

/// The caller's values win if that environment was active, because they may have changed since.
void merge_activation(probe::Activation activation, JobDescription& job) {
  if (activation.variables.empty()) return;
  const Requirement& needs = job.requirement;
  if (const CallerState* caller = job.spec.caller->get()) {
    const auto own = unpack_environment(caller->variables).value_or({});
    const auto is_active = [&](const std::string& root) {
      return std::ranges::count(own, EnvironmentVariable{"CONDA_PREFIX", root}) > 0;
    };
    if ((needs.python && is_active(needs.python->environment.root)) ||
        (*needs.tools && is_active((*needs.tools)->root)))
      std::erase_if(activation.variables, [&](const EnvironmentVariable& each) {
        // Of a search path, a cluster's job has inherited only some entries.
        return each.name != "CONDA_PREFIX" && (*needs.shell || !each.name.ends_with("PATH")) &&
               std::ranges::count(own, each.name, &EnvironmentVariable::name) > 0;
      });
  }
  probe::add_activation(activation, job.spec);
}

}  // namespace

/// The sequence matters: it orders the variables, and an activation reads the changes before it.
AttemptOrder order_for_keeper(AttemptOrder order, LaunchSpec& launch) {
  JobDescription& job = order.description;
  std::vector<EnvironmentVariable>& env = job.spec.env;
  order.may_decline = launch.may_decline;
  if (launch.values) merge_values(*launch.values, launch.restricts_caller, job);
  if (launch.tree) job.tree = std::move(*launch.tree);
  job.spec.inputs->clear();
  if (!launch.arguments_directory.empty())
    env.push_back({"GPL_INPUT", std::move(launch.arguments_directory)});

  if (launch.tools_root.empty()) *job.requirement.tools = {};
  order.tools_path = std::move(launch.tools_path);
  merge_activation(std::move(launch.tools_activation), job);

  if (launch.locked_key)
    (*job.requirement.locked)->key = std::move(*launch.locked_key);
  else
    *job.requirement.locked = {};
  if (!launch.build_command.empty()) job.spec.command = std::move(launch.build_command);
  env.insert_range(env.begin(), launch.build_variables);
  if (launch.locked_python) job.requirement.python = std::move(launch.locked_python);

  order.allocation.environment = std::move(launch.python_root);
  merge_activation(std::move(launch.python_activation), job);
  env.append_range(launch.service_variables);
  return order;
}

std::string python_activation_script(const JobDescription& job, const LaunchSpec& launch) {
  const Boxed<JobPython>& python =
      launch.locked_python ? launch.locked_python : job.requirement.python;
  if (!launch.tools_root.empty()) return python ? *python->activation : "";
  if (!launch.locked_python && !*job.requirement.tools) return attempt::early_activation(job);
  // The job's environments have changed. These are the fields that decide when a script runs.
  JobDescription changed;
  changed.spec.folder = job.spec.folder;
  changed.spec.layout = job.spec.layout;
  if (job.spec.calls) changed.spec.calls.emplace();
  changed.requirement.python = python;
  return attempt::early_activation(changed);
}

}  // namespace gpl::peer
