#include "gpl/artifact/early_files.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <vector>

#include "gpl/core/text.h"
#include "gpl/posix/clock.h"
#include "gpl/posix/file.h"
#include "gpl/posix/file_system.h"
#include "gpl/posix/random.h"

namespace gpl::artifact {
namespace {

/// There are 16 directories, because the kernel changes each for one thread at a time. With the
/// size in the name, a listing that misstates it finds no file.
std::string early_path(const Digest& id, std::uint64_t size_bytes) {
  return id.hex().insert(1, "/") + "." + std::to_string(size_bytes);
}

}  // namespace

std::shared_ptr<const posix::Fd> EarlyFiles::current() {
  const std::lock_guard lock(mutex_);
  return current_;
}

void EarlyFiles::put(const Chunk& chunk, bool is_awaited) {
  if (chunk.bytes().size() == chunk_size_bytes) return;
  std::unique_lock lock(mutex_);
  if (!current_) {
    name_ = hex(posix::some_number());
    const std::string path = directory_ + "/" + name_;
    for (const char digit : std::string_view("0123456789abcdef"))
      (void)posix::make_folders(path + "/" + digit, 0700);
    current_ = std::make_shared<posix::Fd>(::open(path.c_str(), O_RDONLY | O_CLOEXEC));
    created_at_ = posix::awake_clock();
  }
  if (is_awaited) active_until_ = posix::awake_clock() + seconds(60);
  const auto root = current_;
  lock.unlock();
  const std::string path = early_path(chunk.id(), chunk.bytes().size());
  const std::lock_guard writing(lock_for(chunk.id()));
  const posix::Fd file(
      ::openat(root->get(), path.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600));
  if (file.valid() && !posix::write_all(file.get(), chunk.bytes()).ok())
    ::unlinkat(root->get(), path.c_str(), 0);
}

bool EarlyFiles::take(const TreeEntry& entry, int parent, const std::string& name) {
  const auto root = entry.chunks.size() == 1 ? current() : nullptr;
  if (!root) return false;
  const std::string path = early_path(entry.chunks.front(), entry.size_bytes);
  const std::lock_guard taking(lock_for(entry.chunks.front()));
  // Unlike a rename, a link never replaces a file whose name differs only in case.
  if (::linkat(root->get(), path.c_str(), parent, name.c_str(), 0) != 0) return false;
  const timespec times[] = {{0, UTIME_OMIT}, posix::to_timespec(entry.mtime_ns)};
  if (::unlinkat(root->get(), path.c_str(), 0) == 0 &&
      ::utimensat(parent, name.c_str(), times, 0) == 0 &&
      ::fchmodat(parent, name.c_str(), entry.mode & 0777U, 0) == 0)
    return true;
  ::unlinkat(parent, name.c_str(), 0);
  return false;
}

bool EarlyFiles::is_active() const { return posix::awake_clock() < active_until_.load(); }

void EarlyFiles::sweep(bool all) {
  const Result<posix::Fd> above = posix::open_folder(directory_);
  if (!above.ok()) return;
  std::unique_lock lock(mutex_);
  if (all || !is_active() || posix::awake_clock() - created_at_ > seconds(3600)) current_.reset();
  std::vector<std::string> names = posix::names_in(above.value().get()).value_or({});
  if (current_) std::erase(names, name_);
  lock.unlock();
  for (const std::string& name : names) (void)posix::remove_tree_at(above.value().get(), name);
}

}  // namespace gpl::artifact
