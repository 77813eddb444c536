#include "gpl/net/far_sessions.h"

#include <algorithm>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "gpl/posix/loop.h"
#include "gpl/posix/ticket.h"
#include "gpl/wire/codec.h"
#include "gpl/wire/course.h"
#include "gpl/wire/frame.h"

namespace gpl::net {
namespace {

constexpr Duration hello_limit = seconds(10);

}  // namespace

struct FarSessions::State : std::enable_shared_from_this<FarSessions::State> {
  /// One connection, from its dialling on.
  struct Far {
    std::optional<net::Connection> connection;
    bool greeted = false;
    std::vector<wire::ClientMessage> waiting;  ///< until it is greeted
    std::size_t open = 0;                      ///< questions
    posix::Timer timer;                        ///< for its hello, then while it is idle
    posix::Ticket ticket;
  };
  struct Asked {
    PeerId peer;  ///< 0: its connection is lost, which is being told
    wire::Course course;
    Told told;
  };

  State(posix::Loop& on, Connect by, Duration idle_limit)
      : loop(on), connect(std::move(by)), idle(idle_limit) {}

  Far& far_with(PeerId peer);
  void dial(PeerId peer, Far& far);
  void send(Far& far, wire::ClientMessage message);
  void refuse(Number number, const Error& why);
  void received(PeerId peer, Far& far, std::string_view payload);
  std::string greet(Far& far, const wire::Answer& answer);
  void deliver(PeerId peer, Number number, wire::Answer answer);
  void lose(PeerId peer, const std::string& why);
  /// Removes a finished request.
  void close(std::map<Number, Asked>::iterator over);

