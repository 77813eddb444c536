#pragma once

#include "engine/pool_files.h"
#include "engine/slurm/sbatch_request.h"
#include "engine/slurm/slurm_output.h"
#include "engine/tool.h"
#include "gpl/engine/engine.h"

namespace gpl::engine {

/// Submits one batch job for each worker. The compute nodes must see the pool's directory.
class SlurmEngine final : public Engine {
 public:
  explicit SlurmEngine(EngineOptions options);

  Result<DryRun> dry_run() override;
  EngineSubmission submit(std::uint64_t number, const std::string& ticket) override;
  Result<std::vector<EngineAllocation>> poll(const std::vector<AllocationName>& known) override;
  Status cancel(const std::vector<AllocationName>& allocations) override;
  void clean_up(const AllocationName& allocation) override;
  Result<std::string> read_log(std::uint64_t number) override;

 private:
  ToolResult run(std::vector<std::string> argv) const;
  ToolResult run_sbatch(const std::string& mode, std::uint64_t number,
                        const std::string& program) const;
  void add_from_accounting(const std::vector<AllocationName>& known,
                           std::vector<SlurmJob>& jobs) const;
  void check_killed_jobs(std::vector<SlurmJob>& jobs) const;
  std::string log_tail(const SlurmJob& job) const;

  EngineOptions options_;
  PoolFiles files_;
  Result<SbatchRequest> request_;
};

}  // namespace gpl::engine
