#include "peer/cluster/links/on_demand_links.h"

#include <algorithm>
#include <utility>

namespace gpl::peer {
namespace {

constexpr Duration rendezvous_interval = seconds(1);
/// A request is repeated for this long. After its timeout, connections to the peer fail at once.
constexpr Duration rendezvous_duration = seconds(60);
/// A new link is kept for this long, even if nothing holds it.
constexpr Duration min_link_lifetime = seconds(10);

}  // namespace

OnDemandLinks::OnDemandLinks(MeshBase& mesh, AddressBook& book, PeerDialer& dialer,
                             Callbacks callbacks)
    : mesh_(mesh), book_(book), dialer_(dialer), callbacks_(std::move(callbacks)) {
  if (!callbacks_.broker_for) callbacks_.broker_for = [](PeerId) { return PeerId{}; };
}

void OnDemandLinks::set_standing(std::optional<std::set<PeerId>> peers) {
  if (peers == standing_) return;
  standing_ = std::move(peers);
  for (const PeerId peer : book_.peers()) dialer_.hint(peer);
}

bool OnDemandLinks::is_standing(PeerId peer) const {
  if (standing_) return standing_->contains(peer);
  return mesh_.options.is_ephemeral ? !mesh_.roster.is_worker(peer)
                                    : !mesh_.roster.is_ephemeral(peer);
}

std::vector<PeerId> OnDemandLinks::demanded() const {
  std::vector<PeerId> peers;
  peers.reserve(demands_.size());
  for (const auto& [peer, demand] : demands_) peers.push_back(peer);
  return peers;
}

bool OnDemandLinks::should_dial(PeerId peer) const {
  return demands_.contains(peer) || is_standing(peer);
}

bool OnDemandLinks::is_needed(PeerId peer) const {
  const auto held = holds_.find(peer);
  return should_dial(peer) || (held != holds_.end() && !held->second.expired()) ||
         callbacks_.carries_relay(peer);
}

bool OnDemandLinks::can_open(PeerId peer) const {
  const auto demand = demands_.find(peer);
  return (demand == demands_.end() || !demand->second.has_timed_out) &&
         callbacks_.broker_for(peer) != PeerId{};
}

void OnDemandLinks::open(PeerId peer, std::function<void()> done) {
  Demand& demand = demands_[peer];
  if (done) demand.waiters.push_back(std::move(done));
  if (demand.requested_at) return;
  demand.requested_at = mesh_.loop.now();
  demand.expires_at = mesh_.loop.now() + rendezvous_duration;
  send_request(peer);
  dialer_.hint(peer);
  arm_tick();
}

std::shared_ptr<void> OnDemandLinks::hold(PeerId peer) {
  std::erase_if(holds_, [](const auto& each) { return each.second.expired(); });
  std::shared_ptr<void> token = holds_[peer].lock();
  if (!token) holds_[peer] = token = std::make_shared<PeerId>(peer);
  return token;
}

void OnDemandLinks::link_up(PeerId peer) {
  const auto demand = demands_.find(peer);
  if (demand == demands_.end()) return;
  notify_waiters(demand->second);
  demand->second = Demand{mesh_.loop.now() + min_link_lifetime, std::nullopt, false, {}};
}

bool OnDemandLinks::take(MeshLink& link, const wire::LinkMessage& message) {
  if (std::holds_alternative<wire::LinkUnused>(message)) {
    if (!is_needed(link.hello->peer)) callbacks_.drop(link.number);
    return true;
  }
  const auto* rendezvous = std::get_if<wire::Rendezvous>(&message);
  if (rendezvous == nullptr) return false;
  if (rendezvous->to != mesh_.options.identity.peer)
    forward(link, *rendezvous);
  else if (!link.is_worker)
    accept(link, *rendezvous);
  return true;
}

void OnDemandLinks::release_if_unused(MeshLink& link) {
  if ((mesh_.options.is_ephemeral || standing_) && !is_needed(link.hello->peer))
    link.send(wire::LinkUnused{});
}

void OnDemandLinks::send_request(PeerId peer) {
  if (MeshLink* broker = callbacks_.link_of(callbacks_.broker_for(peer)))
    broker->send(
        wire::Rendezvous{mesh_.options.identity.peer, peer, callbacks_.own_addresses(), false});
}

/// The observed address is that of a NAT gateway if there is one. Two pods behind the same gateway
/// therefore need their own addresses too.
void OnDemandLinks::forward(const MeshLink& origin, wire::Rendezvous message) {
  MeshLink* const target = callbacks_.link_of(message.to);
  if (target == nullptr || message.from != origin.hello->peer) return;
  std::vector<std::string>& addresses = message.addresses;
  addresses.resize(std::min(addresses.size(), AddressBook::most_addresses - 1));
  if (!origin.is_relayed()) addresses.push_back(net::to_text(origin.address));
  target->send(std::move(message));
}

void OnDemandLinks::accept(MeshLink& broker, const wire::Rendezvous& message) {
  const PeerId self = mesh_.options.identity.peer;
  if (message.from == self) return;
  const auto [entry, is_new] = demands_.try_emplace(message.from);
  Moment& expires_at = entry->second.expires_at;
  expires_at = std::max(expires_at, mesh_.loop.now() + min_link_lifetime);
  if (book_.told({message.from, "", message.addresses}, broker.remote) || is_new)
    dialer_.hint(message.from);
  if (!message.is_reply)
    broker.send(wire::Rendezvous{self, message.from, callbacks_.own_addresses(), true});
  arm_tick();
}

void OnDemandLinks::notify_waiters(Demand& demand) {
  for (auto& waiter : std::exchange(demand.waiters, {}))
    mesh_.loop.post(mesh_.weakly(std::move(waiter)));
}

void OnDemandLinks::arm_tick() {
  if (!tick_.pending() && !demands_.empty())
    tick_ = mesh_.loop.after(rendezvous_interval, mesh_.weakly([this] { tick(); }));
}

void OnDemandLinks::tick() {
  const Moment now = mesh_.loop.now();
  for (auto& [peer, demand] : demands_) {
    if (demand.requested_at) {
      demand.has_timed_out = now - *demand.requested_at >= mesh_.options.pace.connects_within;
      if (demand.has_timed_out) notify_waiters(demand);
      send_request(peer);
    }
    if (now >= demand.expires_at && mesh_.roster.is_ephemeral(peer)) book_.erase(peer);
  }
  std::erase_if(demands_, [&](const auto& each) { return now >= each.second.expires_at; });
  arm_tick();
}

}  // namespace gpl::peer
