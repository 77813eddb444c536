#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "gpl/core/prng.h"
#include "gpl/core/time.h"
#include "gpl/raft/configuration.h"
#include "gpl/raft/entry.h"
#include "gpl/raft/log.h"
#include "gpl/raft/node.h"

namespace gpl::raft {

/// The sending of a snapshot to one follower: one piece read or in flight at a time.
struct SnapshotSending {
  SnapshotMark mark;
  std::uint64_t offset = 0;
  bool reading = true;  ///< asked of the performer; else sent, and not answered
  Moment since;         ///< of that
};

/// A follower as its leader sees it.
class Progress {
 public:
  enum class State {
    probe,      ///< where its log and ours part is not known: one message at a time
    replicate,  ///< entries are sent without waiting for answers
    snapshot,   ///< needs what the log no longer has
  };

  Progress(NodeId id, Index last_index, Moment since)
      : id_(id), since_(since), next_(last_index + 1) {}

  NodeId id() const { return id_; }
  State state() const { return state_; }
  /// Synced there, and the same as here, up to this index.
  Index match() const { return match_; }
  /// To be sent next.
  Index next() const { return next_; }

  /// It has answered what was sent in this heartbeat round.
  void heard(Moment now, std::uint64_t round) {
    heard_ = now;
    if (round > answered_round_) answered_round_ = round;
  }
  /// The newest round that it has answered. 0: none.
  std::uint64_t answered_round() const { return answered_round_; }
  std::optional<Moment> last_heard() const { return heard_; }
  /// Has it answered, or been added, within this long?
  bool is_live(Moment now, Duration within) const {
    if (is_lazy()) within.count_ms *= lazy_timeout_factor;
    return now - heard_.value_or(since_) < within;
  }

  /// See Node::make_lazy.
  bool is_lazy() const { return lazy_target_.has_value(); }
  /// Replication pauses once it has this entry and knows that it is committed. nullopt: not lazy.
  void set_lazy_target(std::optional<Index> index) { lazy_target_ = index; }
  bool is_paused() const {
    return is_lazy() && state_ == State::replicate &&
           std::min(match_, told_commit_) >= *lazy_target_;
  }

  /// May entries be sent now? In probe: not before the last were answered.
  bool may_send(std::size_t inflight_limit) const;
  /// An Append with entries up to `last`, or none after `last`, was sent with this commit index.
  void sent(Index last, bool with_entries, Index commit);
  /// As far as it was told what is committed.
  Index told_commit() const { return told_commit_; }
  bool has_inflight() const { return !inflight_.empty(); }

  /// It has everything up to `match`. True: more than was known.
  bool accepted(Index match);
  /// It refused; our logs may agree up to `agreed`. An answer to something older changes nothing.
  void refused(Index agreed);
  /// What was sent is taken for lost.
  void fall_back();

  /// Of a learner, at the only voter: nothing is committed before it has it too.
  bool is_awaited() const { return awaited_since_.has_value(); }
  /// It is awaited from now on; if it was before: it has told of something new, or had all.
  void await(Moment now) { awaited_since_ = now; }
  void await_no_more() { awaited_since_.reset(); }
  /// So long it is awaited, and has told of nothing new. Requires is_awaited().
  Duration awaited_for(Moment now) const { return now - *awaited_since_; }

  void begin_snapshot(SnapshotMark mark, Moment now);
  /// Only in State::snapshot.
  SnapshotSending& sending() { return *sending_; }
  const SnapshotSending& sending() const { return *sending_; }
  /// The snapshot, or what it has, reaches up to where the log goes on.
  void end_snapshot();

