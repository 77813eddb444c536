#include "slurm_commands/common.h"

#include <unistd.h>

#include "gpl/cli/output.h"
#include "gpl/cli/session.h"
#include "gpl/core/text.h"
#include "gpl/posix/file.h"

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

Result<std::unique_ptr<client::Session>> connect_to_cluster() {
  static const client::Voice quiet(true);
  cli::ParsedOptions options;
  options.values["no-default"] = {"all"};
  return cli::open_session(options, quiet);
}

}  // namespace gpl::slurm_commands
