#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "gpl/core/result.h"
#include "gpl/posix/fd.h"

namespace gpl::store {

/// What can be done to the files of one folder. Names have no slash.

/// Makes a file of this many zero bytes, all of them written, and syncs it and the folder. Replaces
/// a file of that name.
struct Create {
  std::string name;
  std::uint64_t size_bytes = 0;
  friend bool operator==(const Create&, const Create&) = default;
};
/// Writes into a file, which is made when there is none, and may grow. Not safe before a Sync.
struct Write {
  std::string name;
  std::uint64_t offset = 0;
  std::string bytes;
  friend bool operator==(const Write&, const Write&) = default;
};
/// What was written to the file is on disk afterwards (fdatasync).
struct Sync {
  std::string name;
  friend bool operator==(const Sync&, const Sync&) = default;
};
/// Atomic, and safe afterwards (the folder is synced). Replaces a file of the new name.
struct Rename {
  std::string from;
  std::string to;
  friend bool operator==(const Rename&, const Rename&) = default;
};
/// Safe afterwards. No error when there is no such file.
struct Remove {
  std::string name;
  friend bool operator==(const Remove&, const Remove&) = default;
};
using Operation = std::variant<Create, Write, Sync, Rename, Remove>;

/// One folder's files. Real: FolderDisk. Fake: the simulator's, which loses and tears what was not
/// synced. Calls block; but at start-up they are made off the loop, by a Committer, from both of
/// its lanes at once.
class Disk {
 public:
  virtual ~Disk() = default;
  /// The files' names, sorted.
  virtual Result<std::vector<std::string>> list() = 0;
  virtual Result<std::uint64_t> size(std::string_view name) = 0;
  /// At most `limit_bytes` from `offset`; fewer only at the end of the file.
  virtual Result<std::string> read(std::string_view name, std::uint64_t offset,
                                   std::size_t limit_bytes) = 0;
  /// Code::io with the file and errno's words. After a failed Sync nothing of the file is known to
  /// be on disk: it is never tried again (the kernel may have dropped the pages).
  virtual Status perform(const Operation& operation) = 0;
};

/// Code::invalid for a file of a log that is not as it was written: where, what is wrong, and the
/// way out (gpl-wal(5)).
Error damage(std::string_view file, std::uint64_t offset, std::string_view what);

/// The same for what is wrong with the folder as a whole: a file that is missing.
Error damage(std::string_view what);

/// Code::unsupported for what a later version of gpl has written.
Error too_new(std::string_view file, std::uint64_t offset, std::string_view what);

/// The format versions of one kind of file that this release reads. It writes `current`.
struct FormatVersions {
  std::uint64_t oldest = 0;
  std::uint64_t current = 0;

  bool contains(std::uint64_t version) const { return oldest <= version && version <= current; }
};
/// Code::unsupported for a file whose version is outside `readable`. `kind`: "segment".
Error other_version(std::string_view file, std::string_view kind, std::uint64_t version,
                    FormatVersions readable);

struct Place {
  std::string file;
  std::uint64_t offset = 0;
  friend bool operator==(const Place&, const Place&) = default;
};
/// Where it is, of an error that one of these made. Nothing: not at one place, or another error.
std::optional<Place> place_of(const Error& error);

/// The message without the way out, for what can be passed over.
std::string without_way_out(const Error& error);

/// The files of a real folder. Calls may come from several threads, for different files.
class FolderDisk final : public Disk {
 public:
  /// Makes the folder if it is missing (mode 0700), and locks it until the end of this object.
  /// Code::busy: another process has it; Code::io and the like.
  static Result<std::unique_ptr<FolderDisk>> open(const std::string& path);
  /// Without the lock, and without a right to `perform`: for a look at a copy, or at a log in use.
  static Result<std::unique_ptr<FolderDisk>> open_to_read(const std::string& path);
  ~FolderDisk() override;

  /// For a log that nobody reads after a crash. Call it before the first `perform`.
  void skip_syncs() { syncs_ = false; }

  /// All names but the lock's.
  Result<std::vector<std::string>> list() override;
  Result<std::uint64_t> size(std::string_view name) override;
  Result<std::string> read(std::string_view name, std::uint64_t offset,
                           std::size_t limit_bytes) override;
  Status perform(const Operation& operation) override;

 private:
  /// A file that was written stays open until after its sync: an error of writing back that comes
  /// in between is told to those who have it open.
  struct OpenFile {
    posix::Fd fd;
    bool unsynced = false;
  };

  FolderDisk(std::string path, posix::Fd folder)
      : path_(std::move(path)), folder_(std::move(folder)) {}

  Status create(const Create& what);
  Status write(const Write& what);
  Status sync(const Sync& what);
  Status rename(const Rename& what);
  Status remove(const Remove& what);
  Status sync_folder();
  /// Open for writing, and held so. `flags`: of open(2), besides.
  Result<int> hold(const std::string& name, int flags);
  /// Lets go of what is synced, but for this one, which is likely to be written next.
  void release_synced(const std::string& name);
  Error failure(std::string_view what, std::string_view name) const;

  std::string path_;
  posix::Fd folder_;
  posix::Fd lock_;  // none: only for reading
  bool syncs_ = true;
  std::mutex mutex_;
  std::map<std::string, OpenFile, std::less<>> files_;
};

}  // namespace gpl::store
