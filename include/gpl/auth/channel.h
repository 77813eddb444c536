#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "gpl/auth/key.h"
#include "gpl/core/result.h"

namespace gpl::auth {

/// A stream of bytes as records: the length of what follows in 2 bytes, big-endian, then a Noise
/// transport message of at most 65535 bytes, its tag included. Both sides rekey (Noise section
/// 11.3) after every `records_a_key` records of a direction; the nonce counts on. No record is
/// empty.
inline constexpr std::size_t record_limit_bytes = 65535;
inline constexpr std::size_t record_tag_bytes = 16;
inline constexpr std::uint64_t records_a_key = std::uint64_t{1} << 20U;
/// GCM's security margin shrinks with the square of the data under one key. This limits that data
/// to 4 GiB, about a hundredth of what TLS 1.3 allows (RFC 8446, section 5.5).
inline constexpr std::uint64_t aes_gcm_records_a_key = std::uint64_t{1} << 16U;

enum class Cipher { chacha_poly, aes_gcm };
/// Whether this CPU and this build of libsodium support Cipher::aes_gcm.
bool has_aes_gcm();

/// Noise's CipherState (section 5.1): a key and the number of the next message. The
/// key is in one place at a time, since nothing else may be sealed with its nonces: what was moved
/// from can only be dropped.
class CipherState {
 public:
  CipherState(const KeyBytes& key, std::uint64_t rekey_after, Cipher cipher = Cipher::chacha_poly);
  CipherState(CipherState&& from) noexcept;
  CipherState& operator=(CipherState&& from) noexcept;

  /// Appends `plain`, encrypted, and its tag to `out`.
  void encrypt(std::string_view associated, std::string_view plain, std::string& out);
  /// Appends to `out`. False, and nothing appended: it was not encrypted so.
  bool decrypt(std::string_view associated, std::string_view sealed, std::string& out);
  /// These write to memory that has room for the result.
  void encrypt(std::string_view associated, std::string_view plain, char* out);
  bool decrypt(std::string_view associated, std::string_view sealed, char* out);
  /// Returns a state for the next `messages`, which this one skips. It must be used for no more.
  CipherState split_off(std::uint64_t messages);

 private:
  void count();

  Cipher cipher_;
  SecretKey key_;
  std::uint64_t rekey_after_;  ///< 0: moved from
  std::uint64_t nonce_ = 0;
};

/// The sending half.
class Sealer {
 public:
  explicit Sealer(const KeyBytes& key, std::uint64_t rekey_after = records_a_key,
                  Cipher cipher = Cipher::chacha_poly)
      : cipher_(key, rekey_after, cipher) {}
  /// Appends records that hold `plain` to `out`: as few as possible. Nothing for nothing.
  void seal(std::string_view plain, std::string& out);
  /// Writes those records to `out`, which has room for `sealed_size` bytes.
  void seal(std::string_view plain, char* out);
  /// Returns a sealer for one call of `seal` with this many bytes, which may run on another thread.
  /// This one continues after those records.
  Sealer split_off(std::size_t plain_bytes);
  static std::size_t sealed_size(std::size_t plain_bytes);

 private:
  explicit Sealer(CipherState cipher) : cipher_(std::move(cipher)) {}

  CipherState cipher_;
};

/// The receiving half.
class Opener {
 public:
  explicit Opener(const KeyBytes& key, std::uint64_t rekey_after = records_a_key,
                  Cipher cipher = Cipher::chacha_poly)
      : cipher_(key, rekey_after, cipher) {}
  /// Takes the next bytes of the stream, in pieces of any size; appends to `plain` what whole
  /// records hold. It keeps what is not a whole record, at most one. Code::denied when a record was
  /// changed, left out or doubled, Code::invalid for one that is too short; the same ever after.
  Status open(std::string_view bytes, std::string& plain);

  /// Whole records that another thread may decrypt. A failure there must end the stream.
  struct Batch {
    CipherState cipher;
    std::string_view records;
    std::size_t plain_bytes = 0;
    /// Writes `plain_bytes` to `out`. Call it once.
    Status open(char* out);
  };
  /// Takes whole records from the start of `bytes` until they hold at least `plain_bytes`. Requires
  /// that `within_record` is false.
  Batch split_off(std::string_view bytes, std::size_t plain_bytes);
  /// Returns the incomplete record that `open` has kept, and forgets it.
  std::string take_partial() { return std::exchange(held_, {}); }
  /// A record has begun that is not whole: an end of the stream now cuts it short.
  bool within_record() const { return !held_.empty(); }
  std::size_t held_bytes() const { return held_.capacity(); }

 private:
  CipherState cipher_;
  std::string held_;
  std::optional<Error> failure_;
};

struct Channel {
  Sealer sealer;
  Opener opener;
};

}  // namespace gpl::auth
