#pragma once

#include <cstddef>
#include <string>

#include "gpl/wire/pool_message.h"

namespace gpl::views {

std::ptrdiff_t count_allocations(const wire::PoolSummary& pool,
                                 wire::AllocationSummary::State state);
std::string format_pool_event(const wire::PoolSummary& pool);
std::string pools_json(const wire::Pools& list);

}  // namespace gpl::views
