#include "gpl/artifact/tree_snapshot.h"

#include <algorithm>
#include <optional>
#include <set>
#include <utility>

#include "artifact/tree/chunk_outbox.h"
#include "artifact/tree/source_reader.h"
#include "gpl/posix/clock.h"
#include "gpl/posix/file.h"
#include "gpl/posix/random.h"

namespace gpl::artifact {
namespace {

constexpr std::size_t ids_at_once = 16'384;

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
      return taken_.notes.push_back(
          {Note::Kind::left_out, entry.path,
           "has a path longer than " + std::to_string(max_path_bytes) + " bytes"});
    const File file{&entry, taken_.manifest.entries.size()};
    TreeEntry& made = taken_.manifest.entries.emplace_back();
    made.path = entry.path;
    made.type = entry.type;
    made.link_target = entry.link_target;
    if (entry.type != EntryType::symlink) made.mode = entry.mode;
    if (entry.type != EntryType::file) return;
    const FileState state{entry.device, entry.inode, entry.size_bytes, entry.mtime_ns,
                          entry.ctime_ns};
    const std::vector<Digest>* chunks =
        cache_ != nullptr ? cache_->find(state, entry.path) : nullptr;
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
    const bool may_be_there = is_complete && !known_.empty();
    Result<bool> is_there = may_be_there ? sink_.has_all_of(taken_.manifest) : false;
    if (!is_there.ok()) return is_there.error();
    if (is_there.value()) return std::move(taken_);
    // Known files may share content with those that were read.
    if (Status flushed = outbox_.flush(); !flushed.ok()) return std::move(flushed).error();
    if (may_be_there) is_there = sink_.try_to_complete();
    if (!is_there.ok()) return is_there.error();
    if (is_there.value()) return std::move(taken_);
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
    const std::vector<File> files = std::exchange(unread_, {});
    std::vector<const Entry*> entries;
    for (const File& file : files) {
      all_bytes_ += file.entry->disk_bytes;
      entries.push_back(file.entry);
    }
    SourceReader reader(root_.get(), std::move(entries));
    for (;;) {
      if (interrupted_ && interrupted_()) return Error{Code::busy, "interrupted"};
      Result<std::vector<SourceReader::Piece>> pieces = reader.next();
      if (!pieces.ok()) return std::move(pieces).error();
      if (pieces.value().empty()) return success();
      for (SourceReader::Piece& piece : pieces.value()) {
        const File& file = files[piece.file];
        if (const Status added = add_piece(piece, taken_.manifest.entries[file.index]); !added.ok())
          return Error{added.error().code,
                       "cannot stage " + file.entry->path + ": " + added.error().message};
      }
      sink_.progressed(read_bytes_, all_bytes_);
    }
  }

  /// Clears the path of a file that is left out.
  Status add_piece(SourceReader::Piece& piece, TreeEntry& made) {
    taken_.notes.insert(taken_.notes.end(), piece.notes.begin(), piece.notes.end());
    if (!piece.status) {
      made = TreeEntry();
      return success();
    }
    if (piece.index == 0) begin_file(*piece.status, made);
    // After a short read the file has ended, even if later reads found more.
    if (made.size_bytes == piece.index * chunk_size_bytes) {
      Status added = piece.is_hole ? add_hole(made) : add_chunk(piece, made);
      if (!added.ok()) return added;
    }
    if (piece.is_last && cache_ != nullptr)
      cache_->record(FileState::of(*piece.status), made.chunks, now_, made.path);
    return success();
  }

  void begin_file(const struct stat& status, TreeEntry& made) {
    made.mode = status.st_mode & 0777U;
    made.mtime_ns = posix::mtime_ns(status);
    made.size_bytes = 0;
    made.chunks.clear();
    ++taken_.files_read;
    position_.reset();
    if (FilePosition::applies_to(static_cast<std::uint64_t>(status.st_size)))
      position_ = FilePosition{digest_of(std::to_string(posix::some_number()) + " " + made.path)};
  }

  Status add_chunk(SourceReader::Piece& piece, TreeEntry& made) {
    if (!piece.chunk) return success();
    made.size_bytes += piece.chunk->bytes().size();
    read_bytes_ += piece.chunk->bytes().size();
    made.chunks.push_back(piece.chunk->id());
    if (position_) position_->index = static_cast<std::uint32_t>(piece.index);
    return outbox_.add(std::move(*piece.chunk), position_);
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
  ChunkOutbox outbox_;
  Instant now_;
  const std::function<bool()>& interrupted_;
  std::vector<File> known_;
  std::vector<File> unread_;
  std::uint64_t read_bytes_ = 0;
  std::uint64_t all_bytes_ = 0;
  std::optional<FilePosition> position_;  // in the current file, if that is large
  bool zeros_added_ = false;
  TreeSnapshot taken_;
};

}  // namespace

Result<TreeSnapshot> snapshot_tree(const std::string& root, const std::vector<Entry>& entries,
                                   StatCache* cache, ChunkSink& sink, Instant now,
                                   const std::function<bool()>& interrupted) {
  if (Status fits = check_tree_size(entries); !fits.ok()) return std::move(fits).error();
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
