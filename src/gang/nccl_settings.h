#pragma once

#include <string_view>

#include "gpl/posix/spawn.h"

namespace gpl::gang {

/// Whether one of the configuration files that NCCL would read in `command` sets the variable:
/// $NCCL_CONF_FILE or else ~/.nccl.conf, and /etc/nccl.conf. The environment overrides them all.
bool is_set_in_nccl_files(const posix::Command& command, std::string_view name);

}  // namespace gpl::gang
