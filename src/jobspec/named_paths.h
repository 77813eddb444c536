#pragma once

#include <string>

#include "gpl/jobspec/job_request.h"

namespace gpl::jobspec {

/// Returns who named each local path of the request. A job file counts as the user. Paths that no
/// option names are those of the job that is rerun.
client::UploadConsent consent_of(const JobRequest& request, const std::string& here);

/// A stored job does not record which of its paths were defaults. This attributes to the project
/// those that the project file names now.
void attribute_to_project(client::UploadConsent& consent, const std::string& here);

}  // namespace gpl::jobspec
