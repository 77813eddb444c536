#include "gpl/posix/machine_info.h"

#include <utmpx.h>

#include "gpl/core/text.h"
#include "posix/clock_ids.h"
#include "posix/first_line.h"
#include "posix/portable/utility.h"

namespace gpl::posix {
namespace {

// POSIX offers only the boot record of the accounting database, which containers lack.
std::string query_boot_id() {
  if (const std::string text = read_utility({"sysctl", "-n", "kernel.random.boot_id"});
      !text.empty())
    return std::string(trimmed(text));
  utmpx wanted = {};
  wanted.ut_type = BOOT_TIME;
  ::setutxent();
  const utmpx* boot = ::getutxid(&wanted);
  std::string id = boot != nullptr ? std::to_string(boot->ut_tv.tv_sec) : "";
  ::endutxent();
  return id;
}

}  // namespace

bool is_macos() { return false; }

// POSIX has one monotonic clock, and does not specify whether it counts sleep.
clockid_t boot_clock_id() { return CLOCK_MONOTONIC; }
clockid_t awake_clock_id() { return CLOCK_MONOTONIC; }

std::string boot_id() {
  static const std::string id = query_boot_id();
  return id;
}

std::string machine_id() { return read_first_line("/etc/machine-id"); }

}  // namespace gpl::posix
