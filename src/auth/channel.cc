#include "gpl/auth/channel.h"

#include <algorithm>
#include <array>
#include <cassert>
#include <limits>
#include <utility>

#include "auth/cipher.h"
#include "gpl/core/bytes.h"

namespace gpl::auth {
namespace {

static_assert(record_tag_bytes == tag_bytes);
constexpr std::size_t head_bytes = 2;
constexpr std::size_t most_plain_bytes = record_limit_bytes - record_tag_bytes;

static_assert(tag_bytes == crypto_aead_chacha20poly1305_IETF_ABYTES);
static_assert(tag_bytes == crypto_aead_aes256gcm_ABYTES);

std::size_t count_records(std::size_t plain_bytes) {
  return (plain_bytes + most_plain_bytes - 1) / most_plain_bytes;
}

Error forged_record() {
  return {Code::denied, "an encrypted record was modified, dropped or replayed in transit"};
}

using Nonce = std::array<unsigned char, crypto_aead_chacha20poly1305_IETF_NPUBBYTES>;

/// Four zero bytes and the number: little-endian for ChaChaPoly, big-endian for AESGCM (Noise
/// sections 12.3 and 12.4).
Nonce nonce_of(Cipher cipher, std::uint64_t number) {
  Nonce nonce{};
  for (std::size_t i = 0; i < sizeof number; ++i, number >>= 8U)
    nonce[cipher == Cipher::aes_gcm ? 11 - i : 4 + i] = static_cast<unsigned char>(number & 0xffU);
  return nonce;
}

/// libsodium expands the AES key for each record, on its own aligned stack. That takes less time
/// than ChaChaPoly's setup, so no expanded state is kept here.
void encrypt_with(Cipher cipher, const KeyBytes& key, std::uint64_t nonce,
                  std::string_view associated, std::string_view plain, char* out) {
  const auto run = cipher == Cipher::aes_gcm ? crypto_aead_aes256gcm_encrypt
                                             : crypto_aead_chacha20poly1305_ietf_encrypt;
  const int failed = run(reinterpret_cast<unsigned char*>(out), nullptr, octets(plain),
                         plain.size(), octets(associated), associated.size(), nullptr,
                         nonce_of(cipher, nonce).data(), key.data());
  assert(failed == 0);
}

}  // namespace

bool has_aes_gcm() {
  need_sodium();
  return crypto_aead_aes256gcm_is_available() != 0;
}

CipherState::CipherState(const KeyBytes& key, std::uint64_t rekey_after, Cipher cipher)
    : cipher_(cipher), key_(key), rekey_after_(rekey_after) {
  assert(rekey_after > 0 && (cipher != Cipher::aes_gcm || has_aes_gcm()));
}
CipherState::CipherState(CipherState&& from) noexcept
    : cipher_(from.cipher_),
      key_(std::move(from.key_)),
      rekey_after_(std::exchange(from.rekey_after_, 0)),
      nonce_(from.nonce_) {}
CipherState& CipherState::operator=(CipherState&& from) noexcept {
  if (this == &from) return *this;
  cipher_ = from.cipher_;
  key_ = std::move(from.key_);
  rekey_after_ = std::exchange(from.rekey_after_, 0);
  nonce_ = from.nonce_;
  return *this;
}

void CipherState::encrypt(std::string_view associated, std::string_view plain, char* out) {
  assert(rekey_after_ > 0 && "it was moved from");
  encrypt_with(cipher_, key_, nonce_, associated, plain, out);
  count();
}

bool CipherState::decrypt(std::string_view associated, std::string_view sealed, char* out) {
  assert(rekey_after_ > 0 && "it was moved from");
  const auto run = cipher_ == Cipher::aes_gcm ? crypto_aead_aes256gcm_decrypt
                                              : crypto_aead_chacha20poly1305_ietf_decrypt;
  if (run(reinterpret_cast<unsigned char*>(out), nullptr, nullptr, octets(sealed), sealed.size(),
          octets(associated), associated.size(), nonce_of(cipher_, nonce_).data(),
          key_.data()) != 0)
    return false;
  count();
  return true;
}

void CipherState::encrypt(std::string_view associated, std::string_view plain, std::string& out) {
  const std::size_t before = out.size();
  out.resize(before + plain.size() + tag_bytes);
  encrypt(associated, plain, out.data() + before);
}

bool CipherState::decrypt(std::string_view associated, std::string_view sealed, std::string& out) {
  if (sealed.size() < tag_bytes) return false;
  const std::size_t before = out.size();
  out.resize(before + sealed.size() - tag_bytes);
  const bool genuine = decrypt(associated, sealed, out.data() + before);
  if (!genuine) out.resize(before);
  return genuine;
}

CipherState CipherState::split_off(std::uint64_t messages) {
  CipherState part(key_, rekey_after_, cipher_);
  part.nonce_ = nonce_;
  for (; messages > 0; --messages) count();
  return part;
}

/// A message is done. The new key is Rekey's of section 4.2.
void CipherState::count() {
  if (++nonce_ % rekey_after_ != 0) return;
  const KeyBytes zeros{};
  std::string next(zeros.size() + tag_bytes, '\0');
  encrypt_with(cipher_, key_, std::numeric_limits<std::uint64_t>::max(), {}, text_of(zeros),
               next.data());
  std::copy_n(octets(next), key_.size(), key_.begin());
  wipe(next);
}

std::size_t Sealer::sealed_size(std::size_t plain_bytes) {
  return plain_bytes + count_records(plain_bytes) * (head_bytes + record_tag_bytes);
}

Sealer Sealer::split_off(std::size_t plain_bytes) {
  return Sealer(cipher_.split_off(count_records(plain_bytes)));
}

void Sealer::seal(std::string_view plain, std::string& out) {
  const std::size_t before = out.size();
  out.resize(before + sealed_size(plain.size()));
  seal(plain, out.data() + before);
}

void Sealer::seal(std::string_view plain, char* out) {
  while (!plain.empty()) {
    const std::string_view part = plain.substr(0, most_plain_bytes);
    plain.remove_prefix(part.size());
    const std::size_t length = part.size() + record_tag_bytes;
    out[0] = static_cast<char>(length >> 8U);
    out[1] = static_cast<char>(length & 0xffU);
    cipher_.encrypt({}, part, out + head_bytes);
    out += head_bytes + length;
  }
}

Opener::Batch Opener::split_off(std::string_view bytes, std::size_t plain_bytes) {
  assert(held_.empty());
  std::size_t end = 0;
  std::size_t plain = 0;
  std::uint64_t count = 0;
  for (; plain < plain_bytes && bytes.size() - end >= head_bytes; ++count) {
    const std::size_t length = read_big_endian<std::uint16_t>(bytes, end);
    if (bytes.size() - end < head_bytes + length) break;
    end += head_bytes + length;
    plain += length - std::min(length, record_tag_bytes);
  }
  return {cipher_.split_off(count), bytes.substr(0, end), plain};
}

Status Opener::Batch::open(char* out) {
  for (std::string_view rest = records; !rest.empty();) {
    const std::size_t length = read_big_endian<std::uint16_t>(rest, 0);
    if (length <= record_tag_bytes || !cipher.decrypt({}, rest.substr(head_bytes, length), out))
      return forged_record();
    out += length - record_tag_bytes;
    rest.remove_prefix(head_bytes + length);
  }
  return success();
}

Status Opener::open(std::string_view bytes, std::string& plain) {
  if (failure_) return *failure_;
  const auto fail = [&](Error error) -> Status {
    failure_ = std::move(error);
    held_ = std::string();
    return *failure_;
  };
  while (!bytes.empty()) {
    // What is not a whole record is kept, up to its end and no further.
    const auto keep_to = [&](std::size_t size) {
      const std::string_view more = bytes.substr(0, size - std::min(size, held_.size()));
      held_ += more;
      bytes.remove_prefix(more.size());
      return held_.size() >= size;
    };
    const bool at_start = held_.empty() && bytes.size() >= head_bytes;
    if (!at_start && !keep_to(head_bytes)) break;
    const std::size_t length =
        read_big_endian<std::uint16_t>(at_start ? bytes : std::string_view(held_), 0);
    if (length <= record_tag_bytes)
      return fail({Code::invalid,
                   "an encrypted record of " + std::to_string(length) + " bytes is too short"});
    const std::size_t whole = head_bytes + length;
    const bool in_place = at_start && bytes.size() >= whole;
    if (!in_place) {
      held_.reserve(whole);
      if (!keep_to(whole)) break;
    }
    const std::string_view record = in_place ? bytes.substr(0, whole) : std::string_view(held_);
    if (!cipher_.decrypt({}, record.substr(head_bytes), plain)) return fail(forged_record());
    if (in_place) {
      bytes.remove_prefix(whole);
    } else {
      held_.clear();
    }
  }
  return success();
}

}  // namespace gpl::auth
