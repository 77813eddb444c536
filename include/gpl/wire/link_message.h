#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "gpl/core/command.h"
#include "gpl/core/id.h"
#include "gpl/core/one_of.h"
#include "gpl/core/time.h"
#include "gpl/core/worker.h"
#include "gpl/raft/message.h"

/// What two peers say to each other on their link, one message a frame. Any may be lost with the
/// link. What one asks of another is a question of client_message.h.
namespace gpl::wire {

/// The first message of either side. Its form is the same in all releases, which may add members.
struct LinkHello {
  static constexpr std::size_t may_grow_beyond = 9;
  PeerId peer;
  std::uint64_t cluster = 0;  ///< 0: it only requests the other side's hello
  std::string name;           ///< of the machine
  std::string version;        ///< of gpl, for people
  std::uint64_t process =
      0;  ///< drawn when the process began: a copy of a state folder has another
  Instant process_began;
  std::uint16_t port = 0;   ///< where it listens; 0: nowhere
  bool on_battery = false;  ///< a laptop, plugged in or not: no good voter
  bool wireless = false;    ///< its default route is by radio
  std::uint64_t epoch = 0;  ///< of the cluster, as far as it knows: others have no link with it
  /// Its clock as it says this: so `process_began` is known by the clock of who hears it.
  Instant said_at = {};
  Added<std::uint32_t> protocol = {};  ///< wire::protocol of its gpl
  Added<std::uint32_t> unused = {};    ///< must stay 0: other values make earlier releases exit
  Added<bool> never_votes = {};
  friend bool operator==(const LinkHello&, const LinkHello&) = default;
};
/// The other side is not taken as a peer; the link ends with it.
struct LinkRefused {
  std::string why;                     ///< for a person
  Added<RosterVersion> roster = {};    ///< set if this version of the roster excludes the receiver
  friend bool operator==(const LinkRefused&, const LinkRefused&) = default;
};
struct Ping {
  std::uint64_t number = 0;
  friend bool operator==(const Ping&, const Ping&) = default;
};
struct Pong {
  std::uint64_t number = 0;
  friend bool operator==(const Pong&, const Pong&) = default;
};
/// Peers of the cluster, and where they have been reached: hints.
struct KnownPeer {
  PeerId peer;
  std::string name;
  std::vector<std::string> addresses;  ///< as net::parse_peer_address takes them, the best first
  friend bool operator==(const KnownPeer&, const KnownPeer&) = default;
};
struct KnownPeers {
  std::vector<KnownPeer> peers;
  friend bool operator==(const KnownPeers&, const KnownPeers&) = default;
};
struct RaftSays {
  raft::Message message;
  friend bool operator==(const RaftSays&, const RaftSays&) = default;
};
/// To the leader. Answered with Proposed once it is in its log, or NotProposed.
struct Propose {
  std::uint64_t number = 0;
  std::vector<Command> commands;  ///< of one entry
  friend bool operator==(const Propose&, const Propose&) = default;
};
struct Proposed {
  std::uint64_t number = 0;
  raft::Index index = 0;
  raft::Term term = 0;
  friend bool operator==(const Proposed&, const Proposed&) = default;
};
struct NotProposed {
  std::uint64_t number = 0;
  bool again = true;  ///< it does not lead, or hands over; else it never will be
  std::string why;
  friend bool operator==(const NotProposed&, const NotProposed&) = default;
};
/// To the leader: the sender's process is about to end, and gives up its vote; or it leaves the
/// cluster for good. Answered with GivenUp once that is committed.
struct GiveUp {
  bool leave = false;
  friend bool operator==(const GiveUp&, const GiveUp&) = default;
};
struct GivenUp {
  friend bool operator==(const GivenUp&, const GivenUp&) = default;
};
/// The asked peer is to dial the asker, who cannot dial it: a connection of Purpose::callback, on
/// which the asker asks.
struct CallBack {
  friend bool operator==(const CallBack&, const CallBack&) = default;
};

/// Answered with RosterIs if the receiver has a later version.
struct AskRoster {
  RosterVersion known;
  friend bool operator==(const AskRoster&, const AskRoster&) = default;
};
/// Also the content of the file STATE/peer/roster.
struct RosterIs {
  Roster roster;
  friend bool operator==(const RosterIs&, const RosterIs&) = default;
};

/// Requests a link between two peers that do not keep one. The leader
/// forwards it, `to` replies in the same way, and each side dials the other.
struct Rendezvous {
  PeerId from;
  PeerId to;
  std::vector<std::string> addresses;  ///< of `from`; the leader adds the one that it observes
  bool is_reply = false;
  friend bool operator==(const Rendezvous&, const Rendezvous&) = default;
};
/// The sender does not need the link. The receiver closes the link unless it needs the link itself.
struct LinkUnused {
  friend bool operator==(const LinkUnused&, const LinkUnused&) = default;
};

/// Arranges a connection through a third peer, the relay, which copies its bytes.
struct RelayStep {
  enum class Kind : std::uint8_t {
    ask,    ///< to a possible relay: has it a direct link with `peer`?
    offer,  ///< its response if it has
    call,   ///< from the relay: `peer` has connected to it, and waits for the receiver
  };
  Kind kind = Kind::ask;
  PeerId peer;
  friend bool operator==(const RelayStep&, const RelayStep&) = default;
};
/// The sender has tried to connect to the receiver's port.
struct PortTested {
  bool is_open = false;
  friend bool operator==(const PortTested&, const PortTested&) = default;
};
/// To the leader: whether the sender wants log entries only when they concern it. It holds for the
/// term and the link. Unless `is_lazy`, the response is PaceSet.
struct SetPace {
  bool is_lazy = false;
  friend bool operator==(const SetPace&, const SetPace&) = default;
};
struct PaceSet {
  raft::Index commit = 0;  ///< the leader's
  friend bool operator==(const PaceSet&, const PaceSet&) = default;
};

struct LinkMessages
    : Alternatives<LinkHello, LinkRefused, Ping, Pong, KnownPeers, RaftSays, Renew, Renewed,
                   Propose, Proposed, NotProposed, GiveUp, GivenUp, CallBack, AskRoster, RosterIs,
                   Rendezvous, LinkUnused, RelayStep, PortTested, SetPace, PaceSet> {};
using LinkMessage = OneOf<LinkMessages>;

}  // namespace gpl::wire

extern template class gpl::OneOf<gpl::wire::LinkMessages>;
