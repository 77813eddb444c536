// The texts in this file enter the replicated state, so they change only with a replay rule.
#include "core/pool/pool_change.h"

#include <algorithm>
#include <limits>
#include <utility>

#include "core/roster/roster_change.h"
#include "gpl/core/text.h"

namespace gpl {
namespace {

/// Of all pools together. Each pending allocation needs one of the roster's invitations.
constexpr std::uint32_t max_pool_workers = 1000;

bool has_assignments(const State& state, PeerId peer) {
  const auto first = state.index.by_peer.lower_bound({peer, AttemptId{}});
  return first != state.index.by_peer.end() && first->first == peer;
}

template <class Value>
std::pair<PoolRecord*, PoolAllocation*> write_allocation(State& state, Value PoolAllocation::*field,
                                                         const Value& value) {
  for (const PoolRecord* found : all_pools(state)) {
    if (std::ranges::count(found->allocations, value, field) == 0) continue;
    PoolRecord& pool = state.pools.write(std::uint64_t{found->id});
    return {&pool, &*std::ranges::find(pool.allocations, value, field)};
  }
  return {};
}

void drop_tickets(State& state, const std::vector<PoolAllocation>& allocations) {
  Roster roster = *state.roster;
  const auto is_dropped = [&](const Invitation& ticket) {
    return std::ranges::count(allocations, ticket.hash, &PoolAllocation::ticket) > 0;
  };
  if (std::erase_if(roster.invitations, is_dropped) > 0) replace_roster(state, std::move(roster));
}

/// Allocations that were requested before a failure was known fail in the same round.
void record_failed_start(PoolRecord& pool, const PoolAllocation& allocation,
                         const std::string& error) {
  pool.last_error = error.substr(0, PoolRecord::max_error_bytes);
  pool.last_event = name_of(allocation) + " failed to start";
  if (allocation.number < pool.round_start) return;
  pool.round_start = pool.next_number;
  pool.failures = std::min(pool.failures + 1, PoolRecord::max_failures);
  if (pool.failures == PoolRecord::max_failures) pool.is_paused = true;
}

/// Returns "" if a new worker can run the jobs for which it was requested.
std::string defect_of(const PeerOffer& offer, const WorkerSize& expected) {
  if (is_departing(offer)) return "left before it could accept a job";
  if (!offer.closed.empty())
    return "accepts no jobs (" + offer.closed + "). Check the pool's --scratch-dir";
  std::uint64_t gpus = 0;
  for (const Accelerator& device : offer.accelerators)
    if (device.usable) gpus += std::max<std::size_t>(device.partitions.size(), 1);
  if (gpus >= expected.gpus.value_or(0)) return "";
  return "found " + counted(gpus, "usable GPU") + ", but the pool requests " +
         std::to_string(*expected.gpus) + ". Run 'gpl devices' in such an allocation";
}

Status add_pool(State& state, std::uint64_t id, const pool_change::Add& add) {
  if (!add.definition) return Error{Code::invalid, "the pool has no definition"};
  if (Status valid = validate(*add.definition); !valid.ok()) return valid;
  if (state.peers.find(add.driver) == nullptr) return no_such_peer(add.driver);
  const std::string& name = add.definition->name;
  std::uint32_t workers = add.definition->max_workers;
  for (const PoolRecord* other : all_pools(state)) {
    if (other->definition.name == name)
      return Error{Code::denied, "pool " + name +
                                     (other->is_removed ? " is still being removed. Wait"
                                                        : " already exists. Remove it first") +
                                     ", or choose another name with --name"};
    workers += other->definition.max_workers;
  }
  if (state.pools.size() >= PoolRecord::max_pools || workers > max_pool_workers)
    return Error{Code::too_large,
                 "a cluster can have at most " + counted(PoolRecord::max_pools, "pool") +
                     ", whose --max values add up to " + std::to_string(max_pool_workers)};
  PoolRecord pool{id, *add.definition, add.expected, add.driver};
  pool.last_event = "added";
  state.pools.insert(std::move(pool));
  return success();
}

/// Applies one change to a copy of an existing pool. It touches the rest of the state only after
/// all checks, and only if it changes the pool.
struct PoolEditor {
  State& state;
  Effect& effect;
  Instant at;
  PoolRecord pool;

