#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "gpl/core/engine_report.h"
#include "gpl/core/pool.h"
#include "gpl/core/result.h"

namespace gpl::engine {

struct EngineOptions {
  PoolDefinition pool;
  std::string prefix;     ///< of the names of the pool's allocations
  std::string directory;  ///< for the pool's private files; created on demand
  /// The arguments after the program's name. The driver appends `--ticket-file PATH`.
  std::vector<std::string> worker_arguments;
  std::shared_ptr<const std::atomic<bool>> is_stopping;  ///< makes a running call return soon
};

struct DryRun {
  /// The definition with the defaults that must not change later, such as the kubectl context.
  PoolDefinition pool;
  WorkerSize expected;  ///< `gpus` is 0 if none is requested, and absent only if it is unknown
  std::string note;     ///< for the user, such as the estimated start; may be empty
};

struct AllocationName {
  std::uint64_t number = 0;
  std::string engine_id;  ///< "" after an ambiguous submit
};

/// Runs the programs of Slurm or Kubernetes for one pool. Every call blocks and has a deadline.
/// Calls on one object never overlap. It keeps nothing in memory that a restart would need.
class Engine {
 public:
  static constexpr std::size_t max_log_bytes = std::size_t{64} * 1024;
  virtual ~Engine() = default;

  /// Checks the definition with the engine, and allocates nothing.
  virtual Result<DryRun> dry_run() = 0;
  /// `ticket` is a secret.
  virtual EngineSubmission submit(std::uint64_t number, const std::string& ticket) = 0;
  /// Returns the allocations among `known` that the engine remembers, and all others with the
  /// pool's prefix that still need `cancel`. An error means that nothing is known.
  virtual Result<std::vector<EngineAllocation>> poll(const std::vector<AllocationName>& known) = 0;
  /// Starts a graceful stop. An allocation that is already gone is not an error.
  virtual Status cancel(const std::vector<AllocationName>& allocations) = 0;
  /// Deletes the ticket and the engine's objects of an allocation that is over. Its log stays.
  virtual void clean_up(const AllocationName& allocation) = 0;
  /// Returns the end of the worker's stderr, or Code::not_found.
  virtual Result<std::string> read_log(std::uint64_t number) = 0;
};

std::unique_ptr<Engine> make_engine(EngineOptions options);

}  // namespace gpl::engine
