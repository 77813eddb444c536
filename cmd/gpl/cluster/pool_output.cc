#include "cluster/pool_output.h"

#include <algorithm>

#include "gpl/cli/output.h"
#include "gpl/client/text_table.h"
#include "gpl/core/members.h"
#include "gpl/core/text.h"
#include "gpl/views/pools_json.h"

namespace gpl::cmd {
namespace {

using AllocationState = wire::AllocationSummary::State;

std::string format_workers(const wire::PoolSummary& pool) {
  std::string text = std::to_string(views::count_allocations(pool, AllocationState::up)) + " up";
  for (const auto state :
       {AllocationState::queued, AllocationState::unreachable, AllocationState::stopping})
    if (const auto count = views::count_allocations(pool, state); count > 0)
      text += ", " + std::to_string(count) + " " + std::string(enumerator_name(state));
  return text;
}

}  // namespace

std::string format_pools(const wire::Pools& list) {
  client::TextTable table{
      {"POOL", "ENGINE", "WORKERS", "LIMIT", "LAST EVENT"}, {}, false, {"LIMIT"}};
  std::string errors;
  for (const wire::PoolSummary& pool : list.pools) {
    const PoolDefinition& definition = pool.record.definition;
    const std::string min =
        definition.min_workers > 0 ? std::to_string(definition.min_workers) + "-" : "";
    table.rows.push_back(
        {{definition.name, std::string(enumerator_name(definition.engine)), format_workers(pool),
          min + std::to_string(definition.max_workers), views::format_pool_event(pool)},
         ""});
    if (pool.record.last_error.empty()) continue;
    errors += "\nLast failed start of pool " + definition.name + ":\n" +
              printable_lines(pool.record.last_error, "  ");
    if (pool.record.is_paused)
      errors += "Fix the cause, then run 'gpl pool resume " + definition.name + "'.\n";
  }
  return client::to_text(table, cli::terminal_width(), cli::takes_colour()) + errors;
}

std::string printable_lines(std::string_view text, std::string_view indent) {
  std::string lines;
  for (const std::string_view line : split(trimmed(text), '\n'))
    lines.append(indent).append(printable(line)).append("\n");
  return lines;
}

}  // namespace gpl::cmd
