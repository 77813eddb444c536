#include "gpl/artifact/materialise.h"

#include <fcntl.h>
#include <linux/fs.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <chrono>
#include <future>
#include <map>
#include <mutex>
#include <string>
#include <string_view>
#include <system_error>
#include <thread>
#include <utility>
#include <vector>

#include "gpl/posix/clock.h"
#include "gpl/posix/error.h"
#include "gpl/posix/fd.h"
#include "gpl/posix/file.h"

namespace gpl::artifact {
namespace {

bool is_as_listed(const Entry& entry, const struct stat& status) {
  return status.st_size == static_cast<std::int64_t>(entry.size_bytes) &&
         posix::to_ns(status.st_mtim) == entry.mtime_ns;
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
  return posix::io_error("cannot make the private copy of " + path);
}

Error cannot_make(const std::string& path, const Error& error) {
  return {error.code, "cannot make the private copy of " + path + ": " + error.message};
}

// Of a selection's entries, and of a tree's.
template <class AnyEntry>
Status make_folder_or_link(int destination, const AnyEntry& entry) {
  const int made = entry.type == EntryType::directory
                       ? ::mkdirat(destination, entry.path.c_str(), 0700)
                       : ::symlinkat(entry.link_target.c_str(), destination, entry.path.c_str());
  return made == 0 ? success() : Status(cannot_make(entry.path));
}

posix::Fd make_file(int destination, const std::string& path) {
  return posix::Fd(::openat(destination, path.c_str(),
                            O_WRONLY | O_CREAT | O_EXCL | O_NOFOLLOW | O_CLOEXEC, 0600));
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
        ::fchmodat(destination, path, entry->mode, 0) != 0)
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
  std::atomic<std::size_t> next = 0;
  std::atomic<bool> stopped = false;
  Status first_failure = interruption();
  const auto work = [&](const std::function<bool()>& stops) {
    for (std::size_t run = next++; run + 1 < runs.size() && !stopped; run = next++)
      if (Status made = make_files(runs[run], runs[run + 1], stops);
          !made.ok() && !stopped.exchange(true))
        first_failure = std::move(made);
  };
  std::vector<std::future<void>> others;
  try {
    while (others.size() + 1 < std::min(runs.size() - 1, most_threads) &&
           others.size() + 1 < std::thread::hardware_concurrency())
      others.push_back(
          std::async(std::launch::async, [&] { work([&] { return stopped.load(); }); }));
  } catch (const std::system_error&) {  // no more threads: those that there are do it
  }
  work([&] { return stopped || (interrupted && interrupted()); });
  for (const std::future<void>& other : others)
    while (other.wait_for(std::chrono::milliseconds(20)) != std::future_status::ready)
      if (interrupted && interrupted()) stopped = true;
  return stopped ? first_failure : success();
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
    const posix::Fd to = make_file(destination_, entry.path);
    if (!to.valid()) return cannot_make(entry.path);
    if (Status copied = copy_.copy(source.file.get(), to.get(), before.st_size); !copied.ok())
      return cannot_make(entry.path, copied.error());
    note_if_changed(entry, source, made_.notes);
    struct stat copy;
    if (!finish_file(to.get(), before.st_mode, before.st_mtim) || ::fstat(to.get(), &copy) != 0)
      return cannot_make(entry.path);
    made_.entries.push_back(entry);
    Entry& made = made_.entries.back();
    made.mode = copy.st_mode & 0777U;
    made.size_bytes = static_cast<std::uint64_t>(copy.st_size);
    made.mtime_ns = posix::to_ns(copy.st_mtim);
    return success();
  }

  int root_;
  int destination_;
  const std::function<bool()>& interrupted_;
  FileCopy copy_;
  Materialised made_;
};

constexpr std::size_t small_chunk_bytes = 64 << 10;  // to share so little is not worth a call

class TreeMaking {
 public:
  TreeMaking(const ChunkStore& store, int destination, const std::function<bool()>& interrupted)
      : store_(store), destination_(destination), interrupted_(interrupted) {}

  Status add(const TreeEntry& entry, const std::string& twin) {
    if (interrupted_()) return interruption();
    if (entry.type != EntryType::file) return success();
    if (!twin.empty() && ::linkat(AT_FDCWD, twin.c_str(), destination_, entry.path.c_str(), 0) == 0)
      return success();
    return add_file(entry);
  }

