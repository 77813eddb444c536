#pragma once

#include <string>

#include "commands.h"

/// `gpl peers reserve` and `gpl peers unreserve`.
namespace gpl::cmd {

/// Returns the usage error of either action, or "". `gpu` is the last word, or "".
std::string reservation_fault(const ParsedOptions& options, const std::string& gpu);

// Both return the exit code.
int reserve_peer(Call& call, const std::string& gpu);
int unreserve_peer(Call& call);

/// Returns the table of the peers' reservations after an empty line, or "" if there are none.
std::string format_reservations(const wire::ClusterStatus& status);

}  // namespace gpl::cmd
