#include "bridge/abandoned_values.h"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cstdlib>
#include <string>

#include "gpl/config/folders.h"
#include "gpl/posix/file.h"
#include "gpl/posix/machine_info.h"

namespace gpl::bridge {
namespace {

bool lock_values(int directory, bool waits) {
  for (int retries = waits ? 200 : 0; ::flock(directory, LOCK_EX | LOCK_NB) != 0; --retries) {
    if (retries == 0) return false;
    ::usleep(10'000);
  }
  return true;
}

void remove_abandoned_values_in(const char* parent, pid_t exiting) {
  const std::string prefix = "gpulayer-values-";
  const Result<posix::Fd> opened = posix::open_folder(parent);
  if (!opened.ok()) return;
  const int at = opened.value().get();
  for (const std::string& name : posix::names_in(at).value_or({})) {
    if (!name.starts_with(prefix)) continue;
    const posix::Fd one(
        ::openat(at, name.c_str(), O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC));
    struct stat status {};
    if (::fstat(one.get(), &status) == 0 && status.st_uid == ::geteuid() &&
        lock_values(one.get(), name.starts_with(prefix + std::to_string(exiting) + "-")))
      (void)posix::remove_tree_at(at, name);
  }
}

}  // namespace

void remove_abandoned_values(pid_t exiting) {
  const char* temporary = std::getenv("TMPDIR");
  remove_abandoned_values_in("/dev/shm", exiting);
  if (temporary == nullptr || posix::is_macos()) temporary = "/tmp";
  // A lock there may not be visible to other machines.
  if (!config::may_be_shared(temporary)) remove_abandoned_values_in(temporary, exiting);
}

}  // namespace gpl::bridge
