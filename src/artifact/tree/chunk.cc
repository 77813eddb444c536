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

// The first byte of a bundle.
enum class Encoding : char { raw, zstd, grouped_zstd };

// Four byte positions also separate the exponents of 16-bit numbers, as well as two positions do.
constexpr std::size_t stride = 4;
constexpr std::size_t block_bytes = 4096;
constexpr std::size_t sample_bytes = 16 << 10;
constexpr std::size_t samples = 4;
constexpr std::size_t bundled_head_bytes = Digest::size_bytes + sizeof(std::uint32_t);

bool pays(std::size_t before, std::size_t after) {
  return after + before / 10 <= before && after + block_bytes <= before;
}

std::string sample_of(const ByteChain& bytes) {
  std::string sample;
  const std::size_t step = (bytes.size() - sample_bytes) / (samples - 1) / stride * stride;
  for (std::size_t i = 0; i < samples; ++i) sample += bytes.substr(step * i, sample_bytes);
  return sample;
}

// Reusing the context's working memory saves a tenth of the time.
ZSTD_CCtx* reset_compressor() {
  thread_local const std::unique_ptr<ZSTD_CCtx, decltype(&ZSTD_freeCCtx)> context(ZSTD_createCCtx(),
                                                                                  &ZSTD_freeCCtx);
  assert(context != nullptr);
  ZSTD_CCtx_reset(context.get(), ZSTD_reset_session_and_parameters);
  return context.get();
}

// Returns one zstd frame with the bytes at offsets 0, 4, 8, ..., then those at 1, 5, 9, and so on.
std::string compress_grouped(std::string_view bytes) {
  ZSTD_CCtx* const context = reset_compressor();
  ZSTD_CCtx_setParameter(context, ZSTD_c_compressionLevel, CompressionLevel::fastest);
  // Matches among exponents are accidental. Huffman coding alone is smaller and twice as fast.
  ZSTD_CCtx_setParameter(context, ZSTD_c_hashLog, 6);
  ZSTD_CCtx_setParameter(context, ZSTD_c_minMatch, 7);
  ZSTD_CCtx_setPledgedSrcSize(context, bytes.size());
  const std::size_t max_group_bytes = bytes.size() / stride + 1;
  const std::size_t bound = stride * ZSTD_compressBound(max_group_bytes);
  const Buffer frame = allocate_buffer(bound);
  const Buffer buffer = allocate_buffer(max_group_bytes);
  char* const group = buffer.get();
  ZSTD_outBuffer out{frame.get(), bound, 0};
  for (std::size_t position = 0; position < stride; ++position) {
    std::size_t size = 0;
#pragma GCC unroll 8
    for (std::size_t at = position; at < bytes.size(); at += stride) group[size++] = bytes[at];
    ZSTD_inBuffer in{group, size, 0};
    // A flush ends the block, so that each group gets its own Huffman table.
    const std::size_t unwritten =
        ZSTD_compressStream2(context, &out, &in, position + 1 < stride ? ZSTD_e_flush : ZSTD_e_end);
    assert(unwritten == 0);
  }
  return {frame.get(), out.pos};
}

SharedBytes ungroup(std::string_view groups) {
  const Buffer buffer = allocate_buffer(groups.size());
  char* const bytes = buffer.get();
  const char* next = groups.data();
  for (std::size_t position = 0; position < stride; ++position) {
#pragma GCC unroll 8
    for (std::size_t at = position; at < groups.size(); at += stride) bytes[at] = *next++;
  }
  return {buffer, groups.size()};
}

// Large content is judged by samples, so that incompressible data costs almost nothing.
Encoding choose_encoding(const ByteChain& bytes) {
  if (bytes.size() <= block_bytes) return Encoding::raw;
  if (bytes.size() <= 2 * samples * sample_bytes) return Encoding::zstd;
  const std::string sample = sample_of(bytes);
  const std::size_t plain = compress(sample).size();
  if (plain >= sample.size()) return Encoding::raw;
  const std::size_t grouped = compress_grouped(sample).size();
  if (grouped + plain / 20 < plain && pays(sample.size(), grouped)) return Encoding::grouped_zstd;
  return pays(sample.size(), plain) ? Encoding::zstd : Encoding::raw;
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

std::string compress(std::string_view bytes, int level) {
  const std::size_t bound = ZSTD_compressBound(bytes.size());
  const Buffer frame = allocate_buffer(bound);
  const std::size_t size =
      ZSTD_compressCCtx(reset_compressor(), frame.get(), bound, bytes.data(), bytes.size(), level);
  assert(!ZSTD_isError(size));  // the bound holds
  return {frame.get(), size};
}

void CompressionLevel::sent(std::uint64_t wire_bytes, std::chrono::nanoseconds waited) {
  wire_bytes_ += wire_bytes;
  waited_ += waited;
  if (wire_bytes_ < 4 * chunk_size_bytes && waited_ < std::chrono::seconds(1)) return;
  // The link also sends while nobody waits, so bytes per second of waiting overestimate its speed.
  const auto is_slower_than = [&](double bytes_per_second) {
    return static_cast<double>(wire_bytes_) <
           bytes_per_second * std::chrono::duration<double>(waited_).count();
  };
  // The limits are the compressed output of one 2 GHz core for a conda environment. The level rises
  // one step at a time, so that a single stall costs little.
  level_ = level_ > fastest && is_slower_than(5e6) ? 6 : is_slower_than(12e6) ? 3 : fastest;
  wire_bytes_ = 0;
  waited_ = {};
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

ByteChain Bundle::close(bool over_network, int level) {
  if (content_bytes_ > chunk_size_bytes / 2) keep_large_buffers();
  const ByteChain content = std::exchange(*this, Bundle()).bytes_;
  Encoding encoding = over_network ? choose_encoding(content) : Encoding::raw;
  SharedBytes frame;
  if (encoding == Encoding::zstd) frame = compress(content.joined(), level);
  if (encoding == Encoding::grouped_zstd) frame = compress_grouped(content.joined());
  if (!pays(content.size(), frame.size())) encoding = Encoding::raw;
  ByteChain bytes(std::string(1, std::to_underlying(encoding)));
  encoding == Encoding::raw ? bytes.append(content) : bytes.append(frame);
  return bytes;
}

Result<std::vector<Chunk>> Bundle::open(const ByteChain& bundle) {
  SharedBytes owner = bundle.joined();
  std::string_view bytes = owner;
  const Error damaged{Code::invalid, "the received data is not a valid bundle of chunks"};
  if (bytes.size() > chunk_size_bytes / 4) keep_large_buffers();
  if (bytes.empty()) return damaged;
  const Encoding encoding{bytes.front()};
  bytes.remove_prefix(1);
  if (encoding != Encoding::raw) {
    if (encoding != Encoding::zstd && encoding != Encoding::grouped_zstd) return damaged;
    const auto plain =
        decompress_shared(bytes, chunk_size_bytes + most_chunks * bundled_head_bytes);
    if (!plain.ok()) return damaged;
    owner = encoding == Encoding::zstd ? plain.value() : ungroup(plain.value());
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
