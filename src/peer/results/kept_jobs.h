#pragma once

#include <string>
#include <vector>

#include "gpl/artifact/chunk_store.h"
#include "gpl/attempt/salvaged_job.h"
#include "gpl/core/result.h"

/// A kept job waits in STATE/jobs/NUMBER until the private queue imports it. All functions block.
///
///   import           wire::encode of its command::Import
///   attempts/0.1.0/  its files with their manifest, and a spawned value as `stdout`
///   store/           its checkpoint
///   origin           names the cluster's job that it was
namespace gpl::peer {

inline constexpr const char* kept_record_name = "import";

/// Fills the directory with hard links, and durably writes `import` last. Requires the chunks of
/// the job's checkpoint in its `store`.
Status write_kept_job(const std::string& directory, JobId id, const attempt::SalvagedJob& job);

/// Durably keeps all of the jobs or none, and returns their numbers. They replace those that an
/// interrupted `gpl leave` has kept of the same jobs. The originals stay in place.
Result<std::vector<JobId>> keep_jobs(const std::string& state_directory, PeerId self,
                                     const std::vector<attempt::SalvagedJob>& jobs);
void remove_kept_jobs(const std::string& state_directory, const std::vector<JobId>& ids);

}  // namespace gpl::peer
