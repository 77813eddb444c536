#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <tuple>
#include <vector>

#include "core/place/room.h"
#include "gpl/core/fair_share.h"
#include "gpl/core/fit.h"
#include "gpl/core/requirement.h"
#include "gpl/core/time.h"

/// Finds the best room for a requirement.
namespace gpl {

/// A cheap test that saves a call of `judge`: true only if too few GPUs are left for the job.
bool lacks_free_gpus(const Requirement& asked, const PeerView& view);

/// How good a place is. Less is better, and Search::best has the order of the members.
struct Rank {
  std::uint64_t device_memory = 0;  ///< of the largest card that the job gets
  ComputeCapability capability;     ///< of the newest
  bool has_unwanted_gpus = false;
  std::int64_t lost_gpus = 0;     ///< the decrease of FreeCapacity::usable_gpus
  std::int64_t gpus_left = 0;     ///< only for a job with GPUs
  std::int64_t gpus_per_cpu = 0;  ///< of what is left; only for a job without GPUs
  std::int64_t cpus_left = 0;
  std::uint64_t memory_left = 0;
};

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
    /// The same once all jobs that will end have ended.
    std::optional<bool> fits_in_the_end;
    Drawbacks drawbacks;
    Access access = Access::shared;  ///< for the job of the latest Search::best
  };

  Requirement requirement;  ///< as the job has it
  Requirement asked;        ///< in a cluster
  std::vector<Seen> seen;   ///< by room
  bool fits_nowhere = false;
  bool cannot_preempt = false;  ///< it would fit nowhere without the preemptible jobs either
  /// It does not fit this claimant on an empty peer either. Without rules, all have the empty one.
  std::optional<Claimant> never_alone_for;
};

/// Where a job's files are, apart from the data sets that peers offer, and whose job it is.
struct Locality {
  Locality(const ClusterState& state, const JobDescription& job, PeerId submitted_at,
           std::string_view person);
  Locality(const ClusterState& state, const JobRecord& job)
      : Locality(state, *job.description, job.submitter.peer, person_of(job)) {}

  /// A lower bound for the output files of other jobs that the peer would have to fetch.
  std::uint64_t lacking_input_bytes(PeerId peer) const;

  PeerId home;
  std::optional<Claimant> claimant;  ///< only if the cluster has access rules
  std::uint64_t input_bytes = 0;
  std::map<PeerId, std::uint64_t> held_bytes;
};

/// Looks for places among the peers that take work, by `judge` alone, and counts how often it is
/// called. What is placed counts from then on. Must not outlive a change of the state.
class Search {
 public:
  Search(const ClusterState& state, Instant now, const std::set<PeerId>& away)
      : recent_(&state.recent_requests()),
        now_(now),
        rooms_(open_rooms(state, away)),
        has_busy_gpu_(finds_busy_gpu(state)),
        has_card_rules_(std::ranges::any_of(rooms_, has_card_rule, &Room::rules)) {}

  std::vector<Room>& rooms() { return rooms_; }
  const std::vector<Room>& rooms() const { return rooms_; }
  bool has_free_cpu() const { return gpl::has_free_cpu(rooms_); }
  std::size_t checks() const { return checks_; }
  void count_check() { ++checks_; }
  Fit judge_in(const Requirement& asked, Room& room);
  /// Whether it fits once all jobs in the room that will end have ended.
  bool fits_in_the_end(const ClusterState& state, const Requirement& asked, Room& room);
  /// Whether some room has a busy card that jobs take only for want of others.
  bool has_busy_gpu() const { return has_busy_gpu_; }
  bool has_card_rules() const { return has_card_rules_; }
  /// Whether the requirement fits some room now, whatever the access rules.
  bool fits_somewhere(const Requirement& requirement);

  /// The wish with this requirement: valid until the next call.
  Wish& wish_for(const Requirement& requirement);
  /// The number of the best room that fits, whose rules admit the job, and that `lets` (it is
  /// asked of the best first, with the number of the room), or nothing.
  std::optional<std::size_t> best(Wish& wish, const Locality& locality,
                                  const std::function<bool(std::size_t)>& lets,
                                  bool is_gang = false);

 private:
  bool finds_busy_gpu(const ClusterState& state) const;
  void look(Wish& wish, std::size_t room);

  const RecentRequests* recent_;
  Instant now_;
  std::vector<Room> rooms_;
  bool has_busy_gpu_;
  bool has_card_rules_;
  std::map<std::uint64_t, std::vector<Wish>> wishes_;  ///< by the digest of the requirement
  std::size_t checks_ = 0;
};

}  // namespace gpl
