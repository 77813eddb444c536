#include "attempt/mount_point.h"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <vector>

#include "gpl/core/job_paths.h"
#include "gpl/core/text.h"
#include "gpl/posix/file.h"
#include "gpl/posix/random.h"
#include "gpl/probe/machine.h"

namespace gpl::attempt {
namespace {

constexpr mode_t mount_point_mode = 01700;
constexpr const char* mount_claim_prefix = ".gpl-mount-";

/// Locks may not work between machines, so each judges only its own claims.
std::string own_claim_prefix() { return mount_claim_prefix + probe::host_name() + "@"; }

std::vector<std::string> names_at(const std::string& path) {
  return posix::names_in(posix::open_folder(path).value_or({}).get()).value_or({});
}

bool has_mount_point_mode(const std::string& path) {
  struct stat status = {};
  return ::lstat(path.c_str(), &status) == 0 && S_ISDIR(status.st_mode) &&
         (status.st_mode & 01777U) == mount_point_mode;
}

/// It becomes a real directory once somebody puts a file into it.
bool is_only_mount_point(const std::string& path) {
  return has_mount_point_mode(path) &&
         std::ranges::all_of(names_at(path), [&](const std::string& name) {
           return name.starts_with(mount_claim_prefix) || is_only_mount_point(path + "/" + name);
         });
}

}  // namespace

std::string first_missing_directory(const std::string& path) {
  for (std::size_t level = depth_of(path); level > 0; --level)
    if (std::string step(ancestor_of(path, level - 1));
        is_only_mount_point(step) ||
        ::faccessat(AT_FDCWD, (step + "/.").c_str(), X_OK, AT_EACCESS) != 0 ||
        is_only_mount_point(step))  // another job may have created it meanwhile
      return step;
  return "";
}

bool is_foreign_mount_point(const std::string& point, bool is_isolated) {
  if (::geteuid() == 0) return false;
  for (std::string step = point; !step.empty(); step.resize(ancestor_of(step, 1).size())) {
    struct stat own = {};
    struct stat parent = {};
    if (::lstat(step.c_str(), &own) != 0 || own.st_uid == 0 || own.st_uid == ::geteuid()) continue;
    if (has_mount_point_mode(step) ||
        (is_isolated && ::stat((std::string(ancestor_of(step, 1)) + "/").c_str(), &parent) == 0 &&
         (parent.st_mode & S_IWOTH) != 0))
      return true;
  }
  return false;
}

void remove_mount_points(const std::string& path) {
  for (std::string step = path; !step.empty(); step.resize(ancestor_of(step, 1).size())) {
    if (!has_mount_point_mode(step)) continue;
    for (const std::string& name : names_at(step)) {
      if (!name.starts_with(own_claim_prefix())) continue;
      const std::string claim = joined({step, name}, "/");
      const posix::Fd file(::open(claim.c_str(), O_RDWR | O_NOFOLLOW | O_CLOEXEC));
      if (::flock(file.get(), LOCK_EX | LOCK_NB) == 0) ::unlink(claim.c_str());
    }
    ::rmdir(step.c_str());
  }
}

void remove_mount_points_later(GuardFamily& family, const std::string& path) {
  const pid_t child = path.empty() ? -1 : ::fork();
  if (child > 0) family.add(child);
  if (child != 0) return;
  posix::close_descriptors_but({});
  remove_mount_points(path);
  ::_exit(0);
}

MountPoint::MountPoint(std::string path)
    : path_(std::move(path)), claim_(path_ + "/" + own_claim_prefix() + hex(posix::some_number())) {
  // A job that ends meanwhile removes the directory or the unlocked claim.
  constexpr int max_tries = 100;
  for (int tries = 0; tries < max_tries; ++tries) {
    for (std::size_t level = depth_of(path_); level > 0; --level)
      if (::mkdir(std::string(ancestor_of(path_, level - 1)).c_str(), mount_point_mode) != 0 &&
          errno != EEXIST && errno != ENOENT)
        return;
    if (!has_mount_point_mode(path_)) continue;
    lock_.reset(::open(claim_.c_str(), O_RDWR | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600));
    if (!lock_.valid() && errno != ENOENT) return;
    ::flock(lock_.get(), LOCK_EX);
    if (::faccessat(AT_FDCWD, claim_.c_str(), F_OK, AT_EACCESS) == 0) return;
  }
}

MountPoint::~MountPoint() {
  lock_.reset();
  ::unlink(claim_.c_str());
  remove_mount_points(path_);
}

}  // namespace gpl::attempt
