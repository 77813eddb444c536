#include "engine/tool.h"

#include <poll.h>

#include <algorithm>
#include <utility>

#include "engine/variables.h"
#include "gpl/core/text.h"
#include "gpl/posix/clock.h"
#include "gpl/posix/error.h"
#include "gpl/posix/spawn.h"
#include "gpl/probe/machine.h"
#include "gpl/slurm/syntax/command_links.h"

namespace gpl::engine {
namespace {

/// Skips the links of `gpl slurm install`. Returns false if the PATH has only such a link.
bool select_real_slurm(posix::Command& command) {
  std::string& program = command.argv.front();
  if (std::ranges::count(slurm::command_names, program) == 0) return true;
  command.environment.push_back(std::string(slurm::real_slurm_variable) + "=1");
  if (!slurm::is_link_to_gpl(posix::find_program(command).path)) return true;
  program =
      slurm::find_real_command(program, posix::value_in(command.environment, "PATH").value_or(""));
  return !program.empty();
}

}  // namespace

ToolResult run_engine_tool(std::vector<std::string> argv, const std::atomic<bool>* is_stopping,
                           std::string_view input, Duration timeout) {
  using Ending = ToolResult::Ending;
  constexpr std::size_t max_output_bytes = std::size_t{64} << 20U;
  constexpr std::size_t max_message_bytes = 2000;
  constexpr int check_interval_ms = 50;
  const std::string name = argv.front();
  posix::Command command{std::move(argv), tool_environment(probe::own_environment()),
                         probe::working_folder()};
  if (!select_real_slurm(command))
    return {Ending::not_started, "",
            "cannot run " + name + " on " + probe::host_name() +
                ": it is only a link to gpl. Start the peer with Slurm's " + name + " on its PATH"};
  posix::ToolRun run(command, input);
  if (run.failure() != 0)
    return {Ending::not_started, "",
            "cannot run " + name + " on " + probe::host_name() + ": " +
                posix::errno_text(run.failure()) + ". Start the peer with " + name +
                " on its PATH"};
  const auto printed = [&] { return std::string(trimmed(run.err()).substr(0, max_message_bytes)); };
  const auto interrupted = [&](const std::string& why) {
    return ToolResult{Ending::interrupted, "", std::string(trimmed(name + why + "\n" + printed()))};
  };
  const Instant deadline = posix::boot_clock() + timeout;
  std::optional<int> status = run.status();
  for (; !status; status = run.status()) {
    if (is_stopping != nullptr && *is_stopping) return interrupted(" was interrupted");
    if (run.printed_bytes() > max_output_bytes) return interrupted(" printed too much output");
    if (posix::boot_clock() >= deadline)
      return interrupted(" did not finish within " + format_duration(timeout));
    pollfd process{run.descriptor(), POLLIN, 0};
    ::poll(&process, 1, check_interval_ms);
  }
  if (!WIFEXITED(*status))
    return interrupted(" was killed by signal " + std::to_string(WTERMSIG(*status)));
  const int code = WEXITSTATUS(*status);
  ToolResult result{code == 0 ? Ending::succeeded : Ending::failed, run.out(), printed()};
  if (code != 0 && !result.message.starts_with(name))
    result.message = name + (result.message.empty() ? " exited with code " + std::to_string(code)
                                                    : ": " + result.message);
  return result;
}

bool mentions_any(std::string_view text, std::initializer_list<std::string_view> phrases) {
  const std::string lower = to_lower(text);
  return std::ranges::any_of(
      phrases, [&](std::string_view phrase) { return lower.find(phrase) != std::string::npos; });
}

}  // namespace gpl::engine
