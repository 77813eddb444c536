#pragma once

#include <functional>

#include "gpl/core/cluster_state.h"
#include "gpl/core/command.h"

/// The limits of a machine with the role worker, which the other peers do not trust.
namespace gpl {

/// Whether `matches` holds for a job that has tasks assigned to the peer.
bool runs_job(const ClusterState& state, PeerId peer,
              const std::function<bool(const JobRecord&)>& matches);

/// Whether the tree is an input or a checkpoint of the job.
bool uses_tree(const JobRecord& job, const ContentId& tree);

/// Whether a job on the peer names this service with --service.
bool uses_service(const ClusterState& state, PeerId peer, JobId service);

/// Checks that the command concerns only the worker and its own assignments. Code::busy means that
/// `state` does not have the assignment yet. Any other command fails with Code::denied.
Status check_worker_command(const ClusterState& state, PeerId worker, const Command& command);

}  // namespace gpl
