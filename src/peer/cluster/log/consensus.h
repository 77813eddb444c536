#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "gpl/core/coordinator.h"
#include "gpl/core/result.h"
#include "gpl/posix/loop.h"
#include "gpl/store/disk.h"
#include "gpl/wire/link_message.h"
#include "gpl/wire/load_message.h"
#include "peer/base/pool.h"
#include "peer/cluster/links/reach.h"
#include "peer/cluster/log/consensus_host.h"
#include "peer/cluster/log/leader.h"
#include "peer/cluster/log/membership.h"
#include "peer/cluster/log/pace.h"
#include "peer/cluster/log/proposals.h"
#include "peer/cluster/log/replica.h"
#include "peer/cluster/log/worker_feed.h"

namespace gpl::peer {

/// What a peer's copy of the cluster's state is opened with.
struct ConsensusOptions {
  std::string folder;  ///< of the log
  raft::NodeId node;
  bool found = false;  ///< the folder may be empty: this node begins a cluster, as its only voter
  bool join = false;   ///< the folder may be empty: this node waits to be added by the others
  raft::Configuration founders;  ///< with `found`: the first members, if this node is not alone
  ReplicaOptions replica;        ///< Consensus sets the node's ID, its seed and `must_exist`
  Standing standing;             ///< of this machine; the others' are in their hellos
  Duration forgotten_after = seconds(10);  ///< a silent member of which the state has no record
  CoordinatorOptions coordinator;
  bool is_ephemeral = false;  ///< it never votes, and its log is deleted when the process exits
};

/// What is known of the consensus, for people.
struct ConsensusFacts {
  PeerId leader;  ///< 0: none known
  std::vector<PeerId> voters;
  std::vector<PeerId> learners;
  std::uint32_t can_lose = 0;  ///< so many machines without losing anything acknowledged
  bool unprotected = false;    ///< two peers, and the second does not keep up with the log
};

/// The replicated state on the loop: a Replica over the host's disk, and the Leader that it feeds,
/// with their timers. Every peer of the cluster has one: the first few are voters, all others
/// learners, so that each answers from a state of its own. When the log cannot be written (a full
/// disk) it is closed, everything that was proposed fails, and it is opened anew until that works:
/// the process stays up.
///
/// While it leads it adds every linked peer as a learner, and makes voters of some: 1 of one or two
/// peers, 3 from three, 5 from seven.
class Consensus {
 public:
  struct Told {
    /// After the state has applied it, and before who proposed it is told. Not before `ready`.
    std::function<void(const AppliedEntry&)> applied;
    /// `state()` is there: all that the leader had committed when it was heard of first has been
    /// applied, or nobody leads and this is what is known. Told again when the state was replaced
    /// as a whole, and when it has caught up after all. Look at all of it anew.
    std::function<void()> ready;
    /// Another leads, or nobody.
    std::function<void()> leader_changed;
    /// Answers `ask`.
    std::function<void(const Renewed&)> renewed;
    std::function<void(const std::string&)> note;
    /// It is closed, and will be opened anew (`ready` tells).
    std::function<void(const Error&)> closed;
    /// `is_catching_up` has become false.
    std::function<void()> caught_up = [] {};
  };
  using Done = std::function<void(Result<Applied>)>;

  /// Reads the log (blocking). Errors as of Replica::open. The loop must outlive it.
  static Result<std::unique_ptr<Consensus>> open(posix::Loop& loop, ConsensusOptions options,
                                                 PlacementRule rule, Reach reach, Told told);
  /// The same on any host.
  static Result<std::unique_ptr<Consensus>> open(std::shared_ptr<ConsensusHost> host,
                                                 ConsensusOptions options, PlacementRule rule,
                                                 Reach reach, Told told);
  ~Consensus();
  Consensus(const Consensus&) = delete;
  Consensus& operator=(const Consensus&) = delete;

  /// Here or through the leader, also when that changes meanwhile: the command may be proposed more
  /// than once, and must be one that may be. `done` is called from the loop, never from within:
  /// with what it did once it is durable and applied here, or Code::busy (no leader for a minute,
  /// or this peer's log was closed), Code::io (the disk), Code::too_large.
  void propose(Command command, Done done) {
    propose_together({std::move(command)}, std::move(done));
  }
  /// Like `propose`, for a function call that further ones follow. See Proposals::add_to_burst.
  void propose_in_burst(Command submit, Done done);
  const command::Submit* last_of_burst() const { return proposals_.last_of_burst(); }
  /// See Proposals::withdraw.
  bool withdraw(const RequestId& request) { return proposals_.withdraw(request); }
  /// Before this goes while the peer stays: who has to be told what.
  Proposals::Finished give_up_proposals() {
    const Error why{Code::io, "the cluster was taken over with 'gpl peers recover'"};
    if (giving_up_) given_up(why);
    proposals_.fail(why);
    return proposals_.take_finished();
  }
  /// As one entry of the log; `done` is told what the first of them did.
  void propose_together(std::vector<Command> commands, Done done);
  /// Whoever leads how far the log is. It may be lost.
  void ask(const Renew& question);
  /// RaftSays, Renew, Renewed, Propose, Proposed, NotProposed, GiveUp, GivenUp, SetPace and
  /// PaceSet; all others are passed over.
  void take(PeerId from, const wire::LinkMessage& message);
  /// Requests log entries only when they concern this peer, or all of them at once again.
  void set_lazy(bool is_lazy);
  /// Whether `state` may lack entries that were withheld while this peer was lazy.
  bool is_catching_up() const { return pace_.catches_up_by().has_value(); }
  /// On the leader: whether a linked peer has missed its usual messages. It should get no new work.
  bool is_silent(PeerId peer) const;
  /// A link came or went.
  void link_changed(PeerId peer);
  /// This process is about to end, or the peer leaves for good: hands leadership over and gives up
  /// its vote; with `leave` it is no member any more, and its record is dropped. `done` is called
  /// once, from the loop: fine at once for a lone peer, Code::busy when it took longer than
  /// `at_most`.
  void give_up(bool leave, Duration at_most, std::function<void(Status)> done);

