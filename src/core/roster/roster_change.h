#pragma once

#include "core/state/state_change.h"

namespace gpl {

Status apply(State& state, const command::ChangeRoster& request, Effect& effect);
Status apply(State& state, const command::RecordAction& action, Effect& effect);

/// Numbers the event, shortens its texts and appends it. The oldest of its kind may be dropped.
void append_to_audit_trail(State& state, AuditEvent event);
/// Installs a valid roster as the next version.
void replace_roster(State& state, Roster roster);
/// Revokes an ephemeral worker, and drops the records of those that left long ago.
void end_ephemeral_membership(State& state, PeerId peer, Instant at);
/// Makes the roster of a new epoch take precedence over all copies from earlier epochs.
void advance_roster_epoch(State& state);

}  // namespace gpl
