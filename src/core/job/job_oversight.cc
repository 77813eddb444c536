#include "gpl/core/job_oversight.h"

#include <utility>

#include "gpl/core/text.h"

namespace gpl {

std::string format_action(const JobAction& action) {
  constexpr std::pair<std::string_view, const char*> verbs[] = {
      {"cancel", "cancelled"},
      {"hold", "held"},
      {"release", "released"},
      {"modify", "changed"},
      {"requeue", "requeued"},
      {"exec", "entered with 'gpl exec'"},
      {"signal", "signalled"},
      {"forget", "files deleted"},
      {"rerun", "rerun"},
      {"drain", "stopped for a drain"},
      {"maintenance", "stopped for maintenance"}};
  std::string verb = action.action;
  for (const auto& [name, participle] : verbs)
    if (name == action.action) verb = participle;
  return verb + " by " + action.by + (action.detail.empty() ? "" : ": " + action.detail);
}

const JobAction* find_action(const JobOversight* oversight, std::string_view action) {
  const JobAction* latest = nullptr;
  if (oversight != nullptr)
    for (const JobAction& each : oversight->actions)
      if (each.action == action) latest = &each;
  return latest;
}

std::string format_author(const JobOversight* oversight, std::string_view action) {
  const JobAction* found = find_action(oversight, action);
  // Somebody else may have cancelled the tasks that the detail does not name.
  return found != nullptr && found->detail.empty() ? " by " + printable(found->by) : "";
}

std::string format_hold(JobId job, const JobOversight* oversight) {
  const std::string author = format_author(oversight, "hold");
  if (oversight != nullptr && oversight->is_hold_locked)
    return "locked" + author + ", so only an administrator can release it";
  return "release it with 'gpl release " + std::to_string(job.value) + "'";
}

std::string format_change(const JobChange& change) {
  std::vector<std::string> parts;
  const auto add = [&](const std::string& label, const auto& value) {
    if (value) parts.push_back(label + std::to_string(*value));
  };
  if (const std::optional<Duration>& limit = change.time_limit)
    parts.push_back("time limit " + (*limit <= Duration{} ? "none" : format_duration(*limit)));
  add("priority ", change.priority);
  add("array %", *change.task_limit);
  add("replicas ", *change.replicas);
  add("GPUs ", *change.gpus);
  if (*change.gpu_memory_bytes)
    parts.push_back("GPU memory " + format_memory_size(**change.gpu_memory_bytes));
  if (change.name) parts.push_back("name " + in_quotes(*change.name));
  return joined(parts, ", ");
}

}  // namespace gpl
