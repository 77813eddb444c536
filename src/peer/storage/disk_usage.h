#pragma once

#include <functional>
#include <string>

#include "gpl/wire/client_message.h"

namespace gpl::peer {

/// Adds up the blocks of all files in a state directory (blocking). A file with several names
/// counts once. The result is incomplete if `should_stop` returns true.
wire::DiskUsage measure_disk_usage(const std::string& state_directory,
                                   const std::function<bool()>& should_stop);

}  // namespace gpl::peer
