#include "gpl/artifact/tree_snapshot.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <optional>
#include <set>

#include "gpl/artifact/materialise.h"
#include "gpl/posix/clock.h"
#include "gpl/posix/error.h"
#include "gpl/posix/file.h"

namespace gpl::artifact {
namespace {

constexpr std::size_t outbox_bytes = std::size_t{16} << 20U;
constexpr std::size_t outbox_chunks = 4096;
constexpr std::size_t ids_at_once = 16'384;

/// Chunks on their way to a sink, a batch at a time: a sink may be a connection away.
class Outbox {
 public:
  explicit Outbox(ChunkSink& sink) : sink_(sink) {}

  Status add(Chunk chunk) {
    bytes_ += chunk.bytes().size();
    chunks_.push_back(std::move(chunk));
    return bytes_ < outbox_bytes && chunks_.size() < outbox_chunks ? success() : flush();
  }

  Status flush() {
    std::vector<Digest> ids;
    for (const Chunk& chunk : chunks_) ids.push_back(chunk.id());
    const Result<std::vector<Digest>> missing = sink_.missing(ids);
    if (!missing.ok()) return missing.error();
    std::set<Digest> wanted(missing.value().begin(), missing.value().end());
    for (const Chunk& chunk : chunks_) {
      if (wanted.erase(chunk.id()) == 0) continue;
      if (Status put = sink_.put(chunk); !put.ok()) return put;
    }
    chunks_.clear();
    bytes_ = 0;
    return success();
  }

 private:
  ChunkSink& sink_;
  std::vector<Chunk> chunks_;
  std::size_t bytes_ = 0;
};

/// Whether a full chunk at `at` is a hole, and the file still reaches beyond it.
bool is_hole(int fd, std::int64_t at) {
  const std::int64_t end = at + static_cast<std::int64_t>(chunk_size_bytes);
  const off_t data = ::lseek(fd, at, SEEK_DATA);
  if (data < 0 ? errno != ENXIO : data < end) return false;
  struct stat status;
  return ::fstat(fd, &status) == 0 && status.st_size >= end;
}

class Snapshotting {
 public:
  Snapshotting(posix::Fd root, StatCache* cache, ChunkSink& sink, Instant now,
               const std::function<bool()>& interrupted)
      : root_(std::move(root)),
        cache_(cache),
        sink_(sink),
        outbox_(sink),
        now_(now),
        interrupted_(interrupted) {}

  void expect(std::size_t entries) { taken_.manifest.entries.reserve(entries); }

  /// Opens nothing.
  void add(const Entry& entry) {
    if (entry.path.size() > max_path_bytes)
      return taken_.notes.push_back({Note::Kind::left_out, entry.path, "has too long a path"});
    const File file{&entry, taken_.manifest.entries.size()};
    TreeEntry& made = taken_.manifest.entries.emplace_back();
    made.path = entry.path;
    made.type = entry.type;
    made.link_target = entry.link_target;
    if (entry.type != EntryType::symlink) made.mode = entry.mode;
    if (entry.type != EntryType::file) return;
    const FileState state{entry.device, entry.inode, entry.size_bytes, entry.mtime_ns,
                          entry.ctime_ns};
    const std::vector<Digest>* chunks = cache_ != nullptr ? cache_->find(state) : nullptr;
    if (chunks == nullptr) return unread_.push_back(file);
    made.mtime_ns = entry.mtime_ns;
    made.size_bytes = entry.size_bytes;
    made.chunks = *chunks;
    known_.push_back(file);
  }

  Result<TreeSnapshot> finish() {
    if (Status read = read_files(); !read.ok()) return std::move(read).error();
    const bool is_complete =
        std::none_of(taken_.manifest.entries.begin(), taken_.manifest.entries.end(),
                     [](const TreeEntry& entry) { return entry.path.empty(); });
    if (is_complete && !known_.empty()) {
      const Result<bool> is_there = sink_.has_all_of(taken_.manifest);
      if (!is_there.ok()) return is_there.error();
      if (is_there.value()) return std::move(taken_);
    }
    if (Status offered = offer_known(); !offered.ok()) return std::move(offered).error();
    if (Status read = read_files(); !read.ok()) return std::move(read).error();
    if (Status flushed = outbox_.flush(); !flushed.ok()) return std::move(flushed).error();
    std::erase_if(taken_.manifest.entries,
                  [](const TreeEntry& entry) { return entry.path.empty(); });
    if (Status fine = check_manifest(taken_.manifest); !fine.ok()) return std::move(fine).error();
    return std::move(taken_);
  }

 private:
  /// It is in the manifest at `index`.
  struct File {
    const Entry* entry;
    std::size_t index;
  };

  Status read_files() {
    for (const File& file : unread_) all_bytes_ += file.entry->disk_bytes;
    for (const File& file : std::exchange(unread_, {})) {
      Result<TreeEntry> read = read_file(*file.entry);
      if (!read.ok()) return std::move(read).error();
      taken_.manifest.entries[file.index] = std::move(read).value();
    }
    return success();
  }

