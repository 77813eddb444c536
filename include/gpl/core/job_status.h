#pragma once

/// The status of a job as typed values. Messages are for people: no program parses them.
/// The enumerator names appear in JSON output and must not change.
namespace gpl {

enum class JobState {
  queued,    ///< waiting to be assigned to a peer
  held,      ///< waiting for `gpl release`
  blocked,   ///< waiting for the jobs that it depends on
  starting,  ///< assigned, but no process has started yet
  running,
  ended,
};

/// Why a job is waiting, or what else explains its state.
enum class JobReason {
  none,
  held,
  dependency,
  retry_delay,       ///< the last attempt failed, and the next one is not due yet
  peer_unavailable,  ///< the peers that could run it are unreachable or accept no jobs
  resources,
  lost_contact,  ///< it was assigned to a peer that is now unreachable
  max_failures,  ///< an array that was stopped by --max-failures
  service,       ///< a service of its --service is not ready
  idle,          ///< a service that was stopped by --idle
  update,        ///< a service whose resources are passing between two of its versions
  quota,         ///< it would exceed a cap of its owner
  fair_share,    ///< it waits for resources, and another queue goes first
  preempted,     ///< it is stopping, or has just stopped, to make room for another job
  pool,          ///< it waits for a pool to start a worker
  gpu_idle,      ///< its GPUs have been idle for longer than its GPU idle limit
  environment,   ///< its environment is being built from a lock file
  begin_time,    ///< its --begin has not come
  requeued,      ///< it is stopping in order to be queued again
  reserved,      ///< an access rule keeps it from a machine on which it would fit
  drain,         ///< it runs on a machine or card that is draining, or is due for maintenance
};

enum class CheckpointState {
  disabled,  ///< the job has no --checkpoint
  not_saved,
  saved,
};

struct JobStatus {
  JobState state = JobState::queued;
  JobReason reason = JobReason::none;
  CheckpointState checkpoint = CheckpointState::disabled;
  friend bool operator==(const JobStatus&, const JobStatus&) = default;
};

}  // namespace gpl
