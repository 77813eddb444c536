#include "peer/execution/preparation/gang_starts.h"

#include <csignal>
#include <vector>

#include "gpl/core/text.h"
#include "gpl/posix/signal_numbers.h"

namespace gpl::peer {

GangStarts::GangStarts(const LocalPeer& local, Cluster& cluster, KeeperLink& keeper)
    : local_(local), cluster_(cluster), keeper_(keeper) {
  cluster.events().tick.subscribe(ticket_, [this] { poll(); });
}

void GangStarts::poll() {
  const ClusterState* state = cluster_.replicated().known_state();
  if (state == nullptr) return;
  ++polls_;
  for (const AttemptId id : state->placed_on(local_.identity.peer)) {
    const PlacedTasks& own = *state->find_placed(id);
    const Gang* gang = gang_of(state->find_job(own.job)->description->shape);
    if (gang == nullptr || !*gang->extends_start_timeout || !own.begun) continue;
    std::vector<AttemptId> late = state->placed_with(own);
    std::erase_if(late, [&](AttemptId node) {
      const PlacedTasks& other = *state->find_placed(node);
      return other.begun || !cluster_.mesh().is_up(other.peer);
    });
    // One at a time, because a gang may have hundreds.
    if (!late.empty())
      extend_if_receiving(state->find_placed(late[polls_ % late.size()])->peer, own.job,
                          own.attempt_at(own.begun->task));
  }
}

void GangStarts::extend_if_receiving(PeerId late, JobId job, const Fence& node) {
  const auto responded = [this, job, node](PeerId peer, const Result<wire::Transfers>& response) {
    if (!response.ok() || response.value().transfers.empty()) return;
    keeper_.send(wire::to_keeper::Signal{node, posix::to_cluster_signal(SIGURG)});
    if (node.attempt <= last_logged_) return;
    last_logged_ = node.attempt;
    local_.tell("extending the start timeout of " + name_of_job(job) + " while " +
                cluster_.names().of(peer) + " receives files");
  };
  cluster_.far().ask_in_turn<wire::Transfers>({late}, wire::AskTransfers{{}, std::optional(job)},
                                              ticket_.guard(responded));
}

}  // namespace gpl::peer
