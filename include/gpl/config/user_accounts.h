#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "gpl/core/confinement.h"
#include "gpl/core/result.h"

/// This machine's existing accounts, from /etc/passwd or else from its user directory. The
/// functions block. Code::busy means that the directory does not know the user at present.
namespace gpl::config {

/// Returns the account with its groups. Refuses root and the reserved IDs.
Result<JobAccount> find_user_account(const std::string& name);
/// Returns the name of a user in /etc/passwd, or else Code::not_found. It never runs getent.
Result<std::string> find_listed_user_name(std::uint32_t uid);
Result<std::string> find_user_name(std::uint32_t uid);
/// Whether /etc/passwd has this name.
bool is_listed_user(std::string_view name);

/// Whether the ID is a person's, as opposed to that of a system account, nobody, or a job account.
bool is_personal_id(std::uint32_t uid);
/// The same for the text of login.defs(5).
bool is_personal_id(std::uint32_t uid, std::string_view login_defs);

}  // namespace gpl::config
