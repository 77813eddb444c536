#include "startup/cluster_links.h"

#include <algorithm>

#include "gpl/cli/output.h"
#include "gpl/client/cluster.h"
#include "gpl/core/short_list.h"
#include "gpl/core/text.h"

namespace gpl::startup {
namespace {

Status store_links(const RemoteInstallation& remote, const HostLinks& links) {
  const Result<std::string> stored = remote.run("__service links set", links.text());
  return stored.ok() ? success() : Status(stored.error());
}

/// A peer reads its links only when it starts.
Status apply_links(const SetupHost& host, const client::Voice& voice) {
  if (Status stored = store_links(host.remote, host.links); !stored.ok()) return stored;
  if (host.own_peer == PeerId{} || !host.remote.run("ssh-relay").ok()) return success();
  voice.say("restarting the worker on " + host.remote.host_name + " with new addresses");
  const Result<std::string> restarted = host.remote.run("worker restart");
  return restarted.ok() ? success() : Status(restarted.error());
}

bool is_through_ssh(const HostLinks::Route& route) {
  return route.address.starts_with(client::SshAddress::scheme);
}

bool has_route(const SetupHost& from, const SetupHost& to) {
  return std::ranges::count(from.links.routes, to.own_peer, &HostLinks::Route::peer) > 0;
}

std::string format_link_failure(const SetupHost& source, const SetupHost& target,
                                const Error& error) {
  return "cannot link " + source.remote.host_name + " to " + target.remote.host_name +
         " through ssh: " + error.message;
}

bool has_ssh_route(const SetupHost& from, const SetupHost& to) {
  const auto route = std::ranges::find(from.links.routes, to.own_peer, &HostLinks::Route::peer);
  return from.own_peer != PeerId{} && route != from.links.routes.end() && is_through_ssh(*route);
}

bool can_be_linked(const SetupHost& source, const SetupHost& target) {
  return target.own_peer != PeerId{} && target.own_peer != source.own_peer;
}

/// Needs no leader. Returns "" if the peer does not respond.
std::string cluster_of(const SetupHost& host, const config::Folders& folders) {
  const client::Voice quiet(true);
  const auto session = client::need_cluster({false, host.url()}, folders, quiet);
  const auto status = session.ok()
                          ? session.value()->ask_for<wire::ClusterStatus>(wire::AskCluster{})
                          : session.error();
  return status.ok() ? status.value().cluster : "";
}

/// Returns the URL by which `source` now reaches the peer of `target`.
Result<std::string> link_through_ssh(SetupHost& source, const SetupHost& target) {
  if (source.links.public_key.empty()) {
    const Result<std::string> key = source.remote.run("__service links key");
    if (!key.ok()) return key.error();
    source.links.public_key = key.value();
  }
  const std::string url = target.remote.host.destination().url();
  Result<std::string> step =
      target.remote.run("__service links authorize", source.links.public_key);
  if (!step.ok()) return step;
  step = source.remote.run("__service links test", url);
  return step.ok() ? url : step;
}

void report_ssh_links(const SetupHost& source, const std::vector<std::string>& targets,
                      const client::Voice& voice) {
  if (targets.empty()) return;
  voice.say("linked " + source.remote.host_name + " to " + short_list(targets) +
            " through ssh. Its new key in ~/.ssh/authorized_keys there reaches only gpl's port");
}

/// Returns whether the source's key may have been authorized anywhere.
bool add_missing_routes(SetupHost& source, const std::vector<SetupHost>& hosts,
                        const config::Folders& folders, const client::Voice& voice) {
  if (source.links.public_key.empty() && source.links.routes.empty()) return false;
  bool has_tried = false;
  std::vector<std::string> linked;
  for (const SetupHost& target : hosts) {
    if (!can_be_linked(source, target) || has_route(source, target) || has_route(target, source))
      continue;
    if (const std::string cluster = cluster_of(source, folders);
        cluster.empty() || cluster != cluster_of(target, folders))
      continue;
    const bool is_public = !target.links.public_address.empty();
    const Result<std::string> address =
        is_public ? target.links.public_address : link_through_ssh(source, target);
    has_tried |= !is_public;
    if (address.ok()) source.links.routes.push_back({target.own_peer, address.value()});
    if (address.ok() && !is_public) linked.push_back(target.remote.host_name);
  }
  report_ssh_links(source, linked, voice);
  return has_tried;
}

}  // namespace

Result<HostLinks> read_links(const RemoteInstallation& remote) {
  const Result<std::string> table = remote.run("__service links show");
  return table.ok() ? Result(HostLinks::parse(table.value())) : table.error();
}

Status store_public_addresses(std::vector<SetupHost>& hosts,
                              const std::vector<PublicAddress>& addresses,
                              const client::Voice& voice) {
  for (SetupHost& host : hosts) {
    Result<HostLinks> links = host.own_peer != PeerId{} ? read_links(host.remote) : HostLinks();
    if (!links.ok()) return links.error();
    host.links = std::move(links).value();
    const std::string before = host.links.public_address;
    for (const PublicAddress& each : addresses)
      if (each.host == host.remote.host.address()) host.links.public_address = each.address;
    if (host.links.public_address == before) continue;
    if (Status applied = apply_links(host, voice); !applied.ok()) return applied;
  }
  return success();
}

Status repair_links(std::vector<SetupHost>& hosts, const config::Folders& folders,
                    const client::Voice& voice) {
  for (SetupHost& host : hosts) {
    const HostLinks before = host.links;
    for (HostLinks::Route& route : host.links.routes) {
      const auto target = std::ranges::find(hosts, route.peer, &SetupHost::own_peer);
      if (target == hosts.end()) continue;
      if (!is_through_ssh(route)) {
        if (!target->links.public_address.empty()) route.address = target->links.public_address;
        continue;
      }
      // This machine may now reach the target in a way that the host cannot, so a working route
      // stays.
      if (host.remote.run("__service links test", route.address).ok()) continue;
      if (const Result<std::string> url = link_through_ssh(host, *target); url.ok())
        route.address = url.value();
      else
        cli::complain("warning: " + format_link_failure(host, *target, url.error()));
    }
    const bool has_tried = add_missing_routes(host, hosts, folders, voice);
    if (host.links != before)
      if (Status applied = apply_links(host, voice); !applied.ok()) return applied;
    if (host.links != before || has_tried) settle_links(host, hosts);
  }
  return success();
}

Status prune_links(SetupHost& host, const wire::ClusterStatus& status, const client::Voice& voice) {
  const auto has_left = [&](PeerId peer) { return find_peer_in(status, peer) == nullptr; };
  for (const auto& [peer, key] : host.links.guests)
    if (has_left(peer))
      if (const auto revoked = host.remote.run("__service links revoke", key); !revoked.ok())
        return revoked.error();
  const bool has_lost_guest =
      std::erase_if(host.links.guests, [&](const auto& each) { return has_left(each.first); }) > 0;
  if (std::erase_if(host.links.routes, [&](const auto& each) { return has_left(each.peer); }) > 0)
    return apply_links(host, voice);
  return has_lost_guest ? store_links(host.remote, host.links) : success();
}

bool uses_links(const std::vector<SetupHost>& hosts) {
  return std::ranges::any_of(hosts, [](const SetupHost& host) {
    return host.has_peer && (!host.links.public_address.empty() || !host.links.routes.empty());
  });
}

Status link_host(SetupHost& source, const std::vector<SetupHost>& hosts, bool only_ssh,
                 const client::Voice& voice) {
  source.links.routes.clear();
  std::vector<std::string> linked;
  std::vector<std::string> failures;
  for (const SetupHost& target : hosts) {
    if (target.own_peer == PeerId{} || &target == &source) continue;
    const bool is_public = !only_ssh && !target.links.public_address.empty();
    const Result<std::string> address =
        is_public ? target.links.public_address : link_through_ssh(source, target);
    if (address.ok())
      source.links.routes.push_back({target.own_peer, address.value()});
    else
      failures.push_back(format_link_failure(source, target, address.error()));
    if (address.ok() && !is_public) linked.push_back(target.remote.host_name);
  }
  if (source.links.routes.empty())
    return Error{Code::not_found, failures.empty() ? "no named host has a worker of your account"
                                                   : joined(failures, "\n")};
  for (const std::string& failure : failures) cli::complain("warning: " + failure);
  report_ssh_links(source, linked, voice);
  return store_links(source.remote, source.links);
}

void settle_links(SetupHost& source, std::vector<SetupHost>& hosts) {
  HostLinks& links = source.links;
  if (links.routes.empty() && links.public_key.empty()) return;
  const auto warn_unless_done = [](const auto& result, const std::string& context) {
    if (!result.ok()) cli::complain("warning: " + context + result.error().message);
  };
  bool has_revoked = false;
  for (const SetupHost& target : hosts) {
    if (links.public_key.empty() || !can_be_linked(source, target) || has_ssh_route(source, target))
      continue;
    has_revoked = true;
    warn_unless_done(target.remote.run("__service links revoke", links.public_key),
                     "the unused key of " + source.remote.host_name +
                         " may remain in ~/.ssh/authorized_keys on " + target.remote.host_name +
                         ": ");
  }
  for (SetupHost& target : hosts) {
    if (!has_ssh_route(source, target)) continue;
    // Hosts that share a home directory share that file.
    if (has_revoked)
      warn_unless_done(target.remote.run("__service links authorize", links.public_key), "");
    target.links.guests[source.own_peer] = links.public_key;
    warn_unless_done(store_links(target.remote, target.links), "");
  }
  if (source.own_peer != PeerId{}) return;
  links = {links.public_address};
  (void)store_links(source.remote, links);
}

}  // namespace gpl::startup
