#include "core/place/cpu_lending.h"

#include <algorithm>

#include "core/place/callers.h"
#include "core/state/state.h"
#include "gpl/core/environment_builds.h"
#include "gpl/core/fair_share.h"

namespace gpl {
namespace {

/// The CPUs that are lent on one peer.
struct CpuLoans {
  std::map<std::string_view, int> by_person;  ///< callers that may be computing lend only to these
  int of_blocked = 0;
  int of_actors = 0;  ///< whose creators are blocked. Other actors would never return them
  int in_use = 0;     ///< by borrowers that are not lenders themselves

  int available_to(const JobRecord& call) const {
    const auto own = by_person.find(person_of(call));
    return (own != by_person.end() ? own->second : 0) + of_blocked +
           (is_actor(call.description->spec) ? 0 : of_actors);
  }
};

class LendingPass {
 public:
  LendingPass(const ClusterState& state, Instant now, PassAtWork& work)
      : state_(state), now_(now), work_(work), callers_(running_callers(state)) {
    count_loans();
    for (const command::Place& place : work.places()) examined_.insert(place.job);
  }

  void run() {
    constexpr std::size_t max_unplaced_calls = 8;  // of one caller
    const bool overtakes = reservation_awaits_callers();
    for (Room& room : work_.search().rooms())
      if (overtakes || work_.reservation_of(room.peer()) == nullptr) rooms_.push_back(&room);
    for (const auto& [turn, caller] : callers_in_order()) {
      for (const JobRecord* call : caller->awaited) place_tasks(*call);
      std::size_t unplaced = 0;
      for (const JobId call : caller->calls->all)
        if (!place_tasks(*state_.find_job(call)) && ++unplaced == max_unplaced_calls) break;
    }
  }

 private:
  /// The deepest go first, so that a recursion descends before it spreads, and then the oldest
  /// call.
  std::map<std::pair<int, JobId>, const RunningCaller*> callers_in_order() const {
    std::map<std::pair<int, JobId>, const RunningCaller*> ordered;
    std::map<JobId, int> depths;
    for (const auto& [id, caller] : callers_) {
      const int depth = depths[*state_.find_job(caller.placed->job)->description->parent] + 1;
      depths[caller.placed->job] = depth;
      ordered[{-depth, *caller.calls->all.begin()}] = &caller;
    }
    return ordered;
  }

  void count_loans() {
    for (const auto& [id, caller] : callers_) {
      lenders_.insert(id);
      CpuLoans& loans = loans_[caller.placed->peer];
      if (caller.awaited.empty()) {
        loans.by_person[person_of(*state_.find_job(*caller.calls->all.begin()))] +=
            caller.placed->allocation.cpus;
        continue;
      }
      loans.of_blocked += caller.placed->allocation.cpus;
      for (const PlacedTasks* actor : lending_calls_of(state_, caller))
        if (!callers_.contains(actor->name.attempt)) {
          lenders_.insert(actor->name.attempt);
          loans_[actor->peer].of_actors += actor->allocation.cpus;
        }
    }
    for (auto& [peer, loans] : loans_)
      for (const AttemptId id : state_.placed_on(peer))
        if (const PlacedTasks& placed = *state_.find_placed(id);
            *placed.allocation.borrows_cpus && !lenders_.contains(id) &&
            !is_actor(state_.find_job(placed.job)->description->spec))
          loans.in_use += placed.allocation.cpus;
  }

  /// Whether the job that has reserved peers cannot start before a caller has ended.
  bool reservation_awaits_callers() {
    return std::ranges::any_of(work_.search().rooms(), [&](Room& room) {
      const Reservation* reservation = work_.reservation_of(room.peer());
      if (reservation == nullptr) return false;
      PeerView view = with_services_only(state_, room);
      for (const AttemptId id : state_.placed_on(room.peer()))
        if (const PlacedTasks& placed = *state_.find_placed(id);
            lenders_.contains(id) || is_actor(state_.find_job(placed.job)->description->spec))
          hold(view, placed.job, placed.allocation);
      return !judge(reservation->asked(), view, now_).fits();
    });
  }

  /// Returns false if a task is left that could start but for its resources.
  bool place_tasks(const JobRecord& call) {
    if (!state_.is_placeable(place_of(call)) || !examined_.insert(call.id).second ||
        awaits_builds(state_, call))
      return true;
    const std::vector<TaskRange> ready = state_.ready(call.id, now_, 1);
    if (ready.empty()) {
      work_.come_back(state_.ready_at(call.id));
      return true;
    }
    work_.await_refusers(call);
    const std::uint64_t count = std::min(ready.front().count(), state_.placings_left(call.id));
    for (std::uint64_t i = 0; i < count; ++i) {
      const TaskId task{ready.front().first.value + i};
      if (!work_.ledger().allows_ignoring_earmarks(call) ||
          std::ranges::none_of(rooms_, [&](Room* room) { return place_in(*room, call, task); }))
        return false;
    }
    return true;
  }

  bool place_in(Room& room, const JobRecord& call, TaskId task) {
    const Requirement& requirement = call.description->requirement;
    CpuLoans& loans = loans_[room.peer()];
    const int needed = requirement.cpus.value_or(1);
    const int lent = loans.available_to(call);
    if (lent == 0 && needed > room.free_cpus()) return false;
    const int free = room.view().host.cpus - room.view().cpus_held;
    const bool borrows = needed > free;
    // Borrowers hide the CPUs that other jobs release. The queue gets those once the loans end.
    if (borrows && (needed > free + lent || needed <= free + loans.in_use)) return false;
    if (lacks_free_gpus(requirement, room.view())) return false;
    const Wish& wish = work_.wish_of(call);
    if (room.refuses(call, now_, work_.has_enough_others(call, wish))) return false;
    PeerView view = room.view();
    view.cpus_held -= lent;
    work_.search().count_check();
    const Fit fit = judge(wish.asked, view, now_);
    if (!fit.fits()) return false;
    Allocation allocation = allocation_of(wish.asked, *fit.placement, view);
    allocation.borrows_cpus = borrows;
    if (borrows) loans.in_use += needed;
    work_.assign(call, {task, task},
                 static_cast<std::size_t>(&room - work_.search().rooms().data()),
                 std::move(allocation));
    return true;
  }

  const ClusterState& state_;
  Instant now_;
  PassAtWork& work_;
  RunningCallers callers_;
  std::set<AttemptId> lenders_;
  std::map<PeerId, CpuLoans> loans_;
  std::vector<Room*> rooms_;
  std::set<JobId> examined_;
};

}  // namespace

void place_nested_calls(const ClusterState& state, Instant now, PassAtWork& work) {
  if (!state.nested_calls().empty()) LendingPass(state, now, work).run();
}

}  // namespace gpl
