#include "peer/cluster/links/mesh.h"

#include <algorithm>
#include <cstddef>
#include <utility>

#include "gpl/net/ssh_link.h"
#include "gpl/posix/random.h"
#include "peer/cluster/links/address_book.h"
#include "peer/cluster/links/announcements.h"
#include "peer/cluster/links/discovery.h"
#include "peer/cluster/links/entrance.h"
#include "peer/cluster/links/link_table.h"
#include "peer/cluster/links/mesh_base.h"
#include "peer/cluster/links/mesh_link.h"
#include "peer/cluster/links/on_demand_links.h"
#include "peer/cluster/links/peer_dialer.h"
#include "peer/cluster/links/port_tests.h"
#include "peer/cluster/links/relay_dialer.h"
#include "peer/cluster/links/relay_server.h"
#include "peer/cluster/links/side_dialer.h"

namespace gpl::peer {

/// The parts of a Mesh, and the upkeep of its links.
struct Mesh::State : MeshBase {
  using Link = MeshLink;
  State(posix::Loop& loop, MeshOptions options, Told told, std::uint64_t process);

  Status start();
  void close();
  void drop_stuck_links();
  Link* find_up(PeerId peer) const { return link_to(linked, peer); }
  std::vector<std::string> own_addresses();
  void save();

  Told told;
  AddressBook book;
  Entrance entrance;
  PeerDialer dialer;
  LinkTable table;
  const LinksByPeer& linked = table.linked();
  RelayDialer relay_dialer;
  SideDialer side;
  OnDemandLinks on_demand;
  RelayServer relay_server;
  PortTests port_tests;
  Announcements announcements;
  /// Peers that a link through ssh has announced. They may have no address, and need a relay.
  std::set<PeerId> behind_ssh;

 private:
  bool should_dial(const PeerDialer::Goal& goal) const;
  void entered(net::SecureSocket socket, PeerId relay);
  void link_up(Link& link);
  void heard(Link& link, wire::LinkMessage message);
  void take_known(const Link& link, const wire::KnownPeers& known);
  void arm_tick();
  void tick();
  std::set<PeerId> far_peers() const;
  std::vector<PeerId> missing_peers() const;

