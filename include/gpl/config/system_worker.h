#pragma once

#include <string>

#include "gpl/config/folders.h"

/// The system worker is the peer that gpl-worker.service runs as the user gpl. These paths must
/// match share/systemd.
namespace gpl::config {

/// The home directory of the user gpl, which holds the system worker's state directory.
inline constexpr const char* system_home = "/var/lib/gpl";
/// Created by systemd with mode 0750. It remains while the worker is stopped.
inline constexpr const char* system_runtime_directory = "/run/gpl";
/// The socket for members of the group gpl.
inline constexpr const char* system_socket = "/run/gpl/peer.sock";

enum class SystemWorkerAccess {
  absent,   ///< No system worker has been started since boot.
  denied,   ///< The calling process is not in the group gpl.
  granted,  ///< The caller may connect. The worker need not be running.
};

SystemWorkerAccess system_worker_access();

/// Returns true if `state_directory` is the system worker's.
bool is_system_state(const std::string& state_directory);

/// Returns true if the commands of the user with these directories go to the system worker: the
/// user has access, and has neither a worker nor a cluster key of their own.
bool uses_system_worker(const Folders& folders);

/// Tells a user without access how to get it.
std::string system_worker_access_hint();

}  // namespace gpl::config
