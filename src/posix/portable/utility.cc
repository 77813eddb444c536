#include <fcntl.h>
#include <sys/wait.h>

#include <cerrno>
#include <utility>

#include "gpl/posix/file.h"
#include "gpl/posix/spawn.h"
#include "posix/portable/utility.h"

namespace gpl::posix {
namespace {

Command utility_command(std::vector<std::string> arguments) {
  return {std::move(arguments),
          {"PATH=/bin:/usr/bin:/sbin:/usr/sbin:/usr/local/bin:/usr/local/sbin", "LC_ALL=C"},
          "/"};
}

}  // namespace

bool has_utility(const std::string& name) {
  return find_program(utility_command({name})).failure.errno_value == 0;
}

std::string read_utility(std::vector<std::string> arguments, int max_exit_code) {
  const Command command = utility_command(std::move(arguments));
  Program program = find_program(command);
  Result<Pipe> pipe = make_pipe();
  const Fd null(::open("/dev/null", O_RDWR | O_CLOEXEC));
  if (program.failure.errno_value != 0 || !pipe.ok()) return "";
  const pid_t pid = spawn(program.path, command, {null.get(), pipe.value().write.get(), null.get()},
                          program.failure, signals_not_by_default());
  if (pid < 0) return "";
  pipe.value().write.reset();
  const std::string text = read_bytes(pipe.value().read.get(), 256U << 20U).value_or("");
  pipe.value().read.reset();
  int status = 0;
  while (::waitpid(pid, &status, 0) < 0 && errno == EINTR) {
  }
  return WIFEXITED(status) && WEXITSTATUS(status) <= max_exit_code ? text : "";
}

}  // namespace gpl::posix
