#include "sim/sim_engine.h"

#include <algorithm>

#include "gpl/core/text.h"

namespace gpl::sim {

using EnginePhase = EngineAllocation::Phase;

SimEngine::SimEngine(Cluster& cluster, Operator& admin, const PoolDefinition& pool)
    : cluster_(cluster),
      world_(cluster.world()),
      admin_(admin),
      pool_(pool),
      dice_(world_.dice("engine")) {}

bool SimEngine::chance(std::uint64_t one_in) {
  return world_.now() < cluster_.setup().faults_until && dice_.one_in(one_in);
}

EngineSubmission SimEngine::submit(std::uint64_t number, const std::string& ticket) {
  using Reply = EngineSubmission::Outcome;
  if (jobs_.contains(number))
    world_.violate("allocation " + std::to_string(number) + " is submitted twice");
  if (world_.now() < down_until_ || chance(12)) return {Reply::unknown, "", "timed out"};
  if (chance(12)) return {dice_.one_in(2) ? Reply::rejected : Reply::postponed, "", "not now"};
  world_.count(Figure::allocations);
  Job& job = jobs_[number] = {ticket, 0,
                              world_.now() + draw(dice_, 0, dice_.one_in(4) ? secs(40) : secs(3))};
  if (!chance(5)) return {Reply::accepted, std::to_string(number)};
  world_.count(Figure::ambiguous_submits);
  job.visible_at = world_.now() + draw(dice_, 0, secs(30));
  job.start_at = job.visible_at + draw(dice_, 0, secs(20));
  return {Reply::unknown, "", "timed out"};
}

Result<std::vector<EngineAllocation>> SimEngine::poll(const std::vector<PoolAllocation>& known) {
  if (world_.now() < down_until_) return Error{Code::io, "the controller is down"};
  std::vector<EngineAllocation> listed;
  for (const auto& [number, job] : jobs_) {
    const bool is_known = std::ranges::count(known, number, &PoolAllocation::number) > 0;
    if (world_.now() < job.visible_at ||
        (job.forgotten_at && (!is_known || world_.now() >= *job.forgotten_at)))
      continue;
    const EnginePhase phase = chance(20) ? EnginePhase::other : job.phase;
    listed.push_back({number, std::to_string(number), phase, std::string(enumerator_name(phase))});
  }
  return listed;
}

void SimEngine::cancel(std::uint64_t number) {
  if (const auto job = jobs_.find(number); job != jobs_.end() && world_.now() >= down_until_)
    terminate(job->second);
}

void SimEngine::tick() {
  if (chance(600)) down_until_ = world_.now() + draw(dice_, secs(1), secs(60));
  for (auto& [number, job] : jobs_) {
    if (job.phase == EnginePhase::pending && world_.now() >= job.start_at) start(job);
    if (job.node) run(job);
  }
}

void SimEngine::start(Job& job) {
  if (admin_.spare() == cluster_.size()) return;
  if (chance(10)) {
    world_.count(Figure::failed_starts);
    return end(job, EnginePhase::ended);
  }
  job.node = admin_.spare();
  job.phase = EnginePhase::running;
  job.start_at = world_.now();
  // The worker proper starts once its ticket has been accepted.
  worker_of(job).leave();
  cluster_.join(*job.node, {}, true);
  job.worker = worker_of(job).peer();
}

void SimEngine::redeem(Job& job) {
  if (world_.now() < job.redeem_at || cluster_.leader() == cluster_.size()) return;
  job.redeem_at = world_.now() + secs(1);
  const PublicKey key = hex(job.worker.value) + hex(0);
  const command::ChangeRoster request{
      {dice_.next(), dice_.next()},
      "",
      key,
      roster_change::Redeem{job.ticket, key, "node", job.worker, true},
      cluster_.machine(0).clock().wall()};
  cluster_.machine(cluster_.leader())
      .propose(request, [this, &job](const Result<Applied>& applied) {
        if (!applied.ok() || !job.node || job.is_member) return;
        if (applied.value().refused) job.kill_at = 0;
        if (applied.value().refused || !cluster_.machine(*job.node).up()) return;
        job.is_member = true;
        const SimClock& clock = cluster_.machine(*job.node).clock();
        worker_of(job).become_ephemeral(
            {pool_.idle_timeout, clock.now() + milliseconds((job.start_at - world_.now()) / 1000),
             pool_.time_limit, cluster_.machine(0).clock().wall() - clock.wall()});
        worker_of(job).start_keeper_after(millis(5));
      });
}

void SimEngine::run(Job& job) {
  SimWorker& worker = worker_of(job);
  if (job.kill_at && world_.now() >= *job.kill_at) return end(job, EnginePhase::ended);
  if (!job.is_member) return redeem(job);
  if (worker.phase() == EphemeralLife::Phase::leaving) {
    const Machine& machine = worker.machine();
    if (worker.gone()) job.kill_at = 0;
    if (!left_cleanly_.insert(job.worker).second || worker.gone()) return;
    world_.count(Figure::clean_departures);
    return machine.process().sees([&machine, &job] {
      machine.consensus().give_up(true, seconds(5), [&job](const Status&) { job.kill_at = 0; });
    });
  }
  if (worker.phase() == EphemeralLife::Phase::abandoning) return end(job, EnginePhase::ended);
  if (worker.gone() || chance(1500)) {
    world_.count(Figure::killed_workers);
    return end(job, dice_.one_in(2) ? EnginePhase::lost : EnginePhase::ended);
  }
  if (world_.now() - job.start_at >= millis(pool_.time_limit->count_ms) || chance(600))
    terminate(job);
  if (chance(1000)) worker.signal(false);
  // NODE_FAIL for a node that is only cut off: its jobs continue.
  if (!chance(1000)) return;
  job.phase = EnginePhase::lost;
  job.forgotten_at = world_.now() + secs(60);
  cluster_.network().cut_off(*job.node);
  world_.after(draw(dice_, secs(5), secs(90)),
               [this, node = *job.node] { cluster_.network().reconnect(node); });
}

void SimEngine::terminate(Job& job) {
  if (job.phase == EnginePhase::pending) return end(job, EnginePhase::ended);
  if (job.phase != EnginePhase::running || job.kill_at) return;
  job.kill_at = world_.now() + (job.is_member ? secs(30) : 0);
  worker_of(job).signal(true);
}

void SimEngine::end(Job& job, EnginePhase phase) {
  if (job.phase != EnginePhase::lost) job.phase = phase;
  job.forgotten_at = world_.now() + (chance(5) ? 0 : secs(300));
  if (!job.node) return;
  worker_of(job).leave();
  cluster_.retire(*job.node);
  job.node.reset();
}

std::optional<std::string> SimEngine::find_active() const {
  for (const auto& [number, job] : jobs_)
    if (job.node || job.phase == EnginePhase::pending)
      return "allocation " + std::to_string(number) + " is left behind";
  return std::nullopt;
}

bool SimEngine::is_running(PeerId worker) const {
  return std::ranges::any_of(
      jobs_, [&](const auto& entry) { return entry.second.node && entry.second.worker == worker; });
}

}  // namespace gpl::sim
