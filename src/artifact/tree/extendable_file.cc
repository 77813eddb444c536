#include "gpl/artifact/extendable_file.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>

#include "gpl/artifact/delivery.h"
#include "gpl/core/job.h"
#include "gpl/core/text.h"
#include "gpl/posix/error.h"
#include "gpl/posix/file.h"
#include "gpl/posix/file_system.h"

namespace gpl::artifact {
namespace {

constexpr std::uint64_t extension_block_bytes = std::uint64_t{1} << 20U;

posix::Fd open_directory_within(const std::string& root, const std::string& path) {
  Result<posix::Fd> top = posix::open_folder(root);
  if (!top.ok()) return posix::Fd();
  posix::Fd directory = posix::open_directory_beneath(top.value().get(), path);
  if (directory.valid() || (errno != ENOSYS && errno != EPERM)) return directory;
  // Without the kernel's check, no link is followed.
  directory = std::move(top).value();
  for (const std::string_view name : split(path, '/'))
    directory.reset(::openat(directory.get(), std::string(name).c_str(),
                             O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC));
  return directory;
}

/// Appending to a hard link would also change its other names, such as those in a backup.
bool may_extend(const struct stat& status) {
  return S_ISREG(status.st_mode) && status.st_nlink == 1 && status.st_uid == ::geteuid();
}

Status copy_to_end(int from, int to) {
  for (;;) {
    const std::optional<std::string> bytes = posix::read_bytes(from, extension_block_bytes);
    if (!bytes) return posix::io_error("cannot be read");
    if (bytes->empty()) return success();
    if (Status written = posix::write_all(to, *bytes); !written.ok())
      return Error{Code::io, "cannot be written: " + written.error().message};
  }
}

}  // namespace

std::optional<std::string> read_exactly(int file, std::uint64_t offset, std::uint64_t size_bytes) {
  if (::lseek(file, static_cast<off_t>(offset), SEEK_SET) < 0) return std::nullopt;
  std::optional<std::string> bytes = posix::read_bytes(file, size_bytes);
  if (bytes && bytes->size() != size_bytes) bytes.reset();
  return bytes;
}

std::optional<ExtendableFile> ExtendableFile::open(const std::string& root, const std::string& path,
                                                   const LinkRules& links) {
  struct stat status = {};
  if (!lies_in_a_folder(path) || ::lstat((root + "/" + path).c_str(), &status) != 0 ||
      !may_extend(status))
    return std::nullopt;
  if (const auto link = DestinationLinks(root, links).on_way_to(path)) {
    if (!link->refusal.empty()) return std::nullopt;
    return open(root + "/" + link->path, path.substr(link->path.size() + 1),
                links.below(link->path));
  }
  const std::size_t name = path.rfind('/') + 1;
  const posix::Fd parent = open_directory_within(root, path.substr(0, name) + ".");
  posix::Fd file(
      ::openat(parent.get(), path.c_str() + name, O_RDWR | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC));
  if (!file.valid() || ::fstat(file.get(), &status) != 0 || !may_extend(status))
    return std::nullopt;
  return ExtendableFile(std::move(file), entry_of(path, status));
}

bool ExtendableFile::is_prefix_of(int source) const {
  for (std::uint64_t at = 0; at < entry_.size_bytes; at += extension_block_bytes) {
    const std::uint64_t size = std::min(extension_block_bytes, entry_.size_bytes - at);
    const std::optional<std::string> own = read_exactly(file_.get(), at, size);
    if (!own || own != read_exactly(source, at, size)) return false;
  }
  return true;
}

Status ExtendableFile::append(int source, std::uint64_t offset, std::uint32_t mode,
                              std::int64_t mtime_ns) const {
  // O_APPEND would repeat the bytes that a second download of this job has just added.
  if (::lseek(file_.get(), static_cast<off_t>(entry_.size_bytes), SEEK_SET) < 0 ||
      (source >= 0 && ::lseek(source, static_cast<off_t>(offset), SEEK_SET) < 0))
    return posix::io_error("cannot be written");
  Status copied = source >= 0 ? copy_to_end(source, file_.get()) : success();
  // After a failure, the earlier time shows the next download that the user made no change.
  Status set = set_attributes(file_.get(), mode, copied.ok() ? mtime_ns : entry_.mtime_ns);
  return copied.ok() ? set : copied;
}

}  // namespace gpl::artifact
