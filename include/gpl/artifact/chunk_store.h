#pragma once

#include <sys/stat.h>

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "gpl/artifact/chunk.h"
#include "gpl/artifact/intake.h"
#include "gpl/artifact/manifest.h"
#include "gpl/artifact/output_index.h"
#include "gpl/core/result.h"
#include "gpl/core/time.h"
#include "gpl/posix/fd.h"
#include "gpl/posix/file.h"

namespace gpl::artifact {

class ChunkIndex;
class EarlyFiles;
class References;

/// The open folders of a store. May be used by several threads.
struct StoreFolders {
  /// Makes what is missing, mode 0700. Code::unsupported for a later version's store.
  static Result<std::unique_ptr<StoreFolders>> open(const std::string& path);

  /// Makes every name that is in `objects` by now safe from a power loss. Returns how many syncs
  /// it took: none when the folder has not changed since the last one.
  Result<unsigned> sync_names();

  std::string path;
  posix::Fd root;     ///< `lock`, `format`
  posix::Fd objects;  ///< chunks and trees, whole and on disk, under the names that follow
  posix::Fd pins;
  posix::Fd intakes;  ///< a folder for each intake
  posix::Fd damaged;  ///< objects that turned out not to be what their names say
  std::shared_ptr<ChunkIndex> index;
  std::shared_ptr<References> references;
  std::shared_ptr<EarlyFiles> early;
  OutputIndex outputs;
  mutable std::atomic<std::uint64_t> misses = 0;
  std::atomic<bool> writes_file_objects = false;

 private:
  /// The ctime of `objects` of which it is known that its names are on disk.
  std::atomic<std::int64_t> safe_ctime_ns_ = 0;
};

/// The Error of a failed call on the store, with what to do when its disk is full.
Error store_error(const StoreFolders& folders, std::string_view what, int errno_value);

/// Held while names come to objects, pins and intakes (shared) or go from there (exclusive); never
/// for long. Not for use by one thread twice at once.
class StoreLock {
 public:
  static Result<StoreLock> shared(const StoreFolders& folders);
  static Result<StoreLock> exclusive(const StoreFolders& folders);

 private:
  explicit StoreLock(posix::Fd fd) : fd_(std::move(fd)) {}
  static Result<StoreLock> take(const StoreFolders& folders, int operation);

  posix::Fd fd_;  // a description of its own: a lock belongs to that
};

/// A chunk, and the file that it can be cloned from.
struct StoredChunk {
  Chunk chunk;
  posix::Fd raw;  ///< read-only; none when the chunk lies in a pack
  std::uint64_t raw_offset = 0;
};

/// An object that is open for reading.
struct OpenObject {
  std::string name;
  posix::Fd file;
  struct stat status{};
};

/// Tests by name whether chunks are in the store, with one system call for each object. It does not
/// notice that an object was removed after the first test, so keep it only briefly.
class ChunkLookup {
 public:
  /// `is_use`: a test counts as a use, which delays collection.
  explicit ChunkLookup(const StoreFolders& folders, bool is_use = true)
      : folders_(folders), is_use_(is_use) {}
  bool has(const Digest& id);

 private:
  const StoreFolders& folders_;
  bool is_use_;
  std::map<std::shared_ptr<const std::string>, bool> objects_;
};

/// That somebody needs a tree, or a single chunk, and so it may not be collected. On disk it is an
/// empty file "ID.OWNER": making one writes no data, so one sync of the folder makes it durable.
struct Pin {
  Digest id;
  std::string owner;  ///< 1 to 100 of A-Z a-z 0-9 . _ -: "job-12"
  friend bool operator==(const Pin&, const Pin&) = default;
};

/// Beyond these, what nobody needs is collected.
struct StoreLimits {
  std::uint64_t max_bytes = 0;
  Duration max_age;  ///< since the last use
};

/// Chunks and trees in a folder, each under the name of its content. May be used by many threads
/// and processes at once. An object that has its name is whole and on disk; content is checked
/// whenever it is read.
class ChunkStore {
 public:
  /// Opens the store in `folder`, and makes it if there is none (mode 0700).
  static Result<ChunkStore> open(const std::string& folder);

