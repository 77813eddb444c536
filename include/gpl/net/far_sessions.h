#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <utility>
#include <vector>

#include "gpl/core/id.h"
#include "gpl/core/result.h"
#include "gpl/core/time.h"
#include "gpl/net/connection.h"
#include "gpl/posix/loop.h"
#include "gpl/wire/client_message.h"

namespace gpl::net {

/// Sends requests of the client protocol to several peers. Each peer gets a connection at the first
/// request, which is closed when it has been unused for a while.
class FarSessions {
 public:
  using Number = std::uint32_t;
  /// Every answer, up to the last one (wire::Course), or an Error, which is the last. SendInput
  /// stays open until it is forgotten. Code::not_found: the peer cannot be reached, or its
  /// connection was lost: ask again when that may have changed; Code::busy: it has no answer now:
  /// ask again in a moment; Code::too_large: the question fits no frame. From the loop, never from
  /// within a call.
  using Told = std::function<void(Result<wire::Answer>)>;

  /// How it comes to a connection with a peer on which nothing has been said yet, and which tells
  /// this. `made` is called once, at once or later.
  using Made = std::function<void(Result<net::Connection>)>;
  using Connect = std::function<void(PeerId, net::Connection::Told, Made made)>;

  /// A connection without a question is closed after `idle`: to make one takes some times as long
  /// as a short question.
  FarSessions(posix::Loop& loop, Connect connect, Duration idle = seconds(600));
  ~FarSessions();
  FarSessions(const FarSessions&) = delete;
  FarSessions& operator=(const FarSessions&) = delete;

  [[nodiscard]] Number ask(PeerId peer, wire::Question question, Told told);
  /// Asks one after the other until one answers with a T. Told which, or why the last one did not;
  /// at once where there is none to ask.
  template <class T>
  void ask_in_turn(std::vector<PeerId> peers, const wire::Question& question,
                   std::function<void(PeerId, Result<T>)> told,
                   Error why = {Code::not_found, "no other peer is connected"}) {
    if (peers.empty()) return told(PeerId{}, std::move(why));
    const PeerId peer = peers.front();
    peers.erase(peers.begin());
    static_cast<void>(ask(peer, question, [=, this](Result<wire::Answer> said) {
      if (T* answer = said.ok() ? std::get_if<T>(&said.value()) : nullptr)
        return told(peer, std::move(*answer));
      ask_in_turn<T>(peers, question, told, why_not(said));
    }));
  }
  /// Something about an open question (Taken, SignalExec, SendInput, TunnelData): the number in it
  /// is put right. Nothing for one that is not open.
  void say(Number number, wire::Question body);
  /// Tells nothing more of it. Where it would go on (Follow, FollowAttempt, ExecInTask, WaitFor)
  /// the other peer is told so: SignalExec with signal 0.
  void forget(Number number);
  /// The peer has no link any more: it may be stopped, and its connection never break.
  void lost(PeerId peer);
  /// Describes a response that is not the expected one.
  static Error why_not(const Result<wire::Answer>& said);

 private:
  struct State;
  std::shared_ptr<State> state_;
};

/// Returns a callback for a dialer that passes its socket to FarSessions.
template <class Socket>
std::function<void(Result<Socket>)> adopt_for(posix::Loop& loop, Connection::Told told,
                                              FarSessions::Made made) {
  return [&loop, told = std::move(told), made = std::move(made)](Result<Socket> socket) {
    made(socket.ok() ? Connection::adopt(loop, std::move(socket).value(), {}, told)
                     : socket.error());
  };
}

}  // namespace gpl::net
