#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "gpl/core/boxed.h"
#include "gpl/core/id.h"
#include "gpl/core/peer_view.h"
#include "gpl/core/result.h"
#include "gpl/core/time.h"

/// Pools, and the command that changes them. See docs/internals/pools.md.
namespace gpl {

/// The names appear on the command line and in JSON output.
enum class EngineKind : std::uint8_t { slurm = 0, kubernetes = 1 };

/// The size of one allocation. An absent value is left to the engine.
struct WorkerSize {
  std::optional<std::uint32_t> cpus;
  std::optional<std::uint64_t> memory_bytes;
  std::optional<std::uint32_t> gpus;
  friend bool operator==(const WorkerSize&, const WorkerSize&) = default;
};

/// An empty string selects the default.
struct KubernetesOptions {
  std::string image;
  std::string name_space;
  std::string context;
  std::string pod_template;  ///< the contents of the user's file, in YAML or JSON
  std::string gpl_image;     ///< an image from which an init container copies gpl
  std::string gpu_resource;  ///< default: nvidia.com/gpu
  friend bool operator==(const KubernetesOptions&, const KubernetesOptions&) = default;
};

struct PoolDefinition {
  static constexpr std::size_t max_name_bytes = 24;
  static constexpr std::uint32_t max_size = 500;
  static constexpr std::size_t max_text_bytes = std::size_t{32} * 1024;  ///< all options together
  std::string name;
  EngineKind engine = EngineKind::slurm;
  std::uint32_t min_workers = 0;
  std::uint32_t max_workers = 1;
  Duration idle_timeout = seconds(300);
  std::optional<Duration> time_limit;  ///< of each allocation
  Duration poll_interval = seconds(30);
  WorkerSize size;
  std::string address;      ///< at which workers reach the driving peer; "": its own addresses
  std::string program;      ///< the path of gpl in an allocation; "": the driver provides it
  std::string scratch_dir;  ///< the workers' --scratch-dir
  std::vector<std::string> sbatch_options;
  KubernetesOptions kubernetes;
  friend bool operator==(const PoolDefinition&, const PoolDefinition&) = default;
};

/// One Slurm job or Kubernetes Job. It is recorded before it is submitted, and submitted only once.
struct PoolAllocation {
  std::uint64_t number = 0;
  std::string ticket;          ///< the hash of its worker's ticket
  std::string engine_id = {};  ///< "" until the engine is known to have it
  std::string status = {};     ///< in the engine's words: "pending (Resources)"
  PeerId worker = {};          ///< set once the ticket has been used
  bool has_started = false;    ///< its worker has offered the expected resources
  bool is_released = false;    ///< its worker must leave, and no other can join
  friend bool operator==(const PoolAllocation&, const PoolAllocation&) = default;
};

struct PoolRecord {
  static constexpr std::size_t max_pools = 32;
  static constexpr std::size_t max_status_bytes = 300;
  static constexpr std::size_t max_error_bytes = 4096;
  static constexpr std::uint32_t max_failures = 3;
  std::uint64_t id = 0;  ///< random; part of the name of each allocation
  PoolDefinition definition;
  WorkerSize expected;  ///< as far as the definition and the engine's options tell
  PeerId driver;
  Boxed<PeerOffer> sample = {};                  ///< the first offer of the latest worker
  std::vector<PoolAllocation> allocations = {};  ///< by number
  std::uint64_t next_number = 1;
  bool is_paused = false;
  bool is_removed = false;          ///< the record goes with the last allocation
  std::uint32_t failures = 0;       ///< consecutive rounds of failed starts
  std::uint64_t round_start = 0;    ///< failures of allocations below this one are already counted
  std::string last_event = {};      ///< one line
  std::string last_error = {};      ///< of the latest failed start, with the worker's stderr
  std::string engine_problem = {};  ///< why the engine cannot be queried; "": it can
  friend bool operator==(const PoolRecord&, const PoolRecord&) = default;
};

namespace pool_change {

struct Add {
  Boxed<PoolDefinition> definition;
  WorkerSize expected;
  PeerId driver;
  friend bool operator==(const Add&, const Add&) = default;
};
/// Resuming also forgets the failures and the sample.
struct SetPaused {
  bool is_paused = false;
  friend bool operator==(const SetPaused&, const SetPaused&) = default;
};
/// Releases all allocations. Without `force`, it is refused while jobs run in them.
struct Remove {
  bool force = false;
  friend bool operator==(const Remove&, const Remove&) = default;
};
/// Adds one allocation and one invitation for each ticket. Refused unless `first` is the pool's
/// next number.
struct Request {
  std::uint64_t first = 0;
  std::vector<std::string> tickets;
  friend bool operator==(const Request&, const Request&) = default;
};
struct Observe {
  std::uint64_t number = 0;
  std::string engine_id;
  std::string status;
  friend bool operator==(const Observe&, const Observe&) = default;
};
/// Has no effect while the allocation's worker has assignments.
struct ReleaseAllocation {
  std::uint64_t number = 0;
  friend bool operator==(const ReleaseAllocation&, const ReleaseAllocation&) = default;
};
/// The engine no longer has the allocation.
struct Finish {
  std::uint64_t number = 0;
  bool is_confirmed = false;  ///< the engine confirms that all of its processes have ended
  std::string status;
  std::string error;  ///< not empty for a failed start
  friend bool operator==(const Finish&, const Finish&) = default;
};
struct SetEngineProblem {
  std::string problem;
  friend bool operator==(const SetEngineProblem&, const SetEngineProblem&) = default;
};

}  // namespace pool_change

using PoolChange =
    std::variant<pool_change::Add, pool_change::SetPaused, pool_change::Remove,
                 pool_change::Request, pool_change::Observe, pool_change::ReleaseAllocation,
                 pool_change::Finish, pool_change::SetEngineProblem>;

namespace command {

struct ChangePool {
  std::uint64_t pool = 0;
  PoolChange change;
  Instant at;
  friend bool operator==(const ChangePool&, const ChangePool&) = default;
};

}  // namespace command

/// Returns Code::invalid with the name of the option.
Status validate(const PoolDefinition& definition);

/// "gpl-NAME-1a2b3c4d-". With its number appended, this is an allocation's name in the engine.
std::string allocation_prefix(const PoolRecord& pool);

/// The workers of a pool are members under its name with this prefix, and have the label pool=NAME.
inline constexpr std::string_view pool_member_prefix = "pool-";
inline constexpr const char* pool_label = "pool";

/// "allocation 88213", or "request 4" while the engine's ID is unknown.
std::string name_of(const PoolAllocation& allocation);

/// How long before the end of an allocation its worker starts to hand back jobs.
Duration handover_time(Duration time_limit);

}  // namespace gpl
