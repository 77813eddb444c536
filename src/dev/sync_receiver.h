#pragma once

#include <cstdint>

#include "dev/sync_protocol.h"

namespace gpl::dev {

/// Applies the offers on standard input to the current directory, until the input ends. A file that
/// has not changed since `started_ns` is as the job received it. Returns an exit code.
int receive_edits(std::int64_t started_ns);

}  // namespace gpl::dev
