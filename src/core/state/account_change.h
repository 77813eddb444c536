#pragma once

#include <string>

#include "core/state/state_change.h"

/// The state machine's rules for usage, quotas and preemption.
namespace gpl {

Status apply(State& state, const command::SetQuota& set, Effect& effect);
Status apply(State& state, const command::UsageTick& tick, Effect& effect);
Status apply(State& state, const command::AddGpuTime& add, Effect& effect);
Status apply(State& state, const command::Preempt& preempt, Effect& effect);
Status apply(State& state, const command::FreeResources& release, Effect& effect);

/// Gives an exclusive job the CPUs that its peer has added to its offer, which keeps other jobs
/// out.
void extend_exclusive_allocation(State& state, PeerId peer);

/// Returns Code::busy if `demand` would take the job's owner over a cap.
Status check_caps(const State& state, const JobRecord& job, const ResourceAmounts& demand);

/// The person for whom a new version of a service counts.
std::string person_of_service(const State& state, const command::Submit& submit);

/// Counts an assignment as its owner's current use. It changes no stored record.
void index_use(State& state, const PlacedTasks& placed);
void start_charging(State& state, const PlacedTasks& placed);
/// The time from `idle_since` on is not charged.
void stop_charging(State& state, const PlacedTasks& placed, std::optional<Instant> idle_since);

}  // namespace gpl
