#include "core/place/call_deadlock.h"

#include <algorithm>
#include <set>

#include "core/place/callers.h"
#include "core/place/room.h"
#include "core/pool/pool_explanation.h"
#include "core/state/state.h"
#include "gpl/core/claimant.h"
#include "gpl/core/fair_share.h"
#include "gpl/core/scheduler.h"
#include "gpl/core/text.h"

namespace gpl {
namespace {

/// The cluster as it will be when everything has ended except some blocked callers and their
/// actors and paused generators.
class BlockedCluster {
 public:
  BlockedCluster(const ClusterState& state, const RunningCallers& callers, Instant now)
      : state_(state), callers_(callers), now_(now) {
    for (const auto& [id, caller] : callers) {
      add(*caller.placed);
      for (const PlacedTasks* call : lasting_calls_of(state, caller))
        if (!callers.contains(call->name.attempt)) add(*call);
    }
  }

  /// Whether one of the calls that the caller awaits runs or can start.
  bool can_continue(const RunningCaller& caller) {
    return std::ranges::any_of(caller.awaited, [&](const JobRecord* call) {
      return std::ranges::any_of(state_.placed_of(call->id),
                                 [&](AttemptId id) { return !callers_.contains(id); }) ||
             (call->waiting_count > 0 && obstacle_to(*call).empty());
    });
  }

  /// Names the resource that the call lacks because of these callers; "" if there is none.
  std::string obstacle_to(const JobRecord& call) {
    if (!state_.is_placeable(place_of(call))) return "";
    const ResourceAmounts caps = state_.accounts().quota_of(person_of(call)).caps;
    const ResourceAmounts demand = demand_of(*call.description);
    if (const ResourceAmounts& used = used_[person_of(call)]; !*call.description->preemptible &&
                                                              fits_caps(caps, {}, demand) &&
                                                              !fits_caps(caps, used, demand))
      return "the quota is " + format_exceeded_cap(caps, used, demand);
    // The callers of a map make the same call, so the last result usually applies.
    Requirement asked = asked_by(state_, call);
    asked.data.clear();
    if (last_call_ == nullptr || asked != last_asked_ ||
        call.refused_by != last_call_->refused_by ||
        call.description->spec.command != last_call_->description->spec.command) {
      last_obstacle_ = obstacle_on_peers(call, asked);
      last_call_ = &call;
      last_asked_ = std::move(asked);
    }
    return last_obstacle_;
  }

 private:
  void add(const PlacedTasks& placed) {
    holders_[placed.peer].push_back(&placed);
    if (const JobRecord& job = *state_.find_job(placed.job); !*job.description->preemptible)
      used_[person_of(job)] = used_[person_of(job)] + amounts_of(placed.allocation);
  }

  /// A peer that is unreachable or outside its hours may return, but a drained one does not count.
  std::string obstacle_on_peers(const JobRecord& call, const Requirement& asked) {
    std::string obstacle;
    for (const PeerId peer : state_.peers()) {
      PeerView view = emptied(state_.view_of(peer));
      if (refuses_permanently(call.refused_by, peer) ||
          (view.closed == draining_word && holders_[peer].empty()))
        continue;
      view.closed.clear();
      view.unreachable_since.reset();
      if (const Fit alone = judge(asked, view, now_); !alone.fits()) {
        if (alone.will_fit()) return "";
        continue;
      }
      for (const PlacedTasks* placed : holders_[peer]) {
        Allocation kept = placed->allocation;
        if (callers_.contains(placed->name.attempt) || !is_actor(call.description->spec))
          kept.cpus = 0;
        hold(view, placed->job, kept);
        view.loads.push_back({kept.cpus, kept.host_bytes(), name_of_job(placed->job), {}, {}});
      }
      const Fit fit = judge(asked, view, now_);
      if (fit.fits()) return "";
      if (obstacle.empty()) obstacle = "on " + view.name + ", " + fit.reasons.front().text;
    }
    return wait_for_pool(state_, call, now_) ? "" : obstacle;
  }

