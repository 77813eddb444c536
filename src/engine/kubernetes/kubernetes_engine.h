#pragma once

#include "engine/kubernetes/kubectl_output.h"
#include "engine/pool_files.h"
#include "engine/tool.h"
#include "gpl/engine/engine.h"

namespace gpl::engine {

/// Creates one Job for each worker, and then the Secret that the Job owns. The ticket stays in the
/// pool's directory until the Secret exists, so that a poll can complete an interrupted submit.
/// share/kubernetes/rbac.yaml lists the permissions that this needs.
class KubernetesEngine final : public Engine {
 public:
  explicit KubernetesEngine(EngineOptions options);

  Result<DryRun> dry_run() override;
  EngineSubmission submit(std::uint64_t number, const std::string& ticket) override;
  Result<std::vector<EngineAllocation>> poll(const std::vector<AllocationName>& known) override;
  Status cancel(const std::vector<AllocationName>& allocations) override;
  void clean_up(const AllocationName& allocation) override;
  Result<std::string> read_log(std::uint64_t number) override;

 private:
  ToolResult kubectl(std::vector<std::string> arguments, std::string_view input = {},
                     Duration timeout = seconds(60)) const;
  void pin_context();
  Status convert_pod_template();
  void deliver_ticket(KubernetesJob& job) const;
  ToolResult fetch_log(std::uint64_t number) const;
  void keep_log(KubernetesJob& job, bool may_fetch) const;

  EngineOptions options_;
  PoolFiles files_;
};

}  // namespace gpl::engine
