#include "slurm/commands/common.h"

#include <unistd.h>

#include <cstdlib>
#include <utility>

#include "gpl/cli/output.h"
#include "gpl/cli/session.h"
#include "gpl/core/text.h"
#include "gpl/posix/file.h"
#include "gpl/probe/machine.h"
#include "gpl/slurm/syntax/command_links.h"
#include "gpl/slurm/syntax/slurm_variables.h"

namespace gpl::slurm_commands {

void report(std::string_view program, std::string_view message) {
  for (const std::string_view line : split(message, '\n'))
    (void)posix::write_all(STDERR_FILENO, std::string(program) + ": " + printable(line) + "\n");
}

int fail(std::string_view program, std::string_view message, int exit_code) {
  report(std::string(program) + ": error", message);
  return exit_code;
}

int print_version() { return cli::print("slurm 22.05.8\n"); }

std::optional<JobId> enclosing_slurm_job() {
  const char* text = std::getenv("GPL_JOB_ID");
  if (text == nullptr || std::getenv(slurm::in_place_variable) == nullptr) return std::nullopt;
  return JobId{number_in<std::uint64_t>(text).value_or(0)};
}

std::string login_name() {
  const char* submitter = std::getenv("SLURM_JOB_USER");
  return submitter != nullptr && enclosing_slurm_job() ? submitter : probe::current_user().name;
}

Result<std::unique_ptr<client::Session>> connect_to_cluster(client::QueueUse queue) {
  if (std::getenv(slurm::real_slurm_variable) != nullptr)
    return Error{Code::unsupported, "this command is a link to gpl, and a pool needs a real Slurm"};
  config::use_worker_directories();
  static const client::Voice quiet(true);
  cli::ParsedOptions options;
  options.values["no-default"] = {"all"};
  return cli::open_session(options, quiet, queue);
}

}  // namespace gpl::slurm_commands
