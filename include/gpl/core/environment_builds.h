#pragma once

#include <optional>
#include <string>

#include "gpl/core/cluster_state.h"

/// The jobs that build locked environments, as seen from a job that needs one. See
/// docs/internals/python.md.
namespace gpl {

/// The job's build that is in progress on `peer`, or on any peer for PeerId{}. Null if there is
/// none.
const EnvironmentBuild* running_build(const ClusterState& state, const JobRecord& job,
                                      PeerId peer = {});

/// Whether the job has as many builds in progress as it has use for machines. It is not placed
/// meanwhile, or a single task would start a build on every machine.
bool awaits_builds(const ClusterState& state, const JobRecord& job);

/// "building its environment from uv.lock on lab1 (job 8)", or "" if no build is in progress.
std::string format_build_wait(const ClusterState& state, const JobRecord& job);

struct BuildFailure {
  JobId job;
  std::string reason;
};
/// For a peer that lacks the job's environment: the reason not to request another build, if any.
std::optional<BuildFailure> build_failure(const ClusterState& state, const JobRecord& job,
                                          PeerId peer);

/// The job whose secrets `job` gets: itself, or the unfinished job for which it builds.
const JobRecord& source_of_secrets(const ClusterState& state, const JobRecord& job);

}  // namespace gpl