  /// Most of the voters are gone for good: this peer goes on alone, as the only voter of a new
  /// epoch, with all that its log has. Blocks for a few syncs. Code::busy when there is a leader,
  /// or the log is closed. If `was_restored`, this peer itself may lead, as long as it has no link:
  /// the others' logs are ahead of its own, and only a new epoch makes them start over.
  Status recover(std::uint64_t epoch, bool was_restored);

  /// Null until it is ready.
  const ClusterState* state() const;
  /// Until a leader was heard of, the state is the last snapshot's, however old: nothing is to be
  /// thrown away for its not being in there.
  bool has_caught_up() const { return caught_up_; }
  /// Index of the last entry in it. Requires `state`.
  raft::Index applied() const { return replica_->applied_index(); }
  /// Requires `state`. What is being read when the log is closed is never told.
  const JobHistory& history() const { return replica_->history(); }
  bool leads() const { return replica_ && leader_ && leader_->coordinator().leads(); }
  /// Whether committed entries wait for this peer's disk. That happens to a leader too, if a
  /// majority syncs them first.
  bool is_behind() const { return replica_ && applied() < replica_->node().commit_index(); }
  /// Sets the term, the commit index and, on the leader, the lag of each permanent follower.
  void report_progress(wire::PeerLoad& load) const;
  /// Whether another peer may have acknowledged a change that `state` lacks.
  bool may_lag() const { return !leads() || is_behind(); }
  /// Whether this peer leads, has applied all committed entries, and has heard from a majority
  /// within the given time.
  bool is_confirmed_leader(Duration within) const {
    return !may_lag() && clock_.now() - replica_->node().confirmed_at().value_or({}) <= within;
  }
  /// Since when the present leader is known; nothing while there is none.
  std::optional<Moment> led_since() const { return led_since_; }
  /// PeerId{} if none is known.
  PeerId leader() const { return known_leader_; }
  ConsensusFacts facts() const;
  /// Whether this peer is a voter or a learner, as far as it knows.
  bool is_member() const;
  /// Why it was closed, until it is ready again.
  const std::optional<Error>& failure() const { return failure_; }

 private:
  struct GivingUp {
    bool leave = false;
    Moment until;
    std::function<void(Status)> done;
    PeerId asked;   ///< the leader that was asked last
    Moment ask_at;  ///< again
  };

  Consensus(std::shared_ptr<ConsensusHost> host, ConsensusOptions options, PlacementRule rule,
            Reach reach, Told told);

  // Opening, closing, and what follows from any event (consensus.cc).
  Status start();
  Status open_replica();
  Status write_new_epoch(std::uint64_t epoch) const;
  void shut();
  void after_event();
  void tick();
  void set_timer();
  void applied(const AppliedEntry& entry);
  void restored();
  void stopped(const Error& error);
  void open_again();

  // What is known of the leader, and of how current the state is.
  bool is_elected() const;
  PeerId self() const { return peer_of(options_.node); }
  PeerId leader_now() const;
  void note_leader(Moment now);
  void note_commit(PeerId from, const raft::Message& message);
  Moment waits_until() const;
  bool is_current(Moment now) const;
  void note_ready(Moment now);
  void become_ready();
  std::uint32_t can_lose(const raft::Configuration& members) const;
  bool answers(raft::NodeId node) const;

  // What goes over the links, and to the leader.
  void take_question(PeerId from, const Renew& question);
  void take_proposal(PeerId from, wire::Propose ask);
  void take_pace(PeerId from, const wire::SetPace& pace);
  void keep_pace(Moment now);
  void flush_to(PeerId peer);
  void run_proposals(Moment now);
  void tell_finished();

  // Members come and go.
  void look_after_members(Moment now);
  bool has_nothing_to_give_up() const;
  void go_on_giving_up(Moment now);
  void given_up(Status status);

  std::shared_ptr<ConsensusHost> host_;
  ConsensusOptions options_;
  PlacementRule rule_;
  Reach reach_;
  Told told_;
  const Clock& clock_;
  std::shared_ptr<store::Disk> disk_;
  std::unique_ptr<store::Committer> committer_;
  std::unique_ptr<Replica> replica_;
  std::unique_ptr<Leader> leader_;
  Proposals proposals_;
  Membership membership_;
  WorkerFeed worker_feed_;
  Pace pace_;
  std::map<PeerId, Moment> heard_at_;  ///< of linked peers
  Moment members_at_;                  ///< looked after then, at the latest
  std::optional<GivingUp> giving_up_;
  bool has_left_ = false;
  PeerId known_leader_;
  std::optional<Moment> led_since_;
  bool ready_ = false;
  bool caught_up_ = false;
  bool ready_coming_ = false;
  Moment opened_at_;
  raft::Term heard_term_ = 0;  ///< of the leader whose commit index this is
  raft::Index heard_commit_ = 0;
  std::optional<Error> failure_;
  bool stopping_ = false;  ///< the replica has stopped, and is to be let go of
  Ticket ticket_;          ///< what is put off to the end of a turn must not find this gone
};

}  // namespace gpl::peer
