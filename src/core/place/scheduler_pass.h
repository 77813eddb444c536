#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <tuple>
#include <vector>

#include "core/place/quota_ledger.h"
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

/// A peer that takes work, as the placing goes on: what has been placed there counts, though the
/// state does not show it yet. Must not outlive the state, nor a change of it.
class Room {
 public:
  /// Requires a known peer.
  Room(const ClusterState& state, PeerId peer)
      : state_(&state), peer_(peer), free_cpus_(state.free_cpus(peer)) {}

  PeerId peer() const { return peer_; }
  std::int64_t free_cpus() const { return free_cpus_; }
  /// How often something was placed there.
  std::uint64_t changes() const { return changes_; }
  /// Made when it is asked for: a full peer is passed over without.
  const PeerView& view();
  void take(JobId job, const Allocation& allocation);
  /// Whether a job with this fixed port is assigned there.
  bool uses_port(std::uint16_t port) const;

 private:
  const ClusterState* state_;
  PeerId peer_;
  std::int64_t free_cpus_ = 0;
  std::uint64_t changes_ = 0;
  std::optional<PeerView> view_;
  std::set<std::uint16_t> taken_ports_;
};

/// The peers that are up and open, by ID, without the resources that are reserved for replicas.
std::vector<Room> open_rooms(const ClusterState& state, const std::set<PeerId>& away);
bool has_free_cpu(const std::vector<Room>& rooms);

// What an attempt has of a peer, in the peer's view. `let_go` takes back the latest `hold`.
void hold(PeerView& view, JobId job, const Allocation& allocation);
void let_go(PeerView& view, const Allocation& allocation);
/// Takes back any allocation that the view holds.
void release_in_view(PeerView& view, const Allocation& allocation);

/// A cheap test that saves a call of `judge`: true only if too few GPUs are left for the job.
bool lacks_free_gpus(const Requirement& asked, const PeerView& view);

/// How good a place is: the least of these is taken. The least capable devices come first, then the
/// fullest peer: what is left free is of most use where it is in one piece.
using Rank = std::tuple<std::uint64_t,      // memory of the largest device
                        ComputeCapability,  // the newest
                        bool,               // devices that the job does not want
                        std::int64_t,       // processors left
                        std::uint64_t,      // memory left
                        std::size_t,        // devices left
                        PeerId>;
Rank rank_of(const Room& room, const PeerView& view, const Allocation& allocation);

/// What speaks against a place, whatever its rank. The members are in the order of their weight.
struct Drawbacks {
  std::uint32_t machine_failures = 0;  ///< of the job, in a row
  std::uint32_t card_failures = 0;
  bool is_busy = false;
  /// NCCL cannot start on a machine that has lost a card, even on the other cards.
  bool has_lost_card = false;
  std::uint32_t outside_eighths = 0;
  friend auto operator<=>(const Drawbacks&, const Drawbacks&) = default;
};

/// The peer with nothing held there: whether a job could ever start on it. What the driver counts
/// as used of devices that were held says nothing of that.
PeerView emptied(PeerView view);
/// The peer as it will be when all jobs except services have ended. With `keeps_actors`, actors
/// stay too.
PeerView with_services_only(const ClusterState& state, Room& room, bool keeps_actors = false);

/// A peer that is kept for a job which waits for what is held there. What is behind that job may
/// still start there when the job does not wait longer for it: beside the job, once all that is in
/// front of it has gone; or when a time limit ends it before the job can start.
class Reservation {
 public:
  /// `free_by`: when the job can start there, if that is known. `view` is the peer's.
  Reservation(const ClusterState& state, const QueuePlace& job, const Requirement& asked,
              PeerId peer, const PeerView& view, std::optional<Instant> free_by);

  PeerId peer() const { return peer_; }
  bool lets_end_before(const std::optional<Duration>& time_limit, Instant now) const;
  /// Calls `judge` once.
  bool lets_beside(JobId job, const Allocation& allocation, Instant now);
  /// Has been placed there, from behind.
  void note(JobId job, const Allocation& allocation);

 private:
  Requirement asked_;
  PeerId peer_;
  std::optional<Instant> free_by_;
  PeerView beside_;  ///< with nothing held but by jobs behind
};

