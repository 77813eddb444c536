#include "slurm/runtime/shell_variables.h"

#include <fcntl.h>

#include <algorithm>
#include <utility>

#include "gpl/core/command_line.h"
#include "gpl/core/job.h"
#include "gpl/core/shell_tokens.h"
#include "gpl/core/text.h"
#include "gpl/posix/file.h"
#include "slurm/runtime/batch_context.h"

namespace gpl::slurm {
namespace {

constexpr std::string_view read_prelude = R"(. "$GPL_PRELUDE"; )";

bool ignores_bash_env(const std::string& program) {
  return std::ranges::count(split("sh dash ksh zsh", ' '), base_name(program)) > 0;
}

}  // namespace

std::string shell_prelude(const posix::Command& command, std::uint32_t tasks) {
  const std::vector<std::string> nodes = batch_nodes(command);
  const std::string per_node = std::to_string((tasks + nodes.size() - 1) / nodes.size());
  const std::string id = batch_job_id(command);
  const std::vector<EnvironmentVariable> variables = {{"SLURM_JOB_ID", id},
                                                      {"SLURM_JOBID", id},
                                                      {"SLURM_NODELIST", joined(nodes, ",")},
                                                      {"SLURM_TASKS_PER_NODE", per_node},
                                                      {"SLURM_PROCID", "0"},
                                                      {"SLURM_LOCALID", "0"},
                                                      {"SLURM_NODEID", "0"}};
  // srun sets GPL_STEP_TASKS, and exports the last three above.
  std::string code =
      "SLURM_NTASKS=${GPL_STEP_TASKS-" + std::to_string(tasks) + "} SLURM_NPROCS=$SLURM_NTASKS\n";
  for (const auto& [name, value] : variables)
    code += joined({"[ -n \"${", name, "-}\" ] || ", name, "=", shell_words({value}), "\n"}, "");
  return code;
}

std::vector<std::string> interpreter_of(const std::string& path) {
  constexpr std::size_t max_line_bytes = 4096;
  const posix::Fd file(::open(path.c_str(), O_RDONLY | O_CLOEXEC | O_NONBLOCK));
  const auto head = file.valid() ? posix::read_bytes(file.get(), max_line_bytes) : std::nullopt;
  if (!head || !head->starts_with("#!")) return {};
  auto words =
      shell_tokens(head->substr(2, head->find('\n') - 2), {.separators = " \t", .removed = ""});
  std::erase_if(words, [](const std::string& word) { return word == "-" || word == "-S"; });
  return words;
}

void start_with_prelude(std::vector<std::string> interpreter, std::vector<std::string>& words) {
  if (std::ranges::any_of(interpreter, ignores_bash_env))
    interpreter.insert(interpreter.end(), {"-c", std::string(read_prelude) + R"(. "$0")"});
  words.insert(words.begin(), interpreter.begin(), interpreter.end());
}

void load_prelude_in_task(const std::vector<std::string>& interpreter, posix::Command& task) {
  std::vector<std::string>& words = task.argv;
  const posix::Program program = posix::find_program(task);
  if (program.failure.errno_value != 0 || variable_of(task, prelude_variable).empty()) return;
  if (std::ranges::any_of(interpreter, ignores_bash_env)) {
    words.front() = program.path;
    return start_with_prelude(interpreter, words);
  }
  if (!ignores_bash_env(words.front())) return;
  bool is_code = false;
  auto operand = words.begin() + 1;
  for (; operand != words.end() && operand->starts_with('-'); ++operand) {
    if (operand->find_first_not_of("acefluvx", 1) != std::string::npos) return;
    is_code = is_code || operand->find('c') != std::string::npos;
  }
  if (operand == words.end()) return;
  if (is_code) {
    operand->insert(0, read_prelude);
    return;
  }
  // The shell's "." command would search the PATH for a name without a slash.
  if (operand->find('/') == std::string::npos) operand->insert(0, "./");
  std::vector<std::string> shell(words.begin(), operand);
  words.erase(words.begin(), operand);
  start_with_prelude(std::move(shell), words);
}

}  // namespace gpl::slurm
