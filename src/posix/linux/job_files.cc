#include "gpl/posix/job_files.h"

#include <fcntl.h>
#include <linux/openat2.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <cstdio>

#include "gpl/posix/privileges.h"

namespace gpl::posix {
namespace {

/// Calls `action` with a directory and a path in it that has no link before its last name.
template <class Action>
bool in_parent(int at, const std::string& path, const Action& action) {
  const std::size_t slash = path.rfind('/');
  if (!isolates_jobs() || slash == std::string::npos) return action(at, path.c_str());
  const Fd parent = open_job_path(at, path.substr(0, slash + 1), O_PATH | O_DIRECTORY | O_CLOEXEC);
  return parent.valid() && action(parent.get(), path.c_str() + slash + 1);
}

}  // namespace

Fd open_job_path(int at, const std::string& path, int flags) {
  if (!isolates_jobs()) return Fd(::openat(at, path.c_str(), flags));
  open_how how = {};
  how.flags = static_cast<unsigned>(flags);
  how.resolve = RESOLVE_NO_SYMLINKS;
  return Fd(static_cast<int>(::syscall(SYS_openat2, at, path.c_str(), &how, sizeof how)));
}

bool chmod_job_path(int at, const std::string& path, mode_t mode) {
  return in_parent(at, path, [&](int parent, const char* name) {
    return ::fchmodat(parent, name, mode, isolates_jobs() ? AT_SYMLINK_NOFOLLOW : 0) == 0;
  });
}

bool unlink_job_path(int at, const std::string& path, int flags) {
  return in_parent(
      at, path, [&](int parent, const char* name) { return ::unlinkat(parent, name, flags) == 0; });
}

bool rename_job_path(int from_at, const std::string& from, int to_at, const std::string& to) {
  return in_parent(from_at, from, [&](int source, const char* old_name) {
    return in_parent(to_at, to, [&](int target, const char* new_name) {
      return ::renameat(source, old_name, target, new_name) == 0;
    });
  });
}

}  // namespace gpl::posix
