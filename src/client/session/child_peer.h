#pragma once

#include <memory>

#include "gpl/client/session.h"
#include "gpl/config/folders.h"

/// A private peer with a scratch state directory, which ends with one client. The private queue
/// imports its jobs afterwards. See docs/internals/private-queue.md.
namespace gpl::client {

/// In a job of a child peer, this variable has that peer's state directory.
inline constexpr const char* child_peer_variable = "GPL_CHILD_PEER";

/// Starts one and connects to it. Destroying the session stops it, and waits for its exit. With
/// `offers_all`, it ignores the limits that gpl.toml sets on lending.
Result<std::unique_ptr<Session>> open_child_peer(const config::Folders& folders, bool offers_all,
                                                 const Voice& voice);

/// Connects to the one that runs the enclosing job. Returns null if there is none.
Result<std::unique_ptr<Session>> join_child_peer(const Voice& voice);

}  // namespace gpl::client
