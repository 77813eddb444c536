#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include <set>
#include "gpl/core/job.h"
#include "gpl/net/dialer.h"
#include "gpl/net/forwarder.h"
#include "peer/base/local_peer.h"
#include "peer/base/pool.h"
#include "peer/cluster/cluster.h"
#include "peer/execution/keeper_link.h"

namespace gpl::peer {

/// The loopback addresses through which local jobs reach the services of their `--service`. All
/// jobs that use a service share one forward. STATE/peer/service_ports records the ports, so that
/// the addresses of running jobs stay valid when the peer restarts.
class ServiceAddresses {
 public:
  ServiceAddresses(const LocalPeer& local, Cluster& cluster, Pool& pool, KeeperLink& keeper);

  /// Returns the GPL_SERVICE_* variables of a job that is assigned here. The addresses admit its
  /// account.
  Result<std::vector<EnvironmentVariable>> variables_for(const JobDescription& job,
                                                         const std::optional<Isolation>& isolation);

 private:
  struct Forward {
    ServiceUse service;
    std::optional<net::Dialer> own_peer;
    std::optional<net::Forwarder> forwarder;
    std::set<Submitter> admitted;  ///< by `admit_assigned_jobs`
    std::set<Fence> warned;
    Moment used_at;
  };

  Status open(const ServiceUse& service);
  net::Forwarder::Callbacks callbacks_for(Forward& forward);
  /// Admits the accounts of the assigned jobs to a forward that was reopened.
  void admit_assigned_jobs(const ClusterState& state, const std::string& key);
  void warn_of_dropped_data(Forward& forward);
  void update_routes();
  /// Closes the forwards that no assigned job uses, and opens those that were lost in a restart.
  void reconcile();
  void save() const;

  const LocalPeer& local_;
  Cluster& cluster_;
  Pool& pool_;
  KeeperLink& keeper_;
  // Both are keyed by the name and owner of the service.
  std::map<std::string, std::uint16_t> ports_;
  std::map<std::string, Forward> forwards_;
  Ticket ticket_;
};

}  // namespace gpl::peer
