#pragma once

#include <vector>

#include "gpl/client/taken_files.h"

namespace gpl::client {

/// With --no-stage, a job finds whatever its directory has under the name of a --data option.
/// Code::invalid if that exists and differs from the data, which `selection` has at that name.
Status check_unstaged_data(const JobSpec& spec, const std::vector<DataWish>& data,
                           const artifact::Selection& selection);

}  // namespace gpl::client
