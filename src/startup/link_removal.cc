#include "startup/link_removal.h"

#include <algorithm>
#include <set>

#include "gpl/cli/output.h"
#include "gpl/cli/session.h"
#include "startup/cluster_links.h"

namespace gpl::startup {
namespace {

std::vector<std::string> configured_hosts(const config::Folders& folders) {
  return cli::own_configuration(folders).value_or({}).meeting.ssh_peers;
}

Result<SetupHost> inspect_links(const std::string& url, const config::Folders& folders) {
  const Result<client::SshAddress> address = client::SshAddress::parse(url);
  const auto ssh =
      address.ok() ? client::SshHost::configure(address.value(), folders.state) : address.error();
  const auto remote = ssh.ok() ? find_installed(ssh.value()) : ssh.error();
  if (!remote.ok()) return remote.error();
  if (remote.value().program.empty()) return SetupHost{remote.value()};
  Result<SetupHost> host = inspect_host(remote.value());
  if (host.ok()) host.value().links = read_links(remote.value());
  return host;
}

Status prune_host(const std::string& url, const config::Folders& folders,
                  const client::Voice& voice) {
  Result<SetupHost> host = inspect_links(url, folders);
  if (!host.ok()) return host.error();
  if (host.value().links.routes.empty() && host.value().links.guests.empty()) return success();
  const auto session = client::need_cluster({false, url}, folders, voice);
  const auto status =
      session.ok() ? await_leader(*session.value(), host.value(), voice) : session.error();
  return status.ok() ? prune_links(host.value(), status.value(), voice) : status.error();
}

}  // namespace

Status check_links_remain(const std::vector<SetupHost>& leaving, const wire::ClusterStatus& status,
                          const config::Folders& folders) {
  const auto stays = [&](PeerId peer) {
    return find_peer_in(status, peer) != nullptr &&
           std::ranges::count(leaving, peer, &SetupHost::own_peer) == 0;
  };
  std::set<PeerId> stranded;
  for (const SetupHost& host : leaving)
    for (const auto& [peer, key] : read_links(host.remote).guests)
      if (stays(peer)) stranded.insert(peer);
  if (stranded.empty() || peers_without_host(status, leaving).size() < 2) return success();
  for (const std::string& url : configured_hosts(folders)) {
    const Result<SetupHost> host = inspect_links(url, folders);
    if (!host.ok() || !stays(host.value().own_peer)) continue;
    std::vector<PeerId> linked;
    for (const auto& [peer, key] : host.value().links.guests) linked.push_back(peer);
    for (const HostLinks::Route& route : host.value().links.routes) linked.push_back(route.peer);
    for (const PeerId peer : linked) {
      if (!stays(peer)) continue;
      stranded.erase(peer);
      stranded.erase(host.value().own_peer);
    }
  }
  if (stranded.empty()) return success();
  return Error{Code::busy, printable(find_peer_in(status, *stranded.begin())->view.name) +
                               " would lose its link to the cluster. To link the hosts that stay, "
                               "name them all to 'gpl init'"};
}

void prune_configured_hosts(const config::Folders& folders, const client::Voice& voice) {
  for (const std::string& url : configured_hosts(folders))
    if (const Status pruned = prune_host(url, folders, voice); !pruned.ok())
      cli::complain("warning: " + url +
                    " may keep links to the removed hosts until the next 'gpl init': " +
                    pruned.error().message);
}

}  // namespace gpl::startup
