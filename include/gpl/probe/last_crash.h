#pragma once

#include <optional>
#include <string>

#include "gpl/core/finding.h"
#include "gpl/core/time.h"

namespace gpl::probe {

/// The file in which the peer, the keeper and their helper processes record their latest crash.
std::string last_crash_path(const std::string& state_directory);

struct LastCrash {
  Instant at;
  std::string report;  ///< one printable line, as in posix/crash_report.h
};

/// Returns nothing if no crash is recorded.
std::optional<LastCrash> read_last_crash(const std::string& state_directory);

/// Returns a warning for `gpl doctor` if there was a crash in the 30 days before `now`.
std::optional<Finding> check_last_crash(const std::string& state_directory, Instant now);

}  // namespace gpl::probe
