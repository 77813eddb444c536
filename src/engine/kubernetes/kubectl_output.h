#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "engine/tool.h"
#include "gpl/core/engine_report.h"
#include "gpl/core/result.h"

/// Parsers for the output of kubectl.
namespace gpl::engine {

struct KubernetesJob {
  EngineAllocation allocation;
  std::string uid = {};  ///< "" if only its pod is left
  bool has_pod = false;
  bool awaits_pod = false;  ///< the Job controller should create one
};

/// Parses a JSON list of the pool's Jobs and pods. The result is ordered by number.
Result<std::vector<KubernetesJob>> parse_kubernetes_jobs(std::string_view json,
                                                         const std::string& prefix);

/// Takes the status of Jobs that await their pods from a JSON list of FailedCreate events.
void explain_missing_pods(std::string_view json, std::vector<KubernetesJob>& jobs);

/// Interprets a run of `kubectl create`. An object that already exists counts as accepted.
EngineSubmission::Outcome outcome_of_create(const ToolResult& result);

}  // namespace gpl::engine
