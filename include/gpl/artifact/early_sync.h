#pragma once

#include <fcntl.h>

#include <cerrno>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <future>
#include <system_error>
#include <thread>
#include <utility>

#include "gpl/posix/fd.h"
#include "gpl/posix/file_system.h"

namespace gpl::artifact {

/// Syncs a large file on another thread while it is written. The writer's own sync is still
/// required, but finds little left in the disk's cache. An instance is for one file, and for one
/// thread at a time. Its destructor does not wait.
class EarlySync {
 public:
  static constexpr std::uint64_t interval_bytes = std::uint64_t{16} << 20U;

  /// Call this after each write to `file`.
  void wrote(int file, std::size_t size_bytes) {
    unsynced_bytes_ += size_bytes;
    if (unsynced_bytes_ < interval_bytes || is_syncing() || !wait()) return;
    posix::Fd copy(::fcntl(file, F_DUPFD_CLOEXEC, 0));
    if (!copy.valid()) return;
    unsynced_bytes_ = 0;
    std::promise<int> result;
    std::future<int> pending = result.get_future();
    try {
      std::thread(sync, std::move(copy), std::move(result)).detach();
      pending_ = std::move(pending);
    } catch (const std::system_error&) {
      // At the limit on processes, the writer's sync does all the work.
    }
  }

  /// Waits for the current sync. Returns false and sets errno if any has failed. The caller must
  /// check this, because the kernel reports a write error only once.
  bool wait() {
    if (pending_.valid()) error_ = pending_.get();
    if (error_ != 0) errno = error_;
    return error_ == 0;
  }

 private:
  static void sync(posix::Fd file, std::promise<int> result) {
    const int error = posix::sync_data(file.get()) ? 0 : errno;
    file.reset();  // A file that is open for writing cannot be executed.
    // These mean that the file system cannot sync, which is for the writer's sync to judge.
    result.set_value(error == EINVAL || error == ENOTSUP || error == ENOSYS ? 0 : error);
  }

  bool is_syncing() const {
    return pending_.valid() &&
           pending_.wait_for(std::chrono::seconds(0)) != std::future_status::ready;
  }

  std::uint64_t unsynced_bytes_ = 0;
  std::future<int> pending_;
  int error_ = 0;
};

}  // namespace gpl::artifact
