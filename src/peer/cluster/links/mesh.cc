#include "peer/cluster/links/mesh.h"

#include <algorithm>
#include <cstddef>
#include <cstdlib>
#include <set>
#include <utility>

#include "gpl/core/text.h"
#include "gpl/peer/identity.h"
#include "gpl/posix/clock.h"
#include "gpl/posix/random.h"
#include "gpl/probe/machine.h"
#include "gpl/wire/codec.h"
#include "peer/cluster/links/address_book.h"
#include "peer/cluster/links/discovery.h"
#include "peer/cluster/links/entrance.h"
#include "peer/cluster/links/link_access.h"
#include "peer/cluster/links/mesh_base.h"
#include "peer/cluster/links/mesh_link.h"
#include "peer/cluster/links/on_demand_links.h"
#include "peer/cluster/links/peer_dialer.h"
#include "peer/cluster/links/side_dialer.h"

namespace gpl::peer {
namespace {

constexpr std::size_t most_link_name_bytes = 255;
constexpr std::size_t most_version_bytes = 64;
constexpr std::size_t most_why_bytes = 2000;

/// Who has the lower id dialled it.
bool is_from_the_lower(const MeshLink& link, PeerId own) {
  return link.dialled == (own < link.hello->peer);
}

/// What another machine says, for a log or a terminal, which its control characters must not reach.
std::string tame_text(const std::string& text, std::size_t at_most) {
  std::string out = text.substr(0, at_most);
  for (char& c : out) {
    const auto byte = static_cast<unsigned char>(c);
    if (byte < 0x20 || byte >= 0x7f) c = '?';
  }
  return out;
}

}  // namespace

struct Mesh::State : MeshBase {
  State(posix::Loop& loop, MeshOptions options, Told told, std::uint64_t process);

  Status start();
  void close();
  using Link = MeshLink;
  void set_epoch(std::uint64_t epoch);
  void set_feature_level(FeatureLevel level);
  void drop_stuck_links();
  void enforce_roster();
  Link* find(std::uint64_t number);
  Link* find_up(PeerId peer);
  bool is_greeting(const PeerDialer::Goal& goal) const;
  bool should_dial(const PeerDialer::Goal& goal) const;
  void stop_dialling(PeerId peer);
  std::vector<std::string> own_addresses();
  void save();

  Told told;
  wire::LinkHello own;
  AddressBook book;
  Entrance entrance;
  PeerDialer dialer;
  SideDialer side;
  OnDemandLinks on_demand;
  std::map<PeerId, std::uint64_t> linked;  ///< the links that are up; only set_stage changes it

 private:
  std::string where(const net::PeerAddress& address) const;

  // From a connection to a link.
  void entered(net::SecureSocket socket);
  Link* add(net::SecureSocket socket, Link link);
  void received(std::uint64_t number, std::string_view payload);
  void set_stage(Link& link, Link::Stage stage);
  void greet(Link& link);
  void heard_first(Link& link, wire::LinkMessage message);
  void judge(Link& link);
  bool check_access(Link& link);
  void heard_refusal(Link& link, const wire::LinkRefused& refused, const std::string& prefix);
  void judge_waiting(std::uint64_t ended = 0);
  void judge_rival(Link& link, Link& old);
  bool may_be_dialling(const Link& link) const;
  void hold(Link& link);
  void ask(Link& old, Link& newcomer);
  void give_way(std::uint64_t newcomer, Moment due);
  void answered(Link& old, std::uint64_t ping);
  void found_cluster(const Link& link);
  void met(const Link& link);
  void not_there(Link& link);
  void met_itself(Link& link);
  void met_twin(Link& link);
  void met_other_epoch(Link& link);
  void refuse_outdated(Link& link);
  void met_newer_cluster(Link& link);
  Instant began() const;
  void refuse(Link& link, const std::string& why);
  void refuse_foreign(Link& link);
  void refuse_copy(Link& link, Link& old);
  void leave(Link& link);

  // Links that are up.
  void take(Link& link);
  void introduce(PeerId peer);
  void heard(Link& link, wire::LinkMessage message);
  void take_known(const Link& link, const wire::KnownPeers& known);
  void arm_tick();
  void tick();
  std::set<PeerId> far_peers() const;

  void drop(std::uint64_t number);
  void after_end(const Link& link, Link::Stage was);

