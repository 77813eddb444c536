#include "gpl/artifact/materialise.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <bitset>
#include <cerrno>
#include <map>
#include <mutex>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "artifact/select/git_index.h"
#include "artifact/tree/parallel.h"
#include "artifact/tree/positional_io.h"
#include "artifact/tree/tree_diff.h"
#include "gpl/artifact/early_files.h"
#include "gpl/posix/clock.h"
#include "gpl/posix/error.h"
#include "gpl/posix/fd.h"
#include "gpl/posix/file.h"
#include "gpl/posix/file_system.h"
#include "gpl/posix/job_files.h"

namespace gpl::artifact {
namespace {

bool is_as_listed(const Entry& entry, const struct stat& status) {
  return status.st_size == static_cast<std::int64_t>(entry.size_bytes) &&
         posix::mtime_ns(status) == entry.mtime_ns;
}

Result<std::optional<SourceFile>> left_out(const Entry& entry, std::vector<Note>& notes) {
  // Gone since it was listed: as if it had gone a moment earlier.
  if (errno == ENOENT || errno == ENOTDIR) return std::optional<SourceFile>();
  // The caller's own limits, and not this file's fault.
  if (errno == EMFILE || errno == ENFILE || errno == ENOMEM)
    return Error{Code::io, posix::errno_text(errno)};
  notes.push_back(
      {Note::Kind::left_out, entry.path, "cannot be read (" + posix::errno_text(errno) + ")"});
  return std::optional<SourceFile>();
}

constexpr std::int64_t small_file_bytes = 64 << 10;  // one read and one write beat anything clever
constexpr std::int64_t step_bytes = 16 << 20;

Error interruption() { return Error{Code::busy, "interrupted"}; }

Error cannot_copy() { return posix::io_error("cannot copy its content"); }

Error cannot_make(const std::string& path) {
  // Each entry is created exclusively, in a directory that has no entry of that exact name.
  const bool collides = errno == EEXIST;
  Error error = posix::io_error("cannot create the job's copy of " + path);
  if (collides)
    error.message +=
        ". This file system does not distinguish it from another input whose name differs in case "
        "or Unicode normalization. Rename or exclude one of them";
  return error;
}

Error cannot_make(const std::string& path, const Error& error) {
  return {error.code, "cannot create the job's copy of " + path + ": " + error.message};
}

// Of a selection's entries, and of a tree's.
template <class AnyEntry>
Status make_folder_or_link(int destination, const AnyEntry& entry) {
  const int made = entry.type == EntryType::directory
                       ? ::mkdirat(destination, entry.path.c_str(), 0700)
                       : ::symlinkat(entry.link_target.c_str(), destination, entry.path.c_str());
  if (made != 0) return cannot_make(entry.path);
  // If the file system refuses, git compares the link's target instead.
  const timespec times[] = {{0, UTIME_OMIT}, posix::to_timespec(staged_link_time_ns)};
  if (entry.type == EntryType::symlink)
    (void)::utimensat(destination, entry.path.c_str(), times, AT_SYMLINK_NOFOLLOW);
  return success();
}

posix::Fd make_file(int destination, const std::string& path, std::uint32_t mode = 0600) {
  return posix::Fd(::openat(destination, path.c_str(),
                            O_WRONLY | O_CREAT | O_EXCL | O_NOFOLLOW | O_CLOEXEC, mode));
}

bool finish_file(int file, mode_t mode, const timespec& mtime) {
  const timespec times[] = {{0, UTIME_OMIT}, mtime};
  return ::fchmod(file, mode & 0777U) == 0 && ::futimens(file, times) == 0;
}

// Last, deepest first: a folder may be read-only, and its time changes with what is put in. A
// tree's folders have none.
template <class AnyEntry>
Status finish_folders(int destination, const std::vector<AnyEntry>& entries) {
  for (auto entry = entries.rbegin(); entry != entries.rend(); ++entry) {
    if (entry->type != EntryType::directory) continue;
    const char* path = entry->path.c_str();
    const timespec times[] = {{0, UTIME_OMIT}, posix::to_timespec(entry->mtime_ns)};
    if ((entry->mtime_ns != 0 && ::utimensat(destination, path, times, AT_SYMLINK_NOFOLLOW) != 0) ||
        ::fchmodat(destination, path, entry->mode & 07777U, 0) != 0)
      return cannot_make(entry->path);
  }
  return success();
}

/// Makes folders and links, and has `make_files(first, end, stopped)` make the files among those
/// entries: on several threads where there are many. `interrupted` is asked on this one alone.
template <class AnyEntry, class MakeFiles>
Status make_entries(int destination, const std::vector<AnyEntry>& entries,
                    const std::function<bool()>& interrupted, const MakeFiles& make_files) {
  constexpr std::size_t entries_a_run = 256;
  constexpr std::size_t most_threads = 8;
  std::vector<std::size_t> runs = {
      0};  // where each begins; neighbours share a folder, and its lock
  std::uint64_t bytes = 0;
  for (std::size_t i = 0; i < entries.size(); ++i) {
    if (entries[i].type != EntryType::file) {
      if (interrupted && interrupted()) return interruption();
      if (Status made = make_folder_or_link(destination, entries[i]); !made.ok()) return made;
    }
    bytes += entries[i].size_bytes;
    if (i + 1 < entries.size() && i + 1 - runs.back() < entries_a_run && bytes < step_bytes)
      continue;
    runs.push_back(i + 1);
    bytes = 0;
  }
  return run_in_parallel(runs.size() - 1, most_threads, interrupted,
                         [&](std::size_t run, const StopCheck& stop) {
                           return make_files(runs[run], runs[run + 1], stop);
                         });
}

/// Of one run of entries, on one thread.
class Materialisation {
 public:
  Materialisation(int root, int destination, const std::function<bool()>& interrupted)
      : root_(root), destination_(destination), interrupted_(interrupted), copy_(interrupted) {}

