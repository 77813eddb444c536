#pragma once

#include <optional>

#include "gpl/posix/fd.h"
#include "startup/daemon.h"
#include "startup/worker_settings.h"

namespace gpl::startup {

/// Opens the log file for appending. On failure the result is invalid and errno is set.
posix::Fd open_log_file(const Service& service);
/// The loop, until a signal or `gpl leave`. Returns the exit code, or nothing for a restart.
std::optional<int> serve_once(Service service, Announcement& announcement);
/// The same, but a restart replaces this process.
int serve(const Service& service, Announcement& announcement);

}  // namespace gpl::startup
