#pragma once

#include <string>

#include "client/run/sink.h"
#include "gpl/client/run_report.h"
#include "gpl/client/submission.h"
#include "gpl/client/voice.h"
#include "gpl/config/configuration.h"
#include "gpl/core/explain.h"
#include "gpl/core/requirement.h"
#include "gpl/core/result.h"

namespace gpl::client {

/// Why the job would run here, or not: holds nothing and waits for nothing.
Result<Explanation> explain_here(const Requirement& requirement,
                                 const config::Configuration& configuration);

/// Runs the job on this machine, inside this process, which must be single-threaded: stages, starts
/// it under a guard, carries its output, and settles its files. An Error is a failure of gpl's own,
/// after which nothing runs and nothing is left; Code::unsupported, with the explanation's words,
/// when it can never run here. Requires that SIGPIPE is ignored.
Result<RunReport> run_embedded(SubmissionRequest request, const OutputTargets& targets,
                               const config::Configuration& configuration,
                               const std::string& state_folder, const Voice& voice,
                               const std::function<void()>& copied = {});

}  // namespace gpl::client
