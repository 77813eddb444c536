#pragma once

#include <string>
#include <vector>

#include "gpl/artifact/selection.h"
#include "gpl/artifact/withheld_list.h"
#include "gpl/client/submission.h"

/// Decides whether each path of a project is sent, absent or withheld. See FILES in gpl-run(1).
namespace gpl::client {

/// Completes a selection, whose `ignored` then has what is absent or withheld, and sets the links
/// of the job's layout. Returns the names that the job sees in place of the withheld files.
std::vector<artifact::WithheldRow> decide_fates(SubmissionRequest& request,
                                                artifact::Selection& selection);

/// Removes the untracked files that a running session must not get either.
void remove_withheld(artifact::Selection& selection, const JobDescription& job);

}  // namespace gpl::client
