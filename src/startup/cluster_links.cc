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
  if (step.ok()) return url;
  (void)target.remote.run("__service links revoke", source.links.public_key);
  return step;
}

}  // namespace

HostLinks read_links(const RemoteInstallation& remote) {
  return HostLinks::parse(remote.supports_links() ? remote.run("__service links show").value_or("")
                                                  : "");
}

Status update_links(std::vector<SetupHost>& hosts, const std::vector<PublicAddress>& addresses,
                    const client::Voice& voice) {
  std::vector<HostLinks> before;
  for (SetupHost& host : hosts) {
    before.push_back(host.own_peer != PeerId{} ? read_links(host.remote) : HostLinks());
    host.links = before.back();
    for (const PublicAddress& each : addresses)
      if (each.host == host.remote.host.address()) host.links.public_address = each.address;
  }
  for (std::size_t index = 0; index < hosts.size(); ++index) {
    SetupHost& host = hosts[index];
    for (HostLinks::Route& route : host.links.routes) {
      const auto target = std::ranges::find(hosts, route.peer, &SetupHost::own_peer);
      if (target == hosts.end()) continue;
      if (!route.address.starts_with(client::SshAddress::scheme)) {
        if (!target->links.public_address.empty()) route.address = target->links.public_address;
      } else if (const std::string url = target->remote.host.destination().url();
                 // This machine may now reach the target in a way that the host cannot.
                 url != route.address && host.remote.run("__service links test", url).ok()) {
        route.address = url;
      }
    }
    if (host.links == before[index]) continue;
    if (!host.remote.supports_links())
      return Error{Code::unsupported, "--address needs gpl 0.4.0 on " + host.remote.host_name +
                                          ". Run 'gpl init --upgrade' first"};
    if (Status stored = store_links(host.remote, host.links); !stored.ok()) return stored;
    if (host.own_peer == PeerId{} || !host.remote.run("ssh-relay").ok()) continue;
    voice.say("restarting the worker on " + host.remote.host_name + " with new addresses");
    if (const auto restarted = host.remote.run("worker restart"); !restarted.ok())
      return restarted.error();
  }
  return success();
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
      failures.push_back("cannot link " + source.remote.host_name + " to " +
                         target.remote.host_name + " through ssh: " + address.error().message);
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

Status unlink_host(const SetupHost& removed, const RemoteInstallation& remaining) {
  if (!remaining.supports_links()) return success();
  HostLinks links = read_links(remaining);
  if (std::erase_if(links.routes,
                    [&](const auto& route) { return route.peer == removed.own_peer; }) > 0)
    if (Status stored = store_links(remaining, links); !stored.ok()) return stored;
  if (removed.links.public_key.empty()) return success();
  const Result<std::string> revoked =
      remaining.run("__service links revoke", removed.links.public_key);
  return revoked.ok() ? success() : Status(revoked.error());
}

void undo_links(SetupHost& source, const std::vector<SetupHost>& hosts) {
  if (source.links.routes.empty() && source.links.public_key.empty()) return;
  for (const SetupHost& target : hosts)
    if (target.own_peer != PeerId{}) (void)unlink_host(source, target.remote);
  source.links = {source.links.public_address};
  (void)store_links(source.remote, source.links);
}

}  // namespace gpl::startup