  Status operator()(const pool_change::Add&) const { return success(); }

  Status operator()(const pool_change::SetPaused& set) {
    if (pool.is_removed) return Error{Code::denied, "the pool is being removed"};
    pool.is_paused = set.is_paused;
    pool.last_event = set.is_paused ? "paused" : "resumed";
    if (set.is_paused) return success();
    pool.failures = 0;
    pool.round_start = pool.next_number;
    pool.last_error.clear();
    pool.sample = {};
    return success();
  }

  Status operator()(const pool_change::Remove& remove) {
    const std::string& name = pool.definition.name;
    const auto is_busy = [&](const PoolAllocation& each) {
      return has_assignments(state, each.worker);
    };
    if (!remove.force && !pool.is_removed && std::ranges::any_of(pool.allocations, is_busy))
      return Error{Code::denied,
                   "jobs are running in pool " + name + ". Run 'gpl pool pause " + name +
                       "' and wait for them, or pass --force to stop and requeue them"};
    if (pool.is_removed) {
      // The engine may never come back.
      if (remove.force && !pool.engine_problem.empty()) pool.allocations.clear();
      return success();
    }
    pool.is_removed = true;
    for (PoolAllocation& allocation : pool.allocations) allocation.is_released = true;
    drop_tickets(state, pool.allocations);
    return success();
  }

  Status operator()(const pool_change::Request& request) {
    if (request.first != pool.next_number || pool.is_paused || pool.is_removed ||
        request.tickets.empty() ||
        pool.allocations.size() + request.tickets.size() > pool.definition.max_workers)
      return Error{Code::busy, "the pool has changed since the request was planned"};
    Roster roster = *state.roster;
    if (roster.invitations.size() + request.tickets.size() > Roster::max_invitations)
      std::erase_if(roster.invitations, [&](const Invitation& old) { return !old.is_open(at); });
    const std::string member = std::string(pool_member_prefix) + pool.definition.name;
    for (const std::string& ticket : request.tickets) {
      if (std::ranges::count(roster.invitations, ticket, &Invitation::hash) > 0)
        return Error{Code::invalid, "the ticket already exists"};
      roster.invitations.push_back(
          {ticket, member, MemberRole::worker, member, at + Invitation::max_validity});
      pool.allocations.push_back({pool.next_number++, ticket, "", "being submitted"});
    }
    if (Status valid = validate(roster); !valid.ok()) return valid;
    replace_roster(state, std::move(roster));
    pool.last_event = "requested " + counted(request.tickets.size(), "allocation");
    return success();
  }

  Status operator()(const pool_change::Observe& seen) {
    PoolAllocation* allocation = find(seen.number);
    if (allocation == nullptr) return success();
    if (!seen.engine_id.empty()) allocation->engine_id = shortened(seen.engine_id);
    allocation->status = shortened(seen.status);
    pool.last_event = name_of(*allocation) + " is " + allocation->status;
    return success();
  }

  Status operator()(const pool_change::ReleaseAllocation& release) {
    PoolAllocation* allocation = find(release.number);
    if (allocation == nullptr || allocation->is_released ||
        has_assignments(state, allocation->worker))
      return success();
    allocation->is_released = true;
    pool.last_event = name_of(*allocation) + " is no longer needed";
    drop_tickets(state, {*allocation});
    return success();
  }

  Status operator()(const pool_change::Finish& finish) {
    if (find(finish.number) == nullptr) return success();
    const PoolAllocation allocation = *find(finish.number);
    std::erase(pool.allocations, allocation);
    pool.last_event = name_of(allocation) + " is " + shortened(finish.status);
    const Lost lost{pool.last_event, true};
    if (!finish.error.empty() && !allocation.has_started && !allocation.is_released)
      record_failed_start(pool, allocation, finish.error);
    drop_tickets(state, {allocation});
    // Without confirmation, a worker with assignments stays as an unreachable peer.
    if (state.peers.find(allocation.worker) == nullptr)
      end_ephemeral_membership(state, allocation.worker, at);
    else if (finish.is_confirmed || !has_assignments(state, allocation.worker))
      remove_peer(state, allocation.worker, lost, at, effect);
    return success();
  }

