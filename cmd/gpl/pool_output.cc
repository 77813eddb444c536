#include "pool_output.h"

#include <algorithm>

#include "gpl/client/text_table.h"
#include "gpl/core/members.h"
#include "gpl/core/text.h"
#include "json.h"
#include "output.h"

namespace gpl::cmd {
namespace {

using AllocationState = wire::AllocationSummary::State;

std::ptrdiff_t count_allocations(const wire::PoolSummary& pool, AllocationState state) {
  return std::ranges::count(pool.allocations, state, &wire::AllocationSummary::state);
}

std::string format_workers(const wire::PoolSummary& pool) {
  std::string text = std::to_string(count_allocations(pool, AllocationState::up)) + " up";
  for (const auto state :
       {AllocationState::queued, AllocationState::unreachable, AllocationState::stopping})
    if (const auto count = count_allocations(pool, state); count > 0)
      text += ", " + std::to_string(count) + " " + std::string(enumerator_name(state));
  return text;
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

std::string format_pools(const wire::Pools& list) {
  client::TextTable table{{"POOL", "ENGINE", "WORKERS", "LIMIT", "LAST EVENT"}, {}};
  std::string errors;
  for (const wire::PoolSummary& pool : list.pools) {
    const PoolDefinition& definition = pool.record.definition;
    const std::string min =
        definition.min_workers > 0 ? std::to_string(definition.min_workers) + "-" : "";
    table.rows.push_back(
        {{definition.name, std::string(enumerator_name(definition.engine)), format_workers(pool),
          min + std::to_string(definition.max_workers), format_pool_event(pool)},
         ""});
    if (pool.record.last_error.empty()) continue;
    errors += "\nLast failed start of pool " + definition.name + ":\n" +
              printable_lines(pool.record.last_error, "  ");
    if (pool.record.is_paused)
      errors += "Fix the cause, then run 'gpl pool resume " + definition.name + "'.\n";
  }
  return client::to_text(table, terminal_width()) + errors;
}

std::string pools_json(const wire::Pools& list) {
  return to_text({{"schema", 1}, {"pools", list_of(list.pools, pool_json)}});
}

std::string printable_lines(std::string_view text, std::string_view indent) {
  std::string lines;
  for (const std::string_view line : split(trimmed(text), '\n'))
    lines.append(indent).append(printable(line)).append("\n");
  return lines;
}

}  // namespace gpl::cmd
