#pragma once

#include <string>
#include <vector>

#include "gpl/attempt/attempt_run.h"

/// When a batch script may requeue itself.
namespace gpl::attempt {

/// Returns the path for the attempt's RequeueChannel, or "" if it gets none.
std::string requeue_path_of(const AttemptOrder& order, const std::string& temp_folder);

/// `requeue_variable` and SLURM_RESTART_COUNT. Empty unless the job is a batch script.
std::vector<EnvironmentVariable> requeue_variables(const AttemptOrder& order,
                                                   const std::string& temp_folder);

struct RequeueDecision {
  RequeueRequest request;  ///< none: the attempt is cancelled instead
  std::string notice;      ///< for the job's log
};
RequeueDecision decide_requeue(const AttemptOrder& order, RequeueRequest request);

}  // namespace gpl::attempt
