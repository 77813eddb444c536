#include "peer/cluster/log/consensus.h"

#include <algorithm>
#include <utility>

#include "gpl/core/worker_role.h"
#include "gpl/posix/file_system.h"
#include "gpl/store/wal.h"
#include "gpl/wire/codec.h"

namespace gpl::peer {
namespace {

constexpr Duration reopen_after = seconds(1);

constexpr Duration look_every = milliseconds(100);
constexpr Duration ask_again = seconds(1);

/// Without a leader for so long after it was opened, what is known has to do.
constexpr Duration leader_within = seconds(5);

/// A worker only follows. A later term in its reply would depose the leader.
bool may_come_from_worker(const wire::LinkMessage& message, raft::Term term) {
  if (const auto* said = std::get_if<wire::RaftSays>(&message))
    return said->message.term <= term &&
           (std::holds_alternative<raft::AppendReply>(said->message.body) ||
            std::holds_alternative<raft::InstallSnapshotReply>(said->message.body));
  return std::holds_alternative<Renew>(message) || std::holds_alternative<wire::Propose>(message) ||
         std::holds_alternative<wire::GiveUp>(message) ||
         std::holds_alternative<wire::SetPace>(message);
}

}  // namespace

Consensus::Consensus(std::shared_ptr<ConsensusHost> host, ConsensusOptions options,
                     PlacementRule rule, Reach reach, Told told)
    : host_(std::move(host)),
      options_(std::move(options)),
      rule_(std::move(rule)),
      reach_(std::move(reach)),
      told_(std::move(told)),
      clock_(host_->clock()),
      proposals_(
          peer_of(options_.node),
          {[this](const std::vector<Command>& commands) { return replica_->propose(commands); },
           [this](PeerId to, wire::Propose ask) { reach_.send(to, std::move(ask)); }}),
      membership_(options_.node, options_.standing, options_.forgotten_after) {}

Result<std::unique_ptr<Consensus>> Consensus::open(posix::Loop& loop, ConsensusOptions options,
                                                   PlacementRule rule, Reach reach, Told told) {
  auto host = make_system_host(loop, options.folder, options.is_ephemeral);
  return open(std::move(host), std::move(options), std::move(rule), std::move(reach),
              std::move(told));
}

Result<std::unique_ptr<Consensus>> Consensus::open(std::shared_ptr<ConsensusHost> host,
                                                   ConsensusOptions options, PlacementRule rule,
                                                   Reach reach, Told told) {
  std::unique_ptr<Consensus> consensus(new Consensus(
      std::move(host), std::move(options), std::move(rule), std::move(reach), std::move(told)));
  if (Status started = consensus->start(); !started.ok()) return std::move(started).error();
  return consensus;
}

Consensus::~Consensus() { shut(); }

/// The committer calls back into the replica, and so goes first.
void Consensus::shut() {
  host_->cancel_timer();
  host_->on_closing();
  committer_.reset();
  leader_.reset();
  replica_.reset();
  disk_.reset();
  ready_ = caught_up_ = false;
}

Status Consensus::start() {
  std::optional<posix::SyncRule> opening(posix::SyncRule::Syncs::allowed);
  auto disk = host_->open_disk();
  if (!disk.ok()) return std::move(disk).error();
  disk_ = std::move(disk).value();
  committer_ = host_->start_committer(*disk_, [this] { after_event(); });
  if (Status opened = open_replica(); !opened.ok()) {
    shut();
    return opened;
  }
  opening.reset();
  host_->on_opened(*replica_);
  replica_->set_lazy(options_.is_ephemeral || pace_.is_lazy());
  leader_ = std::make_unique<Leader>(*replica_, clock_, rule_, options_.coordinator);
  options_.found = options_.join = false;  // from here on there is a log
  opened_at_ = clock_.now();
  heard_term_ = 0;
  proposals_.restored(opened_at_, replica_->applied_index(), replica_->applied_term());
  after_event();
  return success();
}

Status Consensus::open_replica() {
  ReplicaOptions options = options_.replica;
  options.raft.id = options_.node;
  options.raft.seed = static_cast<std::uint64_t>(clock_.wall().since_epoch_ms);
  options.wal.must_exist = !options_.found && !options_.join;
  Replica::Told told;
  told.applied = [this](const AppliedEntry& entry) { applied(entry); };
  told.restored = [this] { restored(); };
  told.stopped = [this](const Error& error) { stopped(error); };
  told.note = [this](const std::string& note) { told_.note(note); };
  raft::Configuration bootstrap;
  if (options_.found) bootstrap = options_.founders;
  if (options_.found && bootstrap.voters.empty()) bootstrap.voters.push_back(options_.node);
  const auto send = [this](raft::Message message) {
    const PeerId to = peer_of(message.to);
    reach_.send(to, wire::RaftSays{std::move(message)});
  };
  auto replica =
      Replica::open(options, {*disk_, *committer_, send, clock_}, std::move(told), bootstrap);
  if (!replica.ok()) return std::move(replica).error();
  replica_ = std::move(replica).value();
  if (options_.found && !replica_->node().configuration().contains(options_.node))
    return Error{Code::invalid, "the write-ahead log in " + options_.folder +
                                    " does not match the peer identity in this state directory, so "
                                    "one of them was replaced. Restore it from a backup, or remove "
                                    "both to start as a new peer without the old jobs"};
  return success();
}

void Consensus::applied(const AppliedEntry& entry) {
  host_->on_applied(entry);
  if (leader_) leader_->applied(entry);
  if (is_elected()) worker_feed_.applied(replica_->state(), entry);
  // The end of one change of members may be the beginning of the next.
  if (entry.commands.empty() ||
      std::holds_alternative<command::PeerForgotten>(entry.commands.back()))
    members_at_ = {};
  if (ready_) told_.applied(entry);
  proposals_.applied(clock_.now(), entry);
  tell_finished();
}

/// A leader's snapshot has taken the place of the state.
void Consensus::restored() {
  host_->on_restored();
  proposals_.restored(clock_.now(), replica_->applied_index(), replica_->applied_term());
  if (ready_) told_.ready();
}

/// Leadership, members, proposals, timers: what follows from any event.
void Consensus::after_event() {
  if (!replica_ || !leader_) return;
  const Moment now = clock_.now();
  leader_->after_event();
  if (leads())
    for (const PeerId worker : worker_feed_.take_due(replica_->state(), now)) flush_to(worker);
  keep_pace(now);
  look_after_members(now);
  note_ready(now);
  note_leader(now);
  run_proposals(now);
  go_on_giving_up(now);
  set_timer();
}

void Consensus::set_timer() {
  std::optional<Moment> wake;
  const auto due = [&](std::optional<Moment> at) {
    if (at && (!wake || *at < *wake)) wake = at;
  };
  due(replica_->wake_at());
  due(leader_->wake_at());
  due(proposals_.wake_at());
  due(pace_.catches_up_by());
  if (!ready_ && clock_.now() < waits_until()) due(waits_until());
  if (giving_up_) due(std::min(giving_up_->until, clock_.now() + milliseconds(100)));
  if (!wake) return host_->cancel_timer();
  host_->set_timer(*wake, [this] { tick(); });
}

void Consensus::tick() {
  if (!replica_ || !leader_) return;
  const Moment now = clock_.now();
  if (const auto wake = replica_->wake_at(); wake && *wake <= now) replica_->tick();
  if (const auto wake = leader_->wake_at(); wake && *wake <= now) leader_->tick();
  after_event();
}

/// From within the replica: it is let go of once that has returned.
void Consensus::stopped(const Error& error) {
  const bool known = failure_.has_value();
  failure_ = error;
  stopping_ = true;
  ready_ = caught_up_ = false;
  host_->at_end_of_turn(ticket_.guard([this, known] {
    if (!std::exchange(stopping_, false)) return;
    shut();
    proposals_.fail(*failure_);
    tell_finished();
    if (!known) told_.closed(*failure_);
    note_leader(clock_.now());
    if (giving_up_) given_up(*failure_);
    host_->set_timer(clock_.now() + reopen_after, [this] { open_again(); });
  }));
}

void Consensus::open_again() {
  Status started = start();
  if (started.ok()) return;
  shut();
  failure_ = std::move(started).error();
  host_->set_timer(clock_.now() + reopen_after, [this] { open_again(); });
}

// What goes over the links: the log, workers' words, and proposals.

void Consensus::take(PeerId from, const wire::LinkMessage& message) {
  if (!replica_ || !leader_) return;
  if (reach_.is_worker(from) && !may_come_from_worker(message, replica_->node().term())) return;
  const Moment now = clock_.now();
  heard_at_[from] = now;
  if (const auto* said = std::get_if<wire::RaftSays>(&message)) {
    // Nobody speaks for another.
    if (peer_of(said->message.from) != from) return;
    // A new leader would promote this peer if it responded, and lose that vote when it exits.
    if (has_left_) return;
    if (reach_.is_ephemeral(from)) replica_->make_lazy(node_of(from));
    replica_->receive(said->message);
    note_commit(from, said->message);
  } else if (const auto* question = std::get_if<Renew>(&message)) {
    take_question(from, *question);
    flush_to(from);
  } else if (const auto* answer = std::get_if<Renewed>(&message)) {
    return told_.renewed(*answer);
  } else if (const auto* ask = std::get_if<wire::Propose>(&message)) {
    take_proposal(from, *ask);
    flush_to(from);
  } else if (const auto* proposed = std::get_if<wire::Proposed>(&message)) {
    proposals_.take(now, from, *proposed);
  } else if (const auto* refused = std::get_if<wire::NotProposed>(&message)) {
    proposals_.take(now, from, *refused);
  } else if (const auto* pace = std::get_if<wire::SetPace>(&message)) {
    take_pace(from, *pace);
  } else if (const auto* set = std::get_if<wire::PaceSet>(&message)) {
    pace_.take(*set);
  } else if (const auto* give_up = std::get_if<wire::GiveUp>(&message)) {
    if (!is_elected()) return;
    membership_.asked_to_let_go(from, give_up->leave);
    members_at_ = now;
  } else if (std::get_if<wire::GivenUp>(&message) != nullptr) {
    if (giving_up_ &&
        (giving_up_->asked == from || (giving_up_->leave && giving_up_->asked == PeerId{})))
      given_up(success());
  } else {
    return;
  }
  after_event();
}

void Consensus::flush_to(PeerId peer) {
  if (replica_->node().is_lazy(node_of(peer))) replica_->flush_to(node_of(peer));
}

void Consensus::take_pace(PeerId from, const wire::SetPace& pace) {
  if (pace.is_lazy) return replica_->make_lazy(node_of(from));
  replica_->make_eager(node_of(from));
  reach_.send(from, wire::PaceSet{replica_->node().commit_index()});
}

void Consensus::set_lazy(bool is_lazy) {
  if (pace_.is_lazy() == is_lazy) return;
  pace_.set_lazy(clock_.now(), is_lazy);
  if (replica_) replica_->set_lazy(is_lazy);
  after_event();
}

void Consensus::keep_pace(Moment now) {
  if (const PeerId leader = peer_of(replica_->node().leader()); reach_.is_up(leader))
    if (const auto request = pace_.take_request(replica_->node().term()))
      reach_.send(leader, *request);
  if (pace_.take_caught_up(now, applied()))
    host_->at_end_of_turn(ticket_.guard([this] { told_.caught_up(); }));
}

/// A lazy peer sends a lease renewal every 2 s. Others respond to ten heartbeats a second.
bool Consensus::is_silent(PeerId peer) const {
  const auto heard = heard_at_.find(peer);
  return is_elected() && heard != heard_at_.end() &&
         clock_.now() - heard->second > seconds(replica_->node().is_lazy(node_of(peer)) ? 3 : 1);
}

void Consensus::take_proposal(PeerId from, wire::Propose ask) {
  if (!is_elected())
    return reach_.send(from, wire::NotProposed{ask.number, true, "this peer is not the leader"});
  if (reach_.is_worker(from))
    for (const Command& command : ask.commands)
      if (const Status own = check_worker_command(replica_->state(), from, command); !own.ok())
        return reach_.send(from, wire::NotProposed{ask.number, own.error().code == Code::busy,
                                                   own.error().message});
  for (Command& command : ask.commands)
    if (auto* submit = std::get_if<command::Submit>(&command))
      std::erase_if(submit->placings, [&](const command::Placing& placing) {
        return placing.peer != self() && (!reach_.is_up(placing.peer) || is_silent(placing.peer));
      });
  const auto proposed = replica_->propose(ask.commands);
  if (proposed.ok())
    return reach_.send(from,
                       wire::Proposed{ask.number, proposed.value().index, proposed.value().term});
  const Error& error = proposed.error();
  reach_.send(from, wire::NotProposed{ask.number, !is_final(error), error.message});
}

void Consensus::link_changed(PeerId peer) {
  const Moment now = clock_.now();
  if (replica_ && peer == peer_of(replica_->node().leader())) pace_.link_changed();
  if (reach_.is_up(peer)) {
    membership_.linked(peer);
    if (replica_ && !reach_.is_ephemeral(peer)) replica_->make_eager(node_of(peer));
    if (replica_) replica_->reached(node_of(peer));
  } else {
    heard_at_.erase(peer);
    if (replica_) replica_->unreachable(node_of(peer));
    membership_.unlinked(peer);
    proposals_.unlinked(now, peer);
  }
  members_at_ = now;
  after_event();
}

void Consensus::propose_together(std::vector<Command> commands, Done done) {
  if (failure_) {
    host_->at_end_of_turn([done = std::move(done), error = *failure_] { done(error); });
    return;
  }
  proposals_.add(clock_.now(), std::move(commands), std::move(done));
  after_event();
}

void Consensus::propose_in_burst(Command submit, Done done) {
  if (state() == nullptr) return propose(std::move(submit), std::move(done));
  const bool is_first = last_of_burst() == nullptr;
  proposals_.add_to_burst(clock_.now(), std::move(submit), std::move(done));
  // The timer is then set until the burst is proposed.
  if (is_first) after_event();
}

/// A peer whose state is not current yet could not tell what came of them.
void Consensus::run_proposals(Moment now) {
  PeerId leader;
  if (ready_ && replica_ && !replica_->failure()) {
    leader = is_elected() ? self() : peer_of(replica_->node().leader());
    // What is said without a link is dropped: it would be waited for in vain.
    if (leader != self() && !reach_.is_up(leader)) leader = {};
  }
  proposals_.leader_is(now, leader);
  if (const auto due = proposals_.wake_at(); due && *due <= now) proposals_.tick(now);
  if (!proposals_.has_finished()) return;
  host_->at_end_of_turn(ticket_.guard([this] { tell_finished(); }));
}

void Consensus::tell_finished() {
  for (auto& [done, result] : proposals_.take_finished()) done(std::move(result));
}

void Consensus::ask(const Renew& question) {
  if (!replica_ || !leader_) return;
  if (is_elected())
    host_->post(ticket_.guard([this, question] {
      if (leader_) take_question(self(), question);
      after_event();
    }));
  else if (const PeerId leader = peer_of(replica_->node().leader()); leader != PeerId{})
    reach_.send(leader, question);
}

void Consensus::take_question(PeerId from, const Renew& question) {
  const std::optional<Renewed> answer = leader_->renew(from, question);
  if (!answer) return;
  if (from == self())
    told_.renewed(*answer);
  else
    reach_.send(from, *answer);
}

// Members come and go, and this peer goes.

void Consensus::look_after_members(Moment now) {
  if (!leads() || now < members_at_) return;
  members_at_ = now + look_every;
  membership_.look_after(*replica_, reach_, {now, clock_.wall()});
  for (const PeerId peer : membership_.let_go(*replica_)) reach_.send(peer, wire::GivenUp{});
}

void Consensus::give_up(bool leave, Duration at_most, std::function<void(Status)> done) {
  const Moment now = clock_.now();
  giving_up_ = GivingUp{leave, now + at_most, std::move(done), {}, now};
  membership_.give_up_self(true);
  members_at_ = {};
  if (!replica_ || !leader_)
    return given_up(failure_.value_or(
        Error{Code::busy, "cannot hand over this peer's role: the write-ahead log is not open"}));
  after_event();
}

bool Consensus::has_nothing_to_give_up() const {
  const raft::Configuration& members = replica_->node().configuration();
  if (!members.contains(options_.node)) return true;
  const auto is_other = [&](raft::NodeId node) { return node != options_.node; };
  const auto is_linked_other = [&](raft::NodeId node) {
    return is_other(node) && reach_.is_up(peer_of(node)) && !reach_.is_worker(peer_of(node)) &&
           !*reach_.hello_of(peer_of(node))->never_votes;
  };
  const auto any = [&](auto which) {
    return std::any_of(members.voters.begin(), members.voters.end(), which) ||
           std::any_of(members.learners.begin(), members.learners.end(), which);
  };
  if (!any(is_other)) return true;
  if (giving_up_->leave) return false;
  // A learner has no vote; and there has to be somebody who could go on.
  return members.is_learner(options_.node) || !any(is_linked_other);
}

void Consensus::go_on_giving_up(Moment now) {
  if (!giving_up_) return;
  if (has_nothing_to_give_up()) return given_up(success());
  if (now >= giving_up_->until)
    return given_up(
        Error{Code::busy,
              "the other peers did not take over this peer's role in time. " +
                  std::string(giving_up_->leave
                                  ? "This machine has not left. Start the other machines, or "
                                    "remove lost ones with 'gpl peers forget NAME', and try again"
                                  : "Its votes remain valid, and the cluster will treat it as "
                                    "unreachable for a while")});
  const PeerId leader = peer_of(replica_->node().leader());
  // A peer that has already been removed hears from no leader. Only the leader will respond.
  const bool asks_all = leader == PeerId{} && giving_up_->leave;
  if (is_elected() || (!asks_all && !reach_.is_up(leader))) return;
  if (leader == giving_up_->asked && now < giving_up_->ask_at) return;
  giving_up_->asked = leader;
  giving_up_->ask_at = now + ask_again;
  for (const PeerId peer : asks_all ? reach_.up() : std::vector{leader})
    reach_.send(peer, wire::GiveUp{giving_up_->leave});
}

void Consensus::given_up(Status status) {
  // Whoever was told that it failed may go on.
  if (!status.ok()) membership_.give_up_self(false);
  if (status.ok() && giving_up_->leave)
    has_left_ = replica_->node().configuration().voters != std::vector{options_.node};
  host_->at_end_of_turn(
      [done = std::move(giving_up_->done), status = std::move(status)] { done(status); });
  giving_up_.reset();
}

Status Consensus::recover(std::uint64_t epoch, bool was_restored) {
  if (!replica_ || failure_)
    return failure_.value_or(
        Error{Code::busy, "the write-ahead log is not open. Try again in a moment"});
  if (known_leader_ != PeerId{} && !(was_restored && leads() && reach_.up().empty()))
    return Error{Code::busy, "nothing to recover: the cluster has a leader and is working"};
  shut();
  Status written = write_new_epoch(epoch);
  // Whatever became of that, it goes on with what there is.
  if (Status started = start(); !started.ok()) {
    stopped(started.error());
    return written.ok() ? started : written;
  }
  return written;
}

/// As if this peer had been made the only voter, and had won an election: all that is in its log is
/// committed by that.
Status Consensus::write_new_epoch(std::uint64_t epoch) const {
  auto disk = host_->open_disk();
  if (!disk.ok()) return std::move(disk).error();
  store::WalOptions wal_options = options_.replica.wal;
  wal_options.must_exist = true;
  auto opened = store::Wal::open(*disk.value(), {}, wal_options);
  if (!opened.ok()) return std::move(opened).error();
  const raft::Restored& log = opened.value().restored;
  const raft::Index last = log.entries.empty() ? log.snapshot.index : log.entries.back().index;
  const raft::Term term = log.hard_state.term + 1;
  const std::vector<Command> commands{command::SetEpoch{epoch, clock_.wall()}};
  const raft::Persist entries{1,
                              raft::HardState{term, options_.node},
                              {{last + 1, term, raft::EntryKind::configuration,
                                raft::encode(raft::Configuration{{options_.node}, {}})},
                               {last + 2, term, raft::EntryKind::command, wire::encode(commands)}}};
  for (const store::Operation& operation : opened.value().wal.append({entries}))
    if (Status done = disk.value()->perform(operation); !done.ok()) return done;
  return success();
}

// What a peer knows of the leader, and how current its own state is.

const ClusterState* Consensus::state() const {
  return ready_ && replica_ && !replica_->failure() ? &replica_->state() : nullptr;
}

bool Consensus::is_elected() const {
  return replica_ && !replica_->failure() && replica_->node().role() == raft::Role::leader;
}

/// Itself only once it can do a leader's work.
PeerId Consensus::leader_now() const {
  if (!replica_ || !leader_ || replica_->failure()) return {};
  if (is_elected()) return leads() ? self() : PeerId{};
  return peer_of(replica_->node().leader());
}

void Consensus::note_leader(Moment now) {
  const PeerId leader = leader_now();
  if (leader == known_leader_) return;
  known_leader_ = leader;
  led_since_.reset();
  if (leader != PeerId{}) led_since_ = now;
  host_->at_end_of_turn(ticket_.guard([this] { told_.leader_changed(); }));
}

/// How far a leader had committed when it was first heard. One that has only been elected does not
/// know yet: then the next that it says counts.
void Consensus::note_commit(PeerId from, const raft::Message& message) {
  const auto* append = std::get_if<raft::Append>(&message.body);
  if (caught_up_ || append == nullptr) return;
  const raft::Node& node = replica_->node();
  if (message.term != node.term() || peer_of(node.leader()) != from) return;
  const bool is_first = heard_term_ != message.term;
  if (!is_first &&
      (replica_->applied_index() < heard_commit_ || replica_->applied_term() == heard_term_))
    return;
  heard_term_ = message.term;
  heard_commit_ = append->commit;
}

Moment Consensus::waits_until() const { return opened_at_ + leader_within; }

bool Consensus::is_current(Moment now) const {
  if (!replica_ || !leader_ || replica_->failure()) return false;
  if (leads()) return true;
  const raft::Node& node = replica_->node();
  if (is_elected()) return false;
  if (node.leader() != raft::NodeId{})
    return heard_term_ == node.term() && replica_->applied_term() == heard_term_ &&
           replica_->applied_index() >= heard_commit_;
  const raft::Configuration& members = node.configuration();
  return !ready_ && now >= waits_until() && !(members.voters.empty() && members.learners.empty());
}

void Consensus::note_ready(Moment now) {
  if (caught_up_ || ready_coming_ || !is_current(now)) return;
  ready_coming_ = true;
  host_->at_end_of_turn(ticket_.guard([this] { become_ready(); }));
}

void Consensus::become_ready() {
  ready_coming_ = false;
  if (caught_up_ || !is_current(clock_.now())) return;
  ready_ = true;
  caught_up_ = replica_->node().leader() != raft::NodeId{};
  if (std::exchange(failure_, std::nullopt)) told_.note("the write-ahead log is writable again");
  told_.ready();
  after_event();  // what was proposed meanwhile
}

bool Consensus::is_member() const {
  return replica_ && replica_->node().configuration().contains(options_.node);
}

bool Consensus::answers(raft::NodeId node) const {
  if (node == options_.node) return true;
  if (!is_elected()) return reach_.is_up(peer_of(node));
  const auto heard = replica_->node().heard_from(node);
  return heard && clock_.now() - *heard < replica_->election_timeout();
}

std::uint32_t Consensus::can_lose(const raft::Configuration& members) const {
  if (known_leader_ == PeerId{}) return 0;
  std::vector<raft::MemberFacts> voters(members.voters.size());
  for (std::size_t i = 0; i < voters.size(); ++i) {
    voters[i].id = members.voters[i];
    voters[i].answers = answers(voters[i].id);
    voters[i].unlinked = unlinked_members(replica_->state(), voters[i].id);
  }
  return static_cast<std::uint32_t>(raft::tolerated_losses(voters));
}

void Consensus::report_progress(wire::PeerLoad& load) const {
  if (!replica_) return;
  const raft::Node& node = replica_->node();
  load.term = node.term();
  load.commit_index = node.commit_index();
  if (!leads()) return;
  for (const auto* members : {&node.configuration().voters, &node.configuration().learners})
    for (const raft::NodeId member : *members) {
      const PeerRecord* peer = replica_->state().find_peer(peer_of(member));
      const std::uint64_t match = node.match_of(member);
      // Lazy followers lag by design, and a match of 0 is unknown.
      if (member != node.id() && peer != nullptr && !*peer->offer.ephemeral &&
          !node.is_lazy(member) && match != 0)
        load.followers.push_back(
            {peer->id, load.commit_index - std::min(match, load.commit_index)});
    }
}

ConsensusFacts Consensus::facts() const {
  ConsensusFacts facts;
  facts.leader = known_leader_;
  if (!replica_) return facts;
  const raft::Configuration& members = replica_->node().configuration();
  for (const raft::NodeId node : members.voters) facts.voters.push_back(peer_of(node));
  for (const raft::NodeId node : members.learners) facts.learners.push_back(peer_of(node));
  facts.can_lose = can_lose(members);
  if (members.voters.size() != 1) return facts;
  const Roster& roster = replica_->state().roster();
  std::vector<PeerId> copies = facts.learners;
  std::erase_if(copies, [&](PeerId peer) {
    // A lookup in the roster is linear.
    const PeerRecord* record = replica_->state().find_peer(peer);
    return (record != nullptr && *record->offer.ephemeral) || roster.is_ephemeral(peer);
  });
  if (!copies.empty()) {
    // Only the leader knows for sure; at a learner that has a leader it is so but for moments.
    const bool kept_twice =
        is_elected() ? replica_->node().is_kept_twice() : known_leader_ != PeerId{} && is_member();
    facts.unprotected = !kept_twice;
    // The second copy may be on a worker, which cannot take over.
    const auto is_worker = [&](PeerId peer) { return roster.is_worker(peer); };
    facts.can_lose = kept_twice && std::ranges::none_of(copies, is_worker) ? 1 : 0;
  }
  return facts;
}

}  // namespace gpl::peer
