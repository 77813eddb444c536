#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include "gpl/core/result.h"
#include "gpl/core/time.h"
#include "gpl/raft/entry.h"

namespace gpl::raft {

/// Who has a say, and who only follows. Both sorted, without a node in common. Learners never
/// count; a lone voter awaits one all the same while it keeps up.
struct Configuration {
  std::vector<NodeId> voters;
  std::vector<NodeId> learners;

  bool is_voter(NodeId id) const;
  bool is_learner(NodeId id) const;
  bool contains(NodeId id) const { return is_voter(id) || is_learner(id); }
  /// How many of the voters are a majority.
  std::size_t quorum() const { return voters.size() / 2 + 1; }
  friend bool operator==(const Configuration&, const Configuration&) = default;
};

/// Sorted, without 0, without a node twice.
bool is_valid(const Configuration& configuration);
/// As bytes, the same on every machine: two counts and the ids, little-endian.
std::string encode(const Configuration& configuration);
/// Code::invalid for bytes that `encode` does not make (unsorted and shared ids included).
Result<Configuration> decode_configuration(std::string_view bytes);

/// The state machine at an applied index: stands for the log up to there.
struct SnapshotMark {
  Index index = 0;
  Term term = 0;
  Configuration configuration;
  friend bool operator==(const SnapshotMark&, const SnapshotMark&) = default;
};

/// What a leader knows of a member, itself included, when it decides who is to be a voter.
struct MemberFacts {
  NodeId id;
  bool is_voter = false;
  bool answers = false;    ///< the leader always does
  bool caught_up = false;  ///< Node::has_caught_up; the leader always has
  Duration silent_for;     ///< 0 while it answers
  bool gives_up = false;   ///< its process is about to end, or it leaves
  // Of the machine: a voter is to be one that stays on.
  bool on_battery = false;
  bool wireless = false;
  Instant process_began;              ///< longest up is best
  bool is_closed = false;             ///< it accepts no connections, as behind NAT
  std::vector<NodeId> unlinked = {};  ///< members without a direct link to it; symmetric
};

/// A voter with a battery that is silent for this long is probably asleep, and loses its vote.
inline constexpr Duration asleep_after = seconds(3);

/// A member that has not answered for so long does not count any more; a voter is replaced.
inline constexpr Duration replaced_after = seconds(600);

/// How many voters a cluster of so many members is to have: 1 of one or two, 3 from three, 5 from
/// seven on.
std::size_t wanted_voters(std::size_t members);

/// One change, after which the next is asked for anew. It never takes the majority away.
struct VoterStep {
  enum class Kind {
    none,
    promote,    ///< a learner
    demote,     ///< a voter: to be removed, and added again as a learner
    hand_over,  ///< leadership, to a voter; whoever leads then goes on
  };
  Kind kind = Kind::none;
  NodeId node;
  friend bool operator==(const VoterStep&, const VoterStep&) = default;
};

/// The next step towards the right number of voters on the fittest machines: odd, adding before
/// removing, and all with direct links to each other. `members` are all of the configuration,
/// `leader` is one of them and a voter.
VoterStep next_voter_step(const std::vector<MemberFacts>& members, NodeId leader);

/// How many voters may fail, whichever they are, so that one of the others can still be elected
/// over direct links. Only `id`, `answers` and `unlinked` are used.
std::size_t tolerated_losses(const std::vector<MemberFacts>& voters);

}  // namespace gpl::raft