  Discovery discovery_;
  posix::Timer tick_;
  Moment last_tick_;
  bool is_saving_ = false;
};

Result<std::unique_ptr<Mesh>> Mesh::open(posix::Loop& loop, MeshOptions options, Told told) {
  const Result<std::uint64_t> process = posix::drawn_number();
  if (!process.ok()) return process.error();
  auto state = std::make_shared<State>(loop, std::move(options), std::move(told), process.value());
  if (Status started = state->start(); !started.ok()) return started.error();
  return std::unique_ptr<Mesh>(new Mesh(std::move(state)));
}

Mesh::Mesh(std::shared_ptr<State> state) : state_(std::move(state)) {}
Mesh::~Mesh() { state_->close(); }

void Mesh::set_epoch(std::uint64_t epoch) { state_->table.set_epoch(epoch); }

bool Mesh::is_up(PeerId peer) const { return is_linked(peer) || state_->on_demand.can_open(peer); }
bool Mesh::is_linked(PeerId peer) const { return state_->linked.contains(peer); }

std::vector<PeerId> Mesh::up() const {
  std::vector<PeerId> all;
  for (const auto& [peer, link] : state_->linked) all.push_back(peer);
  return all;
}

std::vector<PeerId> Mesh::up_among(const std::vector<PeerId>& members) const {
  std::vector<PeerId> peers = up();
  for (const PeerId peer : members)
    if (!is_linked(peer) && is_up(peer) && !roster().is_ephemeral(peer)) peers.push_back(peer);
  return peers;
}

PeerId Mesh::relay_of(PeerId peer) const {
  const MeshLink* const link = state_->find_up(peer);
  return link != nullptr ? link->relay : PeerId{};
}

std::optional<bool> Mesh::is_reachable_from(PeerId peer) const {
  return state_->port_tests.is_reachable_from(peer);
}

std::vector<PeerId> Mesh::linked(PeerId first) const {
  std::vector<PeerId> peers = up();
  std::erase(peers, first);
  if (is_up(first)) peers.insert(peers.begin(), first);
  return peers;
}

std::vector<PeerId> Mesh::trusted(PeerId first, const std::vector<PeerId>& others) const {
  std::vector<PeerId> peers = linked(first);
  for (const PeerId peer : others)
    if (peer != first && !is_linked(peer) && is_up(peer)) peers.push_back(peer);
  std::erase_if(peers, [this](PeerId peer) {
    return is_linked(peer) ? is_worker(peer) : roster().is_worker(peer);
  });
  return peers;
}

bool Mesh::is_worker(PeerId peer) const {
  const MeshLink* const link = state_->find_up(peer);
  return link != nullptr && link->is_worker;
}

bool Mesh::is_ephemeral(PeerId peer) const {
  const MeshLink* const link = state_->find_up(peer);
  return link != nullptr && link->is_ephemeral;
}

PublicKey Mesh::key_of(PeerId peer) const {
  const MeshLink* const link = state_->find_up(peer);
  return link != nullptr ? auth::bytes_of(link->static_key) : "";
}

const Roster& Mesh::roster() const { return state_->roster; }
void Mesh::set_roster(Roster roster) { state_->roster = std::move(roster); }
void Mesh::enforce_roster() { state_->table.enforce_roster(); }

bool Mesh::send(PeerId peer, const wire::LinkMessage& message) {
  MeshLink* const link = state_->find_up(peer);
  return link != nullptr && link->send(message);
}

const wire::LinkHello* Mesh::hello_of(PeerId peer) const {
  const MeshLink* const link = state_->find_up(peer);
  return link == nullptr ? nullptr : &*link->hello;
}

std::vector<wire::LinkHello> Mesh::incompatible_peers() const {
  return state_->table.incompatible_peers();
}

std::optional<net::PeerAddress> Mesh::address_of(PeerId peer) const {
  const MeshLink* const link = state_->find_up(peer);
  if (link == nullptr || link->address.port == 0) return std::nullopt;
  return link->address;
}

void Mesh::dial(PeerId peer, Dialled done) {
  if (is_linked(peer) || !is_up(peer)) return state_->side.dial(peer, std::move(done));
  state_->on_demand.open(
      peer, [&side = state_->side, peer, done = std::move(done)] { side.dial(peer, done); });
}

void Mesh::request_link(PeerId peer) const {
  if (!is_linked(peer) && is_up(peer)) state_->on_demand.open(peer, {});
}

std::shared_ptr<void> Mesh::hold_link(PeerId peer) { return state_->on_demand.hold(peer); }

void Mesh::set_standing_links(std::optional<std::set<PeerId>> peers) {
  state_->on_demand.set_standing(std::move(peers));
}

void Mesh::set_hubs(std::optional<std::set<PeerId>> hubs) {
  state_->announcements.set_hubs(std::move(hubs));
}

const MeshOptions& Mesh::options() const { return state_->options; }
std::uint16_t Mesh::port() const { return state_->table.port(); }

std::string Mesh::shown_address() const {
  return all_addresses().at(state_->options.public_address ? 1 : 0);
}
std::vector<std::string> Mesh::all_addresses() const { return state_->own_addresses(); }

std::vector<std::string> Mesh::State::own_addresses() {
  if (!options.listens) return {""};
  for (const auto& [peer, link] : linked)
    if (const std::string& host = link->local.host; reach_of(host) == AddressReach::wide)
      return entrance.addresses(host);
  return entrance.addresses("");
}

void Mesh::drop_stuck_links() { state_->drop_stuck_links(); }

void Mesh::forget(PeerId peer) {
  roster().is_ephemeral(peer) ? state_->book.erase(peer) : state_->book.forget(peer);
  state_->announcements.forget(peer);
  state_->behind_ssh.erase(peer);
  state_->table.stop_dialling(peer);
  state_->save();
}

Mesh::State::State(posix::Loop& on, MeshOptions given, Told teller, std::uint64_t process)
    : MeshBase(on, std::move(given), teller.note),
      told(std::move(teller)),
      book(options.is_ephemeral ? "" : options.state_folder),
      entrance(*this, [this](net::SecureSocket socket) { entered(std::move(socket), {}); }),
      dialer(*this, book, process,
             {[this](const PeerDialer::Goal& goal) { return should_dial(goal); },
              [this](const PeerDialer::Goal& goal) { return table.is_greeting(goal); },
              [this](const PeerDialer::Goal& goal, FirstDialer::Reached reached) {
                Link link;
                link.dialled = true;
                link.goal = goal;
                link.address = std::move(reached.address);
                return table.add(std::move(reached.socket), std::move(link)) != nullptr;
              }}),
      table(*this, told, book, dialer, process,
            {[this] { arm_tick(); }, [this](Link& link) { link_up(link); },
             [this](PeerId peer) {
               relay_server.link_down(peer);
               port_tests.link_down(peer);
             },
             [this](Link& link, wire::LinkMessage message) { heard(link, std::move(message)); }}),
      relay_dialer(
          *this, linked,
          {[this](PeerId relay, net::SecureSocket socket) { entered(std::move(socket), relay); },
           [this](PeerId relay, PeerId peer, net::SecureSocket socket) {
             Link link;
             link.dialled = true;
             link.goal = peer;
             link.relay = relay;
             link.address.port = 0;
             table.add(std::move(socket), std::move(link));
           }}),
      side(
          *this, [this](PeerId peer) { return find_up(peer); }, relay_dialer, told.client),
      on_demand(
          *this, book, dialer,
          {[this](PeerId peer) { return find_up(peer); }, told.broker_for,
           [this] { return own_addresses(); }, [this](std::uint64_t number) { table.drop(number); },
           [this](PeerId peer) {
             return relay_server.serves(peer) || std::ranges::any_of(linked, [&](const auto& each) {
                      return each.second->relay == peer;
                    });
           }}),
      relay_server(*this, linked),
      port_tests(*this, book, linked),
      announcements(*this, book, linked),
      discovery_(*this, [this](PeerId peer, const std::vector<net::PeerAddress>& addresses) {
        for (const net::PeerAddress& address : addresses) book.hinted(peer, address);
        dialer.hint(peer);
        if (told.sighted && !addresses.empty()) told.sighted(addresses.front());
      }) {}

Status Mesh::State::start() {
  if (!options.looks_for_cluster() && options.listens) {
    if (Status loaded = book.load(); !loaded.ok()) note(loaded.error().message);
    if (Status opened = entrance.open(); !opened.ok()) return opened;
    table.set_port(entrance.address().port);
  }
  last_tick_ = loop.now();
  discovery_.start(table.port());
  dialer.dial_seeds();
  for (const PeerId peer : book.peers()) dialer.redial(peer, Duration{});
  return success();
}

void Mesh::State::close() {
  if (is_saving_) book.mark_unsaved();
  if (!options.looks_for_cluster()) (void)book.save();
  closed = true;
  discovery_.close();
  entrance.close();
  tick_.cancel();
  dialer.close();
  side.close();
  on_demand.close();
  relay_dialer.close();
  relay_server.close();
  port_tests.close();
  announcements.close();
  table.close();
}

void Mesh::State::save() {
  if (options.looks_for_cluster() || is_saving_) return;
  std::function<Status()> write = book.take_save();
  if (!write) return;
  is_saving_ = true;
  auto done = weakly([this](const Status& saved) {
    is_saving_ = false;
    if (saved.ok()) return save();
    book.mark_unsaved();
    note_once("cannot save the addresses of other peers: " + saved.error().message);
  });
  told.write_later ? told.write_later(std::move(write), done) : done(write());
}

bool Mesh::State::should_dial(const PeerDialer::Goal& goal) const {
  const PeerId* const peer = std::get_if<PeerId>(&goal);
  if (peer == nullptr) return linked.empty() || !on_demand.is_restricted();
  const Link* const link = link_to(linked, *peer);
  return link != nullptr ? link->is_relayed() : on_demand.should_dial(*peer);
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
  table.add(std::move(socket), std::move(link));
}

void Mesh::State::link_up(Link& link) {
  const PeerId peer = link.hello->peer;
  book.remember(peer);
  if (link.is_ephemeral) {
    book.erase(peer);
  } else if (link.dialled && !link.is_relayed()) {
    book.worked(peer, link.hello->name, link.address);
  } else if (link.address.port != 0) {
    book.seen(peer, link.hello->name, link.address);
  }
  save();  // this process may be killed at any moment, and the seeds be gone by then
  port_tests.link_up(link);
  // A direct link would replace a relayed one.
  link.is_relayed() ? dialer.retry(peer) : table.stop_dialling(peer);
  if (closed || link.stage != Link::Stage::up) return;
  if (!link.is_relayed()) relay_dialer.link_up();
  on_demand.link_up(peer);
  if (told.up) told.up(peer);
  if (!closed && link.stage == Link::Stage::up) announcements.link_up(link);
}

void Mesh::State::heard(Link& link, wire::LinkMessage message) {
  if (const auto* known = std::get_if<wire::KnownPeers>(&message)) {
    take_known(link, *known);
  } else if (std::holds_alternative<wire::CallBack>(message)) {
    side.call_back(link);
  } else if (const auto* step = std::get_if<wire::RelayStep>(&message)) {
    step->kind == wire::RelayStep::Kind::ask ? relay_server.offer(link, step->peer)
                                             : relay_dialer.take(link, *step);
  } else if (const auto* tested = std::get_if<wire::PortTested>(&message)) {
    port_tests.take(link.hello->peer, *tested);
  } else if (!on_demand.take(link, message)) {
    told.message(link.hello->peer, std::move(message));
  }
}

void Mesh::State::take_known(const Link& link, const wire::KnownPeers& known) {
  std::size_t taken = 0;
  for (const wire::KnownPeer& one : known.peers) {
    if (++taken > AddressBook::most_peers) return;
    if (book.told(one, link.remote)) dialer.hint(one.peer);
    if (net::is_ssh_link(link.address) && behind_ssh.size() < AddressBook::most_peers)
      behind_ssh.insert(one.peer);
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
  for (const std::vector<PeerId>& some :
       {book.peers(), on_demand.demanded(), std::vector(behind_ssh.begin(), behind_ssh.end())})
    for (const PeerId peer : some)
      if (peer != options.identity.peer && !linked.contains(peer) && on_demand.should_dial(peer))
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
  for (const std::uint64_t number : table.numbers_of_linked()) {
    Link* const link = table.find(number);
    if (link == nullptr) continue;
    on_demand.release_if_unused(*link);
    link->silence.count_ms += passed.count_ms;
    if (link->silence >= options.pace.dead_after) {
      link->connection->give_up_unsent();
      table.drop(number);
    } else if (link->silence >= options.pace.ping_after) {
      link->send(wire::Ping{});
    }
    if (closed) return;
  }
  discovery_.check(far_peers());
  if (closed) return;
  relay_dialer.search(missing_peers());
  port_tests.tick();
  if (!table.is_empty()) arm_tick();
}

void Mesh::State::drop_stuck_links() {
  for (const std::uint64_t number : table.numbers_of_linked())
    if (Link* link = table.find(number);
        link != nullptr && link->silence > seconds(1) && link->connection->give_up_unsent())
      table.drop(number);
}

}  // namespace gpl::peer
