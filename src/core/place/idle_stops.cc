// Chooses the idle attempts that must stop for waiting jobs: plan_idle_stops in gpu_idle.h.
#include <algorithm>
#include <string_view>

#include "core/place/card_fitness.h"
#include "core/place/room.h"
#include "gpl/core/claimant.h"
#include "gpl/core/environment_builds.h"
#include "gpl/core/fair_share.h"
#include "gpl/core/fit.h"
#include "gpl/core/gpu_idle.h"
#include "gpl/core/links.h"
#include "gpl/core/path_checks.h"
#include "gpl/core/scheduler.h"

namespace gpl {
namespace {

constexpr std::size_t max_idle_waiters = 4096;
constexpr std::size_t max_idle_waiting_tasks = 256;  // of one job
constexpr std::size_t max_idle_plan_checks = 8192;

/// Plays the queue through on copies of the machines' views. It serves one plan.
class IdleStopPlanner {
 public:
  IdleStopPlanner(const ClusterState& state, Instant now) : state_(state), now_(now) {
    for (Room& room : open_rooms(state, {})) {
      if (state.find_peer(room.peer())->offer.accelerators.empty()) continue;
      Machine& machine = machines_.emplace_back(Machine{room, room.view()});
      for (const AttemptId id : state.placed_on(room.peer())) {
        const PlacedTasks& placed = *state.find_placed(id);
        // The scheduler gets these resources without the idle limit.
        if (*placed.is_preempted || placed.cancelled == placed.tasks ||
            *state.find_job(placed.job)->description->preemptible)
          release_in_view(machine.view, placed.allocation);
        else if (is_past_idle_limit(state, placed))
          machine.idle.push_back(&placed);
      }
      std::stable_partition(machine.idle.begin(), machine.idle.end(), is_unwarned);
    }
  }

  std::map<AttemptId, JobId> plan() && {
    for (const JobId id : queue_order(state_, now_, max_idle_waiters)) {
      const JobRecord& job = *state_.find_job(id);
      if (job.description->requirement.gpus == 0 || *job.description->preemptible) continue;
      if (checks_ > max_idle_plan_checks) break;
      // The GPUs of an array's idle task would go to its next task, not to a later job.
      if (job.under_way_count > 0 && state_.ready_at(id))
        for (Machine& machine : machines_)
          std::erase_if(machine.idle, [&](const PlacedTasks* each) { return each->job == id; });
      for (std::uint64_t left = count_startable(job); left > 0 && make_room(job);) --left;
    }
    return std::move(stops_);
  }

 private:
  using Assignments = std::vector<const PlacedTasks*>;
  struct Machine {
    Room room;
    PeerView view;
    Assignments idle = {};  ///< in the order in which they are spared
  };
  struct Option {
    Machine* machine = nullptr;
    Allocation allocation = {};
    Assignments victims = {};
  };

  static bool is_unwarned(const PlacedTasks* placed) {
    return placed->idleness->stage != GpuIdleness::Stage::warned;
  }

  std::uint64_t count_startable(const JobRecord& job) const {
    if (awaits_builds(state_, job) || !format_quota_wait(state_, job).empty()) return 0;
    std::uint64_t ready = 0;
    for (const TaskRange& range : state_.ready(job.id, now_, max_idle_waiting_tasks))
      ready += range.count();
    return std::min<std::uint64_t>({ready, state_.placings_left(job.id),
                                    is_single_gang(*job.description) ? 1 : max_idle_waiting_tasks});
  }

  /// Takes the room for one task or one gang. Returns false if no stop could help it.
  bool make_room(const JobRecord& job) {
    const std::string_view person = person_of(job);
    const ResourceAmounts demand = planned_[person] + demand_of(*job.description);
    if (checks_ > max_idle_plan_checks ||
        !fits_caps(state_.accounts().quota_of(person).caps,
                   state_.accounts().use_of(person).regular, demand))
      return false;
    const std::vector<Option> options = options_for(job);
    std::vector<PeerId> peers;
    peers.reserve(options.size());
    for (const Option& option : options) peers.push_back(option.machine->room.peer());
    const std::size_t nodes = least_peers(job.description->shape);
    if (peers.size() >= nodes) peers = pick_connected(state_, peers, nodes);
    if (peers.size() < nodes) return false;
    for (const Option& option : options) {
      if (std::ranges::count(peers, option.machine->room.peer()) == 0) continue;
      for (const PlacedTasks* victim : option.victims) stop(*victim, job.id);
      hold(option.machine->view, job.id, option.allocation);
    }
    planned_[person] = demand;
    return true;
  }

  /// The cheapest come first. Preferring the attempts that were warned keeps the choice stable.
  std::vector<Option> options_for(const JobRecord& job) {
    std::vector<Option> options;
    for (const bool has_idle : {true, false}) {
      for (Machine& machine : machines_)
        if (machine.idle.empty() != has_idle && !machine.room.refuses(job, now_, true))
          if (std::optional<Option> option = option_on(machine, job))
            options.push_back(std::move(*option));
      if (options.empty()) break;
    }
    std::ranges::stable_sort(options, {}, [](const Option& option) {
      return std::pair(std::ranges::count_if(option.victims, is_unwarned), option.victims.size());
    });
    return options;
  }

  std::optional<Option> option_on(Machine& machine, const JobRecord& job) {
    const Requirement asked = asked_by(state_, job);
    if (lacks_paths(state_.find_peer(machine.room.peer())->offer, job)) return std::nullopt;
    Option option{&machine};
    const auto fits = [&](const PeerView& view) {
      ++checks_;
      const Fit fit = judge(asked, view, now_);
      if (!fit.fits()) return false;
      Allocation allocation = allocation_of(asked, *fit.placement, view);
      if (lacks_gpu_room(state_.find_peer(machine.room.peer())->offer, allocation, asked, true))
        return false;
      option.allocation = std::move(allocation);
      return true;
    };
    if (fits(machine.view)) return option;
    if (machine.idle.empty() || !may_stop_for(state_, job, machine.room.peer()))
      return std::nullopt;
    PeerView view = machine.view;
    for (const PlacedTasks* placed : machine.idle) release_in_view(view, placed->allocation);
    // A job that lacks only CPUs or memory does not wait for these GPUs.
    std::vector<DeviceHold> other_holds = std::exchange(view.holds, machine.view.holds);
    if (fits(view)) return std::nullopt;
    view.holds = std::move(other_holds);
    if (!fits(view)) return std::nullopt;
    for (const PlacedTasks* placed : machine.idle) {
      hold(view, placed->job, placed->allocation);
      if (fits(view)) continue;
      let_go(view, placed->allocation);
      option.victims.push_back(placed);
    }
    return option;
  }

  void stop(const PlacedTasks& victim, JobId waiter) {
    for (const AttemptId id : state_.placed_with(victim)) {
      if (!stops_.emplace(id, waiter).second) continue;
      const PlacedTasks* node = state_.find_placed(id);
      for (Machine& machine : machines_)
        if (std::erase(machine.idle, node) > 0) release_in_view(machine.view, node->allocation);
    }
  }

  const ClusterState& state_;
  Instant now_;
  std::vector<Machine> machines_;
  std::map<std::string_view, ResourceAmounts> planned_;  ///< by person
  std::map<AttemptId, JobId> stops_;
  std::size_t checks_ = 0;
};

}  // namespace

std::map<AttemptId, JobId> plan_idle_stops(const ClusterState& state, Instant now) {
  if (state.queues().empty()) return {};
  return IdleStopPlanner(state, now).plan();
}

}  // namespace gpl
