#include "gpl/artifact/chunk.h"

#include <sodium.h>
#include <zstd.h>

#include <algorithm>
#include <cassert>
#include <memory>
#include <utility>

#include "gpl/core/bytes.h"
#include "gpl/posix/allocator.h"

#ifndef __clang_analyzer__  // it takes the library's check for null as a sign that there is one
#define XXH_INLINE_ALL
#endif
#include <xxhash.h>

namespace gpl::artifact {
namespace {

// Without it the library takes its slowest implementation.
void choose_implementation() {
  static const int ready = sodium_init();
  assert(ready >= 0);
}

// Buffers of some MiB come and go from now on: to have their pages from the kernel each time takes
// as long as to hash them.
void keep_large_buffers() {
  [[maybe_unused]] static const bool done = [] {
    posix::retain_freed_buffers(int{chunk_size_bytes});
    return true;
  }();
}

const unsigned char* as_bytes(std::string_view text) {
  return reinterpret_cast<const unsigned char*>(text.data());
}

constexpr int zstd_level = 1;  // a submit waits for it
constexpr std::size_t block_bytes = 4096;
constexpr std::size_t sample_bytes = 16 << 10;
constexpr std::size_t samples = 4;
constexpr std::size_t bundled_head_bytes = Digest::size_bytes + sizeof(std::uint32_t);

bool pays(std::size_t before, std::size_t after) {
  return after + before / 10 <= before && after + block_bytes <= before;
}

std::string sample_of(const ByteChain& bytes) {
  std::string sample;
  for (std::size_t i = 0; i < samples; ++i)
    sample += bytes.substr((bytes.size() - sample_bytes) / (samples - 1) * i, sample_bytes);
  return sample;
}

}  // namespace

std::optional<Digest> Digest::from_bytes(std::string_view bytes) {
  if (bytes.size() != size_bytes) return std::nullopt;
  Digest digest;
  std::copy_n(as_bytes(bytes), size_bytes, digest.bytes_.begin());
  return digest;
}

std::optional<Digest> Digest::from_hex(std::string_view text) {
  Digest digest;
  const bool is_whole =
      text.size() == 2 * size_bytes && sodium_hex2bin(digest.bytes_.data(), size_bytes, text.data(),
                                                      text.size(), nullptr, nullptr, nullptr) == 0;
  return is_whole && digest.hex() == text ? std::optional(digest) : std::nullopt;
}

std::string_view Digest::bytes() const {
  return {reinterpret_cast<const char*>(bytes_.data()), bytes_.size()};
}

std::string Digest::hex() const {
  std::string text(2 * size_bytes + 1, '\0');
  sodium_bin2hex(text.data(), text.size(), bytes_.data(), bytes_.size());
  text.pop_back();
  return text;
}

std::size_t DigestHash::operator()(const Digest& id) const noexcept {
  return quick_sum(id.bytes());
}

Digest digest_of(std::string_view bytes) {
  choose_implementation();
  std::array<unsigned char, Digest::size_bytes> out{};
  crypto_generichash(out.data(), out.size(), as_bytes(bytes), bytes.size(), nullptr, 0);
  return *Digest::from_bytes({reinterpret_cast<const char*>(out.data()), out.size()});
}

std::uint64_t quick_sum(std::string_view bytes) { return XXH3_64bits(bytes.data(), bytes.size()); }

Chunk Chunk::of(SharedBytes bytes) {
  assert(!bytes.empty() && bytes.size() <= chunk_size_bytes);
  if (bytes.size() == chunk_size_bytes) keep_large_buffers();
  const Digest id = digest_of(bytes);
  return {id, std::move(bytes)};
}

Result<Chunk> Chunk::verified(const Digest& id, SharedBytes bytes) {
  if (bytes.empty() || bytes.size() > chunk_size_bytes) {
    return Error{Code::invalid, "chunk " + id.hex() + " has " + std::to_string(bytes.size()) +
                                    " bytes, but must have between 1 and " +
                                    std::to_string(chunk_size_bytes)};
  }
  if (digest_of(bytes) != id)
    return Error{Code::invalid, "the content of chunk " + id.hex() + " does not match its hash"};
  return Chunk(id, std::move(bytes));
}

Chunk Chunk::zeros() { return {zero_chunk_id(), std::string(chunk_size_bytes, '\0')}; }

const Digest& zero_chunk_id() {
  static const Digest id = digest_of(std::string(chunk_size_bytes, '\0'));
  return id;
}

std::string compress(std::string_view bytes) {
  // It keeps its working memory: a tenth of the time.
  thread_local const std::unique_ptr<ZSTD_CCtx, decltype(&ZSTD_freeCCtx)> context(ZSTD_createCCtx(),
                                                                                  &ZSTD_freeCCtx);
  assert(context != nullptr);
  const std::size_t bound = ZSTD_compressBound(bytes.size());
  const Buffer frame = allocate_buffer(bound);
  const std::size_t size =
      ZSTD_compressCCtx(context.get(), frame.get(), bound, bytes.data(), bytes.size(), zstd_level);
  assert(!ZSTD_isError(size));  // the bound holds
  return {frame.get(), size};
}

std::optional<std::string> compress_if_it_pays(const ByteChain& bytes) {
  if (bytes.size() <= block_bytes) return std::nullopt;
  if (bytes.size() > 2 * samples * sample_bytes &&
      !pays(samples * sample_bytes, compress(sample_of(bytes)).size())) {
    return std::nullopt;
  }
  std::string frame = compress(bytes.joined());
  if (!pays(bytes.size(), frame.size())) return std::nullopt;
  return frame;
}

static Result<SharedBytes> decompress_shared(std::string_view frame, std::size_t max_bytes) {
  const unsigned long long size = ZSTD_getFrameContentSize(frame.data(), frame.size());
  if (size == ZSTD_CONTENTSIZE_UNKNOWN || size == ZSTD_CONTENTSIZE_ERROR || size > max_bytes)
    return Error{Code::invalid,
                 "not a zstd frame of at most " + std::to_string(max_bytes) + " bytes"};
  const Buffer bytes = allocate_buffer(size);
  const std::size_t got = ZSTD_decompress(bytes.get(), size, frame.data(), frame.size());
  if (ZSTD_isError(got) || got != size) return Error{Code::invalid, "decompression failed"};
  return SharedBytes(bytes, got);
}

Result<std::string> decompress(std::string_view frame, std::size_t max_bytes) {
  const Result<SharedBytes> bytes = decompress_shared(frame, max_bytes);
  if (!bytes.ok()) return bytes.error();
  return std::string(bytes.value().view());
}

void Bundle::add(const Chunk& chunk) {
  assert(has_room_for(chunk));
  std::string size;
  append_big_endian(size, static_cast<std::uint32_t>(chunk.bytes().size()));
  bytes_.append_copy(chunk.id().bytes());
  bytes_.append_copy(size);
  bytes_.append(chunk.shared_bytes());
  ++chunks_;
  content_bytes_ += chunk.bytes().size();
}

ByteChain Bundle::close(bool over_network) {
  if (content_bytes_ > chunk_size_bytes / 2) keep_large_buffers();
  const ByteChain content = std::exchange(*this, Bundle()).bytes_;
  std::optional<std::string> frame = over_network ? compress_if_it_pays(content) : std::nullopt;
  ByteChain bytes(std::string(1, frame ? '\1' : '\0'));
  frame ? bytes.append(SharedBytes(*std::move(frame))) : bytes.append(content);
  return bytes;
}

Result<std::vector<Chunk>> Bundle::open(const ByteChain& bundle) {
  SharedBytes owner = bundle.joined();
  std::string_view bytes = owner;
  const Error damaged{Code::invalid, "the received data is not a valid bundle of chunks"};
  if (bytes.size() > chunk_size_bytes / 4) keep_large_buffers();
  const bool is_compressed = bytes.starts_with('\1');
  if (!is_compressed && !bytes.starts_with('\0')) return damaged;
  bytes.remove_prefix(1);
  if (is_compressed) {
    const auto plain =
        decompress_shared(bytes, chunk_size_bytes + most_chunks * bundled_head_bytes);
    if (!plain.ok()) return damaged;
    owner = plain.value();
    bytes = owner;
  }
  std::vector<Chunk> chunks;
  while (!bytes.empty()) {
    if (bytes.size() < bundled_head_bytes || chunks.size() == most_chunks) return damaged;
    const std::size_t size = read_big_endian<std::uint32_t>(bytes, Digest::size_bytes);
    if (size > bytes.size() - bundled_head_bytes) return damaged;
    Result<Chunk> chunk = Chunk::verified(*Digest::from_bytes(bytes.substr(0, Digest::size_bytes)),
                                          owner.slice(bytes.substr(bundled_head_bytes, size)));
    if (!chunk.ok()) return std::move(chunk).error();
    chunks.push_back(std::move(chunk).value());
    bytes.remove_prefix(bundled_head_bytes + size);
  }
  return chunks;
}

}  // namespace gpl::artifact
