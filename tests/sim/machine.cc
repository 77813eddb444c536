#include "sim/machine.h"

#include <algorithm>
#include <utility>

#include "sim/describe.h"
#include "sim/flipped_disk.h"
#include "sim/forgotten_vote.h"
#include "sim/placement_rule.h"

namespace gpl::sim {

Machine::Machine(World& world, Network& network, ConsensusChecker& checker, const Setup& setup,
                 std::string name, Told told)
    : world_(world),
      checker_(checker),
      setup_(setup),
      name_(std::move(name)),
      told_(std::move(told)),
      endpoint_(network.add_endpoint(name_)),
      dice_(world.dice("machine", endpoint_)),
      clock_(world, setup.draw_clock_ppm(dice_), static_cast<Micros>(dice_.below(1'000'000'000)),
             static_cast<std::int64_t>(dice_.below(7'200'000)) - 3'600'000),
      disk_(Prng(dice_.next())),
      speed_(setup.disk) {}

Machine::~Machine() {
  told_.down = [](Machine&) {};  // The rest of the cluster is already destroyed.
  end_process();
}

peer::ReplicaOptions Machine::replica_options() const {
  peer::ReplicaOptions options;
  options.raft.election_timeout = setup_.election_timeout;
  options.raft.heartbeat = setup_.heartbeat;
  options.raft.append_limit_bytes = setup_.append_limit_bytes;
  options.raft.kept_entries = setup_.kept_entries;
  options.raft.long_kept_entries = setup_.long_kept_entries;
  options.raft.apply_limit_bytes = setup_.apply_limit_bytes;
  options.raft.snapshot_piece_bytes = setup_.piece_bytes;
  if (setup_.planted_bug == PlantedBug::old_term)
    options.raft.planted_bug = raft::PlantedBug::commit_old_term_by_counting;
  options.wal.segment_bytes = setup_.segment_bytes;
  options.snapshot_after_entries = setup_.snapshot_after_entries;
  return options;
}

void Machine::join(raft::NodeId id, const raft::Configuration& bootstrap, bool never_votes) {
  disk_ = SimDisk(Prng(dice_.next()));
  bootstrap_ = bootstrap;
  has_log_ = false;
  hello_.peer = peer::peer_of(id);
  hello_.never_votes = never_votes;
  hello_.on_battery = setup_.campaign == Campaign::membership && dice_.one_in(6);
  world_.tell(name_, [&] { return "is " + sim::name_of(id) + " from now on"; });
  start();
}

void Machine::retire() {
  world_.tell(name_, [&] { return "is " + sim::name_of(id()) + " no more"; });
  if (is_running()) die(Death::killed);
  ++starts_;
  hello_ = {};
}

bool Machine::is_elected() const {
  return up() && !host_->is_paused() && !replica().failure() &&
         replica().node().role() == raft::Role::leader;
}

SimHost::Callbacks Machine::host_callbacks() {
  return {.applied = [this](const peer::AppliedEntry& entry) { told_.applied(*this, entry); },
          .restored =
              [this] {
                scheduler_.restart();
                told_.restored(*this);
              },
          .closed =
              [this] {
                scheduler_ = {};
                told_.down(*this);
              },
          .after_turn =
              [this] {
                if (up()) return told_.after_event(*this);
                if (const auto& failure = consensus_->failure();
                    failure && !host_->has_disk_failed())
                  world_.violate(name_ + " stops, and its disk did not fail: " + failure->message);
              }};
}

peer::Reach Machine::reach() {
  const auto is_ephemeral = [this](PeerId other) {
    return setup_.is_ephemeral(peer::node_of(other));
  };
  return {.up =
              [this] {
                std::vector<PeerId> peers;
                peers.reserve(links_.size());
                for (const auto& link : links_) peers.push_back(link.first);
                return peers;
              },
          .send = [this](PeerId to, wire::LinkMessage message) { send(to, std::move(message)); },
          .hello_of =
              [this](PeerId other) {
                const auto link = links_.find(other);
                return link == links_.end() ? nullptr : &link->second.hello;
              },
          .is_worker = is_ephemeral,
          .is_ephemeral = is_ephemeral};
}

Status Machine::open_consensus() {
  hello_.process_began = Instant{world_.now() / 1000};
  peer::ConsensusOptions options;
  options.node = id();
  options.found = !has_log_ && bootstrap_.contains(id());
  options.join = !has_log_ && !options.found;
  options.founders = bootstrap_;
  options.replica = replica_options();
  options.standing = {hello_.on_battery, false, hello_.process_began, *hello_.never_votes};
  options.forgotten_after.count_ms = setup_.scaled(options.forgotten_after.count_ms);
  options.is_ephemeral = setup_.is_ephemeral(id());
  const auto note = [this](const std::string& text) {
    world_.tell(name_, [&] { return "note: " + text; });
  };
  host_ = std::make_shared<SimHost>(SimHost::Dependencies{world_, checker_, disk_, speed_, clock_},
                                    host_callbacks(), sim::name_of(id()), Prng(dice_.next()));
  auto opened = peer::Consensus::open(
      host_, std::move(options),
      setup_.uses_real_scheduler() ? rule_of(scheduler_, setup_.checks_per_pass) : place_first_fit,
      reach(),
      {.applied = [](const peer::AppliedEntry&) {},
       .ready = [] {},
       .leader_changed = [this] { told_.leader_changed(*this); },
       .renewed =
           [this](const Renewed& grant) {
             told_.renewed(*this, leads() ? with_planted_bug(grant) : grant);
           },
       .note = note,
       .closed = [note](const Error& error) { note("the log is closed: " + error.message); }});
  if (!opened.ok()) return std::move(opened).error();
  consensus_ = std::move(opened).value();
  has_log_ = true;
  return success();
}

Renewed Machine::with_planted_bug(Renewed grant) const {
  if (setup_.planted_bug == PlantedBug::committed_end) grant.last = replica().node().commit_index();
  return grant;
}

void Machine::link_opened(std::uint64_t connection, const wire::LinkHello& other) {
  world_.tell(name_, [&] { return "is linked to " + sim::name_of(peer::node_of(other.peer)); });
  links_[other.peer] = {connection, other};
  host_->sees([this, linked = other.peer] { consensus_->link_changed(linked); });
}

void Machine::link_closed(std::uint64_t connection) {
  if (!is_running() || connection == 0) return;
  host_->sees([this, connection] {
    const auto link = std::ranges::find_if(
        links_, [&](const auto& each) { return each.second.connection == connection; });
    if (link == links_.end()) return;
    const PeerId other = link->first;
    world_.tell(name_, [&] { return "has no link to " + sim::name_of(peer::node_of(other)); });
    links_.erase(link);
    consensus_->link_changed(other);
  });
}

void Machine::send(PeerId to, wire::LinkMessage message) {
  if (const auto* said = std::get_if<wire::RaftSays>(&message)) {
    world_.tell(name_, [&] { return "says " + describe(said->message); });
    checker_.sent(said->message);
  }
  if (auto* grant = std::get_if<Renewed>(&message)) *grant = with_planted_bug(*grant);
  if (const auto link = links_.find(to); link != links_.end())
    told_.send(*this, peer::node_of(to), link->second.connection, std::move(message));
}

/// Raft and leases must tolerate any delay, so their messages even outlive their connection.
void Machine::receive(PeerId from, std::uint64_t connection, wire::LinkMessage message) {
  if (!is_running()) return;
  host_->sees([this, from, connection, message = std::move(message)] {
    if (const auto* said = std::get_if<wire::RaftSays>(&message)) {
      world_.tell(name_, [&] { return "gets " + describe(said->message); });
    } else if (!std::holds_alternative<Renew>(message) &&
               !std::holds_alternative<Renewed>(message)) {
      const auto link = links_.find(from);
      if (link == links_.end() || link->second.connection != connection) return;
    }
    consensus_->take(from, message);
  });
}

bool Machine::propose(Command command, peer::Consensus::Done done) {
  if (!leads()) return false;
  if (auto* submit = std::get_if<command::Submit>(&command)) {
    const ClusterState& state = replica().state();
    submit->placings =
        setup_.uses_real_scheduler()
            ? place_at_submit(state, submit->job, clock_.wall(), {}, {}, *submit->job.submitted_by)
            : PlacementRule(state, clock_.wall()).place_new(submit->job);
  }
  host_->sees([&] { consensus_->propose(std::move(command), std::move(done)); });
  return true;
}

void Machine::end_process() {
  consensus_.reset();
  host_.reset();
  links_.clear();
}

void Machine::die(Death death) {
  world_.tell(name_, [&] { return death == Death::killed ? "is killed" : "loses power"; });
  end_process();
  if (death == Death::power_lost) recover_power();
}

void Machine::recover_power() {
  disk_.power_on();
  world_.count(Figure::torn_sectors, disk_.lose_power());
  clock_.reboot(static_cast<Micros>(dice_.below(100'000'000)));
  told_.lost_power(*this);
}

void Machine::start_after(Micros delay) {
  world_.after(delay, [this, number = ++starts_] {
    if (number == starts_ && is_member() && !is_running()) start();
  });
}

void Machine::start() {
  ++starts_;
  if (setup_.planted_bug == PlantedBug::forgotten_vote)
    forget_vote(disk_, bootstrap_, replica_options().wal);
  const auto status = open_consensus();
  if (disk_.power_lost()) {
    world_.tell(name_, [&] { return "loses power while it starts"; });
    world_.count(Figure::crashes_in_recovery);
    end_process();
    recover_power();
    start_after(static_cast<Micros>(dice_.between(1000, 500'000)));
  } else if (!status.ok() && host_->has_disk_failed()) {
    world_.tell(name_, [&] { return "cannot start: " + status.error().message; });
    start_after(millis(500));
  } else if (!status.ok()) {
    world_.violate(name_ + " cannot start: " + status.error().message);
  } else {
    disk_.power_on();
    host_->sees(told_.started);
  }
}

bool Machine::flip_bit() {
  world_.count(Figure::bit_flips);
  const SimDisk before = disk_;
  const auto place = disk_.flip_bit();
  const auto effect = effect_of_flip(before, disk_, bootstrap_, replica_options().wal);
  world_.tell(name_, [&] { return "bit flipped: " + place + ": " + effect.text; });
  switch (effect.kind) {
    case FlipEffect::none:
      world_.count(Figure::flips_in_nothing);
      return false;
    case FlipEffect::refused:
      world_.count(Figure::damage_refused);
      return true;
    case FlipEffect::cut:
      world_.count(Figure::flips_in_last_batch);
      return true;
    case FlipEffect::wrong:
      world_.violate(name_ + " takes damaged data for good: " + place + ": " + effect.text);
      return true;
  }
  return true;
}

}  // namespace gpl::sim
