#include "gpl/attempt/temp_folder.h"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstdlib>
#include <string_view>
#include <utility>

#include "gpl/core/text.h"
#include "gpl/posix/error.h"
#include "gpl/posix/file.h"
#include "gpl/posix/random.h"
#include "gpl/posix/spawn.h"

namespace gpl::attempt {
namespace {

constexpr std::string_view prefix = "gpl-";

std::string base_folder() {
  const char* base = std::getenv("TMPDIR");
  return base != nullptr && *base == '/' ? base : "/tmp";
}

constexpr int low_priority = 10;

/// Whether it is gone now; a folder in which there is something stays.
bool remove_empty(const std::string& path) { return ::rmdir(path.c_str()) == 0 || errno == ENOENT; }

}  // namespace

std::string TempFolder::plan() {
  // Not longer than need be: sockets are made in it.
  const std::string name = hex(posix::some_number()).substr(4);
  return base_folder().append("/").append(prefix).append(name);
}

Result<TempFolder> TempFolder::make_at(const std::string& path) {
  if (::mkdir(path.c_str(), 0700) == 0) return TempFolder(path);
  if (errno == EEXIST) return Error{Code::busy, path + " already exists"};
  return posix::io_error("cannot create the job's temporary directory " + path +
                         " (set TMPDIR to use another location)");
}

Status TempFolder::remove(const std::string& path) {
  const std::size_t slash = path.rfind('/');
  if (slash == std::string::npos || !path.substr(slash + 1).starts_with(prefix)) return success();
  struct stat status;
  if (::lstat(path.c_str(), &status) != 0 || !S_ISDIR(status.st_mode) ||
      status.st_uid != ::geteuid())
    return success();
  return posix::remove_tree_at(AT_FDCWD, path);
}

posix::Fd protect_from_cleaning(const std::string& path) {
  posix::Fd folder(::open(path.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  if (folder.valid() && ::flock(folder.get(), LOCK_SH | LOCK_NB) != 0) folder.reset();
  return folder;
}

void BackgroundRemoval::remove_temp_folder(std::string path) {
  if (!path.empty()) temp_folders_.push_back(std::move(path));
}

bool BackgroundRemoval::remove_empty_temp_folders() {
  std::erase_if(temp_folders_, [](const std::string& path) { return remove_empty(path); });
  return temp_folders_.empty();
}

void BackgroundRemoval::step() {
  if ((remove_empty_temp_folders() && trees_.empty()) || family_.has(at_work_)) return;
  const pid_t pid = ::fork();
  if (pid == 0) remove_all();
  if (pid < 0) return;  // again with the next
  at_work_ = family_.add(pid);
  trees_.clear();
  temp_folders_.clear();
}

void BackgroundRemoval::start_remaining() {
  at_work_ = {};
  step();
}

// In the forked process. What is left when it is killed is found by the next keeper.
void BackgroundRemoval::remove_all() const {
  std::vector<int> kept;
  for (const Tree& tree : trees_) kept.push_back(tree.at);
  posix::close_descriptors_but(std::move(kept));
  ::setpriority(PRIO_PROCESS, 0, low_priority);
  for (const std::string& path : temp_folders_) (void)TempFolder::remove(path);
  for (const Tree& tree : trees_) (void)posix::remove_tree_at(tree.at, tree.name);
  ::_exit(0);
}

}  // namespace gpl::attempt
