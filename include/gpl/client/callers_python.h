#pragma once

#include "gpl/client/submission.h"

/// A job's Python is its caller's: which one that is, and whether it has to travel.
namespace gpl::client {

/// Makes the environment that is active here, or the folder of this machine that --environment
/// names, the job's own. `runs_here`: without a cluster, where a job has the caller's PATH anyway.
void choose_python(SubmissionRequest& request, bool runs_here, const Voice& voice);

/// Asks the cluster: the job's own travels if a peer that could run the job lacks it, and one that
/// --environment names is looked for on all peers if none has told of it.
Status settle_python(Session& session, SubmissionRequest& request, const Voice& voice);

/// select_files, without the job's environment where that lies in the folder, and with what
/// installing the project there has built; with a repository in which git answers, and its
/// variables.
Result<artifact::Selection> select_for_job(SubmissionRequest& request, const Voice& voice);

}  // namespace gpl::client
