#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <utility>

#include "gpl/artifact/chunk.h"
#include "gpl/artifact/early_sync.h"
#include "gpl/artifact/intake.h"
#include "gpl/artifact/manifest.h"
#include "gpl/core/result.h"
#include "gpl/posix/fd.h"

namespace gpl::artifact {

struct OutputFile;
struct StoreFolders;

/// A store object that keeps the chunks of one large file at their offsets, so that an unpacked
/// tree can hard-link it instead of writing the content again. Any subset of the chunks may be
/// present.
///
/// The object is a directory with two files. `data` has chunk N at N * chunk_size_bytes. `list` has
/// the row of chunk N at N * 64: the ID, u32 size, u64 quick_sum of the chunk, u32 N, 8 zero bytes,
/// and the u64 quick_sum of the row so far. Numbers are big-endian. A chunk is present if its row
/// is valid, and a row is written only after the chunk is on disk.
///
/// Writers hold a shared flock on `list`. Linking, converting and trimming need an exclusive one.
/// `data` is never written while it has a second link. An instance is for one thread.
class FileObject {
 public:
  /// Code::not_found if the object does not exist or lacks one of its files.
  static Result<FileObject> open(const StoreFolders& folders, const std::string& name);
  /// Creates the object if necessary, by way of the caller's directory `scratch`. Code::busy if it
  /// is linked or was just removed: the caller then stores the chunk in another way.
  static Result<FileObject> open_for_writing(const StoreFolders& folders, const std::string& name,
                                             int scratch);
  /// Removes the object, atomically as seen after a crash.
  static Status remove(const StoreFolders& folders, const std::string& name);
  /// The path of `data`, relative to the store's object directory.
  static std::string data_path(const std::string& name) { return name + "/data"; }

  using Rows = std::map<std::uint32_t, ChunkRow>;  ///< by index in the file
  /// Creates an object whose `data` is a second name of the file, after verifying that. Its link
  /// `origin` leads to the first name. Returns nothing if the file is unsuitable.
  static std::optional<Rows> create_from(const StoreFolders& folders, const std::string& name,
                                         int scratch, const OutputFile& file);
  /// The chunks that are present and survive a power loss.
  Result<Rows> rows() const;

  /// Writes a chunk, which is present after `commit`. Code::busy if the position is taken.
  Status write(std::uint32_t index, const Chunk& chunk);
  /// Makes the written chunks durable and returns their rows. Takes `syncs_per_commit` syncs, and
  /// one more for a new object.
  Result<Rows> commit();
  static constexpr unsigned syncs_per_commit = 2;

  /// The row at this position, without checking the size of `data`.
  std::optional<ChunkRow> row(std::uint32_t index) const;
  /// Reads the chunk and compares its checksum. May be called on several threads.
  bool is_intact(std::uint32_t index, const ChunkRow& row) const;
  /// Whether this process has just verified and written all of it (ChunkIndex::set_fresh).
  bool is_fresh() const;
  /// Marks a chunk as absent.
  Status erase(std::uint32_t index);
  /// Frees the space of uncommitted chunks and of those that `keep` rejects. Removes the object if
  /// none is left. Does nothing while there is a writer, and frees no part of a linked object.
  Status trim(const std::function<bool(const Digest&)>& keep);

  /// Held until the instance is destroyed. The methods below require it.
  bool try_exclusive_lock() const;
  /// Durably marks all other chunks as absent.
  Status erase_all_but(const Rows& kept);
  /// Frees all other space, and opens the object for writing. Requires that it is not linked.
  /// Code::busy while a reader holds a shared flock on `data`.
  Status free_all_but(const Rows& kept);
  /// Whether the object holds exactly the content of `entry`, according to its list.
  bool matches(const TreeEntry& entry) const;
  /// Creates `entry.path` in the directory `destination` as a link to `data`, with the entry's mode
  /// and time. Requires `matches`, and that no tree has it yet. Returns false on failure.
  bool link(const TreeEntry& entry, int destination);
  bool is_linked() const;
  /// Whether its only other name is the output file, with the entry's mode and time.
  bool is_only_output(const TreeEntry& entry) const;

 private:
  FileObject(const StoreFolders& folders, std::string name)
      : folders_(&folders), name_(std::move(name)) {}
  Status open_files(int parent);
  bool is_hole(std::uint32_t index) const;
  Error failure(const std::string& action) const;

  const StoreFolders* folders_;
  std::string name_;
  posix::Fd directory_;
  posix::Fd list_;
  posix::Fd data_;  // read-only unless opened for writing
  Rows uncommitted_;
  EarlySync early_sync_;
};

}  // namespace gpl::artifact
