#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "gpl/core/cluster_state.h"
#include "gpl/core/job.h"
#include "gpl/core/result.h"
#include "gpl/core/service_state.h"
#include "gpl/core/time.h"

/// Rules and queries for services.
namespace gpl {

Status validate_service_name(std::string_view name);
/// The part of `validate` that concerns services, their users and ports.
Status validate_service_options(const JobDescription& job);
/// Returns "GPL_SERVICE_MY_LLM" for "my-llm".
std::string service_variable(std::string_view name);
/// Returns the port without which the job cannot run, or 0.
std::uint16_t fixed_port_of(const JobDescription& job);

/// Whether `job` is a service that has not ended, been cancelled, been replaced or failed.
bool is_active_service(const JobRecord* job);
/// Whether a replica is draining or has been cancelled.
inline bool is_leaving(const PlacedTasks& placed) {
  return placed.replica->is_draining || !placed.cancelled.empty();
}
inline bool accepts_connections(const PlacedTasks& placed) {
  return placed.replica->readiness != Readiness::unready && !is_leaving(placed);
}
/// Whether a replica accepts connections and counts towards the completion of an update.
inline bool has_proven_itself(const PlacedTasks& placed) {
  return accepts_connections(placed) && !*placed.replica->is_on_trial &&
         !*placed.replica->is_outgoing;
}
/// Whether a replica has worked for long enough that its earlier failures no longer count.
inline bool is_stable(const PlacedTasks& placed, Instant now) {
  const std::optional<Instant> since = placed.replica->first_ready_at;
  return since && (*since + seconds(30) <= now || placed.replica->readiness == Readiness::unused);
}
/// Returns the attempt of an assignment that has one task, such as a replica.
inline Fence attempt_of(const PlacedTasks& placed) {
  return placed.attempt_at(placed.tasks.front().first);
}
/// Returns the active versions of a service, oldest first. There are two during an update.
std::vector<const JobRecord*> active_versions(const ClusterState& state, const std::string& name);

}  // namespace gpl
