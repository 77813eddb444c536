#include "attempt/requeue_policy.h"

#include "gpl/attempt/requeue_channel.h"
#include "gpl/core/job_paths.h"

namespace gpl::attempt {

/// Returns "" if there is none. Requires a batch script.
static std::string requeue_obstacle(const JobDescription& job) {
  const RequeuePolicy policy = *(*job.spec.batch)->requeue;
  if (policy == RequeuePolicy::refused) return "it has --no-requeue";
  if (policy == RequeuePolicy::unsupported) return "it was submitted before gpl could requeue jobs";
  if (is_service(job)) return "it is a service";
  return job.spec.pass_stdin ? "its input cannot be repeated" : "";
}

std::string requeue_path_of(const AttemptOrder& order, const std::string& temp_folder) {
  return *order.description.spec.batch && requeue_obstacle(order.description).empty()
             ? temp_folder + "/.requeue"
             : "";
}

std::vector<EnvironmentVariable> requeue_variables(const AttemptOrder& order,
                                                   const std::string& temp_folder) {
  if (!*order.description.spec.batch) return {};
  const std::string path = requeue_path_of(order, temp_folder);
  std::vector<EnvironmentVariable> variables = {
      {requeue_variable, path.empty() ? requeue_obstacle(order.description) : path}};
  if (order.try_number > 1)
    variables.push_back({"SLURM_RESTART_COUNT", std::to_string(order.try_number - 1)});
  return variables;
}

RequeueDecision decide_requeue(const AttemptOrder& order, RequeueRequest request) {
  // A script that looks for its checkpoint in a new copy would start from the beginning forever.
  constexpr std::uint32_t max_runs_without_files = 4;
  const JobDescription& job = order.description;
  const std::string notice = "the job has requeued itself";
  if (job.spec.staging == StagingMode::none) return {request, notice};
  if (job.checkpoint)
    return {request, notice + ". Only the files in " + relative_path(job.checkpoint->folder) +
                         " are carried over"};
  const std::string advice =
      "Each run starts in a new copy of the directory, without the files that earlier runs wrote "
      "there. "
      "To keep them, pass --checkpoint DIR, or --no-stage on a shared file system";
  if (order.try_number < max_runs_without_files)
    return {request, "warning: " + notice + ". " + advice};
  return {RequeueRequest::none, "the job is cancelled instead of requeued, because it has run " +
                                    std::to_string(order.try_number) +
                                    " times and may never finish. " + advice};
}

}  // namespace gpl::attempt
