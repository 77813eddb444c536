#include "peer/cluster/links/discovery.h"

#include <algorithm>
#include <utility>

#include "gpl/core/text.h"
#include "gpl/peer/identity.h"

namespace gpl::peer {
namespace {

constexpr std::size_t most_seen = 4096;
constexpr Duration discovery_patience = seconds(30);

std::string text_of(const net::MdnsService& service, const std::string& key) {
  const auto found = service.text.find(key);
  return found == service.text.end() ? "" : found->second;
}

}  // namespace

net::MdnsService announced(PeerId peer, const std::string& fingerprint, const std::string& version,
                           std::uint16_t port) {
  const std::string id = hex(peer.value);
  return {id, port, {{"id", id}, {"key", fingerprint}, {"version", version}}};
}

std::optional<PeerId> announced_peer(const net::MdnsService& service,
                                     const std::string& fingerprint) {
  const std::uint64_t id = number_of_hex(text_of(service, "id"));
  if (id == 0 || hex(id) != service.instance || text_of(service, "key") != fingerprint)
    return std::nullopt;
  return PeerId{id};
}

void Sightings::found(PeerId peer) {
  if (seen_.size() < most_seen) seen_.insert(peer);
}

bool Sightings::check(Moment now, const std::set<PeerId>& far) {
  const bool any_seen =
      std::any_of(far.begin(), far.end(), [&](PeerId peer) { return seen_.contains(peer); });
  if (far.empty() || any_seen) {
    none_since_.reset();
    return false;
  }
  if (!none_since_) none_since_ = now;
  if (now - *none_since_ < discovery_patience) return false;
  return !std::exchange(told_, true);
}

void Discovery::start(std::uint16_t port) {
  const MeshOptions& options = mesh_.options;
  if (!options.mdns || options.is_ephemeral) return;
  std::optional<net::MdnsService> service;
  if (!options.looks_for_cluster())
    service = announced(options.identity.peer, options.key.fingerprint(), GPL_VERSION, port);
  net::Mdns::Told to;
  to.found = mesh_.weakly([this](const net::MdnsFound& found) { sighted(found); });
  // By `announced_peer` the instance is the id.
  to.gone =
      mesh_.weakly([this](const std::string& id) { sightings_.gone(PeerId{number_of_hex(id)}); });
  to.note = mesh_.weakly([this](const std::string& text) { mesh_.note(text); });
  auto made = net::Mdns::open(mesh_.loop, std::move(service), std::move(to));
  if (!made.ok())
    return mesh_.note("automatic peer discovery (multicast DNS) is unavailable: " +
                      made.error().message);
  mdns_ = std::move(made).value();
}

void Discovery::sighted(const net::MdnsFound& found) {
  const auto peer = announced_peer(found.service, mesh_.options.key.fingerprint());
  if (!peer && mesh_.options.looks_for_cluster()) met_stranger(found);
  if (!peer) return;
  sightings_.found(*peer);
  found_(*peer, found.addresses);
}

/// Of a cluster with another key: told once, not for each of its peers.
void Discovery::met_stranger(const net::MdnsFound& found) {
  const auto key = found.service.text.find("key");
  if (key == found.service.text.end() || found.addresses.empty()) return;
  mesh_.note_once("the peer at " + net::to_text(found.addresses.front()) +
                      " belongs to a cluster with a different key. To join that cluster, run 'gpl "
                      "key show' there and 'gpl key set' here",
                  key->second);
}

void Discovery::check(const std::set<PeerId>& far) {
  if (mdns_ && sightings_.check(mesh_.loop.now(), far))
    mesh_.note(
        "multicast seems to be blocked on this network: some connected peers are not visible "
        "through multicast DNS. To add a machine, give it the address of a member: gpl worker "
        "--join=HOST:PORT");
}

}  // namespace gpl::peer
