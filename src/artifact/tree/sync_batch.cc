#include "gpl/artifact/sync_batch.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstddef>
#include <utility>
#include <vector>

#include "gpl/posix/error.h"
#include "gpl/posix/fd.h"
#include "gpl/posix/file_system.h"
#include "gpl/posix/write_errors.h"

namespace gpl::artifact {
namespace {

/// syncfs(2) also waits for the writes of other programs, so it is used only where it replaces many
/// calls of fsync(2).
constexpr std::size_t max_single_syncs = 64;

Status sync_status(bool is_synced, const std::string& path) {
  if (is_synced || errno == EINVAL || errno == ENOTSUP || errno == ENOSYS) return success();
  return posix::io_error("cannot sync " + path + " to disk");
}

Status sync_file_systems(const std::set<std::string>& roots) {
  std::set<dev_t> synced;
  for (const std::string& root : roots) {
    const posix::Fd directory(::open(root.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
    if (!directory.valid() && errno == ENOENT) continue;
    struct stat status = {};
    if (!directory.valid() || ::fstat(directory.get(), &status) != 0)
      return posix::io_error("cannot open directory " + root);
    if (!synced.insert(status.st_dev).second) continue;
    if (Status done = sync_status(posix::sync_file_system(directory.get()), root); !done.ok())
      return done;
  }
  return success();
}

}  // namespace

bool SyncBatch::is_large() const { return files_.size() + directories_.size() > max_single_syncs; }

bool SyncBatch::needs_paths() const {
  return !is_large() || !posix::file_system_sync_reports_errors();
}

Status SyncBatch::sync_together() const {
  Status synced = sync_file_systems(roots_);
  for (const auto* paths : {&files_, &directories_})
    for (const std::string& path : *paths)
      if (synced.ok()) synced = posix::check_written(AT_FDCWD, path, posix::SyncDepth::path);
  return synced;
}

void SyncBatch::add_file(const std::string& root, const std::string& path) {
  add_name(root, path);
  if (needs_paths()) files_.insert(root + "/" + path);
}

void SyncBatch::add_name(const std::string& root, const std::string& path) {
  roots_.insert(root);
  directories_.insert(root);
  for (std::size_t end = path.find('/'); end != std::string::npos && needs_paths();
       end = path.find('/', end + 1))
    directories_.insert(root + "/" + path.substr(0, end));
}

Status SyncBatch::sync() const {
  if (is_large()) return sync_together();
  std::vector<std::pair<const std::string*, posix::Fd>> opened;
  for (const auto* paths : {&files_, &directories_}) {
    const int flags = paths == &files_ ? O_NOFOLLOW | O_NONBLOCK : O_DIRECTORY;
    for (const std::string& path : *paths) {
      posix::Fd file(::open(path.c_str(), O_RDONLY | O_CLOEXEC | flags));
      if (!file.valid() && (errno == ENOENT || errno == ELOOP)) continue;
      // A file without read permission can be synced only with its file system.
      if (!file.valid()) return sync_together();
      if (paths == &files_) posix::start_writeback(file.get());
      opened.emplace_back(&path, std::move(file));
    }
  }
  for (const auto& [path, file] : opened)
    if (Status done = sync_status(posix::sync_file(file.get()), *path); !done.ok()) return done;
  return success();
}

}  // namespace gpl::artifact
