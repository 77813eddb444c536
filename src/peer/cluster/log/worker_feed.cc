#include "peer/cluster/log/worker_feed.h"

#include <utility>

#include "gpl/core/service.h"

namespace gpl::peer {
namespace {

constexpr Duration busy_sweep_interval = milliseconds(500);

/// Whether the command is a frequent one that leaves the assignments of other peers alone.
bool is_routine(const ClusterState& state, const Command& command, const Applied& result) {
  if (std::holds_alternative<command::Submit>(command) ||
      std::holds_alternative<command::Report>(command)) {
    const JobRecord* job = state.find_job(result.job.value_or(result.reported.value_or(JobId{})));
    return job == nullptr || (!is_gang(*job->description) && !job->failed_too_often &&
                              !is_service(*job->description));
  }
  return std::holds_alternative<command::Place>(command) ||
         std::holds_alternative<command::PlaceAhead>(command) ||
         std::holds_alternative<command::Start>(command) ||
         std::holds_alternative<command::Copied>(command) ||
         std::holds_alternative<command::AddGpuTime>(command) ||
         std::holds_alternative<command::FreeResources>(command) ||
         std::holds_alternative<command::Checkpoint>(command) ||
         std::holds_alternative<command::PeerUp>(command) ||
         std::holds_alternative<command::ChangeRoster>(command) ||
         std::holds_alternative<command::ChangePool>(command);
}

}  // namespace

void WorkerFeed::applied(const ClusterState& state, const AppliedEntry& entry) {
  has_changed_ = true;
  for (std::size_t i = 0; i < entry.commands.size(); ++i) {
    for (const AttemptId id : entry.results[i].placed) {
      const PlacedTasks* placed = state.find_placed(id);
      if (placed == nullptr) continue;
      due_.insert(state.find_job(placed->job)->submitter.peer);
      busy_.insert(placed->peer);
      due_.insert(placed->peer);
    }
    if (!busy_.empty() && !is_routine(state, entry.commands[i], entry.results[i]))
      due_.insert(busy_.begin(), busy_.end());
  }
}

std::set<PeerId> WorkerFeed::take_due(const ClusterState& state, Moment now) {
  if (now >= next_sweep_ && std::exchange(has_changed_, false)) {
    next_sweep_ = now + busy_sweep_interval;
    busy_.clear();
    for (const PeerId peer : state.peers())
      if (!state.placed_on(peer).empty()) busy_.insert(peer);
    due_.insert(busy_.begin(), busy_.end());
  }
  return std::exchange(due_, {});
}

}  // namespace gpl::peer
