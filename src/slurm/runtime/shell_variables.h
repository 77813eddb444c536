#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "gpl/posix/spawn.h"

namespace gpl::slurm {

/// Names the file with the prelude. BASH_ENV does too, but a script may change that.
inline constexpr const char* prelude_variable = "GPL_PRELUDE";

/// Shell code that sets the variables by which Lightning, JAX, Open MPI and MPICH detect Slurm. It
/// does not export them, so scripts can use them and programs do not see them.
std::string shell_prelude(const posix::Command& command, std::uint32_t tasks);

/// The interpreter and arguments on the file's #! line. Empty if it has none or cannot be read.
std::vector<std::string> interpreter_of(const std::string& path);

/// Puts the interpreter in front of a script and its arguments. bash reads the prelude from
/// BASH_ENV by itself. The other Bourne shells get a command that does so.
void start_with_prelude(std::vector<std::string> interpreter, std::vector<std::string>& words);

/// Makes a task read the prelude if it is `sh -c CODE`, `sh FILE` or a script for such a shell.
/// `interpreter` is that of the task's program.
void load_prelude_in_task(const std::vector<std::string>& interpreter, posix::Command& task);

}  // namespace gpl::slurm
