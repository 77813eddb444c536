#pragma once

#include <optional>
#include <set>
#include <string>
#include <variant>

#include "gpl/core/cluster_state.h"
#include "gpl/core/command.h"
#include "gpl/core/explain.h"
#include "gpl/core/time.h"
#include "gpl/peer/identity.h"
#include "gpl/wire/client_message.h"
#include "peer/cluster/log/consensus.h"

namespace gpl::peer {

/// What a job has to pass before it is taken into the cluster, and with what it then goes into the
/// log: the command, with the places where it starts at once. Refused: 125 when no peer could ever
/// run it (unless it allows that) or its dependencies are unknown, 2 when it makes no sense.
/// `all_reported`: as of explain_new. Without `may_place` it waits for its turn; `away`: peers that
/// get nothing. `previous` was admitted milliseconds ago, and its check of the peers is reused.
std::variant<command::Submit, wire::Refused> admit(const ClusterState& state,
                                                   const wire::SubmitJob& asked,
                                                   const Submitter& submitter, bool all_reported,
                                                   Instant now, bool may_place = true,
                                                   const std::set<PeerId>& away = {},
                                                   const command::Submit* previous = nullptr);

/// Every peer of the cluster has reported, or has had the time to: then what none of them can do is
/// known.
bool all_have_reported(const Consensus& consensus);

/// Of what was refused by the state machine, or could not be written.
wire::Refused refusal(const Error& error);
/// Lets the client try another peer. `shortage` comes from DiskReserve.
wire::Refused disk_full_refusal(const Identity& self, const Error& shortage);

/// Whether the job has all of these tasks.
bool are_tasks_of(const JobRecord& job, TaskRange tasks);

/// Whether the job is the asker's. So are the jobs of `other_logins` that were submitted on the
/// host itself, or without a device key.
bool is_own(const JobRecord& job, const Submitter& asker,
            const std::set<Submitter>& other_logins = {});

/// What was proposed may be in the log all the same, and be done later: that is no refusal.
inline wire::Answer not_applied(const Error& error) {
  if (is_final(error)) return refusal(error);
  return wire::Again{error.message};
}

}  // namespace gpl::peer
