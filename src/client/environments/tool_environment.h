#pragma once

#include "gpl/client/submission.h"

/// The client's part of conda and pixi environments without Python.
namespace gpl::client {

/// Sets SubmissionRequest::tools to the environment that --environment names, that the job had
/// before its rerun, that `pixi run` would use, or that is active.
void choose_tools(SubmissionRequest& request, bool runs_here, const Voice& voice);

/// Handles an active conda environment whose Python the job does not use. Those are large, so it
/// becomes SubmissionRequest::tools only if the command or --needs names one of its programs.
void choose_shadowed_conda(SubmissionRequest& request);

/// If the worker's pixi will install the environment, drops the programs of it from --needs.
void leave_needs_to_pixi(SubmissionRequest& request);

/// Sets Requirement::tools, and returns the files to upload. If the environment is of no use in
/// this cluster, it warns and returns none.
Result<std::vector<artifact::Entry>> settle_tools(Session& session, SubmissionRequest& request,
                                                  const Voice& voice);

}  // namespace gpl::client
