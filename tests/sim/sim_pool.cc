#include "sim/sim_pool.h"

#include <utility>

#include "gpl/core/text.h"

namespace gpl::sim {
namespace {

PoolRecord draw_pool(Prng& dice) {
  const auto some_seconds = [&](std::uint64_t low, std::uint64_t high) {
    return seconds(static_cast<std::int64_t>(dice.between(low, high)));
  };
  PoolRecord pool{1, {}, {}, PeerId{1}};
  pool.definition.name = "simulated";
  pool.definition.min_workers = dice.one_in(4) ? 1 : 0;
  pool.definition.max_workers = static_cast<std::uint32_t>(dice.between(2, 5));
  pool.definition.idle_timeout = some_seconds(1, 20);
  pool.definition.time_limit = some_seconds(110, 276);
  pool.definition.poll_interval = some_seconds(1, 10);
  if (dice.one_in(2)) pool.expected = {4, std::nullopt, 2};
  pool.is_removed = true;
  return pool;
}

bool have_all_ended(const ClusterState& state) { return state.ends().size() == state.job_count(); }

}  // namespace

SimPool::SimPool(Cluster& cluster, Operator& admin)
    : cluster_(cluster),
      world_(cluster.world()),
      dice_(world_.dice("pool")),
      removed_(draw_pool(dice_)),
      engine_(cluster, admin, removed_.definition) {
  // Time limits require that the permanent peers agree on the time. The nodes need not.
  for (std::size_t voter = 0; voter < cluster.setup().voters; ++voter)
    cluster.machine(voter).clock().set_wall(0);
  cluster.processes().forbid_repeats();
  cluster.on_applied = [this](Machine& machine, const peer::AppliedEntry& entry) {
    for (const Command& command : entry.commands) {
      if (machine.leads() && std::holds_alternative<command::Preempt>(command))
        world_.count(Figure::hand_backs);
      if (const auto* submit = std::get_if<command::Submit>(&command))
        policies_.emplace(submit->request, submit->job.on_loss);
    }
  };
  tick();
}

const ClusterState& SimPool::leader_state() {
  return cluster_.machine(cluster_.leader()).replica().state();
}

void SimPool::tick() {
  world_.after(millis(250), [this] { tick(); });
  engine_.tick();
  if (cluster_.leader() != cluster_.size() && dice_.one_in(8)) administer(leader_state());
  if (cluster_.machine(0).up()) cluster_.machine(0).process().sees([this] { drive(); });
}

void SimPool::administer(const ClusterState& state) {
  const Instant now = cluster_.machine(0).clock().wall();
  const auto propose = [&](Command command) {
    cluster_.machine(cluster_.leader()).propose(std::move(command));
  };
  const auto change = [&](PoolChange how) {
    propose(command::ChangePool{removed_.id, std::move(how), now});
  };
  const PoolRecord* pool = state.find_pool(removed_.id);
  was_added_ = was_added_ || pool != nullptr;
  if (!was_added_)
    return change(pool_change::Add{removed_.definition, removed_.expected, removed_.driver});
  const Micros faults_until = cluster_.setup().faults_until;
  if (pool != nullptr &&
      (pool->is_paused ? dice_.one_in(5) : world_.now() < faults_until && dice_.one_in(100)))
    return change(pool_change::SetPaused{!pool->is_paused});
  if (world_.now() < faults_until + secs(30)) return;
  // With --on-loss wait, a task on a failed node waits for `gpl peers forget`.
  for (const PeerId peer : state.peers())
    if (const PeerRecord& record = *state.find_peer(peer);
        *record.offer.ephemeral && record.down_at && !record.is_given_up &&
        !engine_.is_running(peer) && !state.placed_on(peer).empty())
      return propose(command::GiveUpPeer{peer, now});
  if (pool != nullptr && !pool->is_removed && pool->definition.min_workers > 0 &&
      have_all_ended(state))
    change(pool_change::Remove{});
}

void SimPool::drive() {
  Machine& machine = cluster_.machine(0);
  if (const std::uint64_t process = cluster_.workers().front()->process();
      std::exchange(process_, process) != process || !controller_) {
    controller_.emplace([this] {
      const std::string ticket = hex(dice_.next()) + hex(dice_.next());
      return PoolTicket{ticket, ticket};
    });
    is_busy_ = is_known_ = false;
  }
  const peer::Replica& replica = machine.replica();
  if (is_busy_ || replica.node().leader() == raft::NodeId{} ||
      replica.applied_term() != replica.node().term())
    return;
  const ClusterState& state = replica.state();
  const PoolRecord* pool = state.find_pool(removed_.id);
  if (pool != nullptr) {
    is_known_ = true;
    removed_.next_number = pool->next_number;
  }
  const auto plan = [&] { return plan_pools(state, machine.clock().wall())[removed_.id]; };
  if (is_known_)
    perform(
        controller_->next(state, pool != nullptr ? *pool : removed_, plan, machine.clock().now()));
}

void SimPool::reply(std::function<void(Moment)> deliver) {
  Machine& machine = cluster_.machine(0);
  world_.after(draw(dice_, millis(1), dice_.one_in(10) ? secs(5) : millis(100)),
               [this, &machine, process = process_, deliver = std::move(deliver)] {
                 if (process != cluster_.workers().front()->process()) return;
                 deliver(machine.clock().now());
                 is_busy_ = false;
               });
  // The engine has acted, and the peer never learns the result.
  if (world_.now() < cluster_.setup().faults_until && dice_.one_in(60))
    world_.after(1, [this, &machine] {
      if (!machine.up()) return;
      machine.die(Death::killed);
      machine.start_after(draw(dice_, millis(1), secs(5)));
    });
}

void SimPool::perform(const PoolStep& step) {
  is_busy_ = step.kind != PoolStep::Kind::none;
  switch (step.kind) {
    case PoolStep::Kind::none:
      return;
    case PoolStep::Kind::submit:
      return reply([this, result = engine_.submit(step.allocations.front().number, step.ticket)](
                       Moment now) { controller_->submitted(now, result); });
    case PoolStep::Kind::poll:
      return reply([this, result = engine_.poll(step.allocations)](Moment now) {
        controller_->polled(now, result);
      });
    case PoolStep::Kind::cancel:
      for (const PoolAllocation& allocation : step.allocations) engine_.cancel(allocation.number);
      return reply([](Moment) {});
    case PoolStep::Kind::clean_up:
      return reply([](Moment) {});
    case PoolStep::Kind::propose:
      break;
  }
  std::vector<Command> commands;
  for (const PoolChange& change : step.changes)
    commands.emplace_back(
        command::ChangePool{removed_.id, change, cluster_.machine(0).clock().wall()});
  is_busy_ = cluster_.workers().front()->propose(
      std::move(commands), [this](const Result<Applied>& applied) {
        controller_->proposed(cluster_.machine(0).clock().now(),
                              applied.ok() ? success() : applied.error());
        is_busy_ = false;
      });
}

std::optional<std::string> SimPool::unsettled() {
  const ClusterState& state = leader_state();
  if (!have_all_ended(state)) return "a job that fits the pool has not ended";
  if (state.peers().size() > cluster_.setup().voters) return "an ephemeral worker is still listed";
  for (const PoolRecord* pool : state.pools())
    if (!pool->allocations.empty())
      return "the pool still has " + gpl::name_of(pool->allocations.front());
  if (!state.roster().invitations.empty()) return "a ticket is left behind";
  for (const MemberRecord& member : state.roster().members)
    if (!member.revoked_at) return "a former worker is still a member";
  return engine_.find_active();
}

void SimPool::check_outcomes() {
  const ClusterState& state = leader_state();
  state.for_each_job([&](const JobRecord& job) {
    // That policy ends a job at any loss of contact.
    if (policies_.at(job.request) == OnLoss::fail || job.cancelled) return;
    for (const EndedTasks& ended : state.ended(job.id)) {
      const auto* signalled = std::get_if<Signalled>(&ended.outcome);
      if (std::holds_alternative<Cancelled>(ended.outcome) ||
          (signalled != nullptr && !signalled->core_dumped))
        world_.violate("a task of " + name_of_job(job.id) + " was interrupted and not requeued");
      if (is_gang(*job.description) || !std::holds_alternative<Lost>(ended.outcome)) continue;
      for (const StoredTasks& row : state.stored(job.id, ended.tasks))
        if (policies_.at(job.request) == OnLoss::retry || engine_.has_left_cleanly(row.worker))
          world_.violate("a task of " + name_of_job(job.id) + " was lost without cause");
    }
  });
}

}  // namespace gpl::sim
