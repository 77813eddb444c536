#pragma once

#include <array>
#include <chrono>
#include <compare>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "gpl/core/result.h"
#include "gpl/core/shared_bytes.h"

namespace gpl::artifact {

/// The name of content: its BLAKE2b-256 (RFC 7693, no key), as `b2sum -l 256` gives it.
class Digest {
 public:
  static constexpr std::size_t size_bytes = 32;

  Digest() = default;
  /// Nothing unless there are exactly 32 bytes.
  static std::optional<Digest> from_bytes(std::string_view bytes);
  /// Nothing unless there are exactly 64 digits, letters in lower case.
  static std::optional<Digest> from_hex(std::string_view text);

  std::string_view bytes() const;
  std::string hex() const;

  friend bool operator==(const Digest&, const Digest&) = default;
  friend std::strong_ordering operator<=>(const Digest& one, const Digest& other) {
    return std::memcmp(one.bytes_.data(), other.bytes_.data(), size_bytes) <=> 0;
  }

 private:
  std::array<unsigned char, size_bytes> bytes_{};
};

/// For unordered containers.
struct DigestHash {
  std::size_t operator()(const Digest& id) const noexcept;
};

Digest digest_of(std::string_view bytes);
/// XXH3: finds what a disk has damaged, ten times faster than a digest, and not what is forged.
std::uint64_t quick_sum(std::string_view bytes);

/// Files are cut into chunks of this many bytes; the last one of a file may be shorter.
constexpr std::uint64_t chunk_size_bytes = std::uint64_t{4} << 20U;

/// Of how many chunks a file of this size is made.
constexpr std::uint64_t chunk_count(std::uint64_t file_bytes) {
  return file_bytes / chunk_size_bytes + (file_bytes % chunk_size_bytes != 0 ? 1 : 0);
}

/// A piece of file content, 1 byte to chunk_size_bytes, with the name that it really has: there is
/// no way to make one whose id and bytes do not agree.
class Chunk {
 public:
  /// Requires a size in the limits.
  static Chunk of(SharedBytes bytes);
  /// Code::invalid when `bytes` are not what `id` names.
  static Result<Chunk> verified(const Digest& id, SharedBytes bytes);
  /// For who has verified these very bytes before, and knows by `quick_sum` that they are the same.
  static Chunk verified_before(const Digest& id, SharedBytes bytes) {
    return {id, std::move(bytes)};
  }
  /// A full chunk of zeros: what the holes of sparse files are made of.
  static Chunk zeros();

  /// The quick_sum of the bytes. The first call computes it, and must not race with another.
  std::uint64_t sum() const { return sum_ ? *sum_ : sum_.emplace(quick_sum(bytes())); }

  const Digest& id() const { return id_; }
  std::string_view bytes() const { return bytes_; }
  const SharedBytes& shared_bytes() const { return bytes_; }

 private:
  Chunk(const Digest& id, SharedBytes bytes) : id_(id), bytes_(std::move(bytes)) {}

  mutable std::optional<std::uint64_t> sum_;
  Digest id_;
  SharedBytes bytes_;
};

/// The id of Chunk::zeros().
const Digest& zero_chunk_id();

/// Where a chunk belongs in a large file. A store uses it to keep the file in one piece.
struct FilePosition {
  /// Only files within these sizes have positions.
  static constexpr std::uint64_t min_file_bytes = 4 * chunk_size_bytes;
  static constexpr std::uint32_t max_chunks = 1U << 20U;
  static constexpr bool applies_to(std::uint64_t file_bytes) {
    return file_bytes >= min_file_bytes && chunk_count(file_bytes) <= max_chunks;
  }

  Digest file;  ///< any value that is never used for a file with other content
  std::uint32_t index = 0;
};

struct Manifest;

/// Takes chunks: a store on this machine, or a peer at the other end of a connection. What was put
/// counts as there from then on.
class ChunkSink {
 public:
  virtual ~ChunkSink() = default;
  /// Those of `ids` that are not there, each once, in order of first mention. The others will not
  /// go away before the sink does.
  virtual Result<std::vector<Digest>> missing(const std::vector<Digest>& ids) = 0;
  /// Announces a later call of `missing` with the same IDs, so that a remote sink can send the
  /// request early. That call may then also return chunks that were put in between.
  virtual void start_query(const std::vector<Digest>& /*ids*/) {}
  virtual Status put(const Chunk& chunk) = 0;
  /// Like `put`, for a chunk of a large file.
  virtual Status put_at(const Chunk& chunk, const FilePosition&) { return put(chunk); }
  /// Yes: all of this tree is there, and no chunk need be asked about. No: it may be all the same.
  virtual Result<bool> has_all_of(const Manifest&) { return false; }
  /// May follow a `has_all_of` that returned false, once the newly read chunks of that same tree
  /// have been put. Returns true if the sink now has the whole tree, which saves the queries for
  /// all other chunks.
  virtual Result<bool> try_to_complete() { return false; }
  /// So much of what has to be read for it has been.
  virtual void progressed(std::uint64_t /*read_bytes*/, std::uint64_t /*all_bytes*/) {}
};

/// Chooses the zstd level for one link. The level rises only while the sender waits for a link that
/// is slower than one core's output at the higher level. Not thread-safe.
class CompressionLevel {
 public:
  static constexpr int fastest = 1;

  /// Records one message: its size after compression, and how long the link blocked the sender.
  void sent(std::uint64_t wire_bytes, std::chrono::nanoseconds waited);
  int level() const { return level_; }

 private:
  int level_ = fastest;
  std::uint64_t wire_bytes_ = 0;  ///< since the last decision, like `waited_`
  std::chrono::nanoseconds waited_{};
};

/// The chunks of one message; see "put chunks" in gpl-protocol(7) for the format. Large chunks
/// share their memory with the bundle.
class Bundle {
 public:
  static constexpr std::size_t most_chunks = 4096;
  /// Whether so many chunks with so much content are one bundle.
  static bool holds(std::size_t chunks, std::uint64_t bytes) {
    return chunks <= most_chunks && bytes <= chunk_size_bytes;
  }

  bool empty() const { return chunks_ == 0; }
  bool has_room_for(const Chunk& chunk) const {
    return holds(chunks_ + 1, content_bytes_ + chunk.bytes().size());
  }
  /// Requires room.
  void add(const Chunk& chunk);
  /// Its bytes; it is empty then. `over_network`: compressed if that pays. Floating-point data
  /// ignores `level`, because a higher level does not make it smaller.
  ByteChain close(bool over_network, int level = CompressionLevel::fastest);
  /// Of bytes that may come from anybody: each chunk is verified. Code::invalid.
  static Result<std::vector<Chunk>> open(const ByteChain& bundle);

 private:
  ByteChain bytes_;  ///< without the first byte
  std::size_t chunks_ = 0;
  std::uint64_t content_bytes_ = 0;
};

/// One zstd frame that tells its content's size.
std::string compress(std::string_view bytes, int level = CompressionLevel::fastest);

/// The content of one frame. Code::invalid when it is none, or is of more than `max_bytes`.
Result<std::string> decompress(std::string_view frame, std::size_t max_bytes);

}  // namespace gpl::artifact