  Moment began_at_;  ///< this process, about
  Discovery discovery_;
  std::map<std::uint64_t, std::unique_ptr<Link>> links_;
  std::vector<std::unique_ptr<Link>> ended_;  ///< until the end of the turn: they may be in use
  std::uint64_t last_number_ = 0;
  std::uint64_t last_ping_ = 0;
  posix::Timer tick_;
  Moment last_tick_;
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

void Mesh::set_epoch(std::uint64_t epoch) { state_->set_epoch(epoch); }
void Mesh::set_feature_level(FeatureLevel level) { state_->set_feature_level(level); }

bool Mesh::is_up(PeerId peer) const { return is_linked(peer) || state_->on_demand.can_open(peer); }
bool Mesh::is_linked(PeerId peer) const { return state_->linked.contains(peer); }

std::vector<PeerId> Mesh::up() const {
  std::vector<PeerId> all;
  for (const auto& [peer, number] : state_->linked) all.push_back(peer);
  return all;
}

std::vector<PeerId> Mesh::linked(PeerId first) const {
  std::vector<PeerId> peers = up();
  std::erase(peers, first);
  if (is_up(first)) peers.insert(peers.begin(), first);
  return peers;
}

std::vector<PeerId> Mesh::trusted(PeerId first) const {
  std::vector<PeerId> peers = linked(first);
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

const MeshOptions& Mesh::options() const { return state_->options; }
std::uint16_t Mesh::port() const { return state_->own.port; }

std::string Mesh::shown_address() const { return all_addresses().front(); }
std::vector<std::string> Mesh::all_addresses() const { return state_->own_addresses(); }

std::vector<std::string> Mesh::State::own_addresses() {
  for (const auto& [peer, number] : linked)
    if (const std::string& host = find(number)->local.host; reach_of(host) == AddressReach::wide)
      return entrance.addresses(host);
  return entrance.addresses("");
}

void Mesh::drop_stuck_links() { state_->drop_stuck_links(); }

void Mesh::forget(PeerId peer) {
  roster().is_ephemeral(peer) ? state_->book.erase(peer) : state_->book.forget(peer);
  state_->stop_dialling(peer);
  state_->save();
}

Mesh::State::State(posix::Loop& on, MeshOptions given, Told teller, std::uint64_t process)
    : MeshBase(on, std::move(given), teller.note),
      told(std::move(teller)),
      book(options.is_ephemeral ? "" : options.state_folder),
      entrance(*this, [this](net::SecureSocket socket) { entered(std::move(socket)); }),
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
      side(
          *this, [this](PeerId peer) { return find_up(peer); }, told.client),
      on_demand(
          *this, book, dialer,
          {[this](PeerId peer) { return find_up(peer); }, told.broker_for,
           [this] { return own_addresses(); }, [this](std::uint64_t number) { drop(number); }}),
      discovery_(*this, [this](PeerId peer, const std::vector<net::PeerAddress>& addresses) {
        for (const net::PeerAddress& address : addresses) book.hinted(peer, address);
        dialer.hint(peer);
      }) {
  own.peer = options.identity.peer;
  own.cluster = options.identity.cluster;
  own.name = options.identity.name;
  own.version = GPL_VERSION;
  own.process = process;
  own.process_began = posix::wall_clock();
  own.on_battery = probe::has_battery(probe::SystemRoot());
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
  if (!options.looks_for_cluster()) (void)book.save();
  closed = true;
  discovery_.close();
  entrance.close();
  tick_.cancel();
  dialer.close();
  side.close();
  on_demand.close();
  // What runs now may be one of these: they go with the state. Their sockets close at once.
  for (auto& [number, link] : links_) {
    link->deadline.cancel();
    link->connection->close();
  }
}

bool Mesh::State::is_greeting(const PeerDialer::Goal& goal) const {
  return std::any_of(links_.begin(), links_.end(), [&](const auto& one) {
    return one.second->goal == goal && one.second->stage != Link::Stage::up;
  });
}

bool Mesh::State::should_dial(const PeerDialer::Goal& goal) const {
  const PeerId* const peer = std::get_if<PeerId>(&goal);
  if (peer == nullptr) return linked.empty() || !on_demand.is_restricted();
  return !linked.contains(*peer) && on_demand.should_dial(*peer);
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

void Mesh::State::found_cluster(const Link& link) {
  const FoundCluster found{link.hello->cluster, link.address, link.hello->name};
  const auto tell = std::exchange(told.cluster, nullptr);
  closed = true;  // nothing more is to be said
  if (tell) tell(found);
}

/// Where it was dialled somebody is whom there is a link with, or this process itself.
void Mesh::State::met(const Link& link) {
  if (link.goal) dialer.met(*link.goal);
}

/// Where it was dialled somebody else is.
void Mesh::State::not_there(Link& link) {
  const PeerId* const wanted = link.wanted();
  if (wanted == nullptr) return;
  book.wrong(*wanted, link.address);
  dialer.redial(*std::exchange(link.goal, std::nullopt), options.pace.least_pause);
}

void Mesh::State::entered(net::SecureSocket socket) {
  switch (socket.session.purpose) {
    case auth::Purpose::client:
    case auth::Purpose::join:
    case auth::Purpose::relay:
      if (told.client) told.client(std::move(socket));
      return;
    case auth::Purpose::callback:
      return side.called_back(std::move(socket));
    case auth::Purpose::link:
      break;
  }
  Link link;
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

Mesh::State::Link* Mesh::State::find_up(PeerId peer) {
  const auto found = linked.find(peer);
  return found == linked.end() ? nullptr : find(found->second);
}

/// Keeps `linked` in agreement with the stages of the links.
void Mesh::State::set_stage(Link& link, Link::Stage stage) {
  if (link.stage == Link::Stage::up) linked.erase(link.hello->peer);
  link.stage = stage;
  if (stage == Link::Stage::up) linked[link.hello->peer] = link.number;
}

void Mesh::State::greet(Link& link) {
  if (std::exchange(link.greeted, true)) return;
  own.wireless = probe::is_wireless(probe::SystemRoot());
  own.said_at = posix::wall_clock();
  own.process_began = began();
  link.send(own);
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

void Mesh::State::heard_first(Link& link, wire::LinkMessage message) {
  if (const auto* refused = std::get_if<wire::LinkRefused>(&message))
    return heard_refusal(link, *refused, link.place() + " rejected the connection: ");
  auto* const hello = std::get_if<wire::LinkHello>(&message);
  if (hello == nullptr) {
    note_once(net::to_text(link.remote) + " did not identify itself");
    return drop(link.number);
  }
  // Release 78f5371 passes the handshake, but its log entries have another encoding: replication in
  // either direction would corrupt a log. It has the version of 21ac9a7 and sends no `said_at`.
  if (hello->version == "0.1.0" && hello->said_at == Instant{}) {
    const std::string why = tame_text(hello->name, most_link_name_bytes) +
                            " runs a gpl of format 1, which cannot connect to later releases. Stop "
                            "its worker and start the new gpl there";
    note_once(why);
    return refuse(link, why);
  }
  // Its clock may be days off.
  if (hello->said_at != Instant{})
    hello->process_began = posix::wall_clock() + milliseconds(hello->process_began.since_epoch_ms -
                                                              hello->said_at.since_epoch_ms);
  hello->name = tame_text(hello->name, most_link_name_bytes);
  hello->version = tame_text(hello->version, most_version_bytes);
  link.hello = std::move(*hello);
  if (!link.dialled) link.address.port = link.hello->port;
  judge(link);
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
  } else if (const auto* refused = std::get_if<wire::LinkRefused>(&message)) {
    heard_refusal(
        link, *refused,
        link.hello->name + " (" + net::to_text(link.remote) + ") closed the connection: ");
  } else if (!std::holds_alternative<wire::LinkHello>(message) && !on_demand.take(link, message)) {
    told.message(link.hello->peer, std::move(message));
  }
}

/// Only a trusted machine with a later roster can tell that this one is no longer a member.
void Mesh::State::heard_refusal(Link& link, const wire::LinkRefused& refused,
                                const std::string& prefix) {
  const std::string message = prefix + tame_text(refused.why, most_why_bytes);
  const bool is_final =
      *refused.roster > roster.version &&
      admit(link.static_key, link.is_signed).value_or(MemberRole::worker) == MemberRole::admin;
  const auto end = is_final ? std::exchange(told.twin, nullptr) : nullptr;
  const bool has_left = roster.is_ephemeral(own.peer) && roster.is_revoked(own.peer);
  if (!is_final && !has_left) note_once(message);
  drop(link.number);
  if (end && !closed) end(Error{Code::denied, message});
}

/// Closes the link and returns false unless the roster admits its key under its peer ID.
bool Mesh::State::check_access(Link& link) {
  const Status admitted = admit_link(roster, link, posix::wall_clock());
  if (admitted.ok()) return true;
  // An ephemeral worker that leaves loses its membership while it is still linked.
  if (!link.is_ephemeral)
    note_once("refused " + link.hello->name + " (" + link.remote.host + "), which is not a member");
  link.send(wire::LinkRefused{admitted.error().message, roster.version});
  const bool was_up = link.stage == Link::Stage::up;
  leave(link);
  link.deadline = loop.after(seconds(1), weakly([this, number = link.number] { drop(number); }));
  if (was_up && told.down) told.down(link.hello->peer);
  return false;
}

void Mesh::State::enforce_roster() {
  const auto all = linked;
  for (const auto& [peer, number] : all)
    if (Link* link = find(number); link != nullptr && !closed) check_access(*link);
}

/// What is to become of a connection whose other end has said who it is.
void Mesh::State::judge(Link& link) {
  const wire::LinkHello& hello = *link.hello;
  set_stage(link, Link::Stage::greeting);
  if (!check_access(link)) return;
  // A worker's word must not make this peer discard its log or exit.
  if (link.is_worker && (hello.epoch > own.epoch || *hello.cluster_level > newest_feature_level))
    return drop(link.number);
  if (options.looks_for_cluster() && hello.cluster != 0) return found_cluster(link);
  if (hello.cluster == 0 && !link.dialled) {  // it only looks whether somebody is here
    greet(link);
    return leave(link);
  }
  if (hello.cluster != own.cluster) return refuse_foreign(link);
  if (hello.process == own.process) return met_itself(link);
  if (const PeerId* const wanted = link.wanted();
      wanted != nullptr && (*wanted != hello.peer || *wanted == own.peer))
    not_there(link);
  if (hello.peer == own.peer) return met_twin(link);
  if (hello.peer.value == 0) return drop(link.number);
  if (hello.epoch != own.epoch) return met_other_epoch(link);
  if (*hello.cluster_level > newest_feature_level) return met_newer_cluster(link);
  if (hello.level() < *own.cluster_level) return refuse_outdated(link);
  if (Link* const old = find_up(hello.peer)) return judge_rival(link, *old);
  if (may_be_dialling(link)) return hold(link);
  take(link);
}

/// There is a link with that peer already. Of two with the same process the one that the lower id
/// dialled stays, which both ends see alike.
void Mesh::State::judge_rival(Link& link, Link& old) {
  if (old.hello->process == link.hello->process) {
    const bool old_stays = is_from_the_lower(old, own.peer);
    if (is_from_the_lower(link, own.peer) && !old_stays) {
      drop(old.number);
      // A connection that was waiting for the old link may have taken its place.
      if (!closed && link.stage == Link::Stage::greeting) judge(link);
      return;
    }
    if (link.dialled) {
      met(link);
      return drop(link.number);
    }
  }
  ask(old, link);
}

/// Whether the own side has said hello on a connection that may be with the same peer, and would
/// stay: only the lower id waits for such, so that no two wait for each other.
bool Mesh::State::may_be_dialling(const Link& link) const {
  if (link.dialled || link.hello->peer < own.peer) return false;
  for (const auto& [number, other] : links_) {
    if (!other->dialled || other->stage != Link::Stage::greeting) continue;
    const PeerId* const wanted = other->wanted();
    if (wanted != nullptr ? *wanted == link.hello->peer : other->remote.host == link.remote.host)
      return true;
  }
  return false;
}

/// Those that were held, and those that waited for the end of a link, by its number.
void Mesh::State::judge_waiting(std::uint64_t ended) {
  const auto is_waiting = [ended](const Link& link) {
    return link.stage == Link::Stage::held ||
           (link.stage == Link::Stage::asking && link.asked == ended);
  };
  std::vector<std::uint64_t> waiting;
  for (const auto& [number, link] : links_)
    if (is_waiting(*link)) waiting.push_back(number);
  // Judging one connection calls this function again, which may accept the later ones.
  for (const std::uint64_t number : waiting)
    if (Link* const link = find(number); link != nullptr && !closed && is_waiting(*link))
      judge(*link);
}

void Mesh::State::hold(Link& link) {
  set_stage(link, Link::Stage::held);
  link.connection->pause();
}

/// The old link may be dead without that this side knows, as after a power loss over there.
void Mesh::State::ask(Link& old, Link& newcomer) {
  set_stage(newcomer, Link::Stage::asking);
  newcomer.connection->pause();
  newcomer.asked = old.number;
  newcomer.ping = ++last_ping_;
  old.send(wire::Ping{newcomer.ping});
  const Moment due = loop.now() + options.pace.pong_within;
  newcomer.deadline =
      loop.at(due, weakly([this, number = newcomer.number, due] { give_way(number, due); }));
}

void Mesh::State::give_way(std::uint64_t number, Moment due) {
  Link* const newcomer = find(number);
  if (newcomer == nullptr || newcomer->stage != Link::Stage::asking) return;
  Link* const old = find(newcomer->asked);
  // If this loop stood still, the answer may be here, unread.
  const bool is_late = loop.now() - due > options.pace.pong_within;
  if (old != nullptr && is_late) return ask(*old, *newcomer);
  if (old == nullptr) return judge(*newcomer);
  drop(old->number);  // which judges the newcomer
}

void Mesh::State::answered(Link& old, std::uint64_t ping) {
  for (const auto& [number, link] : links_) {
    if (link->stage != Link::Stage::asking || link->asked != old.number || link->ping != ping)
      continue;
    link->connection->resume();
    if (link->hello->process != old.hello->process) return refuse_copy(*link, old);
    if (link->dialled) return drop(number);
    greet(*link);
    return refuse(*link, "the two peers are already connected");
  }
}

void Mesh::State::refuse(Link& link, const std::string& why) {
  link.send(wire::LinkRefused{why});
  leave(link);
}

void Mesh::State::leave(Link& link) {
  set_stage(link, Link::Stage::leaving);
  link.deadline.cancel();
  link.connection->close_after_writing();
}

void Mesh::State::refuse_foreign(Link& link) {
  const wire::LinkHello& hello = *link.hello;
  if (hello.cluster == 0) return drop(link.number);
  const std::string why =
      hello.name + " (" + net::to_text(link.address) + ") belongs to cluster " +
      short_name(hello.cluster) + ", and " + own.name + " (" + where(link.local) +
      ") belongs to cluster " + short_name(own.cluster) +
      ", although both have the same key. To merge the clusters, keep one of them, and run 'gpl "
      "leave' and then 'gpl worker --join' on each machine of the other";
  note_once(why);
  refuse(link, why);
}

/// Two processes say that they are the same peer, and both live: they use copies of one folder.
void Mesh::State::refuse_copy(Link& link, Link& old) {
  const wire::LinkHello& hello = *link.hello;
  const std::string why = "two processes claim to be peer " + hello.name + ": one at " +
                          old.place() + ", the other at " + link.place() +
                          ". They use copies of one state directory. The connection to " +
                          old.place() +
                          " is kept. Stop the other process, remove the subdirectory 'peer' from "
                          "its state directory, and join again: gpl worker --join";
  note_once(why);
  // They are to settle it between them.
  const AddressReach reach = reach_of(link.address.host);
  if (link.address.port != 0 && (reach == AddressReach::wide || reach == reach_of(old.remote.host)))
    old.send(wire::KnownPeers{{{hello.peer, hello.name, {net::to_text(link.address)}}}});
  refuse(link, why);
}

void Mesh::State::met_itself(Link& link) {
  if (!link.dialled) {
    greet(link);
    return leave(link);
  }
  met(link);
  not_there(link);
  drop(link.number);
}

/// Who is behind joins anew: see Peer.
void Mesh::State::met_other_epoch(Link& link) {
  const std::uint64_t epoch = link.hello->epoch;
  greet(link);
  leave(link);
  if (epoch > own.epoch && told.fenced) told.fenced(epoch);
}

/// It could not apply the log. The hello lets a release that knows feature levels end by itself.
void Mesh::State::refuse_outdated(Link& link) {
  const std::string why = link.hello->name + " runs gpl " + link.hello->version +
                          ", which does not support the cluster's feature level (" +
                          std::to_string(*own.cluster_level) + "). Install gpl " + own.version +
                          " there and run 'gpl worker restart'";
  note_once(why);
  // gpl 0.1.0 would take a hello for acceptance, and report the link as up for a moment.
  if (link.hello->level() > first_feature_level) greet(link);
  refuse(link, why);
}

void Mesh::State::met_newer_cluster(Link& link) {
  const Error why{Code::unsupported,
                  "the cluster is at feature level " + std::to_string(*link.hello->cluster_level) +
                      ", which gpl " + own.version + " does not support. Install gpl " +
                      link.hello->version + " on this machine and start the worker again"};
  leave(link);
  if (const auto tell = std::exchange(told.twin, nullptr)) tell(why);
}

/// By the clock that this machine has now.
Instant Mesh::State::began() const {
  return posix::wall_clock() + milliseconds(-(loop.now() - began_at_).count_ms);
}

/// Processes that began at once, as far as anybody can tell, are told apart by their numbers.
void Mesh::State::met_twin(Link& link) {
  constexpr std::int64_t alike_ms = 10;
  const wire::LinkHello& hello = *link.hello;
  const std::string there = link.place();
  const std::string here = where(link.local);
  const std::int64_t later_ms = began().since_epoch_ms - hello.process_began.since_epoch_ms;
  const bool is_later = std::abs(later_ms) < alike_ms ? own.process > hello.process : later_ms > 0;
  if (!link.dialled) greet(link);
  leave(link);
  if (!is_later)
    return note_once("another gpl at " + there +
                     " uses a copy of this peer's state directory. This process, at " + here +
                     ", started first and keeps running. The other one exits");
  if (const auto tell = std::exchange(told.twin, nullptr))
    tell(Error{
        Code::busy,
        "this peer is already running at " + there + ". This process, at " + here +
            ", uses a copy of the same state directory. Stop the other process first, or remove " +
            options.state_folder + "/peer here and join as a new peer with 'gpl worker --join'"});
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
  for (const auto& [peer, number] : linked)
    if (find(number)->hello->level() < level) outdated.push_back(number);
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

/// Of this peer, at the address of a route.
std::string Mesh::State::where(const net::PeerAddress& address) const {
  return net::to_text({address.host, own.port});
}

/// From here on it is the link with that peer.
void Mesh::State::take(Link& link) {
  const PeerId peer = link.hello->peer;
  greet(link);
  set_stage(link, Link::Stage::up);
  link.deadline.cancel();
  link.silence = Duration{};
  link.connection->set_frame_limit(wire::frame_limit_bytes);
  link.connection->resume();
  book.remember(peer);
  if (link.is_ephemeral) {
    book.erase(peer);
  } else if (link.dialled) {
    book.worked(peer, link.hello->name, link.address);
  } else if (link.address.port != 0) {
    book.seen(peer, link.hello->name, link.address);
  }
  save();  // this process may be killed at any moment, and the seeds be gone by then
  met(link);
  stop_dialling(peer);
  if (closed || link.stage != Link::Stage::up) return;
  on_demand.link_up(peer);
  if (told.up) told.up(peer);
  if (closed) return;
  introduce(peer);
  judge_waiting();
}

/// So that all find all: the newcomer hears of everyone, and everyone of the newcomer.
void Mesh::State::introduce(PeerId peer) {
  Link* const newcomer = find_up(peer);
  if (newcomer == nullptr || options.is_ephemeral) return;
  wire::KnownPeers all;
  for (const PeerId other : book.peers()) {
    if (other == peer || other == own.peer) continue;
    if (auto known = book.telling(other, newcomer->remote)) all.peers.push_back(*std::move(known));
  }
  if (!all.peers.empty()) newcomer->send(all);
  for (const auto& [other, number] : linked) {
    Link* const link = find(number);
    if (other == peer || link == nullptr) continue;
    if (auto known = book.telling(peer, link->remote)) link->send(wire::KnownPeers{{*known}});
  }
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
  for (const auto& [peer, number] : linked) {
    const auto found = links_.find(number);
    if (found == links_.end() || found->second->remote.host == found->second->local.host) continue;
    if (reach_of(found->second->remote.host) != AddressReach::loopback) far.insert(peer);
  }
  return far;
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
  std::vector<std::uint64_t> numbers;
  for (const auto& [peer, number] : linked) numbers.push_back(number);
  for (const std::uint64_t number : numbers) {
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
  if (!links_.empty()) arm_tick();
}

void Mesh::State::drop_stuck_links() {
  const auto all = linked;
  for (const auto& [peer, number] : all)
    if (Link* link = find(number);
        link != nullptr && link->silence > seconds(1) && link->connection->give_up_unsent())
      drop(number);
}

void Mesh::State::save() {
  if (options.looks_for_cluster()) return;
  if (const Status saved = book.save(); !saved.ok())
    note_once("cannot save the addresses of other peers: " + saved.error().message);
}

}  // namespace gpl::peer
