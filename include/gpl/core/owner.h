#pragma once

#include <string>
#include <string_view>

#include "gpl/core/submitter.h"

/// Maps the credentials of a submission to its owner. See docs/internals/members.md.
namespace gpl {

struct JobDescription;

/// The key under which workers store the accounts, caches and uploads of this credential:
/// "member:NAME", "client:KEY", "account:NAME:UID" or "user:PEER:UID". It is stored on disk, so
/// Submitter::device never changes it.
std::string owner_of(const Submitter& submitter);

/// The ID of the key of the machine on which the command was typed, or "" for a local login.
const std::string& device_of(const Submitter& submitter);

/// Whether each may use and control the other's jobs: they share a device or a credential. This is
/// not transitive, so a login that two people share does not join their other logins.
bool is_same_owner(const Submitter& one, const Submitter& other);

/// The name under which quotas and fair share count a job: that of the device's earlier jobs, the
/// member's, the login's, or "". The result points into the arguments.
std::string_view person_of(const Submitter& submitter, const JobDescription& job);

}  // namespace gpl
