#pragma once

#include "core/place/scheduler_pass.h"

namespace gpl {

/// Assigns the nested calls that a complete pass has left in the queue because of their own
/// callers. Such a call borrows the callers' CPUs, and overtakes a job that waits for them to end.
/// See docs/internals/python.md.
void place_nested_calls(const ClusterState& state, Instant now, PassAtWork& work);

}  // namespace gpl
