#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "gpl/core/attempt.h"
#include "gpl/core/cluster_state.h"
#include "gpl/core/command.h"
#include "gpl/core/id.h"
#include "gpl/core/time.h"
#include "gpl/core/worker.h"

namespace gpl {

/// What a leader sees as an event comes in.
struct LeaderView {
  Clocks clocks;
  /// The latest moment at which it is known to have led: when what a majority has answered in this
  /// term was sent (in the raft, the newest heartbeat round that a majority has answered). Not when
  /// the answers came.
  Moment confirmed;
  std::uint64_t last = 0;  ///< index in its log, committed or not
  /// As far as commands have been applied.
  const ClusterState& state;
};

/// What a placement rule has found.
struct Placements {
  std::vector<command::Place> places;
  bool complete = true;  ///< else the rule has more to look at, and is asked again soon
  /// Before, nothing more may be placed of what it has seen.
  std::optional<Instant> again_at = {};
  Duration pause = milliseconds(10);  ///< before the next look, whatever changes
  std::vector<command::PlaceGang> gangs = {};
  std::vector<command::ReplaceReplicas> replacements = {};
  std::vector<command::Preempt> preemptions = {};
  std::vector<command::PlaceAhead> ahead = {};
  std::vector<command::Evict> evictions = {};
};
/// Where waiting tasks are to start. Must not place on a peer that is down.
using PlacementRule = std::function<Placements(const ClusterState&, Instant)>;

struct CoordinatorOptions {
  Duration silence = seconds(10);           ///< of a peer, after which it is unreachable
  Duration pass_every = milliseconds(500);  ///< over all peers
  std::size_t most_placings = 1024;         ///< of a command: it has to fit an entry of the log
};

/// What a leader does about peers: it answers how far the log is, calls those unreachable that ask
/// no more, counts their leases, forgets those that were given up, and has waiting tasks placed. A
/// state machine without input or output; nothing in it outlives the leadership.
/// What peers do about their attempts follows from the state (Worker).
///
/// Feed it an event, take the proposals, append them, and say so; it proposes nothing more until
/// all that it proposed has been applied. While it does not lead, events change nothing.
class Coordinator {
 public:
  Coordinator(PlacementRule rule, CoordinatorOptions options);

  // Events.
  /// Requires that all commands of earlier terms have been applied: the term's no-op has.
  void began_to_lead(const LeaderView& view);
  void stopped_leading();
  Renewed renew(const LeaderView& view, PeerId from, const Renew& asked);
  /// An entry was applied; `own`: the last one that it had proposed, or a later one.
  void applied(bool own);
  /// A proposal was refused. That is usually a race with a job's end, so only repeated refusals
  /// pause the scheduler, for up to `pass_every`.
  void place_refused(Moment now);
  void tick(const LeaderView& view);

  /// To be appended in this order, as one entry; none while earlier ones are under way.
  std::vector<Command> take_proposals();
  /// When `tick` is to be called at the latest; nothing while it does not lead.
  std::optional<Moment> wake_at() const;
  bool leads() const { return leads_; }
  /// Until when an attempt with this lease may be running on the peer. Requires `leads()`.
  Moment lease_over_at(PeerId peer, Duration lease) const;

 private:
  Moment heard_at(PeerId peer) const;
  bool answers(PeerId peer, Moment now) const;
  void pass(const LeaderView& view);
  void count_leases(const LeaderView& view, PeerId peer);
  void tick_usage(const LeaderView& view);
  void place(const LeaderView& view);

  PlacementRule rule_;
  CoordinatorOptions options_;
  bool leads_ = false;
  Moment began_;
  std::map<PeerId, Moment> heard_;  ///< when a peer was last answered
  Moment usage_ticked_;
  Moment next_pass_;
  Moment next_place_;
  std::optional<Moment> retry_at_;
  Duration refusal_pause_;    ///< after the next refusal
  bool was_refused_ = false;  ///< the last proposal
  bool place_due_ = false;
  bool under_way_ = false;
  std::vector<Command> proposals_;
};

}  // namespace gpl
