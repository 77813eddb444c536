#include "gpl/posix/this_process.h"

#ifdef __GLIBC__
#include <nss.h>
#endif

#include <algorithm>
#include <atomic>

#include "gpl/posix/job_limits.h"
#include "gpl/posix/machine_info.h"
#include "posix/back_end.h"

namespace gpl::posix {
namespace {

std::atomic<rlim_t> open_files_before_raise = 0;  ///< 0: the limit has not been raised

void set_soft_limit(decltype(RLIMIT_NOFILE) resource, rlim_t value) {
  if (rlimit limit = {}; ::getrlimit(resource, &limit) == 0) {
    limit.rlim_cur = value;
    ::setrlimit(resource, &limit);
  }
}

}  // namespace

void initialize_process(int argc, char** argv) {
#ifdef __GLIBC__
  // With any back end, a static binary would load the host's NSS modules, and can crash in them.
  __nss_configure_lookup("hosts", "files dns");
  for (const char* database : {"passwd", "group", "services", "protocols"})
    __nss_configure_lookup(database, "files");
#endif
  initialize_back_end(argc, argv);
}

std::optional<rlimit> raise_open_files() {
  rlimit before = {};
  if (::getrlimit(RLIMIT_NOFILE, &before) != 0) return std::nullopt;
  const rlimit raised{max_open_files(), before.rlim_max};
  if (before.rlim_cur >= raised.rlim_cur || ::setrlimit(RLIMIT_NOFILE, &raised) != 0)
    return std::nullopt;
  open_files_before_raise = before.rlim_cur;
  return before;
}

JobLimits job_limits() {
  // A far higher limit slows down programs that close every possible descriptor.
  const rlim_t system_default = is_macos() ? 256 : 1024;
  const rlim_t raised = is_macos() ? 10'240 : 65'536;
  rlimit files = {RLIM_INFINITY, RLIM_INFINITY};
  rlimit locked = files;
  ::getrlimit(RLIMIT_NOFILE, &files);
  ::getrlimit(RLIMIT_MEMLOCK, &locked);
  const rlim_t before = open_files_before_raise;
  const rlim_t inherited = before != 0 ? before : files.rlim_cur;
  return {inherited == system_default ? std::min(raised, max_open_files()) : inherited,
          locked.rlim_max};
}

void apply_job_limits() {
  const JobLimits limits = job_limits();
  set_soft_limit(RLIMIT_NOFILE, limits.open_files);
  set_soft_limit(RLIMIT_MEMLOCK, limits.locked_bytes);
}

}  // namespace gpl::posix
