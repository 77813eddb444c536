#pragma once

#include "core/state/state.h"

namespace gpl {

/// Erases an assignment that has left the index. The next one in its slot gets its allocation.
void remove_from_slot(State& state, AttemptId id, Instant at);

}  // namespace gpl
