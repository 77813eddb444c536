#pragma once

#include <string>
#include <vector>

#include "doctor/gpu_check_redactor.h"
#include "gpl/core/finding.h"
#include "gpl/doctor/gpu_check.h"
#include "gpl/views/json.h"

namespace gpl::doctor {

/// The lines that `gpl doctor --gpus` prints. One of them is a failure if no card was tested.
std::vector<Finding> gpu_findings(const GpuCheckResults& results);

/// The report for a bug tracker, as gpl-doctor(1) documents it. It names no user, host or
/// directory.
Json gpu_report(const GpuCheckResults& results, const Redactor& redactor);

/// Writes the report to the current directory, or else to `state_directory`. Returns its path.
Result<std::string> save_gpu_report(const Json& report, const std::string& state_directory);

}  // namespace gpl::doctor
