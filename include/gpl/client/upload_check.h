#pragma once

#include <string>
#include <vector>

#include "gpl/client/submission.h"

/// Passes a submission through artifact::UploadGate, and applies the project's permissions.
namespace gpl::client {

/// Returns the top of the project: the git work tree, else the directory of the project file, else
/// `source`, which is the current directory.
std::string project_top(const std::string& source);

/// Judges the job's tree and its Python environment before any of their files is sent.
/// `temp_directory` has the generated files. Code::invalid lists the paths that need permission.
Status check_uploads(const SubmissionRequest& request, const std::vector<artifact::Entry>& tree,
                     const std::vector<artifact::Entry>& python, const std::string& temp_directory,
                     const Voice& voice);

/// The same for pixi's activation scripts, whose text is part of the job's requirement.
Status check_activation_scripts(const SubmissionRequest& request, const Voice& voice);

/// For --trust-project. Allows and prints the uploads of the last refusal, or else those that the
/// request's Python environment would need on another machine. Returns true if there were any.
Result<bool> allow_uploads(SubmissionRequest request, const Voice& voice);

}  // namespace gpl::client
