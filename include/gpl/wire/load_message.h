#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "gpl/core/added.h"
#include "gpl/core/attempt.h"
#include "gpl/core/boxed.h"
#include "gpl/core/gpu_reading.h"
#include "gpl/core/id.h"
#include "gpl/core/job.h"
#include "gpl/core/time.h"

/// The client messages for measurements and statistics. None of these values is in the log.
namespace gpl::wire {

/// Requests the GPU readings and counters of all reachable peers. Answered with ClusterLoad.
struct AskLoad {
  static constexpr Duration max_span = seconds(86'400);
  static constexpr std::uint32_t max_points = 300;
  Duration span = {};        ///< of the history, which ends now
  std::uint32_t points = 0;  ///< at most this many for each GPU; 0: no history
  PeerId peer = {};          ///< if set, only this peer
};

/// A job that has held a GPU without using it for at least its worker's `gpu_idle_after`.
struct IdleGpu {
  JobId job;
  std::string device;  ///< "cuda:0"
  Duration duration;
};

struct GpuLoad {
  std::string device;  ///< "cuda:0"
  GpuReading reading;
  /// The means of equal parts of the requested span, oldest first.
  std::vector<GpuReading> history;
};

struct FollowerLag {
  PeerId peer;
  std::uint64_t entries = 0;  ///< committed ones that it has not acknowledged
};

struct PeerLoad {
  PeerId peer;
  std::vector<GpuLoad> gpus;
  std::vector<IdleGpu> idle;
  std::string problem;           ///< why readings are missing; "" if none are
  std::uint64_t sent_bytes = 0;  ///< over the network, since the peer's process started
  std::uint64_t received_bytes = 0;
  std::uint64_t term = 0;
  std::uint64_t commit_index = 0;
  std::vector<FollowerLag> followers;                ///< only from the leader
  Added<std::optional<Duration>> loop_delay = {};    ///< the longest in the last one to two minutes
  /// The disk of its state directory, and the part that is free beyond the reserve. 0: unknown.
  Added<std::uint64_t> disk_bytes = {};
  Added<std::uint64_t> disk_usable_bytes = {};
};

/// A job that holds a GPU.
struct GpuUser {
  JobId job;
  std::string title;  ///< its name, or else its command
  std::string user;
};

struct ClusterLoad {
  std::vector<PeerLoad> peers;  ///< those that responded in time
  std::vector<GpuUser> users;
};

/// The combined resource use of a job's running tasks on one machine.
struct ResourceSample {
  std::optional<std::uint64_t> cpu_percent = {};  ///< 100 is one CPU
  std::optional<std::uint64_t> memory_bytes = {};
  std::optional<std::uint64_t> gpu_percent = {};  ///< the mean of its GPUs
  std::optional<std::uint64_t> gpu_memory_bytes = {};
  friend bool operator==(const ResourceSample&, const ResourceSample&) = default;
};

/// Sums and maxima over the attempts of a job.
struct ResourceTotals {
  std::uint64_t cpu_ms = 0;
  std::uint64_t run_ms = 0;                             ///< the run time that `cpu_ms` covers
  std::optional<std::uint64_t> peak_memory_bytes = {};  ///< of one attempt
  std::uint64_t gpu_busy_ms = 0;
  std::uint64_t gpu_ms = 0;                                 ///< the time that `gpu_busy_ms` covers
  std::optional<std::uint64_t> peak_gpu_memory_bytes = {};  ///< of one GPU
};

/// One machine's measurements of a job.
struct MachineResources {
  static constexpr std::size_t max_history = 120;
  PeerId peer;
  std::string name;
  ResourceTotals totals;
  /// The reservation of one attempt.
  std::uint32_t cpus = 0;
  std::uint64_t memory_bytes = 0;  ///< 0: none
  std::uint32_t gpus = 0;
  std::uint64_t gpu_memory_bytes = 0;     ///< of one GPU; 0: unknown
  std::optional<ResourceSample> current;  ///< absent if no task is running
  std::vector<IdleGpu> idle;
  Instant history_start;
  Duration history_step;
  /// One for each step: the mean of the percentages, and the maximum of the sizes.
  std::vector<ResourceSample> history;
};

/// Answered with JobResources.
struct AskResources {
  JobId job;
  bool with_history = false;
};

struct JobResources {
  std::vector<MachineResources> machines;  ///< by name
  std::vector<std::string> unreachable;    ///< machines that ran the job and did not respond
};

/// From an ephemeral worker: keep its measurements of a job. Answered with Done or Refused.
struct KeepResources {
  JobId job;
  Boxed<MachineResources> resources;
};

/// The part of ResourceTotals that a running attempt has contributed.
struct CountedAttempt {
  Fence attempt;
  std::uint64_t cpu_ms = 0;
  std::uint64_t run_ms = 0;
};

/// The content of a file in STATE/peer/resources.
struct ResourceRecord {
  RequestId request;  ///< job numbers are reused in another cluster
  MachineResources resources;
  std::vector<CountedAttempt> running;
};

/// Answered with QueueStatistics.
struct AskStatistics {};

/// The names appear in metrics.
enum class EndKind { succeeded, failed, cancelled, timed_out, lost };

struct QueueStatistics {
  static constexpr std::array<std::int64_t, 9> wait_bounds_seconds = {
      1, 10, 60, 300, 900, 3600, 14'400, 43'200, 86'400};
  std::uint64_t queued = 0;
  std::uint64_t held = 0;
  std::uint64_t blocked = 0;
  std::uint64_t running = 0;  ///< including those that are starting
  std::uint64_t ended = 0;
  std::uint64_t queued_tasks = 0;
  Duration longest_wait;  ///< of the queued jobs that have not started yet
  /// The responding peer. It has counted the following since its process started.
  std::string source;
  std::vector<std::uint64_t> ends;   ///< by EndKind
  std::vector<std::uint64_t> waits;  ///< one count for each bound, then one for longer waits
  Duration total_wait;
  /// Its disk operations, proposals and copies that are due or in progress.
  std::uint64_t background_tasks = 0;
};

/// Narrows a ListJobs to the newest `limit` jobs that meet all conditions.
struct JobFilter {
  static constexpr std::size_t max_text_bytes = 256;
  /// `waiting` is queued, held or blocked. `failed` has a task that failed and was not cancelled.
  enum class State : std::uint8_t { any, active, running, waiting, succeeded, failed, cancelled };
  State state = State::any;
  /// Words, each of which is the job's number or occurs in its name, command or user. ASCII case is
  /// ignored.
  std::string text = {};
  std::string user = {};  ///< as displayed; the part from "@" on may be omitted
  bool only_services = false;
  std::uint32_t limit = 0;  ///< 0: no limit
};

}  // namespace gpl::wire
