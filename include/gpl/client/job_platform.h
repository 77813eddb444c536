#pragma once

#include <string>

#include "gpl/client/submission.h"

namespace gpl::client {

/// Sets Requirement::built_for from the job's uploaded image, or else from its command if that is
/// an uploaded program.
void detect_platform(SubmissionRequest& request);

/// For a job that is refused because its Python environment cannot run on the workers: returns
/// lines with commands that the cluster would accept instead, each preceded by a newline.
std::string suggest_other_python(Session& session, const SubmissionRequest& request,
                                 const Explanation& refusal);

/// Sets Requirement::gpu_code for an uploaded CUDA program, or warns if no machine suits it.
Status prefer_suitable_gpus(Session& session, SubmissionRequest& request, const Voice& voice);

}  // namespace gpl::client
