#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "core/state/state.h"

/// Maintains and reads JobRecord::failure_history.
namespace gpl {

/// Records that `tasks` of an assignment, which is still in the state, ended in this way. Ends that
/// say nothing about the place are ignored: refusals, losses, and tasks that were told to stop.
void record_result(State& state, const PlacedTasks& placed, TaskRange tasks, const TasksEnd& end,
                   Instant at);
/// Drops from the history of a job that has ended whatever its summary does not need.
void trim_failure_history(JobRecord& job);

/// The IDs of the allocation's cards.
std::vector<std::string> cards_of(const Allocation& allocation);
/// Whether the job's last attempt failed on one of these cards, or without cards on that machine.
bool has_failed_at(const FailureHistory& history, PeerId peer,
                   const std::vector<std::string>& cards);
/// The number of failures in a row that a sound place can be expected to have, given how often the
/// job's tasks fail for their own reasons. Requires a history.
std::uint32_t failures_by_chance(const JobRecord& job);

}  // namespace gpl
