#pragma once

#include <string>

#include "gpl/artifact/selection.h"
#include "gpl/client/voice.h"
#include "gpl/core/job.h"
#include "gpl/probe/python_env.h"

namespace gpl::client {

/// Prepares a job for using `python` in place, where its editable installs would otherwise see
/// later edits. Adds the sources that `selection` lacks, and a hook that redirects imports to the
/// copies. `project` is the directory that was selected, or "". The hook's files are written to
/// `temp_directory`. Returns whether there is a hook.
Result<bool> add_editable_sources(artifact::Selection& selection, const probe::LocalPython& python,
                                  const std::string& project, const std::string& temp_directory,
                                  const Voice& voice);

/// Sets JobSpec::python_path for a job with a PYTHONPATH, and adds the directories that `selection`
/// lacks. `source` is the directory that was selected.
void add_python_path(artifact::Selection& selection, JobSpec& spec, const std::string& source,
                     const Voice& voice);

/// Whether an uploaded copy of the environment would have all that its editable packages have.
bool can_copy_editable_sources(const probe::LocalPython& python);

}  // namespace gpl::client
