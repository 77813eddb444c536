#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <unordered_set>
#include <vector>

#include "gpl/artifact/chunk.h"
#include "gpl/artifact/manifest.h"
#include "gpl/posix/fd.h"

namespace gpl::artifact {

/// What of a tree's content has to travel: the chunks that `sink` does not have, each once. Errors
/// of the sink.
Result<std::vector<Digest>> missing(const Manifest& manifest, ChunkSink& sink);

/// The value of FilePosition::file for a file whose content is known in advance. Transfers of the
/// same file then fill the same object.
Digest file_id(const TreeEntry& entry);

class FileObject;
struct OutputFile;
struct StoreFolders;

/// A chunk as it lies in an object of the store.
struct ChunkRow {
  Digest id;
  std::uint32_t size_bytes = 0;
  std::uint64_t sum = 0;  ///< quick_sum
};

/// What a commit did.
struct Committed {
  std::size_t objects = 0;  ///< that came to the store
  unsigned syncs = 0;       ///< calls that waited for the disk
};

/// One bringing in of a tree, by one thread; made by ChunkStore::intake, which must outlive it.
/// What is put lies in a folder of its own until `commit` has it on disk, and only then gets its
/// name in the store. What was put, and what `missing` was asked about, is not collected while this
/// lives: pin the tree before it ends. When it ends, by kill -9 even, what is not committed is
/// gone.
class Intake : public ChunkSink {
 public:
  Intake(Intake&&) noexcept;
  Intake& operator=(Intake&&) = delete;
  ~Intake() override;

  /// Puts the chunks that an output file on this machine has, so they are not missing.
  Result<std::vector<Digest>> missing(const std::vector<Digest>& ids) override;
  /// If the store has all chunks of the file, as it has after a checkpoint, replaces them by a link
  /// to it.
  Status deduplicate(const OutputFile& file);
  /// Errors io with what to do: the disk is full. Every 64 MiB there is a commit, so that a long
  /// intake that breaks off begins where it stopped.
  Status put(const Chunk& chunk) override;
  /// Writes the chunk into the object of its file, if the store has file objects enabled. Such
  /// chunks are committed every 512 MiB.
  Status put_at(const Chunk& chunk, const FilePosition& position) override;
  /// Puts the manifest; its chunks are the caller's affair. Returns its id. Errors as of
  /// encode_manifest and put.
  Result<Digest> put_tree(const Manifest& manifest);
  /// The same for an encoding that visit_entries has accepted. Code::not_found if one of its pages
  /// is neither in `pages` nor in the store.
  Result<Digest> put_encoded_tree(std::string_view root, const std::vector<Chunk>& pages = {});
  /// Checks the tree, and returns the pages that the store lacks, or if it has all, the chunks.
  /// It may commit. Errors as of visit_entries.
  Result<std::vector<Digest>> missing_of(std::string_view root);

  /// All that was put or found to be there is in the store, and survives a power loss from now on.
  /// On an error nothing is half there, what was put is dropped, and may be put again.
  Result<Committed> commit();

 private:
  friend class ChunkStore;
  static Result<Intake> begin(StoreFolders& folders);
  Intake(StoreFolders& folders, std::string name, posix::Fd folder, posix::Fd keep);

  Status put_into_file(const Chunk& chunk, const FilePosition& position);
  Result<std::vector<Digest>> find_absent(const std::vector<Digest>& ids);
  Result<std::vector<Digest>> find_absent_pages(std::string_view root);
  bool link_output(const OutputFile& file);
  Status commit_if_due();
  Result<unsigned> commit_files();
  Status write_pack_buffer();
  Status put_into_pack(const Chunk& chunk);
  Status close_pack();
  Status stage(std::string name, std::string_view bytes, std::vector<ChunkRow> rows);
  Result<posix::Fd> write_staged(const std::string& name, std::string_view bytes) const;
  Status keep(std::string_view ids) const;
  Result<unsigned> sync_staged() const;
  Status name_staged();
  void drop_staged();

  StoreFolders* folders_;
  std::string name_;  // of folder_, in the store's folder of intakes
  posix::Fd folder_;  // staged objects, under the names that they will have
  posix::Fd keep_;    // ids that may not be collected; locked while this lives
  struct Object {
    posix::Fd file;
    std::vector<ChunkRow> rows;
  };
  std::map<std::string, Object> staged_;  // by name
  Object pack_;                           // that is being filled
  std::string pack_buffer_;               // its end, not yet written
  std::uint64_t pack_bytes_ = 0;
  std::map<std::string, std::unique_ptr<FileObject>> files_;  // with uncommitted chunks, by name
  std::unordered_set<Digest, DigestHash> staged_chunks_;
  std::uint64_t staged_bytes_ = 0;
};

}  // namespace gpl::artifact
