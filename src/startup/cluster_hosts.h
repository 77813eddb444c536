#pragma once

#include <memory>
#include <string>
#include <vector>

#include "gpl/client/session.h"
#include "gpl/config/folders.h"
#include "gpl/core/roster.h"
#include "gpl/startup/cluster_setup.h"
#include "startup/host_link_table.h"
#include "startup/remote_install.h"

namespace gpl::startup {

struct SetupHost {
  RemoteInstallation remote;
  PeerId own_peer = {};  ///< of the account; none for a system worker
  bool has_peer = false;
  bool accepts_jobs = false;         ///< false for the restricted role worker
  bool lacks_system_access = false;  ///< it has a system worker that the account may not use
  HostLinks links = {};

  std::string url() const { return remote.host.address().url(); }
};

/// Finds out whether the host has a peer, running or not.
Result<SetupHost> inspect_host(RemoteInstallation remote);
Status start_peer(const RemoteInstallation& remote, const client::Voice& voice);
Status start_stopped_peers(const std::vector<SetupHost>& hosts, bool is_for_removal,
                           const client::Voice& voice);

/// The cluster of some hosts.
struct HostsCluster {
  wire::ClusterStatus status;                ///< from the session if there is one; it has a leader
  std::unique_ptr<client::Session> session;  ///< null if no host accepts jobs
  std::string url;                           ///< of the session
  Roster roster;
};

/// Checks that the hosts' peers are in one cluster, and sets `accepts_jobs`. Requires a peer.
Result<HostsCluster> connect_to_cluster(std::vector<SetupHost>& hosts,
                                        const config::Folders& folders, const client::Voice& voice);

/// Waits until the host's peer has reached a leader, and returns its view of the cluster.
Result<wire::ClusterStatus> await_leader(client::Session& session, const SetupHost& host,
                                         const client::Voice& voice);

/// Returns the names of the permanent peers that are on none of the hosts.
std::vector<std::string> peers_without_host(const wire::ClusterStatus& status,
                                            const std::vector<SetupHost>& hosts);
/// Returns null if the cluster does not list the peer.
const wire::PeerSummary* find_peer_in(const wire::ClusterStatus& status, PeerId peer);
/// Returns the hosts with a peer of the account: those with the role worker first, the leader last.
std::vector<SetupHost*> in_order_of_maintenance(std::vector<SetupHost>& hosts,
                                                const wire::ClusterStatus& status);

}  // namespace gpl::startup
