#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "gpl/auth/channel.h"
#include "gpl/auth/key.h"
#include "gpl/core/result.h"

namespace gpl::auth {

/// The first 8 bytes of BLAKE2b-256, as 16 hex digits: what people and mDNS are told of a key.
std::string digest_name(std::string_view bytes);

/// What a connection is for; the initiator says so, encrypted.
enum class Purpose : std::uint8_t {
  client = 1,  ///< a person's command: client protocol
  link = 2,    ///< between two peers: link protocol; machines only
  relay = 3,   ///< one peer on behalf of another's clients: client protocol; machines only
  /// One peer to another that cannot dial it, and has asked for this: client protocol, on which who
  /// was dialled asks; machines only.
  callback = 4,
  join = 5,  ///< client protocol, to redeem a ticket; role member only
  /// Bytes for another peer, which the responder only copies; machines only. The channel is not
  /// used.
  passage = 6,
};

/// Of the protocol between machines. Both ends are told in the clear.
struct ProtocolRange {
  std::uint16_t oldest = 1;
  std::uint16_t newest = 1;
  friend bool operator==(const ProtocolRange&, const ProtocolRange&) = default;
};
inline constexpr ProtocolRange spoken_protocols{1, 1};

/// How an initiator begins.
struct Call {
  Key key;
  Role role = Role::client;  ///< one that the key can prove: any of the cluster key, else the key's
  KeyPair own;               ///< the static pair
  Purpose purpose = Purpose::client;
  ProtocolRange protocols = spoken_protocols;
  /// Required for Role::member: whether to accept the responder. `is_signed` is as in Established.
  std::function<bool(const KeyBytes& remote_static, bool is_signed)> trusts = {};
};
/// With what a responder answers: a peer, with the cluster key or a member key.
struct Answering {
  Key key;
  KeyPair own;
  ProtocolRange protocols = spoken_protocols;
};

/// What both sides have agreed on.
struct Established {
  Channel channel;
  KeyBytes remote_static{};
  Role role = Role::client;  ///< of the initiator
  Purpose purpose = Purpose::client;
  std::uint16_t protocol = 1;
  bool is_signed = false;  ///< the cluster key has signed `remote_static`
};

/// One side of how a connection between machines begins, as pure steps over its bytes:
///
///   initiator: hello (magic "gpl", role, protocol range), Noise message 1 (no payload: it can be
///   replayed); responder: its hello (magic, an outcome, protocol range), and only if that is fine
///   Noise message 2 (its hello once more, signature of its static key by the cluster); initiator:
///   Noise message 3 (purpose; signature of its static key if it is a peer).
///
/// The initiator's hello is the prologue; both go on with the newest protocol that both speak.
/// Every message has a length known before it is taken. Who has no key learns the responder's
/// hello, no more. gpl-protocol(7) has the layout.
class Handshake {
 public:
  static Handshake initiate(const Call& call);
  static Handshake respond(const Answering& answering);
  ~Handshake();
  Handshake(Handshake&&) noexcept;
  Handshake& operator=(Handshake&&) noexcept;

  /// Bytes to send now: to be asked for after the making, and after each `take`, also one that
  /// failed (a responder's hello says why). Empty: none.
  std::string output();
  /// How many more bytes of the stream it wants before it can go on: no more are to be read, as
  /// what follows is the channel's. 0: it is done.
  std::size_t wanted() const;
  /// Takes exactly `wanted()` bytes. Errors: Code::denied (another key, or a role that this key
  /// does not prove, with what a person can do about it), Code::unsupported (no protocol in common,
  /// with both ranges), Code::invalid (this is no gpl). After one the connection is to be closed.
  Status take(std::string_view bytes);

  bool complete() const;
  /// Requires `complete`; once.
  Established established();

 private:
  struct State;
  explicit Handshake(std::unique_ptr<State> state);
  std::unique_ptr<State> state_;
};

/// No handshake has a message above this.
inline constexpr std::size_t handshake_message_limit_bytes = 512;

/// What each end says in the clear before the handshake: gpl-protocol(7). The form is the same in
/// all protocols, so that any two versions can tell each other what they speak.
inline constexpr std::size_t hello_bytes = 8;

enum class HelloOutcome : std::uint8_t {
  fine = 0,          ///< message 2 follows
  no_protocol = 1,   ///< none in common
  refused = 2,       ///< message 1 is not of this cluster's key for the role
  members_only = 3,  ///< the responder has no shared key
};

struct Hello {
  std::uint8_t word = 0;  ///< the initiator's Role, the responder's HelloOutcome
  ProtocolRange protocols;
  /// The initiator offers AES-GCM for the records, or the responder accepts that offer. It is sent
  /// as the oldest protocol 0 in place of 1, which a responder without AES-GCM ignores.
  bool aes_gcm = false;
};

std::string encode(const Hello& hello);
/// Requires `hello_bytes` bytes. Nothing: this is no gpl.
std::optional<Hello> decode_hello(std::string_view bytes);

/// The newest that both speak; nothing when there is none.
std::optional<std::uint16_t> newest_common(const ProtocolRange& one, const ProtocolRange& other);
/// "1", "2 to 4".
std::string words_of(const ProtocolRange& range);

}  // namespace gpl::auth