  posix::Loop& loop;
  Connect connect;
  Duration idle;
  std::map<PeerId, Far> fars;
  std::map<Number, Asked> asked;
  Number last_number = 0;
};

FarSessions::State::Far& FarSessions::State::far_with(PeerId peer) {
  const auto [entry, is_new] = fars.try_emplace(peer);
  Far& far = entry->second;
  if (is_new) loop.post(far.ticket.guard([this, peer, &far] { dial(peer, far); }));
  return far;
}

void FarSessions::State::dial(PeerId peer, Far& far) {
  net::Connection::Told told;
  told.frame = far.ticket.guard(
      [this, peer, &far](std::string_view payload) { received(peer, far, payload); });
  told.closed = far.ticket.guard([this, peer](const net::Closing& closing) {
    lose(peer, "connection lost: " + closing.message);
  });
  connect(peer, std::move(told), far.ticket.guard([this, peer, &far](Result<net::Connection> made) {
    if (!made.ok()) return lose(peer, made.error().message);
    far.connection.emplace(std::move(made).value());
    far.connection->send(wire::encode(wire::ClientMessage{0, wire::Hello{}}));
    far.timer = loop.after(hello_limit, [this, peer] { lose(peer, "the peer is not responding"); });
  }));
}

/// A request that cannot be sent fails from the loop, never from within.
void FarSessions::State::send(Far& far, wire::ClientMessage message) {
  if (!far.greeted) return far.waiting.push_back(std::move(message));
  ByteChain payload = wire::encode_chain(message);
  if (payload.size() <= wire::frame_limit_bytes) return far.connection->send(std::move(payload));
  const Error why{Code::too_large, "request too large: " + std::to_string(payload.size()) +
                                       " bytes, but the limit is " +
                                       std::to_string(wire::frame_limit_bytes)};
  loop.post(far.ticket.guard([this, number = message.question, why] { refuse(number, why); }));
}

void FarSessions::State::refuse(Number number, const Error& why) {
  const auto entry = asked.find(number);
  if (entry == asked.end()) return;
  const Told told = std::move(entry->second.told);
  close(entry);
  told(why);
}

void FarSessions::State::received(PeerId peer, Far& far, std::string_view payload) {
  Result<wire::PeerMessage> message =
      wire::decode<wire::PeerMessage>(payload, far.connection->frame_owner());
  if (!message.ok())
    return lose(peer, "cannot decode the peer's response (" + message.error().message +
                          "). It may run a different version of gpl");
  if (far.greeted) return deliver(peer, message.value().question, std::move(message.value().body));
  if (const std::string fault = greet(far, message.value().body); !fault.empty()) lose(peer, fault);
}

/// Returns the error, or "".
std::string FarSessions::State::greet(Far& far, const wire::Answer& answer) {
  if (const auto* refused = std::get_if<wire::Refused>(&answer)) return refused->message;
  const auto* hello = std::get_if<wire::Hello>(&answer);
  if (hello == nullptr) return "protocol error: the peer sent no hello message";
  if (!hello->is_compatible())
    return "the peer runs gpl " + hello->version +
           ", which is incompatible with gpl " GPL_VERSION
           ". Install the same version on both machines";
  far.timer.cancel();
  far.connection->set_frame_limit(wire::frame_limit_bytes);
  far.greeted = true;
  for (wire::ClientMessage& message : std::exchange(far.waiting, {})) send(far, std::move(message));
  return "";
}

void FarSessions::State::deliver(PeerId peer, Number number, wire::Answer answer) {
  const auto entry = asked.find(number);
  if (entry == asked.end() || entry->second.peer != peer) return;
  const auto self = shared_from_this();
  const bool last = entry->second.course.is_last(answer);
  // The callback may cancel its own request.
  Told told = std::move(entry->second.told);
  if (last) close(entry);
  if (const auto* again = std::get_if<wire::Again>(&answer))
    return told(
        Error{Code::busy, again->why.empty() ? "the peer is not ready to respond" : again->why});
  told(std::move(answer));
  if (last) return;
  if (const auto still = asked.find(number); still != asked.end())
    still->second.told = std::move(told);
}

/// A callback may send new requests, or cancel those that have not failed yet.
void FarSessions::State::lose(PeerId peer, const std::string& why) {
  const auto self = shared_from_this();
  const Error error{Code::not_found, why};
  auto far = fars.extract(peer);  // one of its callbacks may be what runs
  far.mapped().ticket.drop();
  std::vector<Number> open;
  for (auto& [number, question] : asked)
    if (question.peer == peer) {
      question.peer = PeerId{};
      open.push_back(number);
    }
  for (const Number number : open)
    if (const auto question = asked.extract(number); !question.empty())
      question.mapped().told(error);
}

void FarSessions::State::close(std::map<Number, Asked>::iterator over) {
  const PeerId peer = over->second.peer;
  asked.erase(over);
  const auto far = fars.find(peer);
  if (far == fars.end() || --far->second.open > 0 || !far->second.greeted) return;
  far->second.timer = loop.after(idle, [this, peer] { fars.erase(peer); });
}

Error FarSessions::why_not(const Result<wire::Answer>& said) {
  if (!said.ok()) return said.error();
  const auto* refused = std::get_if<wire::Refused>(&said.value());
  return {Code::not_found,
          refused != nullptr ? refused->message : "the peer sent an unexpected response"};
}

FarSessions::FarSessions(posix::Loop& loop, Connect connect, Duration idle)
    : state_(std::make_shared<State>(loop, std::move(connect), idle)) {}

FarSessions::~FarSessions() {
  // One of its callbacks may be what ends it.
  state_->asked.clear();
  state_->fars.clear();
}

FarSessions::Number FarSessions::ask(PeerId peer, wire::Question question, Told told) {
  Number number = 0;
  while (number == 0 || state_->asked.contains(number)) number = ++state_->last_number;
  State::Far& far = state_->far_with(peer);
  ++far.open;
  if (far.greeted) far.timer.cancel();
  state_->asked.emplace(number, State::Asked{peer, wire::Course(question), std::move(told)});
  state_->send(far, {number, std::move(question)});
  return number;
}

void FarSessions::say(Number number, wire::Question body) {
  const auto entry = state_->asked.find(number);
  if (entry == state_->asked.end()) return;
  if (auto* taken = std::get_if<wire::Taken>(&body)) taken->question = number;
  if (auto* signal = std::get_if<wire::SignalExec>(&body)) signal->question = number;
  const auto far = state_->fars.find(entry->second.peer);
  if (far != state_->fars.end()) state_->send(far->second, {number, std::move(body)});
}

void FarSessions::forget(Number number) {
  const auto entry = state_->asked.find(number);
  if (entry == state_->asked.end()) return;
  if (entry->second.course.goes_on()) say(number, wire::SignalExec{0, 0});
  state_->close(entry);
}

void FarSessions::lost(PeerId peer) {
  const auto far = state_->fars.find(peer);
  if (far == state_->fars.end()) return;
  state_->loop.post(far->second.ticket.guard(
      [state = state_.get(), peer] { state->lose(peer, "the connection to the peer was lost"); }));
}

}  // namespace gpl::net
