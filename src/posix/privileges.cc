#include "gpl/posix/privileges.h"

#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>

namespace gpl::posix {
namespace {

std::atomic<bool> has_isolated_jobs = false;

}  // namespace

bool isolates_jobs() { return has_isolated_jobs; }

void start_isolating_jobs() { has_isolated_jobs = true; }

std::vector<gid_t> supplementary_groups() {
  const int count = std::max(::getgroups(0, nullptr), 0);
  std::vector<gid_t> groups(static_cast<std::size_t>(count));
  if (::getgroups(count, groups.data()) != count) groups.clear();
  return groups;
}

void share_pipe(int descriptor) {
  // A pipe has no name, so only the processes that hold it can reach it.
  if (struct stat status{}; ::fstat(descriptor, &status) == 0 && S_ISFIFO(status.st_mode))
    ::fchmod(descriptor, 0666);
}

}  // namespace gpl::posix
