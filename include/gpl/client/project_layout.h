#pragma once

#include <string>

#include "gpl/client/submission.h"

namespace gpl::client {

/// How many levels the project's top lies above `directory`, the current one.
std::size_t find_project_levels(const std::string& directory);

/// Returns the stored form of a path or pattern that the user gave for a place in the job. That may
/// climb, or be absolute inside the project. Any other text is returned as it is.
std::string job_path_of(const std::string& text);

/// How many levels above the current directory the options of a request reach.
std::size_t reach_of_files(const SubmissionRequest& request);

/// Gives each wish its final name, and turns its alias into another wish unless that would
/// displace something. Repeating the call changes nothing.
void place_data(SubmissionRequest& request);

/// Calls `place_data`, and points the command's arguments at the data. A local path that keeps its
/// place is in JobSpec::stage until `settle_data`. Call this before `choose_layout`.
void stage_project_data(SubmissionRequest& request);

/// Sets JobSpec::layout. Call this before files or a lock file are chosen.
Status choose_layout(SubmissionRequest& request);

/// Adds the editable installs and local packages that lie elsewhere in the project, in their
/// places. They come even if the rest of the project exceeds its budget.
void add_project_packages(artifact::Selection& selection, const SubmissionRequest& request,
                          const Voice& voice);
/// The same for a later selection, with the packages of the last session from that directory.
void add_session_packages(artifact::Selection& selection, const JobDescription& job);

/// Searches the command, the variables and the selected files for the project's absolute path, and
/// completes the layout. Replaces a path that leads to the project through a link.
void notice_project_path(SubmissionRequest& request, const artifact::Selection& selection);

/// Returns the path on this machine for a path in the copy of a job from `directory`, or "".
std::string path_at_home(std::string_view path, const std::string& directory);

}  // namespace gpl::client
