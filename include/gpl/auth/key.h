#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "gpl/core/result.h"

namespace gpl::auth {

/// Overwrites bytes in a way that no compiler leaves out.
void wipe(void* bytes, std::size_t count);

/// Bytes that are wiped when they go, and where they are moved from.
template <std::size_t size>
struct SecretBytes : std::array<std::uint8_t, size> {
  using Bytes = std::array<std::uint8_t, size>;
  SecretBytes() : Bytes{} {}
  SecretBytes(const Bytes& bytes) : Bytes(bytes) {}
  SecretBytes(const SecretBytes&) = default;
  SecretBytes(SecretBytes&& from) noexcept : Bytes(from) { from.wipe(); }
  SecretBytes& operator=(const SecretBytes&) = default;
  SecretBytes& operator=(SecretBytes&& from) noexcept {
    if (this == &from) return *this;
    Bytes::operator=(from);
    from.wipe();
    return *this;
  }
  ~SecretBytes() { wipe(); }
  void wipe() { auth::wipe(this->data(), size); }
};

using KeyBytes = std::array<std::uint8_t, 32>;
using SecretKey = SecretBytes<32>;
using Signature = std::array<std::uint8_t, 64>;

/// What a key lets its holder do in a cluster.
enum class Role : std::uint8_t {
  peer = 1,      ///< everything: it is, or may act as, a machine of the cluster
  client = 2,    ///< submit, and its own jobs
  observer = 3,  ///< status, explain and devices
  member = 4,    ///< nothing by itself: the roster decides by the holder's static key
};
/// "peer", "client", "observer", "member".
std::string_view name_of(Role role);

/// X25519. The secret half is wiped with it.
struct KeyPair {
  SecretKey secret;
  KeyBytes public_half{};
  friend bool operator==(const KeyPair&, const KeyPair&) = default;
};

/// A key of a cluster: the cluster key itself (role peer), or one that was derived from it for a
/// lesser role and proves no more than that. Its secret is wiped with it. From the cluster key
/// follow, by crypto_kdf, a pre-shared key for each role and an Ed25519 pair whose secret half
/// signs the static keys of peers; a derived key carries its role's pre-shared key and the public
/// half.
class Key {
 public:
  /// A new cluster key, drawn at random.
  static Key draw();
  /// A line as `text` gives it, blanks around it allowed. Code::invalid says what is wrong with it,
  /// never what it contains.
  static Result<Key> parse(std::string_view line);
  /// One line, without its end: "gpl-cluster-key-1 BASE64", "gpl-client-key-1 BASE64" or
  /// "gpl-observer-key-1 BASE64" (RFC 4648 section 5, unpadded), with a check against typing
  /// errors. A secret.
  std::string text() const;

  Role role() const { return role_; }
  /// Code::denied when this key is not the cluster key; Code::invalid for Role::peer.
  Result<Key> derive(Role role) const;
  /// The key of a circle of its own, the same on every peer. It proves nothing to the cluster.
  Key of_circle(std::string_view name) const;
  /// Like `of_circle`, but only the holder of `secret` can derive it.
  static Key of_private_circle(const SecretKey& secret, std::string_view name);
  /// The pre-shared key of a role's handshakes. Code::denied: this key was derived for another
  /// role.
  Result<SecretKey> psk(Role role) const;
  /// Says that a static public key is a peer's. Code::denied when this is not the cluster key.
  Result<Signature> sign(const KeyBytes& static_public) const;
  bool verify(const KeyBytes& static_public, const Signature& signature) const;
  /// The signing pair's public half as an X25519 key. Only the cluster key can open data that is
  /// sealed to it.
  KeyBytes sealing_key() const;
  /// The pair of `sealing_key`. Returns nothing unless this is the cluster key.
  std::optional<KeyPair> unsealing_pair() const;
  /// Of the cluster, 16 hex digits, the same for its derived keys. Public: mDNS announces it.
  std::string fingerprint() const;

  friend bool operator==(const Key&, const Key&) = default;

 private:
  friend struct JoinTicket;
  Key(Role role, const KeyBytes& secret, const KeyBytes& verifier)
      : role_(role), secret_(secret), verifier_(verifier) {}

  Role role_;
  SecretKey secret_;   ///< the cluster key, or the role's pre-shared key
  KeyBytes verifier_;  ///< the public half of the signing pair
};

KeyPair draw_key_pair();
KeyPair key_pair_of(const KeyBytes& secret);
/// Name of a public key: the first 16 hex digits of its BLAKE2b-256, for a Submitter's `client` and
/// for people.
std::string name_of(const KeyBytes& public_half);

/// Converts between the forms of a public key here and in the roster. Missing bytes become 0.
std::string bytes_of(const KeyBytes& key);
KeyBytes key_of_bytes(std::string_view bytes);

/// 64 digits, as key files have them.
std::string hex_of(const KeyBytes& key);
/// Nothing: these are no 64 digits.
std::optional<SecretKey> key_in_hex(std::string_view text);

/// Sealed so that only the holder of the pair can read it (crypto_box_seal): for what lies on disk.
/// Empty when nothing can be sealed to such a key (a point of low order), which nobody draws.
std::string seal(std::string_view plain, const KeyBytes& to_public);
/// Code::invalid when it was not sealed for this pair, or was changed.
Result<std::string> unseal(std::string_view sealed, const KeyPair& own);

}  // namespace gpl::auth
