#pragma once

#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <unordered_map>
#include <vector>

#include "gpl/artifact/chunk.h"

namespace gpl::artifact {

/// A sealed output file. It stays where it is, and never changes.
struct OutputFile {
  /// A smaller file is copied into the store, because an object costs three inodes and three syncs.
  static constexpr std::uint64_t min_linked_bytes = std::uint64_t{1} << 20U;
  std::string path;  ///< absolute
  std::uint64_t size_bytes = 0;
  std::string hash;      ///< see file_hashes.h
  bool may_link = true;  ///< no other account can still write to it
};

/// Finds the chunks of a machine's output files by their hashes, which makes them part of its
/// store. A tree that needs one takes it from here, and then outlives the file. Thread-safe.
class OutputIndex {
 public:
  struct Place {
    std::shared_ptr<const OutputFile> file;
    std::uint64_t index = 0;

    /// Blocks. Returns nothing if the file has been deleted or damaged.
    std::optional<Chunk> read() const;
  };

  /// Replaces the files of one attempt.
  void set(const std::string& attempt, const std::vector<OutputFile>& files);
  std::optional<Place> find(const Digest& chunk) const;

 private:
  mutable std::mutex mutex_;
  std::map<std::string, std::vector<std::shared_ptr<const OutputFile>>> attempts_;
  std::unordered_map<Digest, Place, DigestHash> places_;  ///< in the newest file that has the chunk
};

}  // namespace gpl::artifact
