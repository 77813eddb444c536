#pragma once

#include <string>
#include <string_view>

#include "gpl/core/result.h"

/// Users from LDAP and other name services. A static binary cannot load their modules, so it runs
/// getent(1).
namespace gpl::probe {

/// Whether `name` is safe as an argument of getent: 1 to 64 letters, digits and "._@-", neither a
/// number nor starting with "-".
bool is_valid_user_name(std::string_view name);

enum class UserDatabase { passwd, initgroups };

/// Returns getent's line for a user name or ID. It blocks for at most 5 seconds, and is
/// thread-safe. Results are kept for 10 seconds, and after a timeout all other queries fail at once
/// for that long. Every failure of the query is Code::busy, because getent reports an unreachable
/// server and an unknown user alike.
Result<std::string> query_user_directory(UserDatabase database, const std::string& user);

}  // namespace gpl::probe
