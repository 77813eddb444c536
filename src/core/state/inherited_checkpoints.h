#pragma once

#include "core/state/state.h"
#include "gpl/core/result.h"

namespace gpl {

/// Gives a new job with CheckpointWish::resumes the newest checkpoint of each of its tasks. Fails
/// with Code::not_found if one of them no longer exists, because starting over would hide the loss.
Status inherit_checkpoints(const State& state, JobRecord& job);

}  // namespace gpl
