#include "gpl/core/likely_jobs.h"

#include <algorithm>
#include <map>
#include <tuple>

#include "core/place/room.h"
#include "gpl/core/claimant.h"
#include "gpl/core/fair_share.h"
#include "gpl/core/scheduler.h"

namespace gpl {
namespace {

constexpr std::size_t max_dealt_jobs = 1024;
constexpr std::size_t max_dealt_turns = 256;
constexpr std::size_t max_dealing_checks = 1024;

/// The peers in the order in which their GPUs should become free: by time limit, then by age.
std::vector<PeerId> expected_gpu_turns(const ClusterState& state) {
  std::vector<std::tuple<bool, Instant, PeerId>> ends;
  for (const PeerId peer : state.peers())
    for (const AttemptId id : state.placed_on(peer)) {
      const PlacedTasks& placed = *state.find_placed(id);
      if (placed.allocation.devices.empty()) continue;
      const JobDescription& job = *state.find_job(placed.job)->description;
      const std::optional<Duration>& limit = job.spec.time_limit;
      if (!is_service(job) && (limit || !*job.spec.is_session))
        ends.emplace_back(!limit, placed.placed_at + limit.value_or(Duration{}), peer);
    }
  std::ranges::sort(ends);
  std::vector<PeerId> turns(std::min(2 * ends.size(), max_dealt_turns));
  for (std::size_t i = 0; i < turns.size(); ++i) turns[i] = std::get<PeerId>(ends[i % ends.size()]);
  return turns;
}

/// Gives each job the first remaining turns on which it could run.
class TurnDealer {
 public:
  TurnDealer(const ClusterState& state, Instant now)
      : state_(state), now_(now), turns_(expected_gpu_turns(state)) {}

  bool has_turn_for(PeerId peer) const {
    return checks_ < max_dealing_checks && std::ranges::count(turns_, peer) > 0;
  }

  std::set<PeerId> deal(const JobRecord& job) {
    const Gang* gang = gang_of(job.description->shape);
    std::uint64_t tasks =
        gang != nullptr ? gang->nodes : std::min(job.waiting_count, state_.placings_left(job.id));
    const Requirement asked = asked_by(state_, job);
    std::set<PeerId> chosen;
    std::map<PeerId, bool> is_suitable;
    for (auto turn = turns_.begin(); turn != turns_.end() && tasks > 0;) {
      const auto [suitable, is_new] = is_suitable.try_emplace(*turn);
      if (is_new) suitable->second = could_run(job, asked, *turn);
      if (suitable->second) {
        suitable->second = gang == nullptr;
        chosen.insert(*turn);
        turn = turns_.erase(turn);
        --tasks;
      } else {
        ++turn;
      }
    }
    return chosen;
  }

 private:
  bool could_run(const JobRecord& job, const Requirement& asked, PeerId peer) {
    ++checks_;
    const PeerRecord& record = *state_.find_peer(peer);
    if (record.down_at || !record.offer.closed.empty() ||
        Room(state_, peer).refuses(job, now_, true))
      return false;
    const auto [view, is_new] = empty_views_.try_emplace(peer);
    if (is_new) view->second = emptied(state_.view_of(peer));
    return judge(asked, view->second, now_).fits();
  }

  const ClusterState& state_;
  Instant now_;
  std::vector<PeerId> turns_;
  std::map<PeerId, PeerView> empty_views_;
  std::size_t checks_ = 0;
};

}  // namespace

std::vector<JobId> likely_next_jobs(const ClusterState& state, PeerId peer, Instant now) {
  std::vector<JobId> jobs;
  const auto needs_gpu = [&](JobId id) {
    return state.find_job(id)->description->requirement.gpus > 0;
  };
  const auto add = [&](JobId id) {
    if (jobs.size() < max_likely_jobs && std::ranges::count(jobs, id) == 0) jobs.push_back(id);
  };
  bool has_busy_gpu = false;
  for (const AttemptId id : state.placed_on(peer)) {
    const PlacedTasks& placed = *state.find_placed(id);
    has_busy_gpu = has_busy_gpu || !placed.allocation.devices.empty();
    if (waits_in_slot(placed) && needs_gpu(placed.job)) add(placed.job);
  }
  if (!has_busy_gpu || state.roster().is_worker(peer)) return jobs;
  std::optional<TurnDealer> dealer;
  for (const JobId id : queue_order(state, now, max_dealt_jobs)) {
    const JobRecord& job = *state.find_job(id);
    if (!needs_gpu(id) || state.ready(id, now, 1).empty() || !format_quota_wait(state, job).empty())
      continue;
    if (!dealer) dealer.emplace(state, now);
    if (jobs.size() == max_likely_jobs || !dealer->has_turn_for(peer)) break;
    if (dealer->deal(job).contains(peer)) add(id);
  }
  return jobs;
}

}  // namespace gpl
