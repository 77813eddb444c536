#include "gpl/probe/last_crash.h"

#include <fcntl.h>
#include <sys/stat.h>

#include <algorithm>
#include <cstdint>
#include <string_view>

#include "gpl/core/text.h"
#include "gpl/posix/clock.h"
#include "gpl/posix/file.h"

namespace gpl::probe {

std::string last_crash_path(const std::string& state_directory) {
  return state_directory + "/last-crash";
}

std::optional<LastCrash> read_last_crash(const std::string& state_directory) {
  constexpr std::size_t max_report_bytes = 4096;
  const std::string path = last_crash_path(state_directory);
  struct stat status {};
  if (::lstat(path.c_str(), &status) != 0 || !S_ISREG(status.st_mode)) return std::nullopt;
  std::string line = posix::read_file_at(AT_FDCWD, path, max_report_bytes).value_or("");
  line = line.substr(0, line.find('\n'));
  if (constexpr std::string_view prefix = "gpl: crash: "; line.starts_with(prefix))
    line.erase(0, prefix.size());
  // A full disk leaves the file empty.
  return LastCrash{Instant{posix::mtime_ns(status) / 1'000'000},
                   line.empty() ? "a gpl process died without a readable report" : printable(line)};
}

std::optional<Finding> check_last_crash(const std::string& state_directory, Instant now) {
  constexpr std::int64_t max_age_ms = std::int64_t{30} * 24 * 3600 * 1000;
  const std::optional<LastCrash> crash = read_last_crash(state_directory);
  if (!crash) return std::nullopt;
  const std::int64_t age_ms = now.since_epoch_ms - crash->at.since_epoch_ms;
  if (age_ms > max_age_ms) return std::nullopt;
  return Finding{Finding::Level::warn, "crash",
                 format_short(milliseconds(std::max<std::int64_t>(age_ms, 0))) + " ago, " +
                     crash->report +
                     ". Include this in a bug report. To clear the warning, delete " +
                     last_crash_path(state_directory)};
}

}  // namespace gpl::probe
