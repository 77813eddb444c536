#include "peer/cluster/links/announcements.h"

#include <utility>

namespace gpl::peer {

void Announcements::link_up(MeshLink& link) {
  if (mesh_.options.is_ephemeral || link.is_relayed()) return;
  send(link, book_.peers());
  if (link.is_ephemeral || !is_hub(mesh_.options.identity.peer)) return;
  if (std::exchange(announced_[link.hello->peer], link.address) != link.address)
    schedule(link.hello->peer);
}

void Announcements::set_hubs(std::optional<std::set<PeerId>> hubs) {
  const std::optional<std::set<PeerId>> before = std::exchange(hubs_, std::move(hubs));
  if (!before || before == hubs_ || !before->contains(mesh_.options.identity.peer)) return;
  for (const auto& [peer, link] : links_) {
    if (before->contains(peer) || !is_hub(peer)) continue;
    send(*link, book_.peers());
    schedule(peer);
  }
}

void Announcements::send(MeshLink& link, const std::vector<PeerId>& subjects) const {
  const PeerId receiver = link.hello->peer;
  if (link.is_relayed()) return;
  wire::KnownPeers message;
  for (const PeerId subject : subjects) {
    if (subject == receiver || subject == mesh_.options.identity.peer) continue;
    if (!is_hub(receiver) && !is_hub(subject)) continue;
    if (auto known = book_.telling(subject, link.remote))
      message.peers.push_back(*std::move(known));
  }
  if (!message.peers.empty()) link.send(message);
}

void Announcements::schedule(PeerId subject) {
  pending_.insert(subject);
  if (!batch_.pending())
    batch_ = mesh_.loop.after(milliseconds(100), mesh_.weakly([this] { send_batch(); }));
}

void Announcements::send_batch() {
  const std::vector<PeerId> subjects(pending_.begin(), pending_.end());
  pending_.clear();
  for (const auto& [peer, link] : links_) send(*link, subjects);
}

}  // namespace gpl::peer
