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

Result<bool> await_current_queue(Session& session, std::optional<Duration> timeout) {
  if (session.level() < wire::AskQueue::added_in) return true;
  bool has_expired = false;
  posix::Timer deadline;
  if (timeout) deadline = session.loop().after(*timeout, [&] { has_expired = true; });
  const posix::Timer notice = session.loop().after(seconds(3), [&] {
    session.voice().say("waiting for a leader to confirm the list of jobs. See 'gpl status'");
  });
  // There is no job 0. The peer responds once it has applied all that the leader has committed,
  // and refuses after several seconds.
  const wire::AskQueue barrier{{JobId{}}};
  for (bool had_leader = false;;) {
    std::optional<bool> is_confirmed;
    const Asked request = session.ask(barrier, [&](wire::Answer&& response) {
      is_confirmed = std::holds_alternative<wire::QueuePage>(response);
    });
    if (Status waited = session.run_until([&] { return is_confirmed || has_expired; });
        !waited.ok())
      return waited.error();
    if (is_confirmed == true || has_expired) return is_confirmed == true;
    const auto status = session.ask_for<wire::ClusterStatus>(wire::AskCluster{});
    if (!status.ok()) return status.error();
    // A leader with distant voters never confirms in time. One that is cut off would be gone by
    // now.
    if (std::exchange(had_leader, !status.value().leader.empty()) && had_leader) return true;
  }
}

}  // namespace gpl::client
