#include "peer/cluster/links/relay_server.h"

#include <sys/socket.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <utility>

#include "peer/cluster/links/passage_header.h"

namespace gpl::peer {

MeshLink* RelayServer::direct_link(PeerId peer) const {
  MeshLink* const link = link_to(links_, peer);
  return link != nullptr && !link->is_relayed() ? link : nullptr;
}

/// A peer that has just restarted is about to connect to the asker by itself.
void RelayServer::offer(MeshLink& asker, PeerId target) const {
  const MeshLink* const link = direct_link(target);
  if (link != nullptr && link != &asker && !asker.is_relayed() && passages_.size() < max_passages &&
      link->silence <= mesh_.options.pace.ping_after &&
      mesh_.loop.now() - link->up_since >= mesh_.options.pace.relay_after)
    asker.send(wire::RelayStep{wire::RelayStep::Kind::offer, target});
}

void RelayServer::accept(net::SecureSocket socket) {
  const auto sender = std::ranges::find_if(links_, [&](const auto& each) {
    return each.second->static_key == socket.session.remote_static;
  });
  if (sender == links_.end() || direct_link(sender->first) == nullptr) return;
  const auto own = std::ranges::count_if(
      passages_, [&](const auto& each) { return each.second.from == sender->first; });
  if (passages_.size() >= max_passages || static_cast<std::size_t>(own) >= max_passages_per_peer)
    return mesh_.note_once("cannot relay for " + sender->second->hello->name +
                           ": too many relayed connections");
  const std::uint64_t number = ++last_number_;
  auto watch = mesh_.loop.watch(socket.socket.get(), posix::Ready::read,
                                mesh_.weakly([this, number] { read_header(number); }));
  if (!watch.ok()) return;
  Passage& passage = passages_[number];
  passage.from = sender->first;
  passage.socket = std::move(socket.socket);
  passage.readable = std::move(watch).value();
  passage.deadline = mesh_.loop.after(mesh_.options.pace.connects_within,
                                      mesh_.weakly([this, number] { passages_.erase(number); }));
}

void RelayServer::read_header(std::uint64_t number) {
  Passage& passage = passages_.at(number);
  std::array<char, PassageHeader::size_bytes> bytes{};
  const ssize_t size =
      ::recv(passage.socket.get(), bytes.data(), bytes.size() - passage.header.size(), 0);
  if (size < 0 && (errno == EAGAIN || errno == EINTR)) return;
  if (size <= 0) return static_cast<void>(passages_.erase(number));
  passage.header.append(bytes.data(), static_cast<std::size_t>(size));
  if (passage.header.size() < bytes.size()) return;
  passage.readable.cancel();
  const PassageHeader header = PassageHeader::decode(passage.header);
  if (!header.is_caller) return join(number, header.other);
  passage.to = header.other;
  MeshLink* const target = direct_link(header.other);
  if (target == nullptr || header.other == passage.from ||
      !target->send(wire::RelayStep{wire::RelayStep::Kind::call, passage.from}))
    passages_.erase(number);
}

/// Calls between the same two peers are interchangeable, so the oldest one is taken.
void RelayServer::join(std::uint64_t responder, PeerId caller) {
  auto response = passages_.extract(responder);
  for (auto& [number, call] : passages_) {
    if (call.splice || call.from != caller || call.to != response.mapped().from) continue;
    call.deadline.cancel();
    call.splice.emplace(mesh_.loop, std::move(call.socket), std::move(response.mapped().socket),
                        mesh_.weakly([this, joined = number] { passages_.erase(joined); }));
    return;
  }
}

bool RelayServer::serves(PeerId peer) const {
  return std::ranges::any_of(passages_, [&](const auto& each) {
    return each.second.from == peer || each.second.to == peer;
  });
}

void RelayServer::link_down(PeerId peer) {
  std::erase_if(passages_, [&](const auto& each) {
    return each.second.from == peer || each.second.to == peer;
  });
}

}  // namespace gpl::peer