 private:
  NodeId id_;
  Moment since_;
  std::optional<Moment> heard_;
  std::uint64_t answered_round_ = 0;
  State state_ = State::probe;
  Index match_ = 0;
  Index next_;
  Index told_commit_ = 0;
  bool asked_ = false;          ///< in probe: sent, not answered
  std::deque<Index> inflight_;  ///< the last index of each Append with entries not yet acknowledged
  std::optional<SnapshotSending> sending_;
  std::optional<Moment> awaited_since_;
  std::optional<Index> lazy_target_;
};

/// No term or index of a message goes beyond this: it comes from a node that is not well, and would
/// bring the arithmetic to its end.
inline constexpr std::uint64_t plausible_limit = std::uint64_t{1} << 62;

/// While it asks for votes, or for pre-votes.
struct Ballot {
  std::vector<NodeId> granted;
  std::uint64_t own_sequence = 0;  ///< the persist that holds its own vote; 0: of a pre-vote
  bool own_counted = false;
  bool transfer = false;
  Moment ask_at;  ///< those who have not granted, again
};

/// The handing over of leadership.
struct Transfer {
  NodeId to;
  Moment until;
  bool asked = false;
};

/// What only a leader has.
struct Leadership {
  std::vector<Progress> followers;  ///< by id: all in the configuration but itself
  /// Includes every follower that is not paused. Only these are visited after an event.
  std::set<NodeId> active;
  Index noop = 0;  ///< of its term
  Moment heartbeat_at;
  std::uint64_t round = 0;
  std::deque<Moment> rounds_sent;  ///< when the present round was begun, and those before it
  Index round_last = 0;            ///< last index when the present round began
  Index previous_round_last = 0;   ///< and the one before
  std::optional<Transfer> transfer;
};

/// A snapshot that arrives.
struct Incoming {
  NodeId from;
  SnapshotMark mark;
  std::uint64_t next_offset = 0;
  bool installing = false;  ///< the last piece was handed out
};

/// All of a node. The functions below are its parts; each leaves it whole.
struct Node::State {
  State(Options given, Restored restored, Moment start);

  Options options;
  Prng prng;
  Moment now;
  HardState hard;
  Role role = Role::follower;
  NodeId leader;
  Log log;
  PersistQueue disk;
  Index commit = 0;
  Index handed = 0;  ///< the last entry given out as committed
  Output out;

  Moment heard;      ///< from `leader`
  Index agreed = 0;  ///< the log is known to be the leader's up to here
  Moment election_at;
  bool is_lazy = false;  ///< see Node::set_lazy
  std::optional<Incoming> incoming;
  Moment refused_until;  ///< no snapshot is taken before

  Ballot ballot;
  Leadership lead;
  std::vector<Index> matches;  ///< room to find a median in

  const Configuration& configuration() const { return log.configuration(); }
  bool is_voter() const { return configuration().is_voter(options.id); }
  /// It was a voter, and its removal is not known to be committed. It may be the only one that has
  /// the entry, and then no other can be elected before it has led once more (section 4.2.2).
  bool is_leaving() const {
    const Index index = log.configuration_index();
    return !is_voter() && index > commit && log.configuration_at(index - 1).is_voter(options.id);
  }
  bool is_lone_voter() const { return is_voter() && configuration().voters.size() == 1; }
  /// Committed, and on this disk.
  Index applicable() const { return std::min(commit, disk.synced_index()); }
  /// While a snapshot is being installed nothing: the state may be ahead already, or it is refused.
  bool has_to_apply() const { return applicable() > handed && !installing(); }
  bool installing() const { return incoming && incoming->installing; }
  Progress* follower(NodeId id);
  const Progress* follower(NodeId id) const;

