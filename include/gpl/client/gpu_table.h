#pragma once

#include <string>
#include <vector>

#include "gpl/client/gpu_status.h"
#include "gpl/client/status_table.h"

namespace gpl::client {

/// The table of `gpl top`, within the screen's height. Returns "" if there is no GPU.
std::string format_gpu_table(std::vector<GpuStatus> gpus, const Screen& screen);

}  // namespace gpl::client
