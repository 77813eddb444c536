#include "peer/cluster/links/link_table.h"

#include <algorithm>
#include <cstddef>
#include <cstdlib>
#include <format>
#include <utility>

#include "gpl/core/text.h"
#include "gpl/peer/identity.h"
#include "gpl/posix/clock.h"
#include "gpl/probe/machine.h"
#include "gpl/wire/codec.h"
#include "gpl/wire/session_message.h"
#include "peer/cluster/links/link_access.h"

namespace gpl::peer {
namespace {

constexpr std::size_t most_link_name_bytes = 255;
constexpr std::size_t most_version_bytes = 64;
constexpr std::size_t most_why_bytes = 2000;

/// Both ends keep the link for which this is greater: a direct one, and then the one that the lower
/// ID has dialled.
std::pair<bool, bool> precedence_of(const MeshLink& link, PeerId own) {
  return {!link.is_relayed(), link.dialled == (own < link.hello->peer)};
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

bool is_compatible(const wire::LinkHello& hello) { return *hello.protocol == wire::protocol; }

}  // namespace

std::string format_mismatch(const wire::LinkHello& other, const std::string& own_name) {
  const bool is_behind = *other.protocol > wire::protocol;
  return std::format(
      "{} runs gpl {}, which cannot connect to gpl {} on {}. Run 'gpl init --upgrade', or install "
      "gpl {} on {} and run 'gpl worker restart' there",
      other.name, other.version, GPL_VERSION, own_name, is_behind ? other.version : GPL_VERSION,
      is_behind ? own_name : other.name);
}

LinkTable::LinkTable(MeshBase& mesh, Mesh::Told& told, AddressBook& book, PeerDialer& dialer,
                     std::uint64_t process, Callbacks callbacks)
    : mesh_(mesh),
      told_(told),
      book_(book),
      dialer_(dialer),
      callbacks_(std::move(callbacks)),
      began_at_(mesh.loop.now()) {
  own_.peer = mesh.options.identity.peer;
  own_.cluster = mesh.options.identity.cluster;
  own_.name = mesh.options.identity.name;
  own_.version = GPL_VERSION;
  own_.process = process;
  own_.process_began = posix::wall_clock();
  own_.on_battery = probe::has_battery(probe::SystemRoot());
  own_.never_votes = mesh.options.never_votes;
  own_.epoch = mesh.options.epoch;
  own_.protocol = wire::protocol;
}

/// A callback of one of the connections may be running, so only their sockets close at once.
void LinkTable::close() {
  for (auto& [number, link] : links_) {
    link->deadline.cancel();
    link->connection->close();
  }
}

bool LinkTable::is_greeting(const PeerDialer::Goal& goal) const {
  return std::any_of(links_.begin(), links_.end(), [&](const auto& one) {
    return one.second->goal == goal && one.second->stage != Link::Stage::up;
  });
}

void LinkTable::stop_dialling(PeerId peer) {
  std::vector<std::uint64_t> useless;
  for (const auto& [number, link] : links_) {
    if (link->stage == Link::Stage::greeting && link->goal == PeerDialer::Goal(peer))
      useless.push_back(number);
  }
  dialer_.stop(peer);
  for (const std::uint64_t number : useless) drop(number);
}

/// Who has dialled speaks first: so the other can tell what to answer.
LinkTable::Link* LinkTable::add(net::SecureSocket socket, Link made) {
  const std::uint64_t number = ++last_number_;
  made.number = number;
  made.remote = socket.remote;
  made.local = socket.local;
  made.static_key = socket.session.remote_static;
  made.is_signed = socket.session.is_signed;
  net::Connection::Told to;
  to.frame = mesh_.weakly([this, number](std::string_view payload) { received(number, payload); });
  to.closed = mesh_.weakly([this, number](const net::Closing&) { drop(number); });
  auto connection = net::Connection::adopt(mesh_.loop, std::move(socket), {}, std::move(to));
  if (!connection.ok()) {
    mesh_.note_once("cannot accept a connection from " + net::to_text(made.remote) + ": " +
                    connection.error().message);
    return nullptr;
  }
  made.connection.emplace(std::move(connection).value());
  made.deadline = mesh_.loop.after(mesh_.options.pace.hello_within,
                                   mesh_.weakly([this, number] { drop(number); }));
  Link& link = *(links_[number] = std::make_unique<Link>(std::move(made)));
  if (link.dialled) greet(link);
  callbacks_.added();
  return &link;
}

LinkTable::Link* LinkTable::find(std::uint64_t number) {
  const auto found = links_.find(number);
  return found == links_.end() ? nullptr : found->second.get();
}

/// Keeps `linked` in agreement with the stages of the links.
void LinkTable::set_stage(Link& link, Link::Stage stage) {
  if (link.stage == Link::Stage::up) {
    linked_.erase(link.hello->peer);
    callbacks_.unlinked(link.hello->peer);
  }
  link.stage = stage;
  if (stage == Link::Stage::up) linked_[link.hello->peer] = &link;
}

std::vector<std::uint64_t> LinkTable::numbers_of_linked() const {
  std::vector<std::uint64_t> numbers;
  numbers.reserve(linked_.size());
  for (const auto& [peer, link] : linked_) numbers.push_back(link->number);
  return numbers;
}

void LinkTable::received(std::uint64_t number, std::string_view payload) {
  Link* const link = find(number);
  if (link == nullptr || link->stage == Link::Stage::leaving) return;
  link->silence = Duration{};
  auto message = wire::decode<wire::LinkMessage>(payload);
  if (!message.ok()) {
    mesh_.note_once("closing the connection to " + net::to_text(link->remote) +
                    ": cannot decode its message (" + message.error().message +
                    "). It may run a different version of gpl");
    return drop(number);
  }
  if (link->stage == Link::Stage::greeting) return heard_first(*link, std::move(message).value());
  if (link->stage == Link::Stage::up) heard(*link, std::move(message).value());
}

void LinkTable::heard(Link& link, wire::LinkMessage message) {
  if (const auto* ping = std::get_if<wire::Ping>(&message)) {
    link.send(wire::Pong{ping->number});
  } else if (const auto* pong = std::get_if<wire::Pong>(&message)) {
    answered(link, pong->number);
  } else if (const auto* refused = std::get_if<wire::LinkRefused>(&message)) {
    heard_refusal(
        link, *refused,
        link.hello->name + " (" + net::to_text(link.remote) + ") closed the connection: ");
  } else if (!std::holds_alternative<wire::LinkHello>(message)) {
    callbacks_.message(link, std::move(message));
  }
}

void LinkTable::set_epoch(std::uint64_t epoch) {
  if (std::exchange(own_.epoch, epoch) == epoch) return;
  std::vector<std::uint64_t> numbers;
  for (const auto& [number, link] : links_) numbers.push_back(number);
  for (const std::uint64_t number : numbers) drop(number);
}

std::vector<wire::LinkHello> LinkTable::incompatible_peers() const {
  std::vector<wire::LinkHello> hellos;
  for (const auto& [peer, heard] : incompatible_)
    if (mesh_.loop.now() < heard.second) hellos.push_back(heard.first);
  return hellos;
}

void LinkTable::drop(std::uint64_t number) {
  auto node = links_.extract(number);
  if (node.empty()) return;
  Link& link = *ended_.emplace_back(std::move(node.mapped()));
  mesh_.loop.at_end_of_turn(mesh_.weakly([this] { ended_.clear(); }));
  link.connection->close();
  link.deadline.cancel();
  const Link::Stage was = link.stage;
  set_stage(link, Link::Stage::leaving);
  if (was == Link::Stage::up) {
    if (told_.down) told_.down(link.hello->peer);
    if (mesh_.closed) return;
  }
  after_end(link, was);
}

void LinkTable::after_end(const Link& link, Link::Stage was) {
  judge_waiting(link.number);
  if (mesh_.closed) return;
  if (was != Link::Stage::up) return link.goal ? dialer_.retry(*link.goal) : void();
  dialer_.lost(link.hello->peer);
  if (linked_.empty()) dialer_.dial_seeds();
}

/// From here on it is the link with that peer.
void LinkTable::take(Link& link) {
  greet(link);
  incompatible_.erase(link.hello->peer);
  set_stage(link, Link::Stage::up);
  link.deadline.cancel();
  link.up_since = mesh_.loop.now();
  link.silence = Duration{};
  link.connection->set_frame_limit(wire::frame_limit_bytes);
  link.connection->resume();
  met(link);
  callbacks_.linked(link);
  if (mesh_.closed) return;
  judge_waiting();
}

void LinkTable::found_cluster(const Link& link) {
  const FoundCluster found{link.hello->cluster, link.address, link.hello->name};
  const auto tell = std::exchange(told_.cluster, nullptr);
  mesh_.closed = true;  // nothing more is to be said
  if (!is_compatible(*link.hello) && told_.twin)
    return std::exchange(told_.twin, nullptr)(
        {Code::unsupported, "cluster " + short_name(found.cluster) + " uses this key, but " +
                                format_mismatch(*link.hello, own_.name)});
  if (tell) tell(found);
}

/// Where it was dialled somebody is whom there is a link with, or this process itself.
void LinkTable::met(const Link& link) {
  if (link.goal) dialer_.met(*link.goal);
}

/// Where it was dialled somebody else is.
void LinkTable::not_there(Link& link) {
  const PeerId* const wanted = link.wanted();
  if (wanted == nullptr) return;
  book_.wrong(*wanted, link.address);
  dialer_.redial(*std::exchange(link.goal, std::nullopt), mesh_.options.pace.least_pause);
}

void LinkTable::greet(Link& link) {
  if (std::exchange(link.greeted, true)) return;
  own_.wireless = probe::is_wireless(probe::SystemRoot());
  own_.said_at = posix::wall_clock();
  own_.process_began = began();
  wire::LinkHello hello = own_;
  link.is_probe = link.goal && probed_.contains(*link.goal);
  if (link.is_probe) hello.cluster = 0;
  link.send(hello);
}

void LinkTable::heard_first(Link& link, wire::LinkMessage message) {
  if (const auto* refused = std::get_if<wire::LinkRefused>(&message))
    return heard_refusal(link, *refused, link.place() + " rejected the connection: ");
  auto* const hello = std::get_if<wire::LinkHello>(&message);
  if (hello == nullptr) {
    mesh_.note_once(net::to_text(link.remote) + " did not identify itself");
    return drop(link.number);
  }
  // Its clock may be days off.
  if (hello->said_at != Instant{})
    hello->process_began = posix::wall_clock() + milliseconds(hello->process_began.since_epoch_ms -
                                                              hello->said_at.since_epoch_ms);
  hello->name = tame_text(hello->name, most_link_name_bytes);
  hello->version = tame_text(hello->version, most_version_bytes);
  link.hello = std::move(*hello);
  if (!link.dialled && !link.is_relayed()) link.address.port = link.hello->port;
  judge(link);
}

/// Only a trusted machine with a later roster can tell that this one is no longer a member.
void LinkTable::heard_refusal(Link& link, const wire::LinkRefused& refused,
                              const std::string& prefix) {
  const std::string message = prefix + tame_text(refused.why, most_why_bytes);
  const bool is_final = *refused.roster > mesh_.roster.version &&
                        mesh_.admit(link.static_key, link.is_signed).value_or(MemberRole::worker) ==
                            MemberRole::admin;
  const auto end = is_final ? std::exchange(told_.twin, nullptr) : nullptr;
  const bool has_left = mesh_.roster.is_ephemeral(own_.peer) && mesh_.roster.is_revoked(own_.peer);
  if (!is_final && !has_left) mesh_.note_once(message);
  drop(link.number);
  if (end && !mesh_.closed) end(Error{Code::denied, message});
}

/// Closes the link and returns false unless the roster admits its key under its peer ID.
bool LinkTable::check_access(Link& link) {
  const Status admitted = admit_link(mesh_.roster, link, posix::wall_clock());
  if (admitted.ok()) return true;
  // An ephemeral worker that leaves loses its membership while it is still linked.
  if (!link.is_ephemeral)
    mesh_.note_once("refused " + link.hello->name + " (" + link.remote.host +
                    "), which is not a member");
  link.send(wire::LinkRefused{admitted.error().message, mesh_.roster.version});
  const bool was_up = link.stage == Link::Stage::up;
  leave(link);
  link.deadline =
      mesh_.loop.after(seconds(1), mesh_.weakly([this, number = link.number] { drop(number); }));
  if (was_up && told_.down) told_.down(link.hello->peer);
  return false;
}

void LinkTable::enforce_roster() {
  for (const std::uint64_t number : numbers_of_linked())
    if (Link* link = find(number); link != nullptr && !mesh_.closed) check_access(*link);
}

/// What is to become of a connection whose other end has said who it is.
void LinkTable::judge(Link& link) {
  const wire::LinkHello& hello = *link.hello;
  set_stage(link, Link::Stage::greeting);
  if (!check_access(link)) return;
  // A worker's word must not make this peer discard its log.
  if (link.is_worker && hello.epoch > own_.epoch) return drop(link.number);
  if (mesh_.options.looks_for_cluster() && hello.cluster != 0) return found_cluster(link);
  if (hello.cluster == 0 && !link.dialled) {  // it only looks whether somebody is here
    if (!is_compatible(hello) && hello.peer != PeerId{}) note_incompatible(hello);
    greet(link);
    return leave(link);
  }
  if (hello.cluster != own_.cluster) return refuse_foreign(link);
  if (link.is_probe && is_compatible(hello)) {
    if (link.goal) probed_.erase(*link.goal);
    return drop(link.number);
  }
  if (hello.process == own_.process) return met_itself(link);
  if (const PeerId* const wanted = link.wanted();
      wanted != nullptr && (*wanted != hello.peer || *wanted == own_.peer))
    not_there(link);
  if (hello.peer == own_.peer) return met_twin(link);
  if (hello.peer.value == 0) return drop(link.number);
  if (!is_compatible(hello)) return met_other_protocol(link);
  if (hello.epoch != own_.epoch) return met_other_epoch(link);
  if (Link* const old = link_to(linked_, hello.peer)) return judge_rival(link, *old);
  if (may_be_dialling(link)) return hold(link);
  take(link);
}

/// There is a link with that peer already.
void LinkTable::judge_rival(Link& link, Link& old) {
  if (old.hello->process == link.hello->process) {
    if (precedence_of(link, own_.peer) > precedence_of(old, own_.peer)) {
      drop(old.number);
      // A connection that was waiting for the old link may have taken its place.
      if (!mesh_.closed && link.stage == Link::Stage::greeting) judge(link);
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
bool LinkTable::may_be_dialling(const Link& link) const {
  if (link.dialled || link.hello->peer < own_.peer) return false;
  for (const auto& [number, other] : links_) {
    if (!other->dialled || other->stage != Link::Stage::greeting) continue;
    const PeerId* const wanted = other->wanted();
    if (wanted != nullptr ? *wanted == link.hello->peer : other->remote.host == link.remote.host)
      return true;
  }
  return false;
}

/// Those that were held, and those that waited for the end of a link, by its number.
void LinkTable::judge_waiting(std::uint64_t ended) {
  const auto is_waiting = [ended](const Link& link) {
    return link.stage == Link::Stage::held ||
           (link.stage == Link::Stage::asking && link.asked == ended);
  };
  std::vector<std::uint64_t> waiting;
  for (const auto& [number, link] : links_)
    if (is_waiting(*link)) waiting.push_back(number);
  // Judging one connection calls this function again, which may accept the later ones.
  for (const std::uint64_t number : waiting)
    if (Link* const link = find(number); link != nullptr && !mesh_.closed && is_waiting(*link))
      judge(*link);
}

void LinkTable::hold(Link& link) {
  set_stage(link, Link::Stage::held);
  link.connection->pause();
}

/// The old link may be dead without that this side knows, as after a power loss over there.
void LinkTable::ask(Link& old, Link& newcomer) {
  set_stage(newcomer, Link::Stage::asking);
  newcomer.connection->pause();
  newcomer.asked = old.number;
  newcomer.ping = ++last_ping_;
  old.send(wire::Ping{newcomer.ping});
  const Moment due = mesh_.loop.now() + mesh_.options.pace.pong_within;
  newcomer.deadline = mesh_.loop.at(
      due, mesh_.weakly([this, number = newcomer.number, due] { give_way(number, due); }));
}

void LinkTable::give_way(std::uint64_t number, Moment due) {
  Link* const newcomer = find(number);
  if (newcomer == nullptr || newcomer->stage != Link::Stage::asking) return;
  Link* const old = find(newcomer->asked);
  // If this loop stood still, the answer may be here, unread.
  const bool is_late = mesh_.loop.now() - due > mesh_.options.pace.pong_within;
  if (old != nullptr && is_late) return ask(*old, *newcomer);
  if (old == nullptr) return judge(*newcomer);
  drop(old->number);  // which judges the newcomer
}

void LinkTable::answered(Link& old, std::uint64_t ping) {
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

void LinkTable::refuse(Link& link, const std::string& why) {
  link.send(wire::LinkRefused{why});
  leave(link);
}

void LinkTable::leave(Link& link) {
  set_stage(link, Link::Stage::leaving);
  link.deadline.cancel();
  link.connection->close_after_writing();
}

void LinkTable::refuse_foreign(Link& link) {
  const wire::LinkHello& hello = *link.hello;
  if (hello.cluster == 0) return drop(link.number);
  const std::string why =
      hello.name + " (" + net::to_text(link.address) + ") belongs to cluster " +
      short_name(hello.cluster) + ", and " + own_.name + " (" + where(link.local) +
      ") belongs to cluster " + short_name(own_.cluster) +
      ", although both have the same key. To merge the clusters, keep one of them, and run 'gpl "
      "leave' and then 'gpl worker --join' on each machine of the other";
  mesh_.note_once(why);
  refuse(link, why);
}

/// Two processes say that they are the same peer, and both live: they use copies of one folder.
void LinkTable::refuse_copy(Link& link, Link& old) {
  const wire::LinkHello& hello = *link.hello;
  const std::string why = "two processes claim to be peer " + hello.name + ": one at " +
                          old.place() + ", the other at " + link.place() +
                          ". They use copies of one state directory. The connection to " +
                          old.place() +
                          " is kept. Stop the other process, remove the subdirectory 'peer' from "
                          "its state directory, and join again: gpl worker --join";
  mesh_.note_once(why);
  // They are to settle it between them.
  const AddressReach reach = reach_of(link.address.host);
  if (link.address.port != 0 && (reach == AddressReach::wide || reach == reach_of(old.remote.host)))
    old.send(wire::KnownPeers{{{hello.peer, hello.name, {net::to_text(link.address)}}}});
  refuse(link, why);
}

void LinkTable::met_itself(Link& link) {
  if (!link.dialled) {
    greet(link);
    return leave(link);
  }
  met(link);
  not_there(link);
  drop(link.number);
}

/// Who is behind joins anew: see Peer.
void LinkTable::met_other_epoch(Link& link) {
  const std::uint64_t epoch = link.hello->epoch;
  greet(link);
  leave(link);
  if (epoch > own_.epoch && told_.fenced) told_.fenced(epoch);
}

/// An earlier release may take a hello for acceptance, and report the link as up for a moment. So
/// it gets no hello in response, and is only probed from now on.
void LinkTable::met_other_protocol(Link& link) {
  note_incompatible(*link.hello);
  if (link.goal) probed_.insert(*link.goal);
  if (*link.hello->protocol > wire::protocol) greet(link);
  refuse(link, format_mismatch(*link.hello, own_.name));
}

void LinkTable::note_incompatible(const wire::LinkHello& hello) {
  const Moment now = mesh_.loop.now();
  std::erase_if(incompatible_, [now](const auto& each) { return each.second.second <= now; });
  incompatible_[hello.peer] = {hello,
                               now + Duration{3 * mesh_.options.pace.longest_pause.count_ms}};
  mesh_.note_once(format_mismatch(hello, own_.name));
}

/// By the clock that this machine has now.
Instant LinkTable::began() const {
  return posix::wall_clock() + milliseconds(-(mesh_.loop.now() - began_at_).count_ms);
}

/// Processes that began at once, as far as anybody can tell, are told apart by their numbers.
void LinkTable::met_twin(Link& link) {
  constexpr std::int64_t alike_ms = 10;
  const wire::LinkHello& hello = *link.hello;
  const std::string there = link.place();
  const std::string here = where(link.local);
  const std::int64_t later_ms = began().since_epoch_ms - hello.process_began.since_epoch_ms;
  const bool is_later = std::abs(later_ms) < alike_ms ? own_.process > hello.process : later_ms > 0;
  if (!link.dialled) greet(link);
  leave(link);
  if (!is_later)
    return mesh_.note_once("another gpl at " + there +
                           " uses a copy of this peer's state directory. This process, at " + here +
                           ", started first and keeps running. The other one exits");
  if (const auto tell = std::exchange(told_.twin, nullptr))
    tell(Error{
        Code::busy,
        "this peer is already running at " + there + ". This process, at " + here +
            ", uses a copy of the same state directory. Stop the other process first, or remove " +
            mesh_.options.state_folder +
            "/peer here and join as a new peer with 'gpl worker --join'"});
}

/// Of this peer, at the address of a route.
std::string LinkTable::where(const net::PeerAddress& address) const {
  return net::to_text({address.host, own_.port});
}

}  // namespace gpl::peer
