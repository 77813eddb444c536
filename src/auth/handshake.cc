#include "gpl/auth/handshake.h"

#include <algorithm>
#include <array>
#include <cassert>
#include <utility>

#include "auth/cipher.h"
#include "auth/noise.h"
#include "gpl/core/bytes.h"

namespace gpl::auth {
namespace {

constexpr std::size_t signature_bytes = std::tuple_size_v<Signature>;
constexpr std::size_t message_1_bytes = 32 + tag_bytes;
constexpr std::size_t message_2_payload_bytes = hello_bytes + signature_bytes;
constexpr std::size_t message_2_bytes = 32 + 32 + tag_bytes + message_2_payload_bytes + tag_bytes;
constexpr std::size_t message_3_payload_bytes(Role role) {
  return role == Role::peer || role == Role::member ? 1 + signature_bytes : 1;
}
constexpr std::size_t message_3_bytes(Role role) {
  return 32 + tag_bytes + message_3_payload_bytes(role) + tag_bytes;
}
static_assert(message_2_bytes <= handshake_message_limit_bytes);
static_assert(message_3_bytes(Role::peer) <= handshake_message_limit_bytes);

/// What is awaited next.
enum class Stage {
  initiators_hello,
  message_1,
  responders_hello,
  message_2,
  message_3,
  complete,
  failed
};

std::optional<Role> role_of(std::uint8_t word) {
  for (const Role role : {Role::peer, Role::client, Role::observer, Role::member})
    if (static_cast<std::uint8_t>(role) == word) return role;
  return std::nullopt;
}

std::optional<Purpose> purpose_of(std::uint8_t word) {
  for (const Purpose purpose : {Purpose::client, Purpose::link, Purpose::relay, Purpose::callback,
                                Purpose::join, Purpose::passage})
    if (static_cast<std::uint8_t>(purpose) == word) return purpose;
  return std::nullopt;
}

bool may(Role role, Purpose purpose) {
  return purpose == Purpose::client || role == Role::member ||
         (role == Role::peer && purpose != Purpose::join);
}

Signature signature_in(std::string_view bytes) {
  assert(bytes.size() == signature_bytes);
  Signature signature{};
  std::copy_n(octets(bytes), signature.size(), signature.begin());
  return signature;
}

std::string signed_by(const Key& key, const KeyBytes& static_public) {
  const Result<Signature> signature = key.sign(static_public);
  // A member has no signature, and sends zeros.
  return std::string(text_of(signature.ok() ? signature.value() : Signature{}));
}

Error no_protocol(const ProtocolRange& own, const ProtocolRange& other) {
  const bool here = own.newest < other.oldest;
  return {Code::unsupported, "no protocol version in common: the remote side supports " +
                                 words_of(other) + ", and this gpl supports " + words_of(own) +
                                 ". Upgrade gpl on " +
                                 (here ? "this machine" : "the remote machine")};
}

Error no_gpl() {
  return {Code::invalid, "the remote side is not gpl: its response is not a gpl handshake"};
}

Error refused(Role role) {
  if (role == Role::member) return {Code::denied, "that machine belongs to another cluster"};
  const std::string shown = role == Role::peer ? "show" : "derive " + std::string(name_of(role));
  return {Code::denied,
          "this machine's key was refused: it belongs to another cluster, or the cluster's key was "
          "replaced. To use that cluster, run 'gpl key " +
              shown +
              "' on one of its machines and pass the output to 'gpl key set' on this machine"};
}

constexpr std::string_view magic = "gpl";

}  // namespace

std::string digest_name(std::string_view bytes) {
  constexpr std::size_t shown_bytes = 8;
  std::array<unsigned char, 32> digest{};
  crypto_generichash_blake2b(digest.data(), digest.size(), octets(bytes), bytes.size(), nullptr, 0);
  std::string name(2 * shown_bytes + 1, '\0');
  sodium_bin2hex(name.data(), name.size(), digest.data(), shown_bytes);
  name.pop_back();
  return name;
}

struct Handshake::State {
  Side side;
  Key key;
  KeyPair own;
  ProtocolRange protocols;
  Role role = Role::client;           ///< of the initiator
  Purpose purpose = Purpose::client;  ///< of the initiator
  Stage stage;
  std::string out{};
  std::string prologue{};        ///< the initiator's hello
  std::optional<Hello> hello{};  ///< of the other side
  std::uint16_t protocol = 0;
  std::optional<NoiseHandshake> noise{};
  bool handed_out = false;
  decltype(Call::trusts) trusts{};
  bool is_signed = false;
  bool offers_aes_gcm = protocols.oldest == 1 && has_aes_gcm();

  /// Both hellos are authenticated, as the prologue and in message 2, so nobody else can choose.
  bool uses_aes_gcm() const { return offers_aes_gcm && hello->aes_gcm; }

  Status take_initiators_hello(std::string_view bytes);
  Status take_message_1(std::string_view bytes);
  Status take_responders_hello(std::string_view bytes);
  Status take_message_2(std::string_view bytes);
  Status take_message_3(std::string_view bytes);
  Status take(std::string_view bytes);

