#pragma once

#include "gpl/helper/request.h"
#include "gpl/posix/fd.h"

/// The only part of the system worker that runs as root. It has no network socket, and does not
/// trust the worker. See docs/internals/helper.md.
namespace gpl::helper {

/// Serves the socket of a Start request, in a process with the IDs of a supervisor. With a graft,
/// that process can still mount, and must call posix::drop_privileges before it reads from the
/// socket. Must not return.
using ServeAsJob = void (*)(const Start& request, posix::Fd socket);

/// Serves one connection of the peer or the keeper, until it is closed and all processes that it
/// started have ended. SIGTERM is passed on to the connected process, which then ends its jobs.
/// The process must be root's and single-threaded.
Status serve_connection(posix::Fd connection, ServeAsJob serve);

}  // namespace gpl::helper