  const ClusterState& state_;
  const RunningCallers& callers_;
  Instant now_;
  std::map<PeerId, std::vector<const PlacedTasks*>> holders_;
  std::map<std::string_view, ResourceAmounts> used_;
  const JobRecord* last_call_ = nullptr;
  Requirement last_asked_;
  std::string last_obstacle_;
};

/// Removes the callers that can continue, until only those are left that block each other. Returns
/// false as soon as `subject` can continue.
bool reduce_to_deadlock(const ClusterState& state, RunningCallers& callers, AttemptId subject,
                        Instant now) {
  for (;;) {
    BlockedCluster cluster(state, callers, now);
    if (cluster.can_continue(callers.at(subject))) return false;
    std::vector<AttemptId> unblocked;
    for (const auto& [id, caller] : callers)
      if (cluster.can_continue(caller)) unblocked.push_back(id);
    if (unblocked.empty()) return true;
    for (const AttemptId id : unblocked) callers.erase(id);
  }
}

RunningCallers::const_iterator find_waiter(const RunningCallers& callers, JobId call) {
  return std::ranges::find_if(callers, [&](const auto& each) {
    return std::ranges::count(each.second.awaited, call, &JobRecord::id) > 0;
  });
}

/// The caller, the one that waits for it, and so on. An exception passes through all of them.
RunningCallers call_chain(const RunningCallers& callers, AttemptId innermost) {
  RunningCallers chain;
  for (auto at = callers.find(innermost); at != callers.end();
       at = find_waiter(callers, at->second.placed->job))
    chain.insert(*at);
  return chain;
}

bool awaits_only_queued_calls(const RunningCaller& caller) {
  return std::ranges::all_of(caller.awaited,
                             [](const JobRecord* call) { return call->under_way_count == 0; });
}

/// Chooses the newest caller whose failure lets another one continue. Callers that hold GPUs or
/// memory are tried first, because the others are usually only waiting behind the deadlock.
AttemptId choose_deadlock_victim(const ClusterState& state, const RunningCallers& callers,
                                 Instant now) {
  constexpr std::size_t max_candidates = 16;
  std::set<std::tuple<bool, bool, AttemptId>, std::greater<>> candidates;
  for (const auto& [id, caller] : callers)
    if (const Allocation& held = caller.placed->allocation; awaits_only_queued_calls(caller))
      candidates.emplace(!held.devices.empty(), held.host_bytes() > 0, id);
  std::size_t tried = 0;
  for (const auto& candidate : candidates) {
    if (++tried > max_candidates) break;
    RunningCallers others = callers;
    for (const auto& failed : call_chain(callers, std::get<AttemptId>(candidate)))
      others.erase(failed.first);
    BlockedCluster cluster(state, others, now);
    for (const auto& [id, other] : others)
      if (cluster.can_continue(other)) return std::get<AttemptId>(candidate);
  }
  return std::get<AttemptId>(*candidates.begin());
}

}  // namespace

std::string format_deadlock(const ClusterState& state, const JobRecord& call, Instant now) {
  if (!*call.is_awaited || call.under_way_count > 0) return "";
  RunningCallers callers = running_callers(state);
  std::erase_if(callers, [](const auto& each) { return each.second.awaited.empty(); });
  const auto waiter = find_waiter(callers, call.id);
  if (waiter == callers.end() || !awaits_only_queued_calls(waiter->second)) return "";
  const AttemptId subject = waiter->first;
  if (!reduce_to_deadlock(state, callers, subject, now)) return "";
  // A call that its own callers block gains nothing from the failure of another.
  RunningCallers chain = call_chain(callers, subject);
  if (!reduce_to_deadlock(state, chain, subject, now) &&
      choose_deadlock_victim(state, callers, now) != subject)
    return "";
  return "deadlock: this nested call needs resources that waiting callers hold: " +
         BlockedCluster(state, callers, now).obstacle_to(call) +
         ". Request less for the calling function, run fewer at a time, or make the call from the "
         "main program";
}

}  // namespace gpl
