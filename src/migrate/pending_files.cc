#include "migrate/pending_files.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>
#include <set>
#include <utility>

#include "gpl/posix/error.h"
#include "gpl/posix/fd.h"
#include "gpl/posix/file.h"
#include "gpl/posix/file_system.h"
#include "gpl/posix/write_errors.h"

namespace gpl::migrate {

Status write_pending(const std::string& path, std::string_view bytes) {
  const std::string pending = pending_path(path);
  const posix::Fd file(
      ::open(pending.c_str(), O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC | O_NOFOLLOW, 0600));
  if (!file.valid()) return posix::io_error("cannot create " + pending);
  const Status written = posix::write_all(file.get(), bytes);
  if (written.ok()) return success();
  return Error{written.error().code, pending + ": " + written.error().message};
}

Status install_pending(const std::string& path) {
  if (std::rename(pending_path(path).c_str(), path.c_str()) == 0 || errno == ENOENT)
    return success();
  return posix::io_error("cannot replace " + path);
}

Status discard_pending(const std::string& path) {
  if (::unlink(pending_path(path).c_str()) == 0 || errno == ENOENT) return success();
  return posix::io_error("cannot remove " + pending_path(path));
}

Result<std::vector<std::string>> list_paths(const std::string& directory) {
  const Result<posix::Fd> opened = posix::open_folder(directory);
  if (!opened.ok() && opened.error().code == Code::not_found) return std::vector<std::string>();
  if (!opened.ok()) return opened.error();
  Result<std::vector<std::string>> paths = posix::names_in(opened.value().get());
  if (paths.ok())
    for (std::string& path : paths.value()) path.insert(0, directory + "/");
  return paths;
}

Result<std::optional<std::string>> read_if_present(const std::string& path) {
  constexpr std::size_t max_bytes = std::size_t{256} * 1024 * 1024;
  Result<std::string> bytes = posix::read_file_at(AT_FDCWD, path, max_bytes);
  if (bytes.ok()) return std::optional(std::move(bytes).value());
  if (bytes.error().code == Code::not_found) return std::optional<std::string>();
  return std::move(bytes).error();
}

Status sync_file_systems(const std::vector<std::string>& directories) {
  std::set<dev_t> synced;
  for (const std::string& directory : directories) {
    const Result<posix::Fd> opened = posix::open_folder(directory);
    if (!opened.ok() && opened.error().code == Code::not_found) continue;
    if (!opened.ok()) return opened.error();
    struct stat status = {};
    if (::fstat(opened.value().get(), &status) != 0 ||
        (synced.insert(status.st_dev).second && !posix::sync_file_system(opened.value().get())))
      return posix::io_error("cannot sync " + directory);
    if (Status written = posix::check_written(AT_FDCWD, directory + "/.", posix::SyncDepth::tree);
        !written.ok())
      return written;
  }
  return success();
}

}  // namespace gpl::migrate
