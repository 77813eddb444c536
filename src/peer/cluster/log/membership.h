#pragma once

#include <map>
#include <optional>
#include <vector>

#include "gpl/core/attempt.h"
#include "gpl/core/result.h"
#include "gpl/core/time.h"
#include "gpl/raft/configuration.h"
#include "peer/cluster/links/reach.h"
#include "peer/cluster/log/replica.h"

namespace gpl::peer {

/// A node's number is its peer's: a state folder that was lost makes a new one.
inline PeerId peer_of(raft::NodeId node) { return PeerId{node.value}; }
inline raft::NodeId node_of(PeerId peer) { return raft::NodeId{peer.value}; }

/// What this peer's machine is as a voter's.
struct Standing {
  bool on_battery = false;
  bool wireless = false;
  Instant process_began;
  bool never_votes = false;
};

/// Returns the members that have no direct link with `id`, because neither can connect to the
/// other.
std::vector<raft::NodeId> unlinked_members(const ClusterState& state, raft::NodeId id);

/// What a leader does about who is a member, one change at a time: adds every linked peer as a
/// learner, chooses voters among them, lets go of those that say that they are about to end or
/// leave, and of those that are silent and have no record in the state: they were forgotten.
class Membership {
 public:
  /// `silence`: after which a member without a record is gone.
  Membership(raft::NodeId self, Standing own, Duration silence)
      : self_(self), own_(own), silence_(silence) {}

  // Also while it does not lead.
  void linked(PeerId peer);
  void unlinked(PeerId peer);
  /// The peer said GiveUp.
  void asked_to_let_go(PeerId peer, bool leave);
  /// This peer itself is about to end, or stays after all.
  void give_up_self(bool gives_up) { self_gives_up_ = gives_up; }

  /// The next change, if there is one to be made. Requires that the replica's node leads.
  void look_after(Replica& replica, const Reach& reach, const Clocks& clocks);
  /// Those whose GiveUp is done with now; each once.
  std::vector<PeerId> let_go(const Replica& replica);

 private:
  struct Departure {
    bool leave = false;
    bool told = false;                     ///< its GiveUp has been answered
    bool linked = true;                    ///< on the link that it said so on
    std::optional<Moment> record_dropped;  ///< when that was proposed
  };

  bool is_leaving(raft::NodeId node) const;
  Duration silent_for(const raft::Node& node, raft::NodeId id, Moment now) const;
  bool is_forgotten(const Replica& replica, raft::NodeId id, Moment now) const;
  bool gives_up(raft::NodeId node) const;
  bool add_linked(Replica& replica, const Reach& reach);
  bool remove_leaving(Replica& replica, const Reach& reach, Moment now);
  void choose_voters(Replica& replica, const Reach& reach, Moment now);
  void add_link_facts(const ClusterState& state, std::vector<raft::MemberFacts>& members,
                      Moment now);
  void drop_records(Replica& replica, const Clocks& clocks);
  raft::MemberFacts facts_of(const Replica& replica, const Reach& reach, raft::NodeId node,
                             Moment now) const;

  raft::NodeId self_;
  Standing own_;
  Duration silence_;
  bool self_gives_up_ = false;
  std::map<PeerId, Departure> departures_;
  raft::Term term_ = 0;  ///< that it leads in...
  Moment began_;         ///< ...since
  std::optional<Moment> handed_over_;
  std::map<raft::NodeId, Moment> cut_off_since_;  ///< of voters that lack a link
};

}  // namespace gpl::peer