  std::string encode_answer(HelloOutcome outcome) const {
    return encode(Hello{static_cast<std::uint8_t>(outcome), protocols,
                        outcome == HelloOutcome::fine && uses_aes_gcm()});
  }
};

Handshake::Handshake(std::unique_ptr<State> state) : state_(std::move(state)) {}
Handshake::~Handshake() = default;
Handshake::Handshake(Handshake&&) noexcept = default;
Handshake& Handshake::operator=(Handshake&&) noexcept = default;

Handshake Handshake::initiate(const Call& call) {
  assert(may(call.role, call.purpose));
  const Result<SecretKey> psk = call.key.psk(call.role);
  assert(psk.ok() && "the key does not prove the role");
  auto state = std::make_unique<State>(State{.side = Side::initiator,
                                             .key = call.key,
                                             .own = call.own,
                                             .protocols = call.protocols,
                                             .role = call.role,
                                             .purpose = call.purpose,
                                             .stage = Stage::responders_hello});
  state->trusts = call.trusts;
  state->prologue =
      encode(Hello{static_cast<std::uint8_t>(call.role), call.protocols, state->offers_aes_gcm});
  state->noise.emplace(Side::initiator, state->prologue, psk.value(), state->own);
  state->out = state->prologue + state->noise->write({});
  return Handshake(std::move(state));
}

Handshake Handshake::respond(const Answering& answering) {
  assert(answering.key.role() == Role::peer || answering.key.role() == Role::member);
  return Handshake(std::make_unique<State>(State{.side = Side::responder,
                                                 .key = answering.key,
                                                 .own = answering.own,
                                                 .protocols = answering.protocols,
                                                 .stage = Stage::initiators_hello}));
}

std::string Handshake::output() { return std::exchange(state_->out, {}); }

std::size_t Handshake::wanted() const {
  switch (state_->stage) {
    case Stage::initiators_hello:
    case Stage::responders_hello:
      return hello_bytes;
    case Stage::message_1:
      return message_1_bytes;
    case Stage::message_2:
      return message_2_bytes;
    case Stage::message_3:
      return message_3_bytes(state_->role);
    case Stage::complete:
    case Stage::failed:
      break;
  }
  return 0;
}

Status Handshake::take(std::string_view bytes) {
  assert(bytes.size() == wanted() && !bytes.empty());
  Status taken = state_->take(bytes);
  if (!taken.ok()) {
    state_->stage = Stage::failed;
    state_->noise.reset();
  }
  return taken;
}

Status Handshake::State::take(std::string_view bytes) {
  switch (stage) {
    case Stage::initiators_hello:
      return take_initiators_hello(bytes);
    case Stage::message_1:
      return take_message_1(bytes);
    case Stage::responders_hello:
      return take_responders_hello(bytes);
    case Stage::message_2:
      return take_message_2(bytes);
    case Stage::message_3:
      return take_message_3(bytes);
    case Stage::complete:
    case Stage::failed:
      break;
  }
  return success();
}

Status Handshake::State::take_initiators_hello(std::string_view bytes) {
  hello = decode_hello(bytes);
  if (!hello) return Error{Code::invalid, "the remote side is not gpl"};
  // What is wrong with it is said once message 1 is read, too: to close with bytes unread would
  // take the answer away from the other end.
  prologue = bytes;
  stage = Stage::message_1;
  return success();
}

Status Handshake::State::take_message_1(std::string_view bytes) {
  const std::optional<std::uint16_t> common = newest_common(protocols, hello->protocols);
  if (!common) {
    out += encode_answer(HelloOutcome::no_protocol);
    return no_protocol(protocols, hello->protocols);
  }
  const std::optional<Role> known = role_of(hello->word);
  if (!known) {
    out += encode_answer(HelloOutcome::refused);
    return Error{Code::denied,
                 "the remote side requested a role that this version of gpl does not support"};
  }
  role = *known;
  protocol = *common;
  const Result<SecretKey> psk = key.psk(role);
  if (!psk.ok()) {
    out += encode_answer(HelloOutcome::members_only);
    return Error{Code::denied,
                 "the remote side used a shared key, which this machine does not have"};
  }
  noise.emplace(Side::responder, prologue, psk.value(), own);
  const Result<std::string> payload = noise->read(bytes);
  if (!payload.ok()) {
    out += encode_answer(HelloOutcome::refused);
    return Error{Code::denied, "the remote side does not have this cluster's key for the role " +
                                   std::string(name_of(role))};
  }
  const std::string said = encode_answer(HelloOutcome::fine);
  out += said + noise->write(said + signed_by(key, own.public_half));
  stage = Stage::message_3;
  return success();
}

Status Handshake::State::take_responders_hello(std::string_view bytes) {
  hello = decode_hello(bytes);
  if (!hello) return no_gpl();
  if (hello->word == static_cast<std::uint8_t>(HelloOutcome::no_protocol))
    return no_protocol(protocols, hello->protocols);
  if (hello->word == static_cast<std::uint8_t>(HelloOutcome::members_only))
    return Error{Code::denied,
                 "that machine accepts only members, not a shared key. Ask an administrator for a "
                 "ticket ('gpl invite') and pass it to 'gpl join'"};
  if (hello->word != static_cast<std::uint8_t>(HelloOutcome::fine)) return refused(role);
  stage = Stage::message_2;
  return success();
}

Status Handshake::State::take_message_2(std::string_view bytes) {
  const Result<std::string> payload = noise->read(bytes);
  if (!payload.ok())
    return Error{Code::denied,
                 "the remote side does not have this machine's key, or its response was modified "
                 "in transit"};
  const std::string_view said = payload.value();
  if (said.substr(0, hello_bytes) != encode(*hello))
    return Error{Code::denied, "the remote side's hello message was modified in transit"};
  is_signed = key.verify(noise->remote_static(), signature_in(said.substr(hello_bytes)));
  if (role == Role::member && (!trusts || !trusts(noise->remote_static(), is_signed)))
    return Error{
        Code::denied,
        "that machine is not trusted to serve this connection: it has the role worker, was "
        "revoked, or is not known here yet. If no machine known here is left, ask for a new "
        "ticket"};
  if (role != Role::member && !is_signed)
    return Error{Code::denied,
                 "the remote side did not prove that it is a peer of this cluster. It may have "
                 "only a key for the role " +
                     std::string(name_of(role))};
  const std::optional<std::uint16_t> common = newest_common(protocols, hello->protocols);
  if (!common) return no_protocol(protocols, hello->protocols);
  protocol = *common;
  std::string answer(1, static_cast<char>(purpose));
  if (message_3_payload_bytes(role) > 1) answer += signed_by(key, own.public_half);
  out += noise->write(answer);
  stage = Stage::complete;
  return success();
}

Status Handshake::State::take_message_3(std::string_view bytes) {
  const Result<std::string> payload = noise->read(bytes);
  if (!payload.ok()) return payload.error();
  const std::string_view said = payload.value();
  const Signature signature = said.size() > 1 ? signature_in(said.substr(1)) : Signature{};
  is_signed = signature != Signature{} && key.verify(noise->remote_static(), signature);
  if (role == Role::peer && !is_signed)
    return Error{Code::denied, "the remote side did not prove that it is a peer of this cluster"};
  const std::optional<Purpose> known = purpose_of(octets(said)[0]);
  if (!known || !may(role, *known))
    return Error{Code::denied,
                 "the remote side requested a connection type that is not allowed for the role " +
                     std::string(name_of(role))};
  purpose = *known;
  stage = Stage::complete;
  return success();
}

bool Handshake::complete() const { return state_->stage == Stage::complete; }

Established Handshake::established() {
  assert(complete() && !state_->handed_out);
  state_->handed_out = true;
  const TransportKeys keys = state_->noise->split();
  const Cipher cipher = state_->uses_aes_gcm() ? Cipher::aes_gcm : Cipher::chacha_poly;
  const std::uint64_t rekey_after =
      cipher == Cipher::aes_gcm ? aes_gcm_records_a_key : records_a_key;
  Established made{.channel = {Sealer(keys.send, rekey_after, cipher),
                               Opener(keys.receive, rekey_after, cipher)},
                   .remote_static = state_->noise->remote_static(),
                   .role = state_->role,
                   .purpose = state_->purpose,
                   .protocol = state_->protocol,
                   .is_signed = state_->is_signed};
  state_->noise.reset();
  return made;
}

std::string encode(const Hello& hello) {
  std::string bytes(magic);
  bytes += static_cast<char>(hello.word);
  append_big_endian(bytes, hello.aes_gcm ? std::uint16_t{0} : hello.protocols.oldest);
  append_big_endian(bytes, hello.protocols.newest);
  assert(bytes.size() == hello_bytes);
  return bytes;
}

std::optional<Hello> decode_hello(std::string_view bytes) {
  assert(bytes.size() == hello_bytes);
  if (!bytes.starts_with(magic)) return std::nullopt;
  Hello hello;
  hello.word = static_cast<std::uint8_t>(bytes[magic.size()]);
  hello.protocols = {read_big_endian<std::uint16_t>(bytes, 4),
                     read_big_endian<std::uint16_t>(bytes, 6)};
  hello.aes_gcm = hello.protocols.oldest == 0;
  if (hello.aes_gcm) hello.protocols.oldest = 1;
  return hello;
}

std::optional<std::uint16_t> newest_common(const ProtocolRange& one, const ProtocolRange& other) {
  const std::uint16_t newest = std::min(one.newest, other.newest);
  if (newest < one.oldest || newest < other.oldest) return std::nullopt;
  return newest;
}

std::string words_of(const ProtocolRange& range) {
  const std::string oldest = std::to_string(range.oldest);
  return range.oldest == range.newest ? oldest : oldest + " to " + std::to_string(range.newest);
}

}  // namespace gpl::auth
