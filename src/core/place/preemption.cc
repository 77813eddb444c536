#include "core/place/preemption.h"
#include "gpl/core/links.h"
#include "gpl/core/path_checks.h"

#include <algorithm>
#include <functional>
#include <numeric>

namespace gpl {

PreemptionPlanner::PreemptionPlanner(const ClusterState& state, Instant now, PassAtWork& work)
    : state_(state), now_(now), work_(work) {
  const std::set<AttemptId>& all = state.preemptible_assignments();
  if (all.empty()) return;
  const std::vector<Room>& rooms = work.search().rooms();
  candidates_.resize(rooms.size());
  for (auto id = all.rbegin(); id != all.rend(); ++id) {
    const PlacedTasks* placed = state.find_placed(*id);
    const auto room = std::ranges::lower_bound(rooms, placed->peer, {}, &Room::peer);
    if (room != rooms.end() && room->peer() == placed->peer)
      candidates_[static_cast<std::size_t>(room - rooms.begin())].push_back(placed);
  }
  rooms_.resize(rooms.size());
  std::iota(rooms_.begin(), rooms_.end(), 0);
  std::ranges::stable_sort(rooms_, std::greater{}, [&](std::size_t room) {
    return candidates_[room].empty() ? AttemptId{} : candidates_[room].front()->name.attempt;
  });
}

bool PreemptionPlanner::make_room(const JobRecord& job) {
  if (rooms_.empty() || *job.description->preemptible) return false;
  Wish& wish = work_.wish_of(job);
  if (wish.cannot_preempt) return false;
  const std::size_t nodes = least_peers(job.description->shape);
  std::vector<Plan> plans;
  bool fits_somewhere = false;
  std::vector<PeerId> candidates;
  std::vector<PeerId> group;  // of candidates that reach each other
  const auto peer_of = [&](const Plan& plan) { return work_.search().rooms()[plan.room].peer(); };
  for (const bool may_stop_more : {false, true})
    for (const std::size_t room : rooms_) {
      if (group.size() == nodes) break;
      if (std::ranges::count(plans, room, &Plan::room) > 0) continue;
      if (work_.search().rooms()[room].bars(job, now_)) {
        fits_somewhere = true;  // possibly, for another person's job with the same wish
        continue;
      }
      std::optional<Plan> plan;
      if (wish.seen[room].allocation && !wish.fits_nowhere) {
        // Some nodes of a gang may have room already.
        fits_somewhere = true;
        if (nodes > 1) plan = Plan{room, *wish.seen[room].allocation, {}};
      } else {
        plan = plan_on(room, wish.asked, may_stop_more);
      }
      if (!plan) continue;
      fits_somewhere = true;
      if (!plan->victims.empty() && !may_stop_for(state_, job, peer_of(*plan))) continue;
      if (!work_.admits(job, room, plan->allocation)) continue;
      candidates.push_back(peer_of(plans.emplace_back(std::move(*plan))));
      if (candidates.size() >= nodes) group = pick_connected(state_, candidates, nodes);
    }
  wish.cannot_preempt = !fits_somewhere;
  if (group.size() < nodes) return false;
  for (const Plan& plan : plans) {
    if (std::ranges::count(group, peer_of(plan)) == 0) continue;
    for (const PlacedTasks* victim : plan.victims) stop(*victim);
    work_.take(job.id, plan.room, plan.allocation);
  }
  return true;
}

std::optional<PreemptionPlanner::Plan> PreemptionPlanner::plan_on(std::size_t room,
                                                                  const Requirement& asked,
                                                                  bool may_stop_more) {
  const Assignments& candidates = candidates_[room];
  if (std::ranges::none_of(
          candidates, [&](const PlacedTasks* each) { return is_stopping(each) != may_stop_more; }))
    return std::nullopt;
  PeerView view = work_.search().rooms()[room].view();
  work_.search().count_check();  // the copy costs about as much
  Plan plan{room, {}, {}};
  const auto fits = [&] {
    if (*asked.cpus > view.host.cpus - view.cpus_held || lacks_free_gpus(asked, view)) return false;
    work_.search().count_check();
    const Fit fit = judge(asked, view, now_);
    if (fit.fits()) plan.allocation = allocation_of(asked, *fit.placement, view);
    return fit.fits();
  };
  for (const PlacedTasks* placed : candidates)
    if (may_stop_more || is_stopping(placed)) release_in_view(view, placed->allocation);
  if (!fits()) return std::nullopt;
  // Spare as many as possible, starting with the oldest, which has the most work to lose.
  for (auto at = candidates.rbegin(); may_stop_more && at != candidates.rend(); ++at) {
    if (is_stopping(*at)) continue;
    hold(view, (*at)->job, (*at)->allocation);
    if (fits()) continue;
    let_go(view, (*at)->allocation);
    plan.victims.push_back(*at);
  }
  return plan;
}

bool PreemptionPlanner::is_stopping(const PlacedTasks* placed) const {
  return *placed->is_preempted || placed->cancelled == placed->tasks ||
         stopped_.contains(placed->name.attempt);
}

void PreemptionPlanner::stop(const PlacedTasks& placed) {
  if (!stopped_.insert(placed.name.attempt).second) return;
  commands_.push_back({placed.name, now_});
  for (const AttemptId node : state_.placed_with(placed)) stopped_.insert(node);
}

}  // namespace gpl