  Status operator()(const pool_change::SetEngineProblem& set) {
    pool.engine_problem = shortened(set.problem);
    return success();
  }

 private:
  static std::string shortened(const std::string& text) {
    return text.substr(0, PoolRecord::max_status_bytes);
  }

  PoolAllocation* find(std::uint64_t number) {
    const auto found = std::ranges::find(pool.allocations, number, &PoolAllocation::number);
    return found == pool.allocations.end() ? nullptr : &*found;
  }
};

}  // namespace

Status apply(State& state, const command::ChangePool& request, Effect& effect) {
  constexpr Instant latest_time{std::numeric_limits<std::int64_t>::max() / 2};
  if (request.at > latest_time) return Error{Code::invalid, "the peer's clock is wrong"};
  if (state.pools.find(request.pool) == nullptr) {
    if (const auto* add = std::get_if<pool_change::Add>(&request.change))
      return add_pool(state, request.pool, *add);
    effect.changed = false;
    if (std::holds_alternative<pool_change::Remove>(request.change)) return success();
    return Error{Code::not_found, "the pool no longer exists"};
  }
  PoolEditor editor{state, effect, request.at, *state.pools.find(request.pool)};
  if (Status edited = std::visit(editor, request.change); !edited.ok()) return edited;
  const PoolRecord* before = state.pools.find(request.pool);
  if (before == nullptr) return success();
  effect.changed = editor.pool != *before;
  if (editor.pool.is_removed && editor.pool.allocations.empty())
    state.pools.erase(request.pool);
  else if (effect.changed)
    state.pools.write(request.pool) = std::move(editor.pool);
  return success();
}

bool pool_ticket_redeemed(State& state, const roster_change::Redeem& redeem) {
  PoolAllocation* allocation = write_allocation(state, &PoolAllocation::ticket, redeem.hash).second;
  if (allocation == nullptr || !*redeem.is_ephemeral) return false;
  allocation->worker = redeem.peer;
  return true;
}

void pool_worker_started(State& state, PeerId worker, const PeerOffer& offer) {
  const auto [pool, allocation] = write_allocation(state, &PoolAllocation::worker, worker);
  if (pool == nullptr || allocation->is_released) return;
  // Such a worker must not become the sample, or be replaced without end.
  if (const std::string defect = defect_of(offer, pool->expected); !defect.empty()) {
    allocation->is_released = true;
    return record_failed_start(*pool, *allocation, "the worker on " + offer.name + " " + defect);
  }
  allocation->has_started = true;
  pool->sample = offer;
  pool->last_event = "a worker joined from " + offer.name;
  if (pool->is_paused) return;
  pool->failures = 0;
  pool->last_error.clear();
}

void remove_peer_from_pools(State& state, PeerId peer) {
  if (PoolAllocation* allocation = write_allocation(state, &PoolAllocation::worker, peer).second)
    allocation->is_released = true;
  std::vector<std::uint64_t> driven;
  for (const PoolRecord* pool : all_pools(state))
    if (pool->driver == peer) driven.push_back(pool->id);
  for (const std::uint64_t id : driven) {
    drop_tickets(state, state.pools.find(id)->allocations);
    state.pools.erase(id);
  }
}

std::vector<const PoolRecord*> all_pools(const State& state) {
  std::vector<const PoolRecord*> pools;
  for (const PoolRecord* pool = state.pools.first(); pool != nullptr;
       pool = state.pools.after(pool->id))
    pools.push_back(pool);
  return pools;
}

bool is_valid_pool(const PoolRecord& pool) {
  std::uint64_t previous = 0;
  for (const PoolAllocation& allocation : pool.allocations)
    if (std::exchange(previous, allocation.number) >= allocation.number) return false;
  return validate(pool.definition).ok() && previous < pool.next_number &&
         pool.allocations.size() <= pool.definition.max_workers &&
         pool.failures <= PoolRecord::max_failures &&
         !(pool.is_removed && pool.allocations.empty());
}

}  // namespace gpl
