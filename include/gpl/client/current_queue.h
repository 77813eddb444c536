#pragma once

#include <optional>

#include "gpl/client/session.h"

/// A peer without a leader may lack jobs that the cluster has accepted.
namespace gpl::client {

/// Requests the cluster's status. Fails if the peer has reached no leader since it started.
Result<wire::ClusterStatus> complete_cluster_status(Session& session);

/// Sets `is_current` once the peer has responded. Keep the result until then.
Asked check_queue(Session& session, std::optional<bool>& is_current);

/// Waits until the peer knows every job that was accepted before the call. Returns false if no
/// leader confirms that within `timeout`.
Result<bool> await_current_queue(Session& session, std::optional<Duration> timeout);

}  // namespace gpl::client
