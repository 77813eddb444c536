#pragma once

#include <cstdint>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <unordered_map>
#include <vector>

#include "artifact/tree/file_object.h"
#include "gpl/artifact/intake.h"

namespace gpl::artifact {

/// A pack is one object for many small chunks, since to make a file takes longer than to fill it:
/// their bytes, and then this list: of each its id, u32 size, u64 quick_sum; u32 how many; the u64
/// quick_sum of the list before it. Numbers are big-endian.
std::string encode_pack_list(const std::vector<ChunkRow>& rows);
/// Of the pack `name` in the folder. Empty for one that is damaged or gone; Code::io where that
/// cannot be told.
Result<std::vector<ChunkRow>> read_pack_list(int folder, const std::string& name);

/// Maps chunks to their places in packs and file objects, and remembers the quick sums of single
/// chunks that this process has verified. It reads the objects' lists on first use; chunks that
/// another process adds to such objects later count as missing. Thread-safe.
class ChunkIndex {
 public:
  struct Place {
    std::shared_ptr<const std::string> object;  ///< its name
    std::uint64_t offset = 0;
    std::uint32_t size_bytes = 0;
    std::uint64_t sum = 0;
  };
  /// `folders` must outlive the index.
  explicit ChunkIndex(const StoreFolders& folders) : folders_(folders) {}

  std::optional<Place> find(const Digest& id);
  /// False if a pack could not be opened, so that a chunk may only seem to be absent.
  bool is_complete();
  /// The object has these chunks, one after the other.
  void add(const std::string& object, const std::vector<ChunkRow>& rows);
  void add(const std::string& object, const FileObject::Rows& rows);
  /// The object no longer has these chunks.
  void remove(const std::string& object, const std::vector<Digest>& ids);
  /// Objects have gone: all is read anew.
  void forget();

  /// A file object is fresh from its creation by this process until it is first linked, `forget`
  /// is called, or two minutes have passed. Each commit sets the mtime of its data to a stamp in
  /// the past, so that any later write shows.
  void set_fresh(const std::string& object, bool is_fresh);
  std::optional<std::int64_t> fresh_stamp_ns(const std::string& object);

 private:
  void insert(const std::string& object, const std::vector<ChunkRow>& rows);
  void insert(const std::string& object, const FileObject::Rows& rows);
  void load();

  const StoreFolders& folders_;
  std::mutex mutex_;
  bool loaded_ = false;
  bool has_skipped_ = false;
  std::unordered_map<Digest, Place, DigestHash> places_;
  std::unordered_map<std::string, std::int64_t> fresh_stamps_s_;
};

}  // namespace gpl::artifact