  static TreeEntry file_of(const Entry& entry, const struct stat& status) {
    TreeEntry made;
    made.path = entry.path;
    made.mode = status.st_mode & 0777U;
    made.mtime_ns = posix::to_ns(status.st_mtim);
    made.size_bytes = static_cast<std::uint64_t>(status.st_size);
    return made;
  }

  /// Without a path when the file is left out.
  Result<TreeEntry> read_file(const Entry& entry) {
    Result<std::optional<SourceFile>> opened = open_source(root_.get(), entry, taken_.notes);
    if (!opened.ok()) return cannot_take(entry, opened.error());
    if (!opened.value()) return TreeEntry();
    const SourceFile& source = *opened.value();
    TreeEntry made = file_of(entry, source.before);
    if (Status read = read_chunks(source, made); !read.ok())
      return cannot_take(entry, read.error());
    ++taken_.files_read;
    note_if_changed(entry, source, taken_.notes);
    if (cache_ != nullptr) cache_->record(FileState::of(source.before), made.chunks, now_);
    return made;
  }

  static Error cannot_take(const Entry& entry, const Error& error) {
    return {error.code, "cannot take " + entry.path + " along: " + error.message};
  }

  Status read_chunks(const SourceFile& source, TreeEntry& made) {
    const int fd = source.file.get();
    const std::uint64_t size = made.size_bytes;
    const bool is_sparse = static_cast<std::uint64_t>(source.before.st_blocks) * 512 < size;
    made.size_bytes = 0;
    while (made.size_bytes < size) {
      if (interrupted_ && interrupted_()) return Error{Code::busy, "interrupted"};
      const std::uint64_t want = std::min(chunk_size_bytes, size - made.size_bytes);
      const auto at = static_cast<std::int64_t>(made.size_bytes);
      if (is_sparse && want == chunk_size_bytes && is_hole(fd, at)) {
        if (Status added = add_hole(made); !added.ok()) return added;
        continue;
      }
      ::lseek(fd, at, SEEK_SET);  // looking for holes has moved it
      std::optional<std::string> bytes = posix::read_bytes(fd, want);
      if (!bytes) return Error{Code::io, posix::errno_text(errno)};
      if (bytes->empty()) break;
      Chunk chunk = Chunk::of(std::move(*bytes));
      const std::size_t got = chunk.bytes().size();
      made.size_bytes += got;
      made.chunks.push_back(chunk.id());
      if (Status added = outbox_.add(std::move(chunk)); !added.ok()) return added;
      sink_.progressed(read_bytes_ += got, all_bytes_);
      if (got < want) break;
    }
    return success();
  }

  Status add_hole(TreeEntry& made) {
    made.size_bytes += chunk_size_bytes;
    made.chunks.push_back(zero_chunk_id());
    if (zeros_added_) return success();
    zeros_added_ = true;
    return outbox_.add(Chunk::zeros());
  }

  /// Those that were not opened are to be read after all where the sink lacks content of theirs.
  Status offer_known() {
    for (std::size_t begin = 0; begin < known_.size();) {
      std::vector<Digest> ids;
      std::size_t end = begin;
      for (; end < known_.size() && ids.size() < ids_at_once; ++end) {
        const std::vector<Digest>& chunks = taken_.manifest.entries[known_[end].index].chunks;
        ids.insert(ids.end(), chunks.begin(), chunks.end());
      }
      const Result<std::vector<Digest>> missing = sink_.missing(ids);
      if (!missing.ok()) return missing.error();
      note_missing(begin, end, missing.value());
      begin = end;
    }
    return success();
  }

  void note_missing(std::size_t begin, std::size_t end, const std::vector<Digest>& missing) {
    const std::set<Digest> wanted(missing.begin(), missing.end());
    for (std::size_t i = begin; i < end; ++i) {
      const std::vector<Digest>& chunks = taken_.manifest.entries[known_[i].index].chunks;
      if (std::any_of(chunks.begin(), chunks.end(),
                      [&](const Digest& id) { return wanted.contains(id); }))
        unread_.push_back(known_[i]);
    }
  }

  posix::Fd root_;
  StatCache* cache_;
  ChunkSink& sink_;
  Outbox outbox_;
  Instant now_;
  const std::function<bool()>& interrupted_;
  std::vector<File> known_;
  std::vector<File> unread_;
  std::uint64_t read_bytes_ = 0;
  std::uint64_t all_bytes_ = 0;
  bool zeros_added_ = false;
  TreeSnapshot taken_;
};

}  // namespace

Result<TreeSnapshot> snapshot_tree(const std::string& root, const std::vector<Entry>& entries,
                                   StatCache* cache, ChunkSink& sink, Instant now,
                                   const std::function<bool()>& interrupted) {
  Result<posix::Fd> folder = posix::open_folder(root);
  if (!folder.ok()) return std::move(folder).error();
  Snapshotting snapshotting(std::move(folder).value(), cache, sink, now, interrupted);
  snapshotting.expect(entries.size());
  for (const Entry& entry : entries) {
    if (interrupted && interrupted()) return Error{Code::busy, "interrupted"};
    snapshotting.add(entry);
  }
  return snapshotting.finish();
}

}  // namespace gpl::artifact