  /// Code::not_found: it is not there, or was damaged and has been moved aside. Code::io.
  Result<StoredChunk> chunk(const Digest& id) const;
  /// The same for a caller that reads many chunks: `pack` keeps the latest pack open.
  Result<StoredChunk> chunk(const Digest& id, OpenObject& pack) const;
  /// Like `chunk`, but also reads from output files.
  Result<Chunk> any_chunk(const Digest& id) const;
  OutputIndex& outputs() const { return folders_->outputs; }
  EarlyFiles& early_files() const { return *folders_->early; }
  Result<Manifest> tree(const Digest& id) const;
  /// Checks and decodes a tree that need not be stored. The store supplies the pages that it lacks.
  Result<Manifest> decode(const EncodedTree& tree) const;
  /// Like `tree`, but holds one page at a time. An error of the visitor ends it.
  Status visit_tree(const Digest& id, const EntryVisitor& visit) const;
  /// Creates the file `entry` below the directory `destination` as a hard link into the store,
  /// after verifying its content. Nobody may write to that file. Returns false if the store does
  /// not have most of the file in one piece, or if that is damaged or already linked.
  bool link_file(const TreeEntry& entry, int destination,
                 const std::function<bool()>& interrupted) const;
  /// Something that was to be read was damaged or gone: what was whole need not be any more.
  bool has_missed_content() const { return misses() > 0; }
  std::uint64_t misses() const { return folders_->misses; }
  /// A chunk, by its name alone.
  bool has(const Digest& id) const;
  ChunkLookup lookup() const { return ChunkLookup(*folders_); }
  /// EncodedTree::root.
  Result<std::string> encoded_tree(const Digest& id) const;
  /// Whether a tree and all its chunks are there, by their names. To be asked while it is pinned.
  Result<bool> is_whole(const Digest& tree) const;

  /// Durably links the objects that hold the tree's chunks in another store. An object whose name
  /// is taken is skipped, so chunks may still be missing.
  Status link_chunks_of(const ChunkStore& source, const Manifest& tree) const;

  /// Lets intakes keep large files in one piece.
  void enable_file_objects() const { folders_->writes_file_objects = true; }
  /// Begins to bring something in. Code::io, or denied.
  Result<Intake> intake() const;

  /// From then on the tree with its chunks, or the single chunk, is not collected; what of it was
  /// collected before is not brought back: look with `is_whole`. `synced` costs one sync. Pins that
  /// are there already, or not any more, are no error; an owner that cannot be a name is invalid.
  Status pin(const Pin& pin, posix::Durability durability) const;
  /// After a power loss a pin that was removed may be there again.
  Status unpin(const Pin& pin) const;
  /// Ordered by id, then owner.
  Result<std::vector<Pin>> pins() const;

  /// Removes what no pin and no intake needs and was not used for max_age; then more of it, least
  /// recently used first, until max_bytes are left. Cleans up after intakes of dead processes, and
  /// removes damaged objects after a week. Others wait meanwhile when they begin, look up or
  /// commit; reading goes on. `now` is the time of day. Code::io: it stopped early.
  /// What of the trees `unwanted` nobody needs goes whatever the limits.
  Status collect(const StoreLimits& limits, Instant now,
                 const std::vector<Digest>& unwanted = {}) const;
  /// Removes what only these trees have. It reads their listings and those of new pins, and looks
  /// at no other object.
  Status free(const std::vector<Digest>& unwanted) const;

 private:
  explicit ChunkStore(std::unique_ptr<StoreFolders> folders) : folders_(std::move(folders)) {}

  std::unique_ptr<StoreFolders> folders_;  // stays where it is: intakes point to it
};

/// An object's file is named by its id and by how it lies there: a chunk as it is; a pack of small
/// ones (chunk_index.h), whose id is that of its list; a large file (file_object.h), whose id is
/// FilePosition::file; a tree's root as a zstd frame.
inline std::string raw_chunk_name(const Digest& id) { return id.hex(); }
inline std::string pack_name(const Digest& id) { return id.hex() + ".p"; }
inline bool is_pack_name(std::string_view name) { return name.ends_with(".p"); }
inline std::string file_object_name(const Digest& id) { return id.hex() + ".f"; }
inline bool is_file_object_name(std::string_view name) { return name.ends_with(".f"); }
inline std::string tree_name(const Digest& id) { return id.hex() + ".t"; }
/// The id in an object's name; nothing for any other name.
std::optional<Digest> object_id(std::string_view name);

/// Whether it is there, by its name alone. Notes its use for collection.
bool has_tree(const StoreFolders& folders, const Digest& id);

}  // namespace gpl::artifact
