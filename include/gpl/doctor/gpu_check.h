#pragma once

#include <string>
#include <vector>

#include "doctor/gpu_check_verdict.h"
#include "gpl/client/voice.h"
#include "gpl/config/folders.h"
#include "gpl/core/result.h"

namespace gpl::doctor {

struct GpuCheckOptions {
  std::vector<std::string> environments;  ///< directories; empty: all that have a framework
  Duration step_timeout = milliseconds(probe::framework_probe_deadline_ms);
};

struct GpuCheckResults {
  PeerView machine;  ///< before the first job
  bool has_worker = false;
  std::vector<PythonEnvironment> environments;
  std::vector<GpuCheck> checks;
  std::vector<std::string> private_names;  ///< of the cluster's machines
  int interrupted_by = 0;                  ///< a signal, after which the results are incomplete
};

/// Tests this machine's free cards with real jobs, through its worker or else as local runs.
/// Blocks until all of them have ended. The process must be single-threaded. Returns Code::invalid
/// for a requested environment that does not exist, and an error if the worker does not respond.
Result<GpuCheckResults> check_gpus(const GpuCheckOptions& options, const config::Folders& folders,
                                   const client::Voice& voice);

}  // namespace gpl::doctor
