#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "gpl/core/added.h"
#include "gpl/core/attempt.h"
#include "gpl/core/boxed.h"
#include "gpl/core/id.h"
#include "gpl/core/job.h"
#include "gpl/core/start_estimate.h"
#include "gpl/core/time.h"

/// A compact listing of jobs with the state of every task. Unlike ListJobs, it includes every
/// change that any peer acknowledged before the request, or it fails.
namespace gpl::wire {

/// The first task of a page.
struct QueueCursor {
  JobId job = {};
  TaskId task = {};
};

/// Answered with one QueuePage.
struct AskQueue {
  static constexpr std::size_t max_jobs = 100'000;
  std::vector<JobId> jobs = {};               ///< ascending; empty: all jobs
  std::optional<Duration> ended_within = {};  ///< also lists the tasks that ended this recently
  bool details = false;  ///< requests QueueJob::details, which may require reading the disk
  QueueCursor from = {};
  Added<bool> estimates_starts = {};  ///< requests QueueJob::start
};

/// Consecutive tasks in the same state. A gang counts as one task.
struct QueueTasks {
  enum class Phase : std::uint8_t { waiting = 0, running = 1, stopping = 2, ended = 3 };
  TaskRange tasks = {};
  Phase phase = Phase::waiting;
  Boxed<Outcome> outcome = {};  ///< set in the phase `ended`
  std::vector<std::string> peers = {};
  std::optional<Instant> started_at = {};  ///< unset for ended tasks of an array: see AskTasks
  std::optional<Instant> ended_at = {};    ///< of the task that ended last
  std::uint32_t restarts = 0;              ///< of the first task
};

struct QueueDetails {
  std::uint32_t cpus = 1;  ///< on each node, like the memory and the GPUs; 0: all CPUs
  std::uint64_t memory_bytes = 0;
  std::uint32_t gpus = 0;
  std::vector<Dependency> blocked_by = {};
  std::vector<std::string> command = {};  ///< shortened
  std::string directory = {};             ///< only for the owner and administrators
  Boxed<BatchScript> batch = {};          ///< likewise its paths and its comment
};

struct QueueJob {
  /// Why its waiting tasks do not start.
  enum class Wait : std::uint8_t {
    resources = 0,
    priority = 1,
    held = 2,
    dependency = 3,
    start_time = 4,
    task_limit = 5,
    quota = 6,
  };
  JobId id = {};
  std::string name = {};  ///< or that of its program
  std::string user = {};  ///< without a host
  bool is_own = false;    ///< false for a job of another person who uses the same shared key
  std::string partition = {};
  std::string account = {};
  Instant submitted_at = {};
  std::optional<Instant> eligible_at = {};  ///< it does not start earlier
  std::optional<Duration> time_limit = {};
  std::int32_t priority = 0;
  std::uint32_t nodes = 1;
  bool is_array = false;
  std::optional<std::uint64_t> task_limit = {};
  Wait wait = Wait::resources;
  std::vector<QueueTasks> tasks = {};  ///< ascending; a large array continues on the next page
  Boxed<QueueDetails> details = {};
  Added<Boxed<StartEstimate>> start = {};
};

struct QueuePage {
  std::vector<QueueJob> jobs = {};  ///< ascending; a requested job is listed even without `tasks`
  std::optional<QueueCursor> next = {};
  Instant now = {};  ///< by the peer's clock
};

}  // namespace gpl::wire
