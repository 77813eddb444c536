#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "gpl/core/attempt.h"
#include "gpl/core/command.h"
#include "gpl/core/id.h"
#include "gpl/core/time.h"

/// The parts of the replicated state that only services have. See docs/internals/services.md.
namespace gpl {

/// One assigned replica.
struct ReplicaState {
  Readiness readiness = Readiness::unready;
  std::optional<Instant> first_ready_at;
  /// It gets no new connections, and its worker stops it when the open ones have closed.
  bool is_draining = false;
  Duration start_delay;  ///< the back-off after a failure, during which it keeps its resources
  /// It belongs to an update, and has been ready, but not yet for --min-ready. If it ends now, the
  /// update fails.
  Added<bool> is_on_trial = {};
  /// It is being moved, and serves until its replacement is ready. The same task is queued or
  /// assigned a second time, so the job's counts exceed its tasks by one for each such replica.
  Added<bool> is_outgoing = {};
  friend bool operator==(const ReplicaState&, const ReplicaState&) = default;
};

struct ReplicaFailure {
  Fence attempt;
  Outcome outcome;
  Instant at;
  friend bool operator==(const ReplicaFailure&, const ReplicaFailure&) = default;
};

/// An assignment that the state machine makes as soon as its resources are free, so that no queued
/// job can take them in between.
struct ReplicaReservation {
  command::Placing placing;
  JobId lent_to = {};  ///< if set, the reservation takes effect only if that update fails
  Duration start_delay = {};
  friend bool operator==(const ReplicaReservation&, const ReplicaReservation&) = default;
};

/// One version of a service.
struct ServiceState {
  /// The previous version, until the update is complete. It stays set after a rollback.
  JobId replaces;
  JobId replaced_by;  ///< the version for which this one was stopped
  bool was_ready = false;
  bool is_idle = false;
  std::optional<Outcome> ending;        ///< it is stopping, and will end with this outcome
  std::vector<std::uint32_t> failures;  ///< consecutive ones, by replica; missing entries are 0
  std::uint64_t restarts = 0;
  std::optional<ReplicaFailure> last_failure;
  std::vector<ReplicaReservation> reservations;  ///< at most one for each replica
  Added<std::string> person = {};                ///< whose account is charged
  friend bool operator==(const ServiceState&, const ServiceState&) = default;
};

}  // namespace gpl
