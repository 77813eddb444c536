#include "sim/seed_run.h"

#include <algorithm>

#include "sim/cluster.h"
#include "sim/faults.h"
#include "sim/operator.h"
#include "sim/sim_pool.h"

namespace gpl::sim {

namespace {

/// Returns null if there is no leader.
const ClusterState* leader_state(Cluster& cluster) {
  if (cluster.leader() == cluster.size()) return nullptr;
  return &cluster.machine(cluster.leader()).replica().state();
}

/// The services must reach their steady state, and stay in it for longer than any message is
/// delayed. Returns false after a violation.
bool await_convergence(World& world, Cluster& cluster) {
  const Micros deadline = world.now() + cluster.setup().settle_limit;
  for (Micros diverged_at = world.now(); world.now() < diverged_at + secs(10);) {
    if (!world.run_until(world.now() + millis(500))) return false;
    const ClusterState* state = leader_state(cluster);
    const auto found = state ? find_divergence(*state, cluster.processes()) : "there is no leader";
    if (!found) continue;
    diverged_at = world.now();
    if (diverged_at > deadline) world.violate("the services do not converge: " + *found);
  }
  return true;
}

/// Cancels the services one at a time, so that the jobs that wait for their GPUs can end.
void cancel_services(World& world, Cluster& cluster) {
  if (const ClusterState* state = leader_state(cluster)) {
    const auto next = std::ranges::find_if(state->services(), [&](const auto& version) {
      return !state->find_job(version.second)->cancelled;
    });
    const Instant now = cluster.machine(cluster.leader()).clock().wall();
    if (next != state->services().end())
      cluster.machine(cluster.leader()).propose(command::Cancel{next->second, std::nullopt, now});
  }
  world.after(millis(500), [&] { cancel_services(world, cluster); });
}

/// Nothing fails any more: within bounded time somebody leads, all have caught up, the membership
/// is as it should be, and every job has ended.
void settle(World& world, Cluster& cluster, Operator& operator_, std::optional<SimPool>& pool) {
  if (cluster.setup().has_services()) {
    if (!await_convergence(world, cluster)) return;
    cancel_services(world, cluster);
  }
  const auto open = [&]() -> std::optional<std::string> {
    auto unsettled = cluster.unsettled();
    if (!unsettled && !operator_.settled()) unsettled = "the membership is not as it should be";
    return unsettled || !pool ? unsettled : pool->unsettled();
  };
  const Micros mended_at = world.now();
  const Micros end = mended_at + cluster.setup().settle_limit;
  Micros moved_at = mended_at;
  auto committed = cluster.consensus().highest_committed();
  auto unsettled = open();
  while (unsettled && world.now() < end && world.now() - moved_at < cluster.setup().still_limit) {
    if (!world.run_until(world.now() + millis(100))) return;
    if (cluster.consensus().highest_committed() != committed) moved_at = world.now();
    committed = cluster.consensus().highest_committed();
    unsettled = open();
  }
  if (unsettled) {
    world.violate("nothing fails any more, and at the end of " +
                  std::to_string((world.now() - mended_at) / 1'000'000) + " s: " + *unsettled);
  } else {
    if (pool) pool->check_outcomes();
    cluster.check_settled();
  }
}

}  // namespace

SeedResult run_seed(Campaign campaign, std::uint64_t seed, PlantedBug bug, Trace::Mode trace) {
  const Setup setup = draw_setup(campaign, seed, bug);
  World world(seed, trace);
  Cluster cluster(world, setup);
  Operator operator_(cluster);
  Faults faults(cluster, operator_);
  world.count(Figure::seeds);
  world.count(Figure::workers, setup.workers);
  cluster.start();
  operator_.start();
  faults.start();
  std::optional<SimPool> pool;
  if (setup.has_bursts()) cluster.processes().forbid_repeats();
  if (setup.has_pool()) pool.emplace(cluster, operator_);
  if (world.run_until(setup.faults_until)) {
    faults.stop();
    for (auto& client : cluster.clients()) client->stop();
    settle(world, cluster, operator_, pool);
  }
  world.count(Figure::virtual_ms, static_cast<std::uint64_t>(world.now() / 1000));
  return {world.violation(), world.trace().recent(), world.figures()};
}

}  // namespace gpl::sim
