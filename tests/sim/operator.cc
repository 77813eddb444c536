#include "sim/operator.h"

#include <algorithm>
#include <utility>

#include "sim/describe.h"

namespace gpl::sim {

Operator::Operator(Cluster& cluster) : cluster_(cluster), dice_(cluster.world().dice("operator")) {}

void Operator::start() {
  const Setup& setup = cluster_.setup();
  for (std::size_t i = 0; i < setup.voters; ++i)
    if (!cluster_.machine(i).is_member()) cluster_.join(i, {});
  for (std::size_t i = setup.voters + setup.spares; i < cluster_.size(); ++i)
    cluster_.join(i, {}, true);
  tick();
}

std::size_t Operator::spare() const {
  for (std::size_t i = 0; i < cluster_.size(); ++i)
    if (!cluster_.machine(i).is_member() && !joining_.contains(i)) return i;
  return cluster_.size();
}

void Operator::disk_lost(std::size_t number) {
  cluster_.world().count(Figure::disks_lost);
  cluster_.retire(number);
  joining_.insert(number);
  cluster_.world().after(
      cluster_.setup().scaled(static_cast<Micros>(dice_.between(1000, 2'000'000))), [this, number] {
        joining_.erase(number);
        cluster_.join(number, {});
      });
}

void Operator::leave(std::size_t number) {
  if (SimWorker* worker = cluster_.worker_on(cluster_.machine(number))) worker->stop_working();
  departure_ = Departure{number, true};
}

void Operator::restart(std::size_t number) { departure_ = Departure{number, false}; }

void Operator::continue_departure() {
  if (!departure_) return;
  const Departure departure = *departure_;
  Machine& machine = cluster_.machine(departure.machine);
  if (!machine.is_member()) return departure_.reset();
  if (departure.is_done) {
    departure_.reset();
    if (departure.leaves) return cluster_.retire(departure.machine);
    machine.die(Death::killed);
    return machine.start_after(cluster_.setup().scaled(draw(dice_, millis(1), secs(2))));
  }
  if (!machine.up() || machine.process().id() == departure.process) return;
  departure_->process = machine.process().id();
  const auto done = [this, &machine](const Status& status) {
    if (!departure_) return;
    // A lone peer would take the cluster with it, so it waits until another has joined.
    const bool is_alone = machine.consensus().facts().voters == std::vector{machine.hello().peer};
    departure_->is_done = (status.ok() && !is_alone) || !departure_->leaves;
    departure_->process = 0;
  };
  machine.process().sees([this, &machine, departure, done] {
    cluster_.world().tell(machine.name(),
                          [&] { return departure.leaves ? "leaves" : "stops cleanly"; });
    machine.consensus().give_up(departure.leaves, seconds(5), done);
  });
}

void Operator::force_changes(std::uint64_t count) {
  is_forcing_ = count > 0;
  if (!is_forcing_) return;
  World& world = cluster_.world();
  world.after(cluster_.setup().scaled(draw(dice_, 100, millis(40))),
              [this, count] { force_changes(count - 1); });
  const std::size_t elected = cluster_.elected();
  const Machine& target = cluster_.machine(dice_.below(cluster_.size()));
  if (elected == cluster_.size() || *target.hello().never_votes) return;
  const raft::NodeId id = target.id();
  const raft::Configuration members = cluster_.machine(elected).replica().node().configuration();
  if (!members.contains(id) || members.voters == std::vector{id}) return;
  const auto changed = cluster_.machine(elected).process().event([&](peer::Replica& replica) {
    return members.is_voter(id) ? replica.remove(id) : replica.promote(id);
  });
  const std::string what = (members.is_voter(id) ? "remove " : "promote ") + name_of(id) +
                           (changed.ok() ? "" : ": " + changed.error().message);
  world.tell("op", [&] { return "asks to " + what; });
  if (!changed.ok() && changed.error().code == Code::invalid) world.violate("cannot " + what);
}

std::size_t Operator::candidates() const {
  std::size_t count = 0;
  for (std::size_t i = 0; i < cluster_.size(); ++i)
    if (cluster_.machine(i).is_member() && !*cluster_.machine(i).hello().never_votes) ++count;
  return count;
}

bool Operator::settled() const {
  const auto leader = cluster_.leader();
  if (leader == cluster_.size() || !joining_.empty() || departure_ || is_forcing_) return false;
  const peer::Replica& replica = cluster_.machine(leader).replica();
  const raft::Configuration& present = replica.node().configuration();
  std::size_t members = 0;
  for (std::size_t i = 0; i < cluster_.size(); ++i) {
    const Machine& machine = cluster_.machine(i);
    if (!machine.is_member()) continue;
    ++members;
    if (!present.is_learner(machine.id()) &&
        (*machine.hello().never_votes || !present.is_voter(machine.id())))
      return false;
  }
  return present.voters.size() + present.learners.size() == members &&
         present.voters.size() == raft::wanted_voters(candidates()) &&
         replica.node().term() == cluster_.consensus().highest_term() &&
         replica.applied_index() == replica.node().last_index();
}

void Operator::tick() {
  continue_departure();
  if (const auto leader = cluster_.leader(); leader != cluster_.size()) {
    look_after_peers(leader);
    if (cluster_.machine(leader).leads() && wrapping_up_) look_after_jobs(leader);
  }
  cluster_.world().after(cluster_.setup().scaled(draw(dice_, millis(50), millis(250))),
                         [this] { tick(); });
}

/// A member that is none any more has left its record, and perhaps attempts.
void Operator::look_after_peers(std::size_t leader) {
  if (cluster_.setup().has_pool()) return;
  const auto& state = cluster_.machine(leader).replica().state();
  std::vector<PeerId> gone;
  for (const PeerId peer : state.peers()) {
    const raft::NodeId id{peer.value};
    const PeerRecord& record = *state.find_peer(peer);
    if (cluster_.machine_of(id) == cluster_.size() && record.down_at && !record.is_given_up)
      gone.push_back(peer);
  }
  const auto at = cluster_.machine(leader).clock().wall();
  for (const PeerId peer : gone) cluster_.machine(leader).propose(command::GiveUpPeer{peer, at});
}

void Operator::look_after_jobs(std::size_t leader) {
  const auto& state = cluster_.machine(leader).replica().state();
  std::vector<JobId> held;
  state.for_each_job([&](const JobRecord& job) {
    if (job.held && !job.has_ended() && held.size() < 20) held.push_back(job.id);
  });
  const auto at = cluster_.machine(leader).clock().wall();
  for (const auto id : held) cluster_.machine(leader).propose(command::Release{id, at});
}

/// No client asks again for so long.
void Operator::prune() {
  const auto leader = cluster_.leader();
  if (leader == cluster_.size()) return;
  const auto at = cluster_.machine(leader).clock().wall();
  const ClusterState& state = cluster_.machine(leader).replica().state();
  command::Prune prune{{}, at};
  state.for_each_job([&](const JobRecord& job) {
    if (job.has_ended() && *job.ended_at < at + seconds(-60)) prune.jobs.push_back(job.id);
  });
  if (!prune.jobs.empty()) cluster_.machine(leader).propose(std::move(prune));
}

void Operator::begin_epoch() {
  const auto leader = cluster_.leader();
  if (leader == cluster_.size()) return;
  auto& machine = cluster_.machine(leader);
  const auto next = machine.replica().state().epoch() + 1;
  machine.propose(command::SetEpoch{next, machine.clock().wall()});
}

}  // namespace gpl::sim
