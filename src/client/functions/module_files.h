#pragma once

#include <vector>

#include "gpl/artifact/selection.h"
#include "gpl/client/taken_files.h"
#include "gpl/client/voice.h"

namespace gpl::client {

/// Adds Python modules and packages from outside the job's directory, each under its `name`. A
/// package follows its own ignore rules. The call may not need a module, so one that is too large
/// or unreadable is skipped with a warning.
void add_modules(artifact::Selection& selection, const std::vector<DataWish>& modules,
                 const JobSpec& spec, const Voice& voice);

}  // namespace gpl::client
