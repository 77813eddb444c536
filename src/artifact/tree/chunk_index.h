#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "gpl/artifact/intake.h"

namespace gpl::artifact {

/// A pack is one object for many small chunks, since to make a file takes longer than to fill it:
/// their bytes, and then this list: of each its id, u32 size, u64 quick_sum; u32 how many; the u64
/// quick_sum of the list before it. Numbers are big-endian.
std::string encode_pack_list(const std::vector<ChunkRow>& rows);
/// Of the pack `name` in the folder. Empty for one that is damaged or gone; Code::io where that
/// cannot be told.
Result<std::vector<ChunkRow>> read_pack_list(int folder, const std::string& name);

/// What a process knows of its store's chunks that the names of objects do not say: which lie in
/// which pack, and the quick sums of those that it has verified. Packs are read when the first is
/// asked for; those that another process adds later count as missing. For any thread.
class ChunkIndex {
 public:
  struct Place {
    std::shared_ptr<const std::string> object;  ///< its name
    std::uint32_t offset = 0;
    std::uint32_t size_bytes = 0;
    std::uint64_t sum = 0;
  };
  /// `objects`: the store's folder, which stays open.
  explicit ChunkIndex(int objects) : objects_(objects) {}

  std::optional<Place> find(const Digest& id);
  /// The object has these chunks, one after the other.
  void add(const std::string& object, const std::vector<ChunkRow>& rows);
  /// Objects have gone: all is read anew.
  void forget();

 private:
  void insert(const std::string& object, const std::vector<ChunkRow>& rows);
  void load();

  const int objects_;
  std::mutex mutex_;
  bool loaded_ = false;
  std::map<Digest, Place> places_;
};

}  // namespace gpl::artifact
