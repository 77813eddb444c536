#pragma once

#include "gpl/posix/loop.h"
#include "startup/daemon.h"
#include "startup/worker_settings.h"

namespace gpl::startup {

/// The cluster that a state folder without one is to join. An Error: it must not be one of its own,
/// or a signal has ended the search.
Status choose_cluster(posix::Loop& loop, Service& service, const Announcement& announcement);

}  // namespace gpl::startup
