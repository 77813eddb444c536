#include "gpl/auth/key.h"

#include <algorithm>
#include <utility>

#include "auth/cipher.h"
#include "gpl/auth/handshake.h"
#include "gpl/core/text.h"

namespace gpl::auth {
namespace {

// The numbers of crypto_kdf's subkeys: a role's pre-shared key has the role's own, except a
// member's.
constexpr std::uint64_t signing_subkey = 4;
constexpr std::uint64_t circles_subkey = 5;
constexpr std::uint64_t member_subkey = 6;
constexpr const char* derivation = "gpl-key1";
constexpr std::string_view signed_context = "gpl-peer-static-1";
constexpr std::size_t check_bytes = 4;
constexpr int base64 = sodium_base64_VARIANT_URLSAFE_NO_PADDING;

static_assert(std::tuple_size_v<KeyBytes> == crypto_kdf_blake2b_KEYBYTES);
static_assert(std::tuple_size_v<Signature> == crypto_sign_ed25519_BYTES);

struct Form {
  Role role;
  std::string_view word;
  std::size_t body_bytes;
};
constexpr Form forms[] = {
    {Role::peer, "gpl-cluster-key-1", 32},
    {Role::client, "gpl-client-key-1", 64},
    {Role::observer, "gpl-observer-key-1", 64},
    {Role::member, "gpl-member-key-1", 64},
};

const Form& form_of(Role role) {
  return *std::find_if(std::begin(forms), std::end(forms),
                       [&](const Form& form) { return form.role == role; });
}

SecretKey subkey(const KeyBytes& cluster_key, std::uint64_t number) {
  SecretKey made;
  crypto_kdf_blake2b_derive_from_key(made.data(), made.size(), number, derivation,
                                     cluster_key.data());
  return made;
}

/// The pair that signs for the cluster.
struct SigningPair {
  KeyBytes public_half{};
  SecretBytes<crypto_sign_ed25519_SECRETKEYBYTES> secret;