  Status add(const Entry& entry) {
    if (interrupted_()) return interruption();
    if (entry.type == EntryType::file) return add_file(entry);
    made_.entries.push_back(entry);
    return success();
  }

  Materialised take() { return std::move(made_); }

 private:
  Status add_file(const Entry& entry) {
    Result<std::optional<SourceFile>> opened = open_source(root_, entry, made_.notes);
    if (!opened.ok()) return cannot_make(entry.path, opened.error());
    if (!opened.value()) return success();
    const SourceFile& source = *opened.value();
    const struct stat& before = source.before;
    posix::Fd to = posix::clone_file(source.file.get(), destination_, entry.path);
    if (!to.valid()) {
      to = make_file(destination_, entry.path);
      if (!to.valid()) return cannot_make(entry.path);
      if (Status copied = copy_.copy(source.file.get(), to.get(), before.st_size); !copied.ok())
        return cannot_make(entry.path, copied.error());
    }
    note_if_changed(entry, source, made_.notes);
    struct stat copy;
    if (!finish_file(to.get(), before.st_mode, posix::mtime(before)) ||
        ::fstat(to.get(), &copy) != 0)
      return cannot_make(entry.path);
    made_.entries.push_back(entry);
    Entry& made = made_.entries.back();
    made.mode = copy.st_mode & 0777U;
    made.size_bytes = static_cast<std::uint64_t>(copy.st_size);
    made.mtime_ns = posix::mtime_ns(copy);
    return success();
  }

  int root_;
  int destination_;
  const std::function<bool()>& interrupted_;
  FileCopy copy_;
  Materialised made_;
};

constexpr std::size_t small_chunk_bytes = 64 << 10;  // to share so little is not worth a call

/// gunzip and its relatives refuse a file that has a second hard link, also through an overlay.
bool is_compressed_file(std::string_view path) {
  constexpr std::array suffixes = {".gz", ".tgz", ".xz", ".txz", ".bz2", ".tbz2", ".lzma", ".Z"};
  return std::any_of(suffixes.begin(), suffixes.end(),
                     [&](const char* suffix) { return path.ends_with(suffix); });
}

/// Writes one run of a tree's files from the store.
class TreeWriter {
 public:
  TreeWriter(const ChunkStore& store, int destination, StoreLinks links,
             const StopCheck& interrupted)
      : store_(store), destination_(destination), links_(links), interrupted_(interrupted) {}

  Status add(const TreeEntry& entry, const std::string& twin) {
    if (interrupted_()) return interruption();
    if (entry.type != EntryType::file) return success();
    if (is_compressed_file(entry.path)) return add_file(entry);
    if (!twin.empty() && ::linkat(AT_FDCWD, twin.c_str(), destination_, entry.path.c_str(), 0) == 0)
      return success();
    if (links_ == StoreLinks::allowed && store_.link_file(entry, destination_, interrupted_))
      return success();
    return add_file(entry);
  }

