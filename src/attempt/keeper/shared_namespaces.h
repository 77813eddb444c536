#pragma once

#include <map>
#include <memory>
#include <string>

#include "attempt/isolation/job_namespace.h"
#include "gpl/attempt/attempt_run.h"

namespace gpl::attempt {

/// The namespaces that new attempts may enter. Attempts of one account with the same hidden GPUs
/// share one, and so can share guards.
class SharedNamespaces {
 public:
  explicit SharedNamespaces(AttemptSite& site) : site_(site) {}

  /// Requires an isolated attempt. Returns null while the namespace is being opened, and stirs the
  /// site afterwards.
  Result<std::shared_ptr<JobNamespace>> find(const AttemptRun& run);

 private:
  struct Entry {
    std::shared_ptr<JobNamespace> space;
    Moment opened_at;
    posix::Watch opening;
  };
  void expire();

  AttemptSite& site_;
  std::map<std::string, Entry> entries_;
  posix::Timer expiry_;
};

}  // namespace gpl::attempt