 private:
  Status add_file(const TreeEntry& entry) {
    const posix::Fd to = make_file(destination_, entry.path);
    if (!to.valid()) return cannot_make(entry.path);
    std::uint64_t at = 0;
    bool is_hole = false;
    for (const Digest& id : entry.chunks) {
      if (interrupted_ && interrupted_()) return interruption();
      const std::uint64_t size = std::min(chunk_size_bytes, entry.size_bytes - at);
      is_hole = size == chunk_size_bytes && id == zero_chunk_id();
      Status added = is_hole ? success() : add_chunk(id, size, to.get(), at);
      if (!added.ok()) return cannot_make(entry.path, added.error());
      at += size;
    }
    if ((is_hole && ::ftruncate(to.get(), static_cast<off_t>(entry.size_bytes)) != 0) ||
        !finish_file(to.get(), entry.mode, posix::to_timespec(entry.mtime_ns)))
      return cannot_make(entry.path);
    return success();
  }

  Status add_chunk(const Digest& id, std::uint64_t size, int to, std::uint64_t at) {
    const Result<StoredChunk> stored = store_.chunk(id);
    if (!stored.ok()) return stored.error();
    const std::string& bytes = stored.value().chunk.bytes();
    if (bytes.size() != size)
      return Error{Code::invalid,
                   "the chunk " + id.hex() + " is not of the size that its tree says"};
    if (cloned(stored.value(), to, at)) return success();
    for (std::size_t done = 0; done < bytes.size();) {
      const ssize_t put =
          ::pwrite(to, bytes.data() + done, bytes.size() - done, static_cast<off_t>(at + done));
      if (put < 0 && errno == EINTR) continue;
      if (put < 0) return posix::io_error("cannot be written");
      done += static_cast<std::size_t>(put);
    }
    return success();
  }

  bool cloned(const StoredChunk& stored, int to, std::uint64_t at) {
    if (!clones_ || !stored.raw.valid() || stored.chunk.bytes().size() < small_chunk_bytes)
      return false;
    file_clone_range range{};
    range.src_fd = stored.raw.get();
    range.dest_offset = at;  // length 0: up to its end
    clones_ = ::ioctl(to, FICLONERANGE, &range) == 0;
    return clones_;
  }

  const ChunkStore& store_;
  int destination_;
  const std::function<bool()>& interrupted_;
  bool clones_ = true;  // until the file systems turn out not to
};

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
  source.file.reset(
      ::openat(root, path.c_str(), O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_NOCTTY | O_CLOEXEC));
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
    notes.push_back({Note::Kind::changed, entry.path, "was written to while it was taken"});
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
    off_t in = begin;
    off_t out = begin;
    const auto want = static_cast<std::size_t>(std::min(end - begin, step_bytes));
    const ssize_t moved = ::copy_file_range(from, &in, to, &out, want, 0);
    if (moved < 0 && errno == EINTR) continue;
    if (moved < 0) {
      const bool cannot = errno == EXDEV || errno == EINVAL || errno == ENOSYS ||
                          errno == EOPNOTSUPP || errno == EPERM;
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
    const off_t data = ::lseek(from, at, SEEK_DATA);
    if (data < 0 && errno == ENXIO) break;  // a hole up to the end
    if (data < 0) return copy_range(from, to, at, size_bytes);
    off_t hole = ::lseek(from, data, SEEK_HOLE);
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
                        const std::vector<std::string>& twins) {
  // Also for manifests that were never decoded: no path may lead out of the destination.
  if (Status fine = check_manifest(manifest); !fine.ok()) return fine;
  const Result<posix::Fd> folder = posix::open_folder(destination);
  if (!folder.ok()) return folder.error();
  Status made = make_entries(
      folder.value().get(), manifest.entries, interrupted,
      [&](std::size_t first, std::size_t end, const std::function<bool()>& stopped) {
        TreeMaking making(store, folder.value().get(), stopped);
        for (std::size_t i = first; i < end; ++i)
          if (Status added = making.add(manifest.entries[i], i < twins.size() ? twins[i] : "");
              !added.ok())
            return added;
        return success();
      });
  if (made.ok()) made = finish_folders(folder.value().get(), manifest.entries);
  // Where one is damaged there may be more: each that is read is moved aside, and fetched with it.
  if (!made.ok() && made.error().code == Code::not_found)
    for (const TreeEntry& entry : manifest.entries)
      for (const Digest& id : entry.chunks) (void)store.chunk(id);
  if (!made.ok()) empty(folder.value().get());
  return made;
}

}  // namespace gpl::artifact