  explicit SigningPair(const KeyBytes& cluster_key) {
    const SecretKey seed = subkey(cluster_key, signing_subkey);
    crypto_sign_ed25519_seed_keypair(public_half.data(), secret.data(), seed.data());
  }
};

std::string check_of(std::string_view word, std::string_view body) {
  crypto_generichash_blake2b_state state;
  std::array<unsigned char, 32> digest{};
  crypto_generichash_blake2b_init(&state, nullptr, 0, digest.size());
  crypto_generichash_blake2b_update(&state, octets(word), word.size());
  crypto_generichash_blake2b_update(&state, octets(body), body.size());
  crypto_generichash_blake2b_final(&state, digest.data(), digest.size());
  return std::string(text_of(digest).substr(0, check_bytes));
}

Error malformed(const std::string& why) {
  return {Code::invalid,
          "invalid key: " + why + ". Copy the whole line again, as " + "'gpl key show' prints it"};
}

/// What a line is the word of. The line itself is a secret, and in no message.
Result<const Form*> form_by(std::string_view word) {
  if (word.empty()) return malformed("the line is empty");
  if (word.starts_with("gpl-ticket-"))
    return Error{Code::invalid, "this is a ticket, not a key. Pass it to 'gpl join'"};
  for (const Form& form : forms) {
    if (word == form.word) return &form;
    const std::string_view without_version = form.word.substr(0, form.word.size() - 1);
    const std::string_view version = word.substr(std::min(word.size(), without_version.size()));
    if (word.starts_with(without_version) && !version.empty() && version.size() <= 3 &&
        std::all_of(version.begin(), version.end(), is_digit))
      return Error{Code::invalid, "this version of gpl does not support the key's format (" +
                                      std::string(without_version) + std::string(version) +
                                      "). Upgrade gpl on this machine"};
  }
  return malformed(
      "it does not start with gpl-cluster-key-1, gpl-client-key-1 or "
      "gpl-observer-key-1");
}

SecretKey part_of(std::string_view body, std::size_t from) {
  SecretKey part;
  std::copy_n(octets(body) + from, part.size(), part.begin());
  return part;
}

}  // namespace

void wipe(void* bytes, std::size_t count) { sodium_memzero(bytes, count); }

std::string_view name_of(Role role) {
  switch (role) {
    case Role::peer:
      return "peer";
    case Role::client:
      return "client";
    case Role::observer:
      return "observer";
    case Role::member:
      return "member";
  }
  return "unknown";
}

Key Key::draw() {
  need_sodium();
  SecretKey secret;
  randombytes_buf(secret.data(), secret.size());
  return Key(Role::peer, secret, SigningPair(secret).public_half);
}

Key Key::of_circle(std::string_view name) const { return of_private_circle(secret_, name); }

Key Key::of_private_circle(const SecretKey& secret, std::string_view name) {
  const SecretKey of_all = subkey(secret, circles_subkey);
  SecretKey derived;
  crypto_generichash_blake2b(derived.data(), derived.size(), octets(name), name.size(),
                             of_all.data(), of_all.size());
  return Key(Role::peer, derived, SigningPair(derived).public_half);
}

Result<Key> Key::parse(std::string_view line) {
  need_sodium();
  line = trimmed(line);
  const auto blank = std::find_if(line.begin(), line.end(), is_whitespace);
  const std::string_view word = line.substr(0, static_cast<std::size_t>(blank - line.begin()));
  const Result<const Form*> found = form_by(word);
  if (!found.ok()) return found.error();
  const Form& form = *found.value();
  const std::string_view text = trimmed(line.substr(word.size()));
  const std::size_t bytes = form.body_bytes + check_bytes;
  const std::size_t characters = sodium_base64_encoded_len(bytes, base64) - 1;
  if (text.size() != characters)
    return malformed(std::to_string(text.size()) + " characters follow '" + std::string(form.word) +
                     "', but " + std::to_string(characters) + " are expected");
  std::string body(bytes, '\0');
  std::size_t decoded = 0;
  const bool sound = sodium_base642bin(octets(body), body.size(), text.data(), text.size(), nullptr,
                                       &decoded, nullptr, base64) == 0 &&
                     decoded == bytes;
  const std::string_view whole = std::string_view(body).substr(0, form.body_bytes);
  const bool matches = sound && check_of(form.word, whole) == body.substr(form.body_bytes);
  const SecretKey secret = part_of(body, 0);
  Key key(form.role, secret,
          form.role == Role::peer ? SigningPair(secret).public_half : part_of(body, secret.size()));
  wipe(body);
  if (!sound) return malformed("it contains an invalid character");
  if (!matches) return malformed("its checksum does not match");
  return key;
}

std::string Key::text() const {
  const Form& form = form_of(role_);
  std::string body(text_of(secret_));
  if (role_ != Role::peer) body += text_of(verifier_);
  body += check_of(form.word, body);
  std::string encoded(sodium_base64_encoded_len(body.size(), base64), '\0');
  sodium_bin2base64(encoded.data(), encoded.size(), octets(body), body.size(), base64);
  encoded.pop_back();
  std::string line = std::string(form.word) + " " + encoded;
  wipe(body);
  wipe(encoded);
  return line;
}

Result<Key> Key::derive(Role role) const {
  if (role == Role::peer)
    return Error{Code::invalid, "cannot derive a key for peers, which use the cluster key itself"};
  if (role_ != Role::peer)
    return Error{Code::denied, "cannot derive a key from a key for the role " +
                                   std::string(name_of(role_)) + ". The cluster key is required"};
  return Key(role, psk(role).value(), verifier_);
}

Result<SecretKey> Key::psk(Role role) const {
  if (role_ == Role::peer)
    return subkey(secret_, role == Role::member ? member_subkey : static_cast<std::uint64_t>(role));
  if (role_ == role) return secret_;
  return Error{Code::denied, "a key for the role " + std::string(name_of(role_)) +
                                 " cannot authenticate as " + std::string(name_of(role))};
}

KeyBytes Key::sealing_key() const {
  KeyBytes converted{};
  if (crypto_sign_ed25519_pk_to_curve25519(converted.data(), verifier_.data()) != 0) return {};
  return converted;
}

std::optional<KeyPair> Key::unsealing_pair() const {
  if (role_ != Role::peer) return std::nullopt;
  SecretKey converted;
  crypto_sign_ed25519_sk_to_curve25519(converted.data(), SigningPair(secret_).secret.data());
  return key_pair_of(converted);
}

Result<Signature> Key::sign(const KeyBytes& static_public) const {
  if (role_ != Role::peer)
    return Error{Code::denied, "a key for the role " + std::string(name_of(role_)) +
                                   " cannot be used to run a peer. The cluster key is required"};
  const SigningPair pair(secret_);
  const std::string said = std::string(signed_context) + std::string(text_of(static_public));
  Signature signature{};
  crypto_sign_ed25519_detached(signature.data(), nullptr, octets(said), said.size(),
                               pair.secret.data());
  return signature;
}

bool Key::verify(const KeyBytes& static_public, const Signature& signature) const {
  const std::string said = std::string(signed_context) + std::string(text_of(static_public));
  return crypto_sign_ed25519_verify_detached(signature.data(), octets(said), said.size(),
                                             verifier_.data()) == 0;
}

std::string Key::fingerprint() const { return digest_name(text_of(verifier_)); }

KeyPair draw_key_pair() {
  need_sodium();
  SecretKey secret;
  randombytes_buf(secret.data(), secret.size());
  return key_pair_of(secret);
}

KeyPair key_pair_of(const KeyBytes& secret) {
  KeyPair pair;
  pair.secret = secret;
  crypto_scalarmult_curve25519_base(pair.public_half.data(), secret.data());
  return pair;
}

std::string name_of(const KeyBytes& public_half) { return digest_name(text_of(public_half)); }

std::string bytes_of(const KeyBytes& key) { return std::string(text_of(key)); }

KeyBytes key_of_bytes(std::string_view bytes) {
  KeyBytes key{};
  std::copy_n(octets(bytes), std::min(bytes.size(), key.size()), key.begin());
  return key;
}

std::string hex_of(const KeyBytes& key) {
  std::string text(2 * key.size() + 1, '\0');
  sodium_bin2hex(text.data(), text.size(), key.data(), key.size());
  text.pop_back();
  return text;
}

std::optional<SecretKey> key_in_hex(std::string_view text) {
  SecretKey key;
  const bool whole =
      text.size() == 2 * key.size() && sodium_hex2bin(key.data(), key.size(), text.data(),
                                                      text.size(), nullptr, nullptr, nullptr) == 0;
  return whole ? std::optional(key) : std::nullopt;
}

std::string seal(std::string_view plain, const KeyBytes& to_public) {
  need_sodium();
  std::string sealed(plain.size() + crypto_box_SEALBYTES, '\0');
  if (crypto_box_seal(octets(sealed), octets(plain), plain.size(), to_public.data()) != 0)
    sealed.clear();
  return sealed;
}

Result<std::string> unseal(std::string_view sealed, const KeyPair& own) {
  const Error error{Code::invalid,
                    "the data was not encrypted for this machine's key, or was modified"};
  if (sealed.size() < crypto_box_SEALBYTES) return error;
  std::string plain(sealed.size() - crypto_box_SEALBYTES, '\0');
  if (crypto_box_seal_open(octets(plain), octets(sealed), sealed.size(), own.public_half.data(),
                           own.secret.data()) != 0)
    return error;
  return plain;
}

}  // namespace gpl::auth