/// What one requirement finds in the rooms. It is looked at again only where something was placed
/// since.
struct Wish {
  struct Seen {
    std::optional<std::uint64_t> changes;  ///< the room's, when it was looked at; nothing: never
    std::optional<Allocation> allocation;  ///< nothing: it does not fit
    Rank rank;
    std::uint64_t lacking_bytes = 0;  ///< of its data sets
    bool not_beside = false;          ///< a reservation does not let it in beside
    std::optional<bool> could_fit;    ///< if the peer were idle; nothing: not judged
    /// The same once only services and actors are left there.
    std::optional<bool> fits_in_the_end;
    Drawbacks drawbacks;
  };

  Requirement requirement;  ///< as the job has it
  Requirement asked;        ///< in a cluster
  std::vector<Seen> seen;   ///< by room
  bool fits_nowhere = false;
  bool cannot_preempt = false;  ///< it would fit nowhere without the preemptible jobs either
  bool never_alone = false;     ///< not on an empty peer either
};

/// Looks for places among the peers that take work, by `judge` alone, and counts how often it is
/// called. What is placed counts from then on. Must not outlive a change of the state.
class Search {
 public:
  Search(const ClusterState& state, Instant now, const std::set<PeerId>& away)
      : now_(now), rooms_(open_rooms(state, away)), has_busy_gpu_(finds_busy_gpu(state)) {}

  std::vector<Room>& rooms() { return rooms_; }
  const std::vector<Room>& rooms() const { return rooms_; }
  bool has_free_cpu() const { return gpl::has_free_cpu(rooms_); }
  std::size_t checks() const { return checks_; }
  void count_check() { ++checks_; }
  Fit judge_in(const Requirement& asked, Room& room);
  /// Whether it fits once only services and actors are left in the room.
  bool fits_in_the_end(const ClusterState& state, const Requirement& asked, Room& room);
  /// Whether some room has a busy card that jobs take only for want of others.
  bool has_busy_gpu() const { return has_busy_gpu_; }

  /// The wish with this requirement: valid until the next call.
  Wish& wish_for(const Requirement& requirement);
  /// The number of the best room that fits and that `lets` (it is asked of the best first, with the
  /// number of the room), or nothing.
  ///
  /// The fewest drawbacks come first. Where the devices are as good, who lacks least of the data
  /// comes first. Of peers on which as many processors and devices are left, `home` comes first:
  /// its files are there, and nothing has to come from elsewhere.
  std::optional<std::size_t> best(Wish& wish, PeerId home,
                                  const std::function<bool(std::size_t)>& lets,
                                  bool is_gang = false);

 private:
  bool finds_busy_gpu(const ClusterState& state) const;
  void look(Wish& wish, std::size_t room);

  Instant now_;
  std::vector<Room> rooms_;
  bool has_busy_gpu_;
  std::map<std::uint64_t, std::vector<Wish>> wishes_;  ///< by the digest of the requirement
  std::size_t checks_ = 0;
};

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
  /// Keeps a peer for the job, if it could run on one: the one that was kept for it `before`, if it
  /// could there. Nothing when it could not, or one is kept already. Requires one that is stuck.
  std::optional<KeptPeer> reserve(const QueuePlace& job, const std::optional<KeptPeer>& before);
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
  /// Requests another pass at that time.
  void come_back(std::optional<Instant> at);

  std::size_t checks() const { return search_.checks(); }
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
  bool has_enough_others(const JobRecord& job, const Wish& wish);
  bool blocks_own_service(const JobRecord& job, Room& room, const Allocation& allocation);
  void await_refusers(const JobRecord& job);
  bool lets(Wish& wish, std::size_t room, const JobRecord& job);
  std::uint64_t batch_of(const JobRecord& job, const Wish& wish) const;
  std::optional<std::size_t> find_room(Wish& wish, const JobRecord& job);
  Reservation* reservation_of(PeerId peer);

  const ClusterState* state_;
  Instant now_;
  std::size_t most_checks_;
  Search search_;
  QuotaLedger ledger_;
  std::map<JobId, Remaining> remaining_;  ///< of the jobs that `place_next` has served
  /// For one job: the first in order is not starved, and no two wait for each other.
  std::vector<Reservation> reservations_;
  std::vector<command::PlaceGang> gangs_;
  std::vector<command::Place> places_;
  std::optional<Instant> again_at_;
  std::size_t passed_ = 0;  ///< jobs
  std::size_t looked_ = 0;  ///< for places
};

}  // namespace gpl
