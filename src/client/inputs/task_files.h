#pragma once

#include <string>
#include <vector>

#include "gpl/client/submission.h"

namespace gpl::client {

/// The files of --each-file are selected and checked like values of --stage, and then leave the
/// job's tree for one of their own.

/// Adds the paths of the job's tasks to the front of `spec.stage`, and those of other lines to
/// `unstaged`. Returns the former, stored and sorted.
Result<std::vector<std::string>> stage_task_files(SubmissionRequest& request);

/// Adds the directories in which --out expects the files of all tasks.
void add_shared_output_directories(std::vector<artifact::Entry>& entries, const JobSpec& spec);

/// Moves the entries at and below `paths` out of `entries`. Parents stay only if they have other
/// entries, or a skipped output.
std::vector<artifact::Entry> extract_task_files(std::vector<artifact::Entry>& entries,
                                                const std::vector<std::string>& paths,
                                                const SubmissionRequest& request);

/// --after JOB:each pairs tasks by number, which the user of --each-file has not chosen.
void warn_of_unequal_lists(Session& session, const SubmissionRequest& request, const Voice& voice);

}  // namespace gpl::client
