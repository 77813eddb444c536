#pragma once

#include <sys/types.h>

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "gpl/core/result.h"
#include "gpl/posix/fd.h"

namespace gpl::posix {

/// Whether written bytes must survive a power loss before the call returns.
enum class Durability { none, synced };

/// The bytes of `fd` from its reading place on, `max_bytes` at most: fewer only where it ends.
/// Nothing when it cannot be read; errno says why.
std::optional<std::string> read_bytes(int fd, std::size_t max_bytes);

/// Reads the whole file at `path`, relative to the folder `at`. A file of over `max_bytes` is
/// Code::too_large, so that a hostile one cannot take the memory.
Result<std::string> read_file_at(int at, const std::string& path, std::size_t max_bytes);

/// Replaces the file `name` in the folder `at` by `bytes`: a reader sees the old or the new file,
/// never a part. Mode 0600.
Status replace_file_at(int at, const std::string& name, std::string_view bytes,
                       Durability durability = Durability::none);

/// Makes the file `name` in the folder `at`, synced; a reader never sees a part. Mode 0600. Of two
/// at once one makes it, on a shared file system too: Code::busy when there is one already.
Status create_file_at(int at, const std::string& name, std::string_view bytes);

/// Writes all of `bytes`, going on after short writes and EINTR.
Status write_all(int fd, std::string_view bytes);

/// Makes `path` and the folders above it that are missing, each with `mode`.
Status make_folders(const std::string& path, mode_t mode);

/// Opens the folder `path` for *at() calls.
Result<Fd> open_folder(const std::string& path);

/// A name in a folder, and what it is: DT_* of readdir(3), DT_UNKNOWN where the file system does
/// not tell.
struct FolderName {
  std::string name;
  unsigned char type = 0;
};

/// What is in the open folder `folder` but "." and "..", in no order. The descriptor stays open,
/// and its reading place is moved.
Result<std::vector<FolderName>> list_folder(int folder);
/// The names alone, sorted.
Result<std::vector<std::string>> names_in(int folder);

/// Whether this is a folder of this user's, mode 0700, with nothing in it.
bool is_empty_private_folder(int at, const std::string& path);

/// The same question, asked again and again: one call to the system while nothing changes.
class EmptyFolder {
 public:
  /// With `only`, the directory must have exactly that entry instead of none.
  bool is_at(int at, const std::string& path, std::string_view only = {});

 private:
  using Seen = std::pair<ino_t, std::int64_t>;  ///< and when it was changed last, in ns
  std::optional<Seen> seen_;
};

/// Whether there is something at `path`, relative to the folder `at`; links are not followed. An
/// Error where that cannot be told: not to be taken for a no by who would then remove or write
/// over.
Result<bool> exists_at(int at, const std::string& path);

/// Removes `name` in the folder `at`, with everything below it; what is not there is no error.
/// Folders without permissions are opened up first. Never follows a link. Trees of any depth: the
/// descriptors and the stack it takes are bounded.
Status remove_tree_at(int at, const std::string& name);

}  // namespace gpl::posix
