#include "gpl/client/requeue.h"

#include <csignal>
#include <cstdlib>

#include "gpl/attempt/requeue_channel.h"
#include "gpl/core/text.h"

namespace gpl::client {

std::optional<Status> requeue_own_attempt(JobId job, std::optional<TaskRange> tasks, bool holds) {
  const auto number_of = [](const char* variable) {
    const char* text = std::getenv(variable);
    return number_in<std::uint64_t>(text != nullptr ? text : "");
  };
  const char* channel = std::getenv(attempt::requeue_variable);
  std::optional<TaskRange> own;
  if (const auto task = number_of("SLURM_ARRAY_TASK_ID")) own = TaskRange{{*task}, {*task}};
  if (channel == nullptr || number_of("GPL_JOB_ID") != job.value || tasks != own)
    return std::nullopt;
  std::signal(SIGTERM, SIG_IGN);
  return attempt::send_requeue_request(
      channel, holds ? RequeueRequest::requeue_and_hold : RequeueRequest::requeue);
}

}  // namespace gpl::client
