#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "gpl/core/cluster_state.h"
#include "gpl/core/command.h"
#include "gpl/core/fair_progress.h"
#include "gpl/core/fit.h"
#include "gpl/core/id.h"
#include "gpl/core/impossible_jobs.h"
#include "gpl/core/job.h"
#include "gpl/core/peer_view.h"
#include "gpl/core/time.h"

namespace gpl {

class PassAtWork;

/// What a job asks of a peer of a cluster: as its requirement says, and one processor where it says
/// nothing of processors.
Requirement asked_in_cluster(const Requirement& requirement);

/// What an attempt gets of a peer by a placement that `judge` gave.
Allocation allocation_of(const Requirement& asked, const Placement& placement,
                         const PeerView& peer);

/// The first job of a round that finds no place now, and the peers that are kept for it: one, or a
/// gang's.
struct KeptPeer {
  QueuePlace job;
  std::set<PeerId> peers;
  std::optional<Instant> free_by;  ///< as it was known when the round came to the job
  Instant waits_since = {};
  Instant chosen_at = {};  ///< when `peers` last changed
  Instant examined_at = {};

  /// Each task of an array has a wait of its own.
  void start_waiting(Instant now) { waits_since = chosen_at = examined_at = now; }
};

/// Decides what starts where: by priority, then age, on the least capable devices that serve, and
/// where the fewest GPUs become unusable. The first job that cannot start now reserves its peers
/// (core/place/reservation.h).
///
/// If several people have queued jobs, they take turns by fair share (core/place/fair_pass.h).
///
/// A pass calls `judge` no more often than it is told, but for what one or two jobs need (some 4
/// calls a peer), and is resumed by the next one where it stopped. What a scheduler keeps is where
/// it is, and which peer waits for whom, so that the choice stays: a new leader needs nothing of
/// it.
class Scheduler {
 public:
  struct Pass {
    std::vector<command::Place> places;  ///< in the order in which they are to be applied
    bool complete = true;                ///< else the next pass goes on; call it soon
    std::size_t checks = 0;              ///< calls of `judge`
    /// When tasks that failed may be tried again, or refused ones offered again: nothing that is
    /// applied before says so.
    std::optional<Instant> again_at;
    std::vector<command::PlaceGang> gangs;               ///< before or after `places`
    std::vector<command::ReplaceReplicas> replacements;  ///< before `places`
    std::vector<command::Preempt> preemptions;
    std::vector<command::PlaceAhead> ahead;
    std::vector<command::Evict> evictions;
  };
  /// Requires checks > 0, and that what the pass before has placed is in the state, or given up.
  /// `away`: peers that get nothing, though the state does not yet say that they are down.
  Pass pass(const ClusterState& state, Instant now, std::size_t checks,
            const std::set<PeerId>& away = {});

  /// Forgets where it is: the next pass begins at the front of the queue.
  void restart();

 private:
  void begin_round(const ClusterState& state);
  bool go_on(const ClusterState& state, PassAtWork& work);

  std::optional<QueuePlace> next_;  ///< where the round goes on; nothing: none is under way
  std::optional<KeptPeer> kept_;    ///< in this round
  std::optional<KeptPeer> before_;  ///< in one before
  std::uint64_t digest_ = 0;        ///< of the state, when the round began
  ImpossibleJobs impossible_;
  FairProgress fair_;
};

/// `home`: the peer that takes the submit.
///
/// Where a job that is being submitted starts at once, to travel in its Submit; nothing when it has
/// to wait, be it for its turn. The rule of a pass, and on the safe side of it: a job that waits in
/// front keeps every peer on which it could run. What takes more than a look (about 64 checks, or a
/// few jobs in front) is left to the next pass, as is the rest of a large array.
/// So is any job that competes with the queue of someone other than its owner, `person`.
std::vector<command::Placing> place_at_submit(const ClusterState& state,
                                              const JobDescription& description, Instant now,
                                              const std::set<PeerId>& away = {}, PeerId home = {},
                                              std::string_view person = {});

}  // namespace gpl
