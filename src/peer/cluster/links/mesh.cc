#include "peer/cluster/links/mesh.h"

#include <algorithm>
#include <utility>

#include "gpl/posix/clock.h"
#include "gpl/posix/random.h"
#include "gpl/probe/machine.h"
#include "peer/cluster/links/mesh_state.h"

namespace gpl::peer {

Result<std::unique_ptr<Mesh>> Mesh::open(posix::Loop& loop, MeshOptions options, Told told) {
  const Result<std::uint64_t> process = posix::drawn_number();
  if (!process.ok()) return process.error();
  auto state = std::make_shared<State>(loop, std::move(options), std::move(told), process.value());
  if (Status started = state->start(); !started.ok()) return started.error();
  return std::unique_ptr<Mesh>(new Mesh(std::move(state)));
}

Mesh::Mesh(std::shared_ptr<State> state) : state_(std::move(state)) {}
Mesh::~Mesh() { state_->close(); }

void Mesh::set_epoch(std::uint64_t epoch) { state_->set_epoch(epoch); }
void Mesh::set_feature_level(FeatureLevel level) { state_->set_feature_level(level); }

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
void Mesh::enforce_roster() { state_->enforce_roster(); }

bool Mesh::send(PeerId peer, const wire::LinkMessage& message) {
  MeshLink* const link = state_->find_up(peer);
  return link != nullptr && link->send(message);
}

const wire::LinkHello* Mesh::hello_of(PeerId peer) const {
  const MeshLink* const link = state_->find_up(peer);
  return link == nullptr ? nullptr : &*link->hello;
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
std::uint16_t Mesh::port() const { return state_->own.port; }

std::string Mesh::shown_address() const { return all_addresses().front(); }
std::vector<std::string> Mesh::all_addresses() const { return state_->own_addresses(); }

std::vector<std::string> Mesh::State::own_addresses() {
  for (const auto& [peer, link] : linked)
    if (const std::string& host = link->local.host; reach_of(host) == AddressReach::wide)
      return entrance.addresses(host);
  return entrance.addresses("");
}

void Mesh::drop_stuck_links() { state_->drop_stuck_links(); }

void Mesh::forget(PeerId peer) {
  roster().is_ephemeral(peer) ? state_->book.erase(peer) : state_->book.forget(peer);
  state_->announcements.forget(peer);
  state_->stop_dialling(peer);
  state_->save();
}

Mesh::State::State(posix::Loop& on, MeshOptions given, Told teller, std::uint64_t process)
    : MeshBase(on, std::move(given), teller.note),
      told(std::move(teller)),
      book(options.is_ephemeral ? "" : options.state_folder),
      entrance(*this, [this](net::SecureSocket socket) { entered(std::move(socket), {}); }),
      dialer(*this, book, process,
             {[this](const PeerDialer::Goal& goal) { return should_dial(goal); },
              [this](const PeerDialer::Goal& goal) { return is_greeting(goal); },
              [this](const PeerDialer::Goal& goal, FirstDialer::Reached reached) {
                Link link;
                link.dialled = true;
                link.goal = goal;
                link.address = std::move(reached.address);
                return add(std::move(reached.socket), std::move(link)) != nullptr;
              }}),
      relay_dialer(
          *this, linked,
          {[this](PeerId relay, net::SecureSocket socket) { entered(std::move(socket), relay); },
           [this](PeerId relay, PeerId peer, net::SecureSocket socket) {
             Link link;
             link.dialled = true;
             link.goal = peer;
             link.relay = relay;
             link.address.port = 0;
             add(std::move(socket), std::move(link));
           }}),
      side(
          *this, [this](PeerId peer) { return find_up(peer); }, relay_dialer, told.client),
      on_demand(*this, book, dialer,
                {[this](PeerId peer) { return find_up(peer); }, told.broker_for,
                 [this] { return own_addresses(); }, [this](std::uint64_t number) { drop(number); },
                 [this](PeerId peer) {
                   return relay_server.serves(peer) ||
                          std::ranges::any_of(
                              linked, [&](const auto& each) { return each.second->relay == peer; });
                 }}),
      relay_server(*this, linked),
      port_tests(*this, book, linked),
      announcements(*this, book, linked),
      discovery_(*this, [this](PeerId peer, const std::vector<net::PeerAddress>& addresses) {
        for (const net::PeerAddress& address : addresses) book.hinted(peer, address);
        dialer.hint(peer);
        if (told.sighted && !addresses.empty()) told.sighted(addresses.front());
      }) {
  own.peer = options.identity.peer;
  own.cluster = options.identity.cluster;
  own.name = options.identity.name;
  own.version = GPL_VERSION;
  own.process = process;
  own.process_began = posix::wall_clock();
  own.on_battery = probe::has_battery(probe::SystemRoot());
  own.never_votes = options.never_votes;
  own.epoch = options.epoch;
  own.newest_level = newest_feature_level;
  began_at_ = loop.now();
}

Status Mesh::State::start() {
  if (!options.looks_for_cluster()) {
    if (Status loaded = book.load(); !loaded.ok()) note(loaded.error().message);
    if (Status opened = entrance.open(); !opened.ok()) return opened;
    own.port = entrance.address().port;
  }
  last_tick_ = loop.now();
  discovery_.start(own.port);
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
  // What runs now may be one of these: they go with the state. Their sockets close at once.
  for (auto& [number, link] : links_) {
    link->deadline.cancel();
    link->connection->close();
  }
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

}  // namespace gpl::peer
