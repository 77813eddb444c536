#include "core/place/replica_replacement.h"

#include <algorithm>
#include <optional>
#include <set>
#include <utility>

#include "core/state/failure_change.h"
#include "gpl/core/claimant.h"
#include "gpl/core/environment_builds.h"
#include "gpl/core/fair_share.h"
#include "gpl/core/service.h"

namespace gpl {
namespace {

/// Counted from when the peer was declared unreachable. A restarting peer keeps its replicas.
constexpr Duration replace_unreachable_after = seconds(10);

/// Plans for one active version of a service.
class ReplacementPlanner {
 public:
  using Plan = std::optional<command::ReplaceReplicas>;

  ReplacementPlanner(const ClusterState& state, const JobRecord& job, Instant now, PassAtWork& pass)
      : state_(state), job_(job), now_(now), pass_(pass) {}

  /// A replica is moved only if there is room elsewhere, because it may still be working.
  Plan move_replica() {
    for (const AttemptId id : state_.placed_of(job_.id)) {
      const PlacedTasks& placed = *state_.find_placed(id);
      std::optional<std::size_t> room;
      if (should_move(placed))
        room = find_free_room();
      else if (keeps_failing(placed))
        room = find_untried_room();
      if (!room) continue;
      const bool overlaps = may_overlap(placed);
      Plan move =
          plan(attempt_of(placed).task, *room, *wish().seen[*room].allocation, {placed.name});
      move->overlaps = overlaps;
      return move;
    }
    return std::nullopt;
  }

  Plan abandon_late_update() {
    const std::optional<Duration> timeout = *service_of(*job_.description)->update_timeout;
    if (!timeout || job_.service_state().replaces == JobId{}) return std::nullopt;
    const Instant due = job_.submitted_at + *timeout;
    if (is_due(due, now_)) return command::ReplaceReplicas{job_.id, {}, {}, now_, false, true};
    pass_.come_back(due);
    return std::nullopt;
  }

  /// The previous version gives up replicas for one new replica at a time.
  Plan make_room_for_update() {
    const JobId previous = job_.service_state().replaces;
    if (previous == JobId{} || !is_settled() ||
        !state_.is_placeable({job_.description->priority, job_.id}))
      return std::nullopt;
    const std::vector<TaskRange> waiting = state_.ready(job_.id, now_, 1);
    if (waiting.empty() || (fits_quota({}) && find_free_room())) return std::nullopt;
    std::vector<const PlacedTasks*> old;
    for (const AttemptId id : state_.placed_of(previous)) {
      const PlacedTasks& placed = *state_.find_placed(id);
      if (!is_leaving(placed))
        old.insert(accepts_connections(placed) ? old.end() : old.begin(), &placed);
    }
    std::set<PeerId> tried;
    for (const PlacedTasks* placed : old)
      if (tried.insert(placed->peer).second)
        if (Plan found = displace_on(placed->peer, old, waiting.front().first)) return found;
    return finish_update(old, waiting.front().first);
  }

 private:
  Wish& wish() { return pass_.wish_of(job_); }

  std::optional<std::size_t> find_free_room() {
    return pass_.search().best(wish(), {state_, job_},
                               [&](std::size_t room) { return !pass_.refuses(job_, room, true); });
  }

  /// A move skips the back-off, so a replica that fails everywhere must not move in circles.
  std::optional<std::size_t> find_untried_room() {
    Wish& steered = wish();
    return pass_.search().best(steered, {state_, job_}, [&](std::size_t room) {
      return !pass_.refuses(job_, room, true) &&
             !has_failed_at(**job_.failure_history, pass_.search().rooms()[room].peer(),
                            cards_of(*steered.seen[room].allocation));
    });
  }

  /// Whether the replica waits to be restarted in the place where it has failed repeatedly.
  bool keeps_failing(const PlacedTasks& placed) const {
    return !is_leaving(placed) && !placed.begun && placed.replica->start_delay > Duration{} &&
           *job_.failure_history &&
           has_failed_at(**job_.failure_history, placed.peer, cards_of(placed.allocation));
  }

  /// Whether the owner's caps allow another replica once `released` is free.
  bool fits_quota(const ResourceAmounts& released) const {
    const std::string_view person = person_of(job_);
    return fits_caps(state_.accounts().quota_of(person).caps,
                     state_.accounts().use_of(person).regular - released,
                     demand_of(*job_.description));
  }

  /// A replacement must start from the last checkpoint, which exists only once the replica has
  /// ended.
  bool may_overlap(const PlacedTasks& placed) const {
    return accepts_connections(placed) && !state_.find_peer(placed.peer)->down_at &&
           !service_of(*job_.description)->has_loss_policy && !job_.description->checkpoint &&
           fits_quota({});
  }

  /// Whether no replica of this version is starting or stopping.
  bool is_settled() const {
    return job_.service_state().reservations.empty() && running_build(state_, job_) == nullptr &&
           std::ranges::all_of(state_.placed_of(job_.id), [&](AttemptId id) {
             const PlacedTasks& placed = *state_.find_placed(id);
             return has_proven_itself(placed) || state_.find_peer(placed.peer)->down_at;
           });
  }

