#include "slurm/runtime/batch_context.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <cstdlib>

#include "gpl/core/text.h"
#include "gpl/gang/own_host_name.h"
#include "gpl/posix/file.h"
#include "gpl/posix/process_info.h"
#include "gpl/slurm/runtime/batch_script.h"
#include "gpl/slurm/syntax/slurm_variables.h"

namespace gpl::slurm {
namespace {

/// Scripts connect to this name, so it must resolve even without DNS.
std::string local_node_name() {
  const std::string name = gang::own_host_name();
  return gang::hosts_file_has({{name, ""}}) ? name : "localhost";
}

}  // namespace

std::string BatchContext::to_text() const {
  return joined({std::to_string(runner), std::to_string(tasks), std::to_string(cpus_per_task),
                 std::to_string(gpus_per_task), folder},
                " ");
}

std::optional<BatchContext> BatchContext::inherited() {
  const char* text = std::getenv(variable);
  TextCursor in(text != nullptr ? text : "");
  BatchContext context;
  for (std::uint32_t* field :
       {&context.runner, &context.tasks, &context.cpus_per_task, &context.gpus_per_task}) {
    const auto number = number_in<std::uint32_t>(in.take_while(is_digit));
    if (!number || !in.take(' ')) return std::nullopt;
    *field = *number;
  }
  context.folder = in.rest();
  return context;
}

Result<posix::Command> BatchContext::initial_environment() const {
  auto variables = posix::process_environment(static_cast<pid_t>(runner));
  if (variables.ok()) return posix::Command{{}, std::move(variables).value(), ""};
  const auto saved = posix::read_file_at(AT_FDCWD, folder + "/environment", 8U << 20U);
  if (!saved.ok()) return variables.error();
  const std::vector<std::string_view> entries = split(saved.value(), '\0');
  return posix::Command{{}, {entries.begin(), entries.end()}, ""};
}

bool is_inside_batch_script() { return std::getenv(BatchContext::variable) != nullptr; }

bool is_in_place(const posix::Command& command) {
  return !variable_of(command, in_place_variable).empty();
}

std::vector<std::uint32_t> spread_tasks(std::uint32_t tasks, std::size_t nodes) {
  std::vector<std::uint32_t> counts(nodes, static_cast<std::uint32_t>(tasks / nodes));
  for (std::size_t node = 0; node < tasks % nodes; ++node) ++counts[node];
  return counts;
}

std::string variable_of(const posix::Command& command, std::string_view name) {
  return std::string(posix::value_in(command.environment, name).value_or(""));
}

void put_variable(posix::Command& command, const std::string& name, const std::string& value) {
  const std::string prefix = name + "=";
  std::erase_if(command.environment,
                [&](const std::string& entry) { return entry.starts_with(prefix); });
  command.environment.push_back(prefix + value);
}

std::vector<std::string> batch_nodes(const posix::Command& command) {
  std::string list = variable_of(command, node_names_variable);
  if (list.empty()) list = variable_of(command, "GPL_NODES");
  if (list.empty()) return {local_node_name()};
  const std::vector<std::string_view> nodes = split(list, ',');
  return {nodes.begin(), nodes.end()};
}

std::string batch_job_id(const posix::Command& command) {
  const auto job = number_in<std::uint64_t>(variable_of(command, "GPL_JOB_ID")).value_or(0);
  const auto task = number_in<std::uint64_t>(variable_of(command, "SLURM_ARRAY_TASK_ID"));
  return std::to_string(task ? job * 1'000'000 + *task : job);
}

}  // namespace gpl::slurm
