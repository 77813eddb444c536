#include "attempt/keeper/surviving_processes.h"

#include <algorithm>
#include <filesystem>

#include "gpl/posix/process_info.h"

namespace gpl::attempt {

bool may_have_survivors(const AttemptFolder& attempt, JobId job, TaskId task) {
  const std::optional<std::vector<pid_t>> processes = posix::inspectable_processes();
  if (!processes) return true;
  std::error_code none;
  const std::string below = std::filesystem::weakly_canonical(attempt.path(), none).string() + "/";
  const std::string temp_folder = attempt.read_trace().temp_folder;
  return std::ranges::any_of(*processes, [&](pid_t pid) {
    const std::vector<std::string> environment = posix::searchable_environment(pid);
    const auto has = [&](const std::string& variable) {
      return std::ranges::any_of(environment,
                                 [&](const std::string& each) { return each.ends_with(variable); });
    };
    return (!temp_folder.empty() && has("TMPDIR=" + temp_folder)) ||
           (has("GPL_JOB_ID=" + std::to_string(job.value)) &&
            has("GPL_TASK_ID=" + std::to_string(array_task_of(task).value))) ||
           posix::process_directory(pid).starts_with(below);
  });
}

}  // namespace gpl::attempt