  bool is_barred_soon(const PeerRecord& peer, const PlacedTasks& placed) const {
    constexpr Duration time_to_move = seconds(600);
    if (peer.rules->empty()) return false;
    Claimant claimant = claimant_of(job_);
    claimant.span = std::min(claimant.span.value_or(time_to_move), time_to_move);
    return access_to(*peer.rules, placed.allocation, claimant, now_) == Access::barred;
  }

  bool should_move(const PlacedTasks& placed) {
    if (is_leaving(placed) || *placed.replica->is_outgoing) return false;
    const PeerRecord& peer = *state_.find_peer(placed.peer);
    // A running program survives a driver that has merely stopped responding to queries.
    const auto must_leave = [&](const DeviceClaim& claim) {
      const Accelerator* card = find_device(peer.offer.accelerators, claim.device);
      return card != nullptr && (*card->drained || *card->outage == DeviceOutage::faulty);
    };
    if (!peer.down_at)
      return (peer.offer.closed == draining_word || is_barred_soon(peer, placed) ||
              std::ranges::any_of(placed.allocation.devices, must_leave)) &&
             (!accepts_connections(placed) || is_settled());
    if (service_of(*job_.description)->has_loss_policy) return false;
    const Instant due = *peer.down_at + replace_unreachable_after;
    if (!is_due(due, now_)) pass_.come_back(due);
    return is_due(due, now_);
  }

  Plan displace_on(PeerId peer, const std::vector<const PlacedTasks*>& old, TaskId task) {
    std::vector<Room>& rooms = pass_.search().rooms();
    const auto room = std::ranges::find(rooms, peer, &Room::peer);
    if (room == rooms.end()) return std::nullopt;
    const auto number = static_cast<std::size_t>(room - rooms.begin());
    const std::uint16_t port = fixed_port_of(*job_.description);
    const bool inherits_port =
        port != 0 && port == fixed_port_of(*state_.find_job(old.front()->job)->description);
    if (!inherits_port && pass_.refuses(job_, number, true)) return std::nullopt;
    const Requirement asked = asked_by(state_, job_);
    PeerView view = room->view();
    std::vector<PlacingName> replaced;
    ResourceAmounts released;
    for (const PlacedTasks* placed : old) {
      if (placed->peer != peer) continue;
      replaced.push_back(placed->name);
      release_in_view(view, placed->allocation);
      released = released + amounts_of(placed->allocation);
      pass_.search().count_check();
      if (const Fit fit = judge(asked, view, now_); fit.fits() && fits_quota(released))
        return plan(task, number, allocation_of(asked, *fit.placement, view), std::move(replaced));
    }
    return std::nullopt;
  }

  /// All new replicas that fit are ready, so the old ones are drained without a successor.
  Plan finish_update(const std::vector<const PlacedTasks*>& old, TaskId task) {
    const auto is_up = [&](PeerId peer) { return !state_.find_peer(peer)->down_at; };
    if (old.empty() || std::ranges::none_of(state_.placed_of(job_.id), [&](AttemptId id) {
          return is_up(state_.find_placed(id)->peer);
        }))
      return std::nullopt;
    command::ReplaceReplicas finish{job_.id, {{task, task}, {}, {}}, {}, now_};
    for (const PlacedTasks* placed : old) {
      // A peer that is reconnecting to the leader may yet have room.
      if (is_up(placed->peer) && state_.find_peer(placed->peer)->offer.closed.empty() &&
          std::ranges::count(pass_.search().rooms(), placed->peer, &Room::peer) == 0)
        return std::nullopt;
      finish.replaced.push_back(placed->name);
    }
    return finish;
  }

  Plan plan(TaskId task, std::size_t room, const Allocation& allocation,
            std::vector<PlacingName> replaced) {
    return command::ReplaceReplicas{
        job_.id,
        {{task, task}, pass_.take(job_.id, room, allocation), allocation},
        std::move(replaced),
        now_};
  }

  const ClusterState& state_;
  const JobRecord& job_;
  Instant now_;
  PassAtWork& pass_;
};

}  // namespace

std::vector<command::ReplaceReplicas> plan_replacements(const ClusterState& state, Instant now,
                                                        PassAtWork& pass) {
  std::vector<command::ReplaceReplicas> plans;
  for (const auto& [name, id] : state.services()) {
    const JobRecord* job = state.find_job(id);
    if (!is_active_service(job) || job->held ||
        (!plans.empty() && plans.back().job == job->service_state().replaces))
      continue;
    ReplacementPlanner planner(state, *job, now, pass);
    ReplacementPlanner::Plan plan = planner.abandon_late_update();
    if (!plan) plan = planner.move_replica();
    if (!plan) plan = planner.make_room_for_update();
    if (plan) plans.push_back(std::move(*plan));
  }
  return plans;
}

}  // namespace gpl
