#include "slurm/runtime/remote_line.h"

#include <algorithm>

#include "gpl/core/text.h"
#include "gpl/core/user_text.h"
#include "gpl/slurm/runtime/batch_script.h"
#include "slurm/runtime/batch_context.h"

namespace gpl::slurm {
namespace {

/// Quotes `text` for a shell, but refers to variables where it contains their local values. The
/// other node has its own values for them.
std::string quoted_with_references(std::string_view text,
                                   const std::vector<EnvironmentVariable>& references) {
  for (const auto& [name, value] : references) {
    const std::size_t at = value.starts_with('/') ? text.find(value) : text.npos;
    if (at == text.npos) continue;
    return joined({quoted_with_references(text.substr(0, at), references), "\"$", name, "\"",
                   quoted_with_references(text.substr(at + value.size()), references)},
                  "");
  }
  return shell_words({std::string(text)});
}

/// dash drops a variable whose name is not an identifier, such as an exported bash function.
bool is_dropped_by_sh(std::string_view entry) {
  const std::string_view name = entry.substr(0, entry.find('='));
  if (name.empty() || name.front() == '-') return false;  // env cannot set it
  return !is_variable_name(name);
}

}  // namespace

RemoteLine::RemoteLine(const posix::Command& job) : job_(job) {
  for (const char* name : {"PATH", "SLURM_SUBMIT_DIR", "SLURM_TMPDIR", "GPL_CACHE_DIR"})
    if (!is_in_place(job) || name != std::string_view("SLURM_SUBMIT_DIR"))
      references_.push_back({name, variable_of(job, name)});
  // A script may have rearranged the PATH, which has this directory on it.
  const std::string socket = variable_of(job, "GPL_NODE_SOCKET");
  references_.insert(references_.begin() + 1,
                     {"{GPL_NODE_SOCKET%/*}", socket.substr(0, socket.rfind('/'))});
}

std::string RemoteLine::quoted(std::string_view text) const {
  return quoted_with_references(text, references_);
}

std::string RemoteLine::enter(const posix::Command& task) const {
  const std::string folder = quoted(task.working_folder);
  std::vector<std::string> line = {"mkdir -p", folder, "&& cd", folder, "&& exec env"};
  for (const std::string& entry : job_.environment)
    if (const std::string name = entry.substr(0, entry.find('='));
        !name.starts_with("GPL_") && !posix::value_in(task.environment, name))
      line.push_back(shell_words({"-u", name}));
  for (const std::string& entry : task.environment)
    if (is_dropped_by_sh(entry) || std::ranges::count(job_.environment, entry) == 0)
      line.push_back(quoted(entry));
  line.push_back(std::string(BatchContext::variable) + "=");
  return joined(line, " ");
}

std::string with_script_environment(const std::string& line) {
  posix::Command launcher = posix::command_here({});
  const std::optional<BatchContext> context = BatchContext::inherited();
  if (!context) return line;
  const Result<posix::Command> job = context->initial_environment();
  if (!job.ok()) return line;
  put_variable(launcher, "SLURMD_NODENAME", variable_of(job.value(), "SLURMD_NODENAME"));
  // These describe the launcher's own process.
  std::erase_if(launcher.environment, [](const std::string& entry) {
    return entry.starts_with("PMIX_") || entry.starts_with("ORTE_");
  });
  return RemoteLine(job.value()).enter(launcher) + " " + shell_words({"/bin/sh", "-c", line});
}

}  // namespace gpl::slurm
