#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <vector>

#include "core/place/quota_ledger.h"
#include "core/place/reservation.h"
#include "core/place/search.h"
#include "gpl/core/attempt.h"
#include "gpl/core/cluster_state.h"
#include "gpl/core/command.h"
#include "gpl/core/fit.h"
#include "gpl/core/id.h"
#include "gpl/core/job.h"
#include "gpl/core/peer_view.h"
#include "gpl/core/requirement.h"
#include "gpl/core/scheduler.h"
#include "gpl/core/time.h"

namespace gpl {

/// Whether its tasks are placed one by one.
bool is_placed_by_task(const JobShape& shape);

class Steering;

/// One pass of the scheduler at work.
class PassAtWork {
 public:
  /// Jobs that are passed over without a check count little, but count.
  static constexpr std::size_t jobs_per_check = 16;
  static constexpr std::size_t most_ranges_a_look = 64;  ///< of the tasks of a job

  PassAtWork(const ClusterState& state, Instant now, std::size_t checks,
             const std::set<PeerId>& away, Earmarks& earmarks)
      : state_(&state),
        now_(now),
        most_checks_(checks),
        search_(state, now, away),
        ledger_(state, earmarks) {}

  bool has_room() const { return search_.has_free_cpu(); }
  enum class Look {
    done,           ///< all that may be placed of the job now is
    stuck,          ///< it has a task that finds no place
    out_of_checks,  ///< it is to be looked at again
    // Only from `place_next`:
    placed,   ///< it got one assignment, or a gang got all of its own
    capped,   ///< a cap of its owner has no room for it
    refused,  ///< like `stuck`, but a peer has refused it, so it must not reserve any
  };
  /// Requires a placeable job that this pass has not looked at.
  Look look_at(const QueuePlace& job);
  /// Makes the next assignment of a placeable job, whatever number of checks is left.
  Look place_next(const JobRecord& job);
  /// Leaves the tasks of the next assignment to a later pass. Requires a job that found no place.
  void skip_next(const JobRecord& job);
  /// Whether the job may have this allocation once it is free.
  bool admits(const JobRecord& job, std::size_t room, const Allocation& allocation);
  std::size_t max_checks() const { return most_checks_; }
  const QuotaLedger& ledger() const { return ledger_; }
  /// Reserves the peers on which a stuck job can start soonest, unless it must keep those from
  /// `before`. Returns nothing if no peer will do, or if another job has the reservation.
  std::optional<KeptPeer> reserve(const QueuePlace& job, const std::optional<KeptPeer>& before);
  bool has_moved_reservation() const { return has_moved_reservation_; }
  bool has_assigned(JobId job) const;
  bool blocks_own_service(const JobRecord& job, Room& room, const Allocation& allocation);
  /// Whether too few peers could run the job even when idle. Requires one that is stuck.
  bool is_impossible(const QueuePlace& job);
  /// Another job is looked at whatever was until now.
  void allow_another() { looked_ = 0; }

  Search& search() { return search_; }
  /// The wish by which the job is placed now (steering.h).
  Wish& wish_of(const JobRecord& job);
  /// Whether the job must avoid the peer although it fits there. `for_good` includes peers that
  /// have refused it permanently.
  bool refuses(const JobRecord& job, std::size_t room, bool for_good) const;
  /// Counts the allocation as used for the rest of the pass, and returns its peer.
  PeerId take(JobId job, std::size_t room, const Allocation& allocation);
  /// Takes the allocation, and adds the assignment to `places`.
  void assign(const JobRecord& job, TaskRange tasks, std::size_t room, Allocation allocation);
  /// Whether the job can do without the peers that have refused it permanently.
  bool has_enough_others(const JobRecord& job, const Wish& wish);
  /// Requests another pass for when a peer that has refused the job may be tried again.
  void await_refusers(const JobRecord& job);
  /// Returns null unless this pass has reserved the peer.
  Reservation* reservation_of(PeerId peer);
  /// Requests another pass at that time.
  void come_back(std::optional<Instant> at);

  std::size_t checks() const { return search_.checks(); }
  const std::vector<command::Place>& places() const { return places_; }
  std::vector<command::Place> take_places() { return std::move(places_); }
  std::vector<command::PlaceGang> take_gangs() { return std::move(gangs_); }
  /// Before, nothing more may be placed of the jobs that it has looked at.
  const std::optional<Instant>& again_at() const { return again_at_; }

 private:
  /// The tasks of a job that this pass may still assign.
  struct Remaining {
    std::vector<TaskRange> ready;
    std::uint64_t assignments = 0;
    std::uint64_t batch = 0;  ///< 0: not computed yet
    bool has_trial = false;   ///< this pass has given a task to a suspect place

    TaskRange take_batch();
  };

  Remaining remaining_of(const JobRecord& job);
  Look place_from(const JobRecord& job, Remaining& remaining, bool counts_checks);
  Wish& wish_of(const JobRecord& job, std::vector<AvoidedPlace> places);
  bool place_on_trial(const JobRecord& job, const Steering& steering, Remaining& remaining);
  bool may_look() const;
  Look look_at_gang(const JobRecord& job, const Gang& gang, Wish& wish);
  void keep_connected(std::vector<std::size_t>& rooms, std::size_t wanted) const;
  bool lets(Wish& wish, std::size_t room, const JobRecord& job);
  std::uint64_t batch_of(const JobRecord& job, const Wish& wish) const;
  std::optional<std::size_t> find_room(Wish& wish, const JobRecord& job);

  const ClusterState* state_;
  Instant now_;
  std::size_t most_checks_;
  Search search_;
  QuotaLedger ledger_;
  std::map<JobId, Remaining> remaining_;  ///< of the jobs that `place_next` has served
  /// For one job: the first in order is not starved, and no two wait for each other.
  std::vector<Reservation> reservations_;
  bool has_moved_reservation_ = false;
  std::vector<command::PlaceGang> gangs_;
  std::vector<command::Place> places_;
  std::optional<Instant> again_at_;
  std::size_t passed_ = 0;  ///< jobs
  std::size_t looked_ = 0;  ///< for places
};

}  // namespace gpl
