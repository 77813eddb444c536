#pragma once

#include "core/state/state.h"

namespace gpl {

/// Queues the --notify command of each job that `applied` has ended. This is part of the same
/// command, so there is exactly one notification whichever peers or clients fail.
void queue_notifications(State& state, const Applied& applied, Instant at);

}  // namespace gpl
