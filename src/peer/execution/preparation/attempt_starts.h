#pragma once

#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "gpl/wire/keeper_message.h"
#include "peer/base/local_peer.h"
#include "peer/base/pool.h"
#include "peer/cluster/links/far_sessions.h"
#include "peer/cluster/links/mesh.h"
#include "peer/cluster/replicated_state.h"
#include "peer/execution/gang_keys.h"
#include "peer/execution/keeper_link.h"
#include "peer/execution/lender.h"
#include "peer/execution/neighbours.h"
#include "peer/execution/output/output_feed.h"
#include "peer/execution/preparation/launch_spec.h"
#include "peer/execution/services/service_addresses.h"

namespace gpl::peer {

/// Attempts with one launch spec.
struct PreparedAttempts {
  AttemptOrder order;           ///< as it was assigned
  std::vector<Fence> attempts;  ///< those that have not been stopped
  LaunchSpec launch;
};

/// Hands prepared attempts to the keeper once this machine can run them. Used on the loop's thread.
class AttemptStarts {
 public:
  struct Dependencies {
    const LocalPeer& local;
    Pool& pool;
    ReplicatedState& replicated;
    const Mesh& mesh;
    FarSessions& far;
    KeeperLink& keeper;
    OutputWatch& watch;
    Neighbours& neighbours;
    const Lender& lender;
    ServiceAddresses& service_addresses;
    ResourceLimits limits = {};  ///< the memory limit comes from each job
    bool isolates_jobs = false;
  };
  struct Ready {};
  struct Later {
    bool is_brief = false;
  };
  using Readiness = std::variant<Ready, Later, FailedToStart>;

  explicit AttemptStarts(const Dependencies& deps) : deps_(deps) {}

  bool isolates_jobs() const { return deps_.isolates_jobs; }
  /// Checks the keeper, claims the resources, and adds the gang and services to the launch spec.
  Readiness prepare(PreparedAttempts& starting);
  void start(PreparedAttempts starting);

 private:
  /// Returns true once rootless podman is ready for a job.
  bool prepare_podman();

  Dependencies deps_;
  GangKeys gang_keys_{deps_.mesh, deps_.far};
  Moment podman_ready_until_;
  Strand podman_start_{deps_.pool};
};

}  // namespace gpl::peer
