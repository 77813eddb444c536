#include "slurm/runtime/exec_command.h"

#include <unistd.h>

#include <cerrno>
#include <string>
#include <utility>
#include <vector>

#include "gpl/gang/report_line.h"
#include "gpl/posix/error.h"

namespace gpl::slurm {

int exec_command(const posix::Command& command) {
  const auto pointers_to = [](std::vector<std::string>& words) {
    std::vector<char*> pointers;
    pointers.reserve(words.size() + 1);
    for (std::string& word : words) pointers.push_back(word.data());
    pointers.push_back(nullptr);
    return pointers;
  };
  posix::Command own = command;
  posix::Program program = posix::find_program(command);
  if (program.failure.errno_value == 0) {
    const std::string path = program.path.starts_with('/') ? program.path : "./" + program.path;
    std::vector<char*> environment = pointers_to(own.environment);
    char** const previous = std::exchange(::environ, environment.data());
    ::execvp(path.c_str(), pointers_to(own.argv).data());
    ::environ = previous;
    program.failure = {errno, 126};
  }
  gang::report_line(command.argv.front() + ": " + posix::errno_text(program.failure.errno_value));
  return program.failure.exit_status;
}

}  // namespace gpl::slurm
