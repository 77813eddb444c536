#pragma once

#include <string>
#include <vector>

#include "gpl/attempt/salvaged_job.h"
#include "gpl/core/id.h"
#include "gpl/core/result.h"
#include "gpl/core/time.h"

/// The local runs that `gpl leave` makes of cluster jobs. Their directories have three more
/// entries:
///
///   origin      a Record with the fields of SalvagedRun
///   checkpoint  the encoded tree of the files that come from checkpoints, if there are any
///   store/      the chunks of that tree
namespace gpl::client {

struct SalvagedRun {
  JobId run;
  PeerId peer;
  JobId job;
  Instant submitted_at;
  std::string label;
  bool has_value = false;  ///< of a spawned call
  Instant kept_at;
};

/// An attempt::LocalRunWriter. The new runs replace those that an interrupted `gpl leave` of this
/// peer made of the same jobs.
Result<std::vector<std::string>> write_salvaged_runs(const std::string& state_directory,
                                                     PeerId self,
                                                     const std::vector<attempt::SalvagedJob>& jobs);

/// Oldest first. Writes nothing, and skips what it cannot read.
std::vector<SalvagedRun> list_salvaged_runs(const std::string& state_directory);

/// Returns an empty tree if the run in this directory has no `checkpoint`.
Result<artifact::Manifest> read_salvaged_checkpoint(const std::string& run_directory);

}  // namespace gpl::client
