#pragma once

#include <cstdint>
#include <string>

#include "core/state/state.h"

/// Maintains JobRecord::setups and JobRecord::packages.
namespace gpl::run_records {

/// Records the assignment's setup unless it has one, and returns it as in PlacedTasks::setup.
std::uint32_t record_setup(State& state, const PlacedTasks& placed);
/// Fills RunRecord::setups from the job's running and ended attempts.
void collect_setups(const State& state, const JobRecord& job, RunRecord& record);

/// Links a new job to the list of its packages. `list` is stored only if the state lacks one.
void add_packages(State& state, JobRecord& job, const std::string& list);
/// Passes the list of a job that is being pruned on to the next job that shares it.
void remove_packages(State& state, const JobRecord& job);
void index_packages(State& state, const JobRecord& job);

}  // namespace gpl::run_records