 private:
  static std::uint64_t size_of_chunk(const TreeEntry& entry, std::size_t index) {
    return std::min(chunk_size_bytes, entry.size_bytes - index * chunk_size_bytes);
  }

  static bool is_hole(const TreeEntry& entry, std::size_t index) {
    return size_of_chunk(entry, index) == chunk_size_bytes &&
           entry.chunks[index] == zero_chunk_id();
  }

  Status add_file(const TreeEntry& entry) {
    constexpr std::size_t max_threads = 3;  // writes to one file are serialized
    const int parent = open_parent(entry.path);
    if (parent < 0) return cannot_make(entry.path);
    const std::string name = entry.path.substr(entry.path.rfind('/') + 1);
    if (store_.early_files().take(entry, parent, name)) return success();
    const posix::Fd to = make_file(parent, name, entry.mode);
    if (!to.valid()) return cannot_make(entry.path);
    const std::size_t count = entry.chunks.size();
    const auto add_large = [&](std::size_t index, const StopCheck& stop) -> Status {
      OpenObject pack;
      return stop() ? interruption() : add_chunk(entry, index, to.get(), pack);
    };
    if (interrupted_()) return interruption();
    Status added = count == 1 ? add_chunk(entry, 0, to.get(), pack_)
                              : run_in_parallel(count, max_threads, interrupted_, add_large);
    if (!added.ok()) return added;
    const bool ends_with_hole = count > 0 && is_hole(entry, count - 1);
    const timespec times[] = {{0, UTIME_OMIT}, posix::to_timespec(entry.mtime_ns)};
    if ((ends_with_hole && ::ftruncate(to.get(), static_cast<off_t>(entry.size_bytes)) != 0) ||
        !set_mode(to.get(), entry.mode) || ::futimens(to.get(), times) != 0)
      return cannot_make(entry.path);
    return success();
  }

  /// Neighbouring files share a directory, whose path is then resolved only once.
  int open_parent(std::string_view path) {
    const std::size_t slash = path.rfind('/');
    if (slash == std::string::npos) return destination_;
    if (path.substr(0, slash) != parent_path_ || !parent_.valid()) {
      parent_path_ = path.substr(0, slash);
      parent_ = posix::open_for_lookup(destination_, parent_path_);
    }
    return parent_.get();
  }

  /// Skips the call for a mode that the umask has been seen to leave intact.
  bool set_mode(int file, std::uint32_t mode) {
    struct stat status;
    if (!intact_modes_[mode])
      intact_modes_[mode] = ::fstat(file, &status) == 0 && (status.st_mode & 0777U) == mode;
    return intact_modes_[mode] || ::fchmod(file, mode & 0777U) == 0;
  }

  /// Called on several threads, each with its own `pack`.
  Status add_chunk(const TreeEntry& entry, std::size_t index, int to, OpenObject& pack) {
    if (is_hole(entry, index)) return success();
    const Digest& id = entry.chunks[index];
    const Result<StoredChunk> stored = store_.chunk(id, pack);
    if (!stored.ok()) return cannot_make(entry.path, stored.error());
    const std::string_view bytes = stored.value().chunk.bytes();
    if (bytes.size() != size_of_chunk(entry, index))
      return cannot_make(entry.path, {Code::invalid, "the size of chunk " + id.hex() +
                                                         " does not match the manifest"});
    const std::uint64_t at = index * chunk_size_bytes;
    if (cloned(stored.value(), to, at) || write_at(to, at, bytes)) return success();
    return cannot_make(entry.path, posix::io_error("cannot write"));
  }

  bool cloned(const StoredChunk& stored, int to, std::uint64_t at) {
    if (!clones_ || !stored.raw.valid() || stored.chunk.bytes().size() < small_chunk_bytes)
      return false;
    if (posix::clone_range(stored.raw.get(), stored.raw_offset, to, at,
                           stored.chunk.bytes().size()))
      return true;
    clones_ = false;
    return false;
  }