  /// Sends at once.
  void send(NodeId to, Body body, Term term) {
    out.send_now.push_back({options.id, to, term, std::move(body)});
  }
  void send(NodeId to, Body body) { send(to, std::move(body), hard.term); }
  /// Sends when all that has changed until now is synced.
  void send_synced(NodeId to, Body body) {
    out.send_synced.push_back({options.id, to, hard.term, std::move(body)});
  }
  /// Sends as soon as the present term is on disk.
  void answer(NodeId to, Body body) {
    disk.hard_state_synced() ? send(to, std::move(body)) : send_synced(to, std::move(body));
  }
};

using State = Node::State;

// Elections: election.cc.

/// Draws anew when a follower loses its patience.
void reset_election_timer(State& state);
/// See Node::unreachable.
void lose_leader(State& state);
/// A term above the present one begins, or the present one goes on under `leader` (0: not known).
void become_follower(State& state, Term term, NodeId leader);
/// What is due at a node that does not lead: an election, or another request for votes.
void tick_election(State& state);
/// Starts a term and asks for votes. `transfer`: the leader wants it.
void campaign(State& state, bool transfer);
/// A lone voter without a leader campaigns at once.
void campaign_if_alone(State& state);
/// More is on disk: perhaps its own vote.
void count_own_vote(State& state);

void on_pre_vote_request(State& state, NodeId from, Term term, const PreVoteRequest& request);
void on_pre_vote_reply(State& state, NodeId from, Term term, const PreVoteReply& reply);
void on_vote_request(State& state, NodeId from, Term term, const VoteRequest& request);
void on_vote_reply(State& state, NodeId from, const VoteReply& reply);
void on_timeout_now(State& state, NodeId from);

/// Leadership transfer (thesis, section 3.10).
void begin_transfer(State& state, NodeId to);
/// The target has the whole log: asks it to campaign.
void hand_over_if_ready(State& state);
/// Gives a transfer up whose time is over, repeats its request, and begins one when this leader's
/// disk has not come back from a sync for too long.
void tick_transfer(State& state);
/// The removal of this leader is committed: tells everyone, and hands over to the most advanced.
void leave_if_removed(State& state);

// The log and its copies: replication.cc.

/// Is it from the leader of the present term? Then it has been heard.
bool hear_leader(State& state, NodeId from);
/// What an answer to `round` says of a node that has taken nothing new: it is alive, and has this.
AppendReply present_match(const State& state, std::uint64_t round);

void on_append(State& state, NodeId from, Append append);

/// The votes are there: begins to lead with a no-op.
void become_leader(State& state);
/// Adds an entry to the leader's log, which is sent and persisted with the next output.
Index append_own(State& state, EntryKind kind, std::string data);
/// Sends every follower what it may be sent now.
void replicate(State& state);
/// What was on its way to the follower is lost, and it can be reached: it is asked with the next
/// output.
void ask_again(State& state, Progress& follower);
/// What is due at a leader: heartbeats, repetitions, and whether it may still lead.
void tick_leader(State& state);
/// A new round: an Append without entries to everyone.
void send_heartbeats(State& state);
/// Commits what a majority has, and does what follows from that.
void advance_commit(State& state);
/// An answer to a heartbeat round of late: its sender is alive.
void mark_heard(State& state, Progress& follower, std::uint64_t round);
/// When the newest round that a majority of the voters has answered was begun.
std::optional<Moment> confirmed_at(const State& state);

void on_append_reply(State& state, NodeId from, const AppendReply& reply);

// A lone voter's disk is the only one that counts. A learner that keeps up is awaited all the same,
// so that whatever is acknowledged is on two disks; one that does not answer, or whose disk stands
// still, holds nothing up for longer than an election timeout.

/// Where a commit to `index` ends: at what the furthest of the awaited learners has. `index` where
/// none is awaited, or there is more than one voter.
Index awaited_match(const State& state, Index index);
/// It has answered, with `more` than was known: is awaited from when it has caught up.
void await_if_caught_up(State& state, Progress& follower, bool more);
/// The ones that do not answer, or do not move, are not awaited any more.
void give_up_awaited(State& state);
/// A learner that is awaited has all that is committed.
bool is_kept_twice(const State& state);

// Snapshots: snapshot_transfer.cc.

// The leader's side.
void begin_snapshot(State& state, Progress& follower);
/// A piece or its answer may have been lost. Requires a follower in State::snapshot.
void repeat_snapshot(State& state, Progress& follower);
/// The piece on its way, or its answer, is lost. The same requirement.
void resume_snapshot(State& state, Progress& follower);
void on_snapshot_piece(State& state, const SnapshotRead& read, std::string data,
                       std::uint64_t total_bytes);
void on_install_snapshot_reply(State& state, NodeId from, const InstallSnapshotReply& reply);
/// To a follower that answers.
bool sends_snapshot(const State& state);
/// The newest snapshot is at `mark`: cuts the log.
void compact(State& state, const SnapshotMark& mark);

// The follower's side.
void on_install_snapshot(State& state, NodeId from, InstallSnapshot piece);
void on_snapshot_installed(State& state, const SnapshotMark& mark);
void on_snapshot_refused(State& state, const SnapshotMark& mark);

// Members: node.cc.

/// It answers, is past probing and snapshots, and has all that the log had when the heartbeat round
/// before this one began: it is no more than two heartbeats behind.
bool has_caught_up(const State& state, NodeId id);
/// Leader: has a Progress of exactly the other nodes of the configuration.
void follow_configuration(State& state);

}  // namespace gpl::raft
