#pragma once

#include <optional>
#include <string>
#include <vector>

#include "gpl/core/cluster_state.h"
#include "gpl/core/explain.h"

/// What the explanations of requirements, of jobs and of waits have in common.
namespace gpl {

bool has(const PeerAnswer& answer, ReasonCode code);
/// Lists the first few names, and counts the rest.
std::string some_of(std::vector<std::string> names);
std::vector<PeerView> all_views(const ClusterState& state);

/// With `state`, whose peers must be `peers`, it also considers pools and the time limit.
Explanation explain_over(const Requirement& requirement, const std::vector<PeerView>& peers,
                         Instant now, const ClusterState* state,
                         const std::optional<Duration>& time_limit, const JobRecord* job = nullptr);

/// How the attempt before a pause ended, such as "failed" or "was preempted".
std::string format_last_attempt(const JobRecord& job);
/// Returns the reasons for waiting that concern services, if the job has one.
std::optional<Wait> service_wait(const ClusterState& state, const JobRecord& job);
/// Returns "" unless the service's --port is all that keeps it from starting.
std::string format_port_wait(const ClusterState& state, const JobRecord& job, Instant now);

struct BlockingJob {
  JobId job;
  std::string text;
};
/// For a job that fits on `peer` and still waits: the job that has reserved the peer or the quota.
std::optional<BlockingJob> find_reserving_job(const ClusterState& state, const JobRecord& job,
                                              PeerId peer, Instant now);
/// The job from which this one was submitted, directly or not, if it holds GPUs that no available
/// machine can replace. Function calls have their own check in call_deadlock.h.
std::optional<BlockingJob> find_blocking_parent(const ClusterState& state, const JobRecord& job,
                                                Instant now);

}  // namespace gpl
