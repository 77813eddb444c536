#pragma once

#include <map>
#include <vector>

#include "gpl/attempt/attempt_run.h"

namespace gpl::attempt {

/// Fills AttemptSite::tested_paths from forked processes, because a job's Python environment or
/// home directory may be on a mount that hangs.
class PathLookups {
 public:
  explicit PathLookups(AttemptSite& site) : site_(site) {}

  /// Whether the order's paths have been tested recently. If not, the site is stirred once they
  /// are.
  bool are_known(const AttemptOrder& order);

 private:
  using Tests = std::vector<PathTest>;
  struct Lookup {
    GuardFamily::Child child;
    posix::Fd results;  ///< a pipe with one byte for each test, while the lookup runs
    Moment valid_until;
  };
  bool start(const Tests& tests, Lookup& lookup);
  void forget_old_lookups();

  AttemptSite& site_;
  std::map<Tests, Lookup> lookups_;
};

}  // namespace gpl::attempt
