#pragma once

#include <string_view>

#include "gpl/core/job.h"

/// Decides which of its caller's variables a job inherits. See docs/internals/variables.md.
namespace gpl::config {

/// Judges by name and by value. A number or a boolean is never a credential.
bool is_credential(std::string_view name, std::string_view value);

/// Whether the variable describes a login session, a shell's active environment or devices, or an
/// enclosing job.
bool describes_session(std::string_view name, std::string_view value);

/// Also true for a machine's directories, installations, network and drivers.
bool describes_host(std::string_view name, std::string_view value);

/// Returns this process's variables in packed form, without those that gpl has set or will set.
std::string pack_own_variables();

/// Removes the variables that do not suit the job. Outside the private queue, credentials move to
/// `withheld`. Requires that the job's environment has been chosen.
void restrict_variables(CallerState& caller, const JobDescription& job);

}  // namespace gpl::config