  const ChunkStore& store_;
  int destination_;
  StoreLinks links_;
  const StopCheck& interrupted_;
  OpenObject pack_;
  std::string parent_path_;
  posix::Fd parent_;
  std::bitset<01000> intact_modes_;
  std::atomic<bool> clones_ = true;  // until the file systems turn out not to
};

Status write_entries(const std::vector<TreeEntry>& entries, const ChunkStore& store,
                     int destination, const StopCheck& interrupted,
                     const std::vector<std::string>& twins, StoreLinks links) {
  const std::string no_twin;
  Status made = make_entries(
      destination, entries, interrupted,
      [&](std::size_t first, std::size_t end, const StopCheck& stopped) {
        TreeWriter writer(store, destination, links, stopped);
        for (std::size_t i = first; i < end; ++i)
          if (Status added = writer.add(entries[i], i < twins.size() ? twins[i] : no_twin);
              !added.ok())
            return added;
        return success();
      });
  // Reading the rest finds any further damage now, so that one fetch repairs all of it.
  if (!made.ok() && made.error().code == Code::not_found)
    for (const TreeEntry& entry : entries)
      for (const Digest& id : entry.chunks) (void)store.chunk(id);
  return made;
}

void empty(int folder) {
  const Result<std::vector<std::string>> names = posix::names_in(folder);
  if (!names.ok()) return;
  for (const std::string& name : names.value()) (void)posix::remove_tree_at(folder, name);
}

}  // namespace

Result<std::optional<SourceFile>> open_source(int root, const Entry& entry,
                                              std::vector<Note>& notes) {
  const std::string& path = entry.source.empty() ? entry.path : entry.source;
  SourceFile source;
  source.file =
      posix::open_job_path(root, path, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_NOCTTY | O_CLOEXEC);
  if (!source.file.valid() || ::fstat(source.file.get(), &source.before) != 0)
    return left_out(entry, notes);
  if (!S_ISREG(source.before.st_mode)) {
    notes.push_back({Note::Kind::left_out, entry.path, "is no longer a file"});
    return std::optional<SourceFile>();
  }
  return std::optional<SourceFile>(std::move(source));
}

void note_if_changed(const Entry& entry, const SourceFile& source, std::vector<Note>& notes) {
  struct stat after;
  if (!is_as_listed(entry, source.before) ||
      (::fstat(source.file.get(), &after) == 0 && !is_as_listed(entry, after)))
    notes.push_back({Note::Kind::changed, entry.path, "was modified while it was being copied"});
}

Status FileCopy::copy(int from, int to, std::int64_t size_bytes) {
  if (size_bytes <= small_file_bytes) return read_write(from, to, 0, size_bytes);
  struct stat status;
  if (::fstat(from, &status) == 0 && std::int64_t{status.st_blocks} * 512 < size_bytes) {
    return copy_sparse(from, to, size_bytes);
  }
  return copy_range(from, to, 0, size_bytes);
}

Status FileCopy::copy_range(int from, int to, std::int64_t begin, std::int64_t end) {
  while (copies_in_kernel_ && begin < end) {
    if (interrupted_ && interrupted_()) return interruption();
    const auto want = static_cast<std::size_t>(std::min(end - begin, step_bytes));
    const ssize_t moved = posix::copy_in_kernel(from, to, begin, want);
    if (moved < 0 && errno == EINTR) continue;
    if (moved < 0) {
      const bool cannot = errno == EXDEV || errno == EINVAL || errno == ENOSYS ||
                          errno == ENOTSUP || errno == EPERM;
      if (!cannot) return cannot_copy();
      copies_in_kernel_ = false;
      break;
    }
    // Some special file systems move nothing this way although there is more to read.
    if (moved == 0) break;
    begin += moved;
  }
  return read_write(from, to, begin, end);
}

Status FileCopy::read_write(int from, int to, std::int64_t begin, std::int64_t end) {
  std::vector<char> buffer(
      static_cast<std::size_t>(std::clamp(end - begin, std::int64_t{1}, std::int64_t{1} << 20)));
  while (begin < end) {
    if (interrupted_ && interrupted_()) return interruption();
    const auto want = std::min(buffer.size(), static_cast<std::size_t>(end - begin));
    const ssize_t got = ::pread(from, buffer.data(), want, begin);
    if (got < 0 && errno == EINTR) continue;
    if (got < 0) return cannot_copy();
    if (got == 0) return success();
    for (ssize_t done = 0; done < got;) {
      const ssize_t put =
          ::pwrite(to, buffer.data() + done, static_cast<std::size_t>(got - done), begin + done);
      if (put < 0 && errno == EINTR) continue;
      if (put < 0) return cannot_copy();
      done += put;
    }
    begin += got;
  }
  return success();
}

Status FileCopy::copy_sparse(int from, int to, std::int64_t size_bytes) {
  std::int64_t at = 0;
  while (at < size_bytes) {
    const off_t data = posix::seek_data(from, at);
    if (data < 0 && errno == ENXIO) break;  // a hole up to the end
    if (data < 0) return copy_range(from, to, at, size_bytes);
    off_t hole = posix::seek_hole(from, data);
    if (hole < 0 || hole > size_bytes) hole = size_bytes;
    if (data >= size_bytes) break;
    if (Status copied = copy_range(from, to, data, hole); !copied.ok()) return copied;
    at = hole;
  }
  // The source may have shrunk meanwhile: the copy ends where it does, not in invented zeros.
  struct stat status;
  if (::fstat(from, &status) != 0) return cannot_copy();
  const std::int64_t end = std::min<std::int64_t>(size_bytes, status.st_size);
  return ::ftruncate(to, end) == 0 ? success() : Status(cannot_copy());
}

Result<Materialised> materialise(const std::string& root, const std::vector<Entry>& entries,
                                 const std::string& destination,
                                 const std::function<bool()>& interrupted) {
  Result<posix::Fd> from = posix::open_folder(root);
  if (!from.ok()) return std::move(from).error();
  Result<posix::Fd> to = posix::open_folder(destination);
  if (!to.ok()) return std::move(to).error();
  std::mutex mutex;
  std::map<std::size_t, Materialised> runs;
  Status made =
      make_entries(to.value().get(), entries, interrupted,
                   [&](std::size_t first, std::size_t end, const std::function<bool()>& stopped) {
                     Materialisation copy(from.value().get(), to.value().get(), stopped);
                     for (std::size_t i = first; i < end; ++i)
                       if (Status added = copy.add(entries[i]); !added.ok()) return added;
                     const std::lock_guard lock(mutex);
                     runs.emplace(first, copy.take());
                     return success();
                   });
  if (!made.ok()) return std::move(made).error();
  if (Status finished = finish_folders(to.value().get(), entries); !finished.ok())
    return std::move(finished).error();
  Materialised all;
  for (auto& [first, run] : runs) {
    std::move(run.entries.begin(), run.entries.end(), std::back_inserter(all.entries));
    std::move(run.notes.begin(), run.notes.end(), std::back_inserter(all.notes));
  }
  return all;
}

Status materialise_tree(const Manifest& manifest, const ChunkStore& store,
                        const std::string& destination, const std::function<bool()>& interrupted,
                        const std::vector<std::string>& twins, StoreLinks links) {
  // Also for manifests that were never decoded: no path may lead out of the destination.
  if (Status fine = check_manifest(manifest); !fine.ok()) return fine;
  const Result<posix::Fd> folder = posix::open_folder(destination);
  if (!folder.ok()) return folder.error();
  Status made =
      write_entries(manifest.entries, store, folder.value().get(), interrupted, twins, links);
  if (made.ok()) made = finish_folders(folder.value().get(), manifest.entries);
  if (!made.ok()) empty(folder.value().get());
  return made;
}

Status update_tree(const TreeDiff& diff, const ChunkStore& store, const std::string& destination,
                   const std::function<bool()>& interrupted) {
  const Result<posix::Fd> folder = posix::open_folder(destination);
  if (!folder.ok()) return folder.error();
  const int root = folder.value().get();
  for (const TreeEntry& entry : diff.restricted)
    if (::fchmodat(root, entry.path.c_str(), 0700, 0) != 0) return cannot_make(entry.path);
  for (auto entry = diff.removed.rbegin(); entry != diff.removed.rend(); ++entry) {
    const int flags = entry->type == EntryType::directory ? AT_REMOVEDIR : 0;
    if (::unlinkat(root, entry->path.c_str(), flags) != 0) return cannot_make(entry->path);
  }
  const Status made = write_entries(diff.added, store, root, interrupted, {}, StoreLinks::allowed);
  return made.ok() ? finish_folders(root, diff.directories) : made;
}

}  // namespace gpl::artifact
