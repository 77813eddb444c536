#include "attempt/keeper/stack_dump.h"

#include <cstdlib>
#include <string>

#include "gpl/posix/descendants.h"
#include "gpl/posix/process_activity.h"

namespace gpl::attempt {

Launch stack_dump_launch(Launch job, pid_t first_process) {
  // A shell does the search, because PATH may lead to a mount that hangs. Programs rename their
  // processes, so only the executable shows which ones are Python.
  constexpr const char* script = R"sh(PATH=$PATH:$1; shift; status=1
command -v py-spy >/dev/null || exit 1
for process; do
  pid=${process%%:*} exe=$(readlink "${process#*:}")
  case ${exe##*/} in python*) py-spy dump --nonblocking --pid "$pid" 2>&1 && status=0;; esac
done
exit $status)sh";
  const char* own_path = std::getenv("PATH");
  job.command.argv = {"/bin/sh", "-c", script, "sh", own_path != nullptr ? own_path : "/usr/bin"};
  if (const std::optional<pid_t> guard = posix::parent_of(first_process))
    for (const pid_t pid : posix::descendants(false, *guard))
      job.command.argv.push_back(std::to_string(pid) + ":" + posix::executable_link_of(pid));
  // From a user namespace of its own, py-spy could not read the job's memory.
  job.project = {};
  if (!job.space) job.command.view = 0;
  job.command.working_folder = "/";
  job.work.clear();
  job.activation.clear();
  job.is_container = false;
  return job;
}

}  // namespace gpl::attempt
