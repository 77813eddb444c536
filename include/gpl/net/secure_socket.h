#pragma once

#include <cstdint>
#include <functional>
#include <set>
#include <string>

#include "gpl/auth/handshake.h"
#include "gpl/core/result.h"
#include "gpl/core/time.h"
#include "gpl/net/address.h"
#include "gpl/posix/fd.h"
#include "gpl/posix/loop.h"

namespace gpl::net {

/// A connected socket whose two ends know each other: what follows on it is the channel's.
struct SecureSocket {
  posix::Fd socket;
  auth::Established session;
  PeerAddress remote;  ///< numeric, as the socket has it
  PeerAddress local;   ///< the own end: the address of the route to the other
};

/// Connects by TCP, then shakes hands as the initiator. `done` is called once, from the loop:
/// errors of auth::Handshake, Code::not_found when nobody is there, or the other end closes or says
/// nothing within `at_most` (which is for all of it). Requires a numeric host (see `resolve`); a
/// link-local one needs its scope: "fe80::1%eth0". Dropping it gives up.
class SecureDialer {
 public:
  using Done = std::function<void(Result<SecureSocket>)>;
  SecureDialer(posix::Loop& loop, const PeerAddress& address, auth::Call call, Duration at_most,
               Done done);
  /// Shakes hands over a socket that is already connected. `where` names it in errors.
  SecureDialer(posix::Loop& loop, posix::Fd socket, const PeerAddress& where, auth::Call call,
               Duration at_most, Done done);

 private:
  struct State;
  posix::Held<State> state_;
};

/// Who was turned away, as notes for a log: the first at once, then those that came since, together
/// and not before `pause` has passed, however many come.
class Refusals {
 public:
  /// `note` may be empty.
  Refusals(posix::Loop& loop, std::function<void(const std::string&)> note,
           Duration pause = seconds(60));
  void add(const std::string& host, const std::string& why);

 private:
  void tell();

  posix::Loop& loop_;
  std::function<void(const std::string&)> note_;
  Duration pause_;
  posix::Timer quiet_;  ///< pending: too soon for another note
  std::uint64_t count_ = 0;
  std::set<std::string> hosts_;  ///< not all of many
  bool more_hosts_ = false;
  std::string why_;  ///< of the last
};

struct GateLimits {
  std::size_t handshakes = 256;        ///< at a time; beyond them the oldest goes
  std::size_t handshakes_a_host = 64;  ///< of these from one address
  Duration at_most = seconds(5);       ///< for a handshake
};

/// Shakes hands with who connects: a stranger costs a socket and under 1 KiB for a few seconds, and
/// is closed without a word but the hello. Failures are noted at most once a minute, with how many
/// there were and from where.
class Gate {
 public:
  struct Told {
    std::function<void(SecureSocket)> entered;
    std::function<void(const std::string& note)> note;  ///< may be empty
  };
  Gate(posix::Loop& loop, auth::Answering answering, GateLimits limits, Told told);

  /// What a Listener has accepted.
  void take(posix::Fd socket, const PeerAddress& from);

 private:
  struct State;
  posix::Held<State> state_;
};

}  // namespace gpl::net
