#include "gpl/views/pools_json.h"

#include <algorithm>

#include "gpl/core/members.h"
#include "gpl/core/text.h"
#include "gpl/views/json.h"

namespace gpl::views {
namespace {

using AllocationState = wire::AllocationSummary::State;

Json pool_json(const wire::PoolSummary& pool) {
  const PoolRecord& record = pool.record;
  const PoolDefinition& definition = record.definition;
  const auto allocation_json = [](const wire::AllocationSummary& each) {
    return Json{{"number", each.number},
                {"engine_id", or_null(each.engine_id)},
                {"state", enumerator_name(each.state)},
                {"status", each.status},
                {"worker", or_null(each.worker)}};
  };
  return {{"name", definition.name},
          {"engine", enumerator_name(definition.engine)},
          {"state", record.is_removed  ? "removing"
                    : record.is_paused ? "paused"
                                       : "active"},
          {"peer", pool.driver},
          {"min", definition.min_workers},
          {"max", definition.max_workers},
          {"time_limit_ms", or_null(definition.time_limit)},
          {"idle_timeout_ms", definition.idle_timeout},
          {"up", count_allocations(pool, AllocationState::up)},
          {"queued", count_allocations(pool, AllocationState::queued)},
          {"failures", record.failures},
          {"last_event", format_pool_event(pool)},
          {"last_error", or_null(record.last_error)},
          {"engine_problem", or_null(record.engine_problem)},
          {"allocations", list_of(pool.allocations, allocation_json)}};
}

}  // namespace

std::ptrdiff_t count_allocations(const wire::PoolSummary& pool, AllocationState state) {
  return std::ranges::count(pool.allocations, state, &wire::AllocationSummary::state);
}

std::string format_pool_event(const wire::PoolSummary& pool) {
  const PoolRecord& record = pool.record;
  if (record.is_paused && !record.is_removed)
    return record.failures == PoolRecord::max_failures
               ? "paused after " + counted(record.failures, "failed start")
               : "paused";
  const std::string prefix = record.is_removed ? "being removed: " : "";
  if (!pool.is_driver_up) return prefix + "its peer " + pool.driver + " is unreachable";
  return prefix + (record.engine_problem.empty() ? record.last_event : record.engine_problem);
}

std::string pools_json(const wire::Pools& list) {
  return to_text({{"schema", 1}, {"pools", list_of(list.pools, pool_json)}});
}

}  // namespace gpl::views
