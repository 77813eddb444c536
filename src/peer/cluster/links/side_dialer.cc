#include "peer/cluster/links/side_dialer.h"

#include <utility>

namespace gpl::peer {

SideDialer::SideDialer(MeshBase& mesh, LinkOf link_of, RelayDialer& relays,
                       std::function<void(net::SecureSocket)> client)
    : mesh_(mesh), link_of_(std::move(link_of)), relays_(relays), client_(std::move(client)) {}

void SideDialer::dial(PeerId peer, Mesh::Dialled done) {
  if (const MeshLink* const link = link_of_(peer); link != nullptr && link->is_relayed())
    return relays_.dial(
        link->relay, peer, auth::Purpose::relay,
        [key = link->static_key, done = std::move(done)](Result<net::SecureSocket> result) {
          if (result.ok() && result.value().session.remote_static != key)
            result = Error{Code::not_found, "the relay has connected a different peer"};
          done(std::move(result));
        });
  if (const auto earlier = diallings_.find(peer); earlier != diallings_.end())
    return earlier->second.askers.push_back(std::move(done));
  begin(peer, {std::move(done)});
}

void SideDialer::begin(PeerId peer, std::deque<Mesh::Dialled> askers) {
  MeshLink* const link = link_of_(peer);
  const Duration within = mesh_.options.pace.connects_within;
  Dialling& dialling = diallings_[peer];
  dialling.askers = std::move(askers);
  if (link != nullptr && link->dialled && !link->is_relayed()) {
    dialling.dialer.emplace(
        mesh_.loop, link->address, mesh_.call(auth::Purpose::relay), within,
        mesh_.weakly([this, peer, key = link->static_key](Result<net::SecureSocket> result) {
          if (result.ok() && result.value().session.remote_static != key)
            result = Error{Code::not_found, "a different peer now has that address"};
          ended(peer, std::move(result));
        }));
    return;
  }
  const bool is_asked = link != nullptr && !link->is_relayed() && link->send(wire::CallBack{});
  dialling.limit =
      mesh_.loop.after(is_asked ? within : Duration{}, mesh_.weakly([this, peer, is_asked] {
        ended(peer, Error{Code::not_found, is_asked ? "the peer did not connect back in time"
                                                    : "the peer is not connected"});
      }));
}

void SideDialer::ended(PeerId peer, Result<net::SecureSocket> result) {
  const auto node = diallings_.extract(peer);
  std::deque<Mesh::Dialled>& askers = node.mapped().askers;
  const Mesh::Dialled done = std::move(askers.front());
  askers.pop_front();
  if (!askers.empty()) begin(peer, std::move(askers));
  done(std::move(result));
}

void SideDialer::called_back(net::SecureSocket socket) {
  for (const auto& [peer, dialling] : diallings_) {
    MeshLink* const link = link_of_(peer);
    if (!dialling.dialer && link != nullptr && link->static_key == socket.session.remote_static)
      return ended(peer, std::move(socket));
  }
}

void SideDialer::call_back(const MeshLink& link) {
  if (!link.dialled || link.is_relayed()) return;
  const PeerId peer = link.hello->peer;
  if (call_backs_.contains(peer)) {
    asked_again_.insert(peer);
    return;
  }
  call_backs_.emplace(
      peer,
      net::SecureDialer(
          mesh_.loop, link.address, mesh_.call(auth::Purpose::callback),
          mesh_.options.pace.connects_within,
          mesh_.weakly([this, peer, name = link.hello->name](Result<net::SecureSocket> result) {
            call_backs_.erase(peer);
            if (asked_again_.erase(peer) > 0)
              if (const MeshLink* const still = link_of_(peer)) call_back(*still);
            if (!result.ok())
              return mesh_.note_once("cannot connect back to " + name +
                                     " as it requested: " + result.error().message);
            if (client_) client_(std::move(result).value());
          })));
}

void SideDialer::close() {
  for (auto& [peer, dialling] : diallings_) dialling.limit.cancel();
}

}  // namespace gpl::peer
