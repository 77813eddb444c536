#include "gpl/client/current_queue.h"

#include <utility>
#include <variant>

#include "gpl/core/unknown_queue.h"

namespace gpl::client {

Result<wire::ClusterStatus> complete_cluster_status(Session& session) {
  Result<wire::ClusterStatus> status = session.ask_for<wire::ClusterStatus>(wire::AskCluster{});
  if (status.ok() && *status.value().is_incomplete) return unknown_queue_error();
  return status;
}

Asked check_queue(Session& session, std::optional<bool>& is_current) {
  // There is no job 0. The peer refuses unless a leader confirms its state.
  return session.ask(wire::AskQueue{{JobId{}}}, [&is_current](wire::Answer&& response) {
    is_current = std::holds_alternative<wire::QueuePage>(response);
  });
}

Result<bool> await_current_queue(Session& session, std::optional<Duration> timeout) {
  bool has_expired = false;
  posix::Timer deadline;
  if (timeout) deadline = session.loop().after(*timeout, [&] { has_expired = true; });
  const posix::Timer notice = session.loop().after(seconds(3), [&] {
    session.voice().say("waiting for a leader to confirm the list of jobs. See 'gpl status'");
  });
  while (!has_expired) {
    std::optional<bool> is_current;
    bool may_retry = false;
    const Asked request = check_queue(session, is_current);
    const posix::Timer pause = session.loop().after(milliseconds(200), [&] { may_retry = true; });
    const Status waited = session.run_until(
        [&] { return has_expired || (is_current.has_value() && (*is_current || may_retry)); });
    if (!waited.ok()) return waited.error();
    if (is_current == true) return true;
  }
  return false;
}

}  // namespace gpl::client
