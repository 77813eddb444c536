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
  Result<HostLinks> links = host.ok() ? read_links(remote.value()) : host.error();
  if (!links.ok()) return links.error();
  host.value().links = std::move(links).value();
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
  bool has_public_address = false;
  for (const SetupHost& host : leaving) {
    const Result<HostLinks> links = read_links(host.remote);
    if (!links.ok()) return links.error();
    has_public_address |= !links.value().public_address.empty();
    for (const auto& [peer, key] : links.value().guests)
      if (stays(peer)) stranded.insert(peer);
  }
  if ((stranded.empty() && !has_public_address) || peers_without_host(status, leaving).size() < 2)
    return success();
  std::set<PeerId> linked;
  for (const std::string& url : configured_hosts(folders)) {
    const Result<SetupHost> host = inspect_links(url, folders);
    if (!host.ok() || !stays(host.value().own_peer)) continue;
    const PeerId own = host.value().own_peer;
    for (const auto& [peer, key] : host.value().links.guests)
      if (stays(peer)) linked.insert({own, peer});
    for (const HostLinks::Route& route : host.value().links.routes)
      if (stays(route.peer))
        linked.insert({own, route.peer});
      else
        stranded.insert(own);
  }
  for (const PeerId peer : linked) stranded.erase(peer);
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
