#include "startup/scratch_directory.h"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <csignal>
#include <cstdlib>
#include <filesystem>

#include "gpl/cli/output.h"
#include "gpl/config/folders.h"
#include "gpl/core/roster.h"
#include "gpl/posix/descendants.h"
#include "gpl/posix/error.h"
#include "gpl/posix/file.h"
#include "gpl/posix/this_process.h"

namespace gpl::startup {
namespace {

constexpr const char* scratch_lock_name = "/owner";

std::string default_scratch_parent() {
  for (const char* name : {"SLURM_TMPDIR", "TMPDIR"})
    if (const char* path = std::getenv(name); path != nullptr && *path == '/' &&
                                              !config::may_be_shared(path) &&
                                              ::access(path, W_OK) == 0)
      return path;
  return "/tmp";
}

/// The lock file names its host, because a lock on a network file system may be local to one.
void remove_abandoned(const std::string& parent, const std::string& prefix) {
  const Result<posix::Fd> directory = posix::open_folder(parent);
  if (!directory.ok()) return;
  const int at = directory.value().get();
  for (const std::string& name : posix::names_in(at).value_or({})) {
    struct stat status {};
    if (!name.starts_with(prefix) ||
        ::fstatat(at, name.c_str(), &status, AT_SYMLINK_NOFOLLOW) != 0 ||
        !S_ISDIR(status.st_mode) || status.st_uid != ::geteuid())
      continue;
    const posix::Fd lock(::openat(at, (name + scratch_lock_name).c_str(), O_RDWR | O_CLOEXEC));
    if (lock.valid() &&
        posix::read_bytes(lock.get(), MemberRecord::max_host_bytes) == probe::host_name() &&
        ::flock(lock.get(), LOCK_EX | LOCK_NB) == 0)
      (void)posix::remove_tree_at(at, name);
  }
}

/// A keeper that was retired gets a moment to delete its temporary directories.
void end_descendants() {
  constexpr int patient_rounds = 100;
  constexpr int max_rounds = 500;
  for (int round = 0; round < max_rounds; ++round) {
    while (::waitpid(-1, nullptr, WNOHANG) > 0) {
    }
    const std::vector<pid_t> left = posix::descendants(true);
    if (left.empty()) return;
    if (round >= patient_rounds) posix::signal_all(left, SIGKILL);
    ::usleep(10'000);
  }
}

}  // namespace

Result<ScratchDirectory> ScratchDirectory::create(std::string parent) {
  std::error_code ignored;
  parent = parent.empty() ? default_scratch_parent()
                          : std::filesystem::absolute(parent, ignored).string();
  if (Status made = posix::make_folders(parent, 0700); !made.ok()) return made.error();
  const std::string prefix = "gpl-ephemeral-";
  remove_abandoned(parent, prefix);
  ScratchDirectory scratch;
  scratch.path_ = parent + "/" + prefix + "XXXXXX";
  if (::mkdtemp(scratch.path_.data()) == nullptr)
    return posix::io_error("cannot create a directory in " + parent);
  scratch.lock_.reset(
      ::open((scratch.path_ + scratch_lock_name).c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0600));
  const Status locked =
      scratch.lock_.valid() && ::flock(scratch.lock_.get(), LOCK_EX | LOCK_NB) == 0
          ? posix::write_all(scratch.lock_.get(), probe::host_name())
          : Status(posix::io_error("cannot lock a file in " + parent));
  if (locked.ok()) return scratch;
  scratch.remove();
  return locked.error();
}

int ScratchDirectory::supervise(const std::function<int()>& serve,
                                Announcement& announcement) const {
  const pid_t supervisor = ::getpid();
  // The keeper must remain a descendant, because Slurm may track processes by their parents.
  posix::adopt_orphans();
  if (const auto mark = posix::stray_mark()) ::setenv(posix::stray_variable, mark->c_str(), 1);
  const int exit_code = serve_as_init(
      [&] {
        posix::signal_when_parent_ends(SIGHUP);
        return serve();
      },
      [&] { announcement.hand_to_child(); });
  if (::getpid() == supervisor) end_descendants();
  if (::getppid() != supervisor) remove();
  return exit_code;
}

void ScratchDirectory::remove() const {
  if (const Status removed = posix::remove_tree_at(AT_FDCWD, path_); !removed.ok())
    cli::complain(removed.error().message);
}

}  // namespace gpl::startup
