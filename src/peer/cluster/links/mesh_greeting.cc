// Decides whether a connection becomes the link with a peer.
#include <cstddef>
#include <cstdlib>
#include <utility>

#include "gpl/core/text.h"
#include "gpl/peer/identity.h"
#include "gpl/posix/clock.h"
#include "gpl/probe/machine.h"
#include "peer/cluster/links/link_access.h"
#include "peer/cluster/links/mesh_state.h"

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

}  // namespace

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

void Mesh::State::greet(Link& link) {
  if (std::exchange(link.greeted, true)) return;
  own.wireless = probe::is_wireless(probe::SystemRoot());
  own.said_at = posix::wall_clock();
  own.process_began = began();
  link.send(own);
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
  if (!link.dialled && !link.is_relayed()) link.address.port = link.hello->port;
  judge(link);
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
  for (const std::uint64_t number : numbers_of_linked())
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

/// There is a link with that peer already.
void Mesh::State::judge_rival(Link& link, Link& old) {
  if (old.hello->process == link.hello->process) {
    if (precedence_of(link, own.peer) > precedence_of(old, own.peer)) {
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

/// Of this peer, at the address of a route.
std::string Mesh::State::where(const net::PeerAddress& address) const {
  return net::to_text({address.host, own.port});
}

}  // namespace gpl::peer
