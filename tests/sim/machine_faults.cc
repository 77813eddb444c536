// Faults of machines: processes, disks, clocks, and changes of who is a member.

#include <vector>

#include "sim/faults.h"

namespace gpl::sim {

std::size_t Faults::some_member() {
  if (const auto leader = cluster_.leader(); leader != cluster_.size() && dice_.one_in(3))
    return leader;
  std::vector<std::size_t> up;
  for (std::size_t i = 0; i < cluster_.size(); ++i)
    if (cluster_.machine(i).up()) up.push_back(i);
  return up.empty() ? cluster_.size() : up[dice_.below(up.size())];
}

// --- Processes.

void Faults::crash(Fault kind) {
  // A machine whose log has failed is not up, and its disk is at its most fragile.
  for (std::size_t i = 0; i < cluster_.size(); ++i)
    if (cluster_.machine(i).is_running() && !cluster_.machine(i).up() && dice_.one_in(2))
      die(i, kind);
  // Now and then all at once: the power of the room.
  if (dice_.one_in(12)) {
    for (std::size_t i = 0; i < cluster_.size(); ++i)
      if (cluster_.machine(i).up()) crash(i, kind);
    return;
  }
  if (const auto number = some_member(); number != cluster_.size()) crash(number, kind);
}

void Faults::crash(std::size_t number, Fault kind) {
  auto& machine = cluster_.machine(number);
  // Disks are idle most of the time: half of the crashes wait until it writes.
  if (dice_.one_in(2))
    return machine.process().in_next_operation([this, number, kind] {
      if (!stopped_) die(number, kind);
    });
  die(number, kind);
}

void Faults::die(std::size_t number, Fault kind) {
  auto& machine = cluster_.machine(number);
  const bool killed = kind == Fault::kill;
  world_.count(killed ? Figure::process_crashes : Figure::power_losses);
  machine.die(killed ? Death::killed : Death::power_lost);
  if (killed)
    for (std::size_t other = 0; other < cluster_.size(); ++other) close_link(other, number);
  if (kind == Fault::power_loss_in_recovery) machine.disk().lose_power_after(dice_.between(1, 8));
  machine.start_after(dice_.one_in(3) ? draw_time(100, millis(20))
                                      : draw_time(millis(20), secs(3)));
}

void Faults::pause() {
  const auto number = some_member();
  if (number == cluster_.size()) return;
  world_.count(Figure::pauses);
  world_.tell(cluster_.machine(number).name(), [] { return std::string("is stopped"); });
  cluster_.machine(number).process().pause();
  world_.after(draw_time(millis(50), secs(5)), [this, number] {
    if (!cluster_.machine(number).up()) return;
    world_.tell(cluster_.machine(number).name(), [] { return std::string("wakes"); });
    cluster_.machine(number).process().wake();
  });
}

void Faults::transfer() {
  const auto leader = cluster_.leader();
  if (leader == cluster_.size()) return;
  const Machine& machine = cluster_.machine(leader);
  const auto voters = machine.replica().node().configuration().voters;
  const auto to = voters[dice_.below(voters.size())];
  const auto status = machine.process().event([&](peer::Replica& r) { return r.transfer(to); });
  if (status.ok()) world_.count(Figure::transfers);
}

void Faults::membership() {
  const auto spare = operator_.spare();
  const auto number = some_member();
  if (number == cluster_.size() || !operator_.settled()) return;
  if (cluster_.setup().hasty_operator && dice_.one_in(2))
    return operator_.force_changes(dice_.between(1, 40));
  if (dice_.one_in(4)) return operator_.restart(number);
  const bool adds = spare != cluster_.size() && !dice_.one_in(3);
  if (adds) cluster_.join(spare, {}, dice_.one_in(4));
  if (operator_.candidates() > 1 && (!adds || dice_.one_in(2))) operator_.leave(number);
}

// --- Disks and clocks.

void Faults::disk_full() {
  const auto number = some_member();
  if (number == cluster_.size()) return;
  world_.count(Figure::disk_full);
  world_.tell(cluster_.machine(number).name(), [] { return std::string("disk is full"); });
  cluster_.machine(number).disk().set_full(true);
  world_.after(draw_time(millis(100), secs(5)),
               [this, number] { cluster_.machine(number).disk().set_full(false); });
}

void Faults::sync_failure() {
  const auto number = some_member();
  if (number == cluster_.size()) return;
  world_.count(Figure::sync_failures);
  cluster_.machine(number).disk().fail_next_sync();
}

void Faults::disk_stall() {
  const auto number = some_member();
  if (number == cluster_.size()) return;
  world_.count(Figure::disk_stalls);
  world_.tell(cluster_.machine(number).name(), [] { return std::string("disk stalls"); });
  cluster_.machine(number).speed().stalled_until = world_.now() + draw_time(millis(50), secs(5));
}

bool Faults::can_lose_a_disk() const {
  if (!operator_.settled()) return false;
  // Every voter must respond. Otherwise the leader may be about to reduce their number.
  const peer::ConsensusFacts facts = cluster_.machine(cluster_.leader()).consensus().facts();
  return facts.voters.size() >= 3 && facts.can_lose == facts.voters.size() / 2;
}

void Faults::bit_flip() {
  const auto number = some_member();
  const bool may_lose = can_lose_a_disk();
  if (number == cluster_.size() || (!may_lose && !dice_.one_in(6))) return;
  auto& machine = cluster_.machine(number);
  if (*machine.hello().never_votes) return;
  machine.die(Death::power_lost);
  const SimDisk intact = machine.disk();
  if (machine.flip_bit()) {
    if (may_lose) return operator_.disk_lost(number);
    machine.disk() = intact;  // The damage was detected, but the quorum needs this disk.
  }
  machine.start_after(draw_time(millis(1), secs(1)));
}

void Faults::disk_loss() {
  const auto number = some_member();
  if (number == cluster_.size() || !can_lose_a_disk()) return;
  if (!*cluster_.machine(number).hello().never_votes) operator_.disk_lost(number);
}

void Faults::clock_jump() {
  const auto number = dice_.below(cluster_.size());
  world_.count(Figure::clock_jumps);
  cluster_.machine(number).clock().set_wall(static_cast<std::int64_t>(dice_.below(172'800'000)) -
                                            86'400'000);
}

// --- What runs jobs.

SimWorker* Faults::some_worker() {
  std::vector<SimWorker*> up;
  for (const auto& worker : cluster_.workers())
    if (worker->keeper().up() && worker->machine().up()) up.push_back(worker.get());
  return up.empty() ? nullptr : up[dice_.below(up.size())];
}

void Faults::keeper_stop() {
  auto* worker = some_worker();
  if (worker == nullptr || worker->keeper().stopped()) return;
  world_.count(Figure::keeper_stops);
  worker->keeper().stop();
  world_.after(dice_.one_in(2) ? draw_time(millis(10), secs(12)) : draw_time(secs(10), secs(90)),
               [worker] { worker->keeper().wake(); });
}

void Faults::keeper_kill() {
  auto* worker = some_worker();
  if (worker == nullptr) return;
  world_.count(Figure::keeper_kills);
  worker->keeper().kill();
  worker->start_keeper_after(draw_time(millis(5), secs(5)));
}

void Faults::worker_reboot() {
  auto* worker = some_worker();
  if (worker == nullptr) return;
  world_.count(Figure::worker_reboots);
  const auto number = cluster_.machine_of(worker->machine().id());
  // The first has the most devices: some jobs can run nowhere else.
  if (cluster_.setup().readers > 2 && worker != cluster_.workers().front().get() &&
      dice_.one_in(5)) {
    worker->leave();
    worker->machine().die(Death::power_lost);
    return cluster_.retire(number);
  }
  worker->machine().die(Death::power_lost);
  worker->machine().start_after(dice_.one_in(2) ? draw_time(millis(500), secs(8))
                                                : draw_time(secs(8), secs(60)));
}

void Faults::late_grant() {
  auto* worker = some_worker();
  if (worker == nullptr) return;
  cluster_.delay_next_grant(worker->peer(), draw_time(millis(500), millis(9500)), [this, worker] {
    if (stopped_) return;
    world_.count(Figure::late_grants);
    world_.tell(worker->machine().name(),
                [] { return std::string("is answered late, and not heard"); });
    cluster_.network().mute(worker->machine().endpoint());
    world_.after(draw_time(secs(30), secs(80)),
                 [this, worker] { cluster_.network().reconnect(worker->machine().endpoint()); });
  });
}

/// The log says so after ten seconds of silence, and after leases; the disks of the voters make it
/// wait until it is agreed.
void Faults::late_return() {
  auto* worker = some_worker();
  const auto leader = cluster_.leader();
  if (worker == nullptr || leader == cluster_.size()) return;
  const Endpoint one = worker->machine().endpoint();
  if (one == leader) return;
  world_.count(Figure::late_returns);
  world_.tell(cluster_.network().name(one), [] { return std::string("is cut off for a while"); });
  cluster_.network().cut_off(one);
  const Micros given_up = dice_.one_in(2) ? secs(10) : secs(dice_.one_in(2) ? 30 : 60);
  world_.after(given_up, [this, one, leader] {
    if (stopped_) return;
    for (std::size_t i = 0; i < cluster_.size(); ++i)
      if (i != leader && i != one)
        cluster_.machine(i).speed().stalled_until = world_.now() + secs(4);
  });
  world_.after(given_up + draw_time(millis(100), millis(3500)),
               [this, one] { cluster_.network().reconnect(one); });
}

void Faults::deposed_leader() {
  auto* worker = some_worker();
  const auto leader = cluster_.leader();
  if (worker == nullptr || leader == cluster_.size()) return;
  const Endpoint one = worker->machine().endpoint();
  if (one == leader) return;
  world_.count(Figure::deposed_leaders);
  auto& network = cluster_.network();
  world_.tell(network.name(one), [&] { return "hears nobody but " + network.name(leader); });
  for (Endpoint other = 0; other < network.size(); ++other) {
    if (other == one || other == leader) continue;
    network.block_both(one, other);
    network.block_both(leader, other);
  }
  cluster_.machine(leader).process().pause();
  const Micros sleeps = draw_time(secs(2), millis(9500));
  world_.after(sleeps, [this, leader] {
    if (cluster_.machine(leader).up()) cluster_.machine(leader).process().wake();
  });
  // It has its answer by then, and hears nothing more.
  world_.after(sleeps + millis(300), [this, one, number = ++partition_] {
    if (stopped_) return;
    cluster_.network().cut_off(one);
    world_.after(draw_time(secs(30), secs(80)), [this, one] { cluster_.network().reconnect(one); });
    if (number == partition_) cluster_.network().heal();
  });
}

/// What ran goes on where it was, and no peer hears of it any more. The copy is a peer of its own.
void Faults::copied_folder() {
  auto* worker = some_worker();
  if (worker == nullptr || worker->keeper().stopped() || !can_lose_a_disk()) return;
  const auto number = cluster_.machine_of(worker->machine().id());
  if (*worker->machine().hello().never_votes) return;
  world_.count(Figure::copied_folders);
  const bool begins_as_itself = cluster_.setup().planted_bug == PlantedBug::copied_folder;
  worker->move_to_copy(begins_as_itself);
  if (!begins_as_itself) return operator_.disk_lost(number);
  worker->machine().die(Death::killed);
  worker->machine().start_after(draw_time(millis(100), secs(5)));
  worker->start_keeper_after(draw_time(millis(100), secs(5)));
}

}  // namespace gpl::sim
