#include "startup/cluster_links.h"

#include <algorithm>

#include "gpl/cli/output.h"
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

/// A key that stays would still reach the target's peer port, so the user must know.
void revoke_unused_key(const SetupHost& source, const SetupHost& target) {
  const auto revoked = target.remote.run("__service links revoke", source.links.public_key);
  if (revoked.ok()) return;
  cli::complain("warning: the unused key of " + source.remote.host_name +
                " may remain in ~/.ssh/authorized_keys on " + target.remote.host_name + ": " +
                revoked.error().message);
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

}  // namespace

HostLinks read_links(const RemoteInstallation& remote) {
  return HostLinks::parse(remote.supports_links() ? remote.run("__service links show").value_or("")
                                                  : "");
}

Status store_public_addresses(std::vector<SetupHost>& hosts,
                              const std::vector<PublicAddress>& addresses,
                              const client::Voice& voice) {
  for (SetupHost& host : hosts) {
    if (host.own_peer != PeerId{}) host.links = read_links(host.remote);
    const std::string before = host.links.public_address;
    for (const PublicAddress& each : addresses)
      if (each.host == host.remote.host.address()) host.links.public_address = each.address;
    if (host.links.public_address == before) continue;
    if (!host.remote.supports_links())
      return Error{Code::unsupported, "--address needs gpl 0.4.0 on " + host.remote.host_name +
                                          ". Run 'gpl init --upgrade' first"};
    if (Status applied = apply_links(host, voice); !applied.ok()) return applied;
  }
  return success();
}

Status repair_links(std::vector<SetupHost>& hosts, const client::Voice& voice) {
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
    for (const SetupHost& target : hosts) {
      if (host.links.public_key.empty() || target.own_peer == PeerId{} ||
          target.own_peer == host.own_peer || has_route(host, target) || has_route(target, host))
        continue;
      if (const Result<std::string> url = link_through_ssh(host, target); url.ok())
        host.links.routes.push_back({target.own_peer, url.value()});
      else
        revoke_unused_key(host, target);
    }
    if (host.links == before) continue;
    if (Status applied = apply_links(host, voice); !applied.ok()) return applied;
    settle_links(host, hosts);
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
  if (!linked.empty())
    voice.say("linked " + source.remote.host_name + " to " + in_words(linked) +
              " through ssh. Its new key in ~/.ssh/authorized_keys there reaches only gpl's port");
  return store_links(source.remote, source.links);
}

void settle_links(SetupHost& source, std::vector<SetupHost>& hosts) {
  HostLinks& links = source.links;
  if (links.routes.empty() && links.public_key.empty()) return;
  const bool has_joined = source.own_peer != PeerId{};
  for (SetupHost& target : hosts) {
    if (target.own_peer == PeerId{} || &target == &source || links.public_key.empty()) continue;
    const auto route = std::ranges::find(links.routes, target.own_peer, &HostLinks::Route::peer);
    if (has_joined && route != links.routes.end() && is_through_ssh(*route)) {
      target.links.guests[source.own_peer] = links.public_key;
      if (const Status stored = store_links(target.remote, target.links); !stored.ok())
        cli::complain("warning: " + stored.error().message);
    } else {
      revoke_unused_key(source, target);
    }
  }
  if (has_joined) return;
  links = {links.public_address};
  (void)store_links(source.remote, links);
}

}  // namespace gpl::startup
