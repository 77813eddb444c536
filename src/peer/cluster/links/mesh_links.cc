// Keeps the table of connections, passes on their messages, and drops silent links.
#include <algorithm>
#include <cstddef>
#include <utility>

#include "gpl/wire/codec.h"
#include "peer/cluster/links/mesh_state.h"

namespace gpl::peer {

bool Mesh::State::is_greeting(const PeerDialer::Goal& goal) const {
  return std::any_of(links_.begin(), links_.end(), [&](const auto& one) {
    return one.second->goal == goal && one.second->stage != Link::Stage::up;
  });
}

bool Mesh::State::should_dial(const PeerDialer::Goal& goal) const {
  const PeerId* const peer = std::get_if<PeerId>(&goal);
  if (peer == nullptr) return linked.empty() || !on_demand.is_restricted();
  const Link* const link = link_to(linked, *peer);
  return link != nullptr ? link->is_relayed() : on_demand.should_dial(*peer);
}

void Mesh::State::stop_dialling(PeerId peer) {
  std::vector<std::uint64_t> useless;
  for (const auto& [number, link] : links_) {
    if (link->stage == Link::Stage::greeting && link->goal == PeerDialer::Goal(peer))
      useless.push_back(number);
  }
  dialer.stop(peer);
  for (const std::uint64_t number : useless) drop(number);
}

void Mesh::State::entered(net::SecureSocket socket, PeerId relay) {
  switch (socket.session.purpose) {
    case auth::Purpose::client:
    case auth::Purpose::join:
    case auth::Purpose::relay:
      if (told.client) told.client(std::move(socket));
      return;
    case auth::Purpose::callback:
      return side.called_back(std::move(socket));
    case auth::Purpose::passage:
      return relay_server.accept(std::move(socket));
    case auth::Purpose::link:
      break;
  }
  Link link;
  link.relay = relay;
  link.address = {socket.remote.host, 0};
  add(std::move(socket), std::move(link));
}

/// Who has dialled speaks first: so the other can tell what to answer.
Mesh::State::Link* Mesh::State::add(net::SecureSocket socket, Link made) {
  const std::uint64_t number = ++last_number_;
  made.number = number;
  made.remote = socket.remote;
  made.local = socket.local;
  made.static_key = socket.session.remote_static;
  made.is_signed = socket.session.is_signed;
  net::Connection::Told to;
  to.frame = weakly([this, number](std::string_view payload) { received(number, payload); });
  to.closed = weakly([this, number](const net::Closing&) { drop(number); });
  auto connection = net::Connection::adopt(loop, std::move(socket), {}, std::move(to));
  if (!connection.ok()) {
    note_once("cannot accept a connection from " + net::to_text(made.remote) + ": " +
              connection.error().message);
    return nullptr;
  }
  made.connection.emplace(std::move(connection).value());
  made.deadline = loop.after(options.pace.hello_within, weakly([this, number] { drop(number); }));
  Link& link = *(links_[number] = std::make_unique<Link>(std::move(made)));
  if (link.dialled) greet(link);
  arm_tick();
  return &link;
}

Mesh::State::Link* Mesh::State::find(std::uint64_t number) {
  const auto found = links_.find(number);
  return found == links_.end() ? nullptr : found->second.get();
}

Mesh::State::Link* Mesh::State::find_up(PeerId peer) { return link_to(linked, peer); }

/// Keeps `linked` in agreement with the stages of the links.
void Mesh::State::set_stage(Link& link, Link::Stage stage) {
  if (link.stage == Link::Stage::up) link_down(link.hello->peer);
  link.stage = stage;
  if (stage == Link::Stage::up) linked[link.hello->peer] = &link;
}

void Mesh::State::link_down(PeerId peer) {
  linked.erase(peer);
  relay_server.link_down(peer);
  port_tests.link_down(peer);
}

/// For callers that may drop links as they go.
std::vector<std::uint64_t> Mesh::State::numbers_of_linked() const {
  std::vector<std::uint64_t> numbers;
  numbers.reserve(linked.size());
  for (const auto& [peer, link] : linked) numbers.push_back(link->number);
  return numbers;
}

void Mesh::State::received(std::uint64_t number, std::string_view payload) {
  Link* const link = find(number);
  if (link == nullptr || link->stage == Link::Stage::leaving) return;
  link->silence = Duration{};
  auto message = wire::decode<wire::LinkMessage>(payload);
  if (!message.ok()) {
    note_once("closing the connection to " + net::to_text(link->remote) +
              ": cannot decode its message (" + message.error().message +
              "). It may run a different version of gpl");
    return drop(number);
  }
  if (link->stage == Link::Stage::greeting) return heard_first(*link, std::move(message).value());
  if (link->stage == Link::Stage::up) heard(*link, std::move(message).value());
}

void Mesh::State::heard(Link& link, wire::LinkMessage message) {
  if (const auto* ping = std::get_if<wire::Ping>(&message)) {
    link.send(wire::Pong{ping->number});
  } else if (const auto* pong = std::get_if<wire::Pong>(&message)) {
    answered(link, pong->number);
  } else if (const auto* known = std::get_if<wire::KnownPeers>(&message)) {
    take_known(link, *known);
  } else if (std::holds_alternative<wire::CallBack>(message)) {
    side.call_back(link);
  } else if (const auto* step = std::get_if<wire::RelayStep>(&message)) {
    step->kind == wire::RelayStep::Kind::ask ? relay_server.offer(link, step->peer)
                                             : relay_dialer.take(link, *step);
  } else if (const auto* tested = std::get_if<wire::PortTested>(&message)) {
    port_tests.take(link.hello->peer, *tested);
  } else if (const auto* refused = std::get_if<wire::LinkRefused>(&message)) {
    heard_refusal(
        link, *refused,
        link.hello->name + " (" + net::to_text(link.remote) + ") closed the connection: ");
  } else if (!std::holds_alternative<wire::LinkHello>(message) && !on_demand.take(link, message)) {
    told.message(link.hello->peer, std::move(message));
  }
}

void Mesh::State::set_epoch(std::uint64_t epoch) {
  if (std::exchange(own.epoch, epoch) == epoch) return;
  std::vector<std::uint64_t> numbers;
  for (const auto& [number, link] : links_) numbers.push_back(number);
  for (const std::uint64_t number : numbers) drop(number);
}

void Mesh::State::set_feature_level(FeatureLevel level) {
  own.cluster_level = level;
  std::vector<std::uint64_t> outdated;
  for (const auto& [peer, link] : linked)
    if (link->hello->level() < level) outdated.push_back(link->number);
  for (const std::uint64_t number : outdated) drop(number);
}

void Mesh::State::drop(std::uint64_t number) {
  auto node = links_.extract(number);
  if (node.empty()) return;
  Link& link = *ended_.emplace_back(std::move(node.mapped()));
  loop.at_end_of_turn(weakly([this] { ended_.clear(); }));
  link.connection->close();
  link.deadline.cancel();
  const Link::Stage was = link.stage;
  set_stage(link, Link::Stage::leaving);
  if (was == Link::Stage::up) {
    if (told.down) told.down(link.hello->peer);
    if (closed) return;
  }
  after_end(link, was);
}

void Mesh::State::after_end(const Link& link, Link::Stage was) {
  judge_waiting(link.number);
  if (closed) return;
  if (was != Link::Stage::up) return link.goal ? dialer.retry(*link.goal) : void();
  dialer.lost(link.hello->peer);
  if (linked.empty()) dialer.dial_seeds();
}

/// From here on it is the link with that peer.
void Mesh::State::take(Link& link) {
  const PeerId peer = link.hello->peer;
  greet(link);
  set_stage(link, Link::Stage::up);
  link.deadline.cancel();
  link.up_since = loop.now();
  link.silence = Duration{};
  link.connection->set_frame_limit(wire::frame_limit_bytes);
  link.connection->resume();
  book.remember(peer);
  if (link.is_ephemeral) {
    book.erase(peer);
  } else if (link.dialled && !link.is_relayed()) {
    book.worked(peer, link.hello->name, link.address);
  } else if (link.address.port != 0) {
    book.seen(peer, link.hello->name, link.address);
  }
  save();  // this process may be killed at any moment, and the seeds be gone by then
  met(link);
  port_tests.link_up(link);
  // A direct link would replace a relayed one.
  link.is_relayed() ? dialer.retry(peer) : stop_dialling(peer);
  if (closed || link.stage != Link::Stage::up) return;
  if (!link.is_relayed()) relay_dialer.link_up();
  on_demand.link_up(peer);
  if (told.up) told.up(peer);
  if (closed) return;
  if (link.stage == Link::Stage::up) announcements.link_up(link);
  judge_waiting();
}

void Mesh::State::take_known(const Link& link, const wire::KnownPeers& known) {
  std::size_t taken = 0;
  for (const wire::KnownPeer& one : known.peers) {
    if (++taken > AddressBook::most_peers) return;
    if (book.told(one, link.remote)) dialer.hint(one.peer);
  }
}

std::set<PeerId> Mesh::State::far_peers() const {
  std::set<PeerId> far;
  for (const auto& [peer, link] : linked) {
    if (link->is_relayed() || link->remote.host == link->local.host) continue;
    if (reach_of(link->remote.host) != AddressReach::loopback) far.insert(peer);
  }
  return far;
}

std::vector<PeerId> Mesh::State::missing_peers() const {
  std::set<PeerId> peers;
  for (const std::vector<PeerId>& some : {book.peers(), on_demand.demanded()})
    for (const PeerId peer : some)
      if (peer != own.peer && !linked.contains(peer) && on_demand.should_dial(peer))
        peers.insert(peer);
  return {peers.begin(), peers.end()};
}

void Mesh::State::arm_tick() {
  if (tick_.pending()) return;
  last_tick_ = loop.now();
  tick_ = loop.after(Duration{options.pace.ping_after.count_ms / 3}, weakly([this] { tick(); }));
}

void Mesh::State::tick() {
  const Moment now = loop.now();
  // A process that was stopped knows nothing of what others said meanwhile.
  const Duration at_most{options.pace.ping_after.count_ms / 2};
  const Duration passed = std::min(now - last_tick_, at_most);
  for (const std::uint64_t number : numbers_of_linked()) {
    Link* const link = find(number);
    if (link == nullptr) continue;
    on_demand.release_if_unused(*link);
    link->silence.count_ms += passed.count_ms;
    if (link->silence >= options.pace.dead_after) {
      link->connection->give_up_unsent();
      drop(number);
    } else if (link->silence >= options.pace.ping_after) {
      link->send(wire::Ping{});
    }
    if (closed) return;
  }
  discovery_.check(far_peers());
  if (closed) return;
  relay_dialer.search(missing_peers());
  port_tests.tick();
  if (!links_.empty()) arm_tick();
}

void Mesh::State::drop_stuck_links() {
  for (const std::uint64_t number : numbers_of_linked())
    if (Link* link = find(number);
        link != nullptr && link->silence > seconds(1) && link->connection->give_up_unsent())
      drop(number);
}

}  // namespace gpl::peer
