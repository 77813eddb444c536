#pragma once

#include <map>
#include <optional>

#include "gpl/attempt/attempt_run.h"

namespace gpl::attempt {

/// Fills AttemptSite::python_files from forked processes, because a Python environment may be on a
/// mount that hangs.
class PythonLookups {
 public:
  explicit PythonLookups(AttemptSite& site) : site_(site) {}

  /// Whether the order's environment is known. If not, the site is stirred once it is.
  bool is_known(const AttemptOrder& order);

 private:
  struct Lookup {
    GuardFamily::Child child;
    posix::Fd result;  ///< a pipe, while the lookup runs
    Moment valid_until;
  };
  bool start(const PythonPlace& place, Lookup& lookup);

  AttemptSite& site_;
  std::map<PythonPlace, Lookup> lookups_;
};

}  // namespace gpl::attempt
