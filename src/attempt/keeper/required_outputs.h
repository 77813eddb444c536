#pragma once

#include <string>

#include "attempt/attempt_mounts.h"

namespace gpl::attempt {

/// Returns one of JobSpec::required_outputs that an attempt has not left in its directory, in the
/// relative form, or "". It skips the paths that another task, node or attempt may have written.
std::string find_missing_output(const AttemptOrder& order, const AttemptMounts& mounts);

}  // namespace gpl::attempt
