#pragma once

#include <map>
#include <optional>
#include <string>

#include "gpl/core/cluster_state.h"
#include "peer/base/pool.h"
#include "peer/cluster/links/far_sessions.h"
#include "peer/cluster/links/mesh.h"

namespace gpl::peer {

/// The key of a gang whose node 0 is on this peer, in a cluster with members.
std::string own_gang_key(const MeshOptions& mesh, const PlacingName& gang);

/// Provides the keys with which the nodes of a gang authenticate each other. Without members, every
/// peer derives them from the shared key. With members, the peer of node 0 hands them out.
class GangKeys {
 public:
  /// Both must outlive it.
  GangKeys(const Mesh& mesh, FarSessions& far) : mesh_(mesh), far_(far) {}

  /// Requires an assigned gang. Returns nothing while the key is being fetched: call it again.
  std::optional<std::string> find(const ClusterState& state, JobId job, const GangTry& gang);

 private:
  const Mesh& mesh_;
  FarSessions& far_;
  std::map<std::pair<JobId, PlacingName>, std::optional<std::string>> fetched_;
  Ticket ticket_;
};

}  // namespace gpl::peer
