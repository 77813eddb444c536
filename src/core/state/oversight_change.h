#pragma once

#include "core/state/state_change.h"

/// The state machine's rules for the authors of changes, and for administrators' locks.
namespace gpl {

/// Adds to a job's JobOversight. Does nothing for an unknown job, or without an author.
void record_action(State& state, JobId job, JobAction action);
/// The detail of an action that concerns these tasks.
std::string format_action_tasks(const std::optional<TaskRange>& tasks);

/// Returns Code::denied if the change exceeds a lock or the owner's maximum time, or extends a
/// running job into an access rule. Administrators may do all that. Requires a known job.
Status check_may_modify(const State& state, const command::Modify& modify);
/// Sets or lifts the ceilings that the change names. Returns whether any has changed.
bool update_ceilings(State& state, const command::Modify& modify);

}  // namespace gpl
