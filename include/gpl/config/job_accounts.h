#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "gpl/core/confinement.h"
#include "gpl/core/job.h"
#include "gpl/core/result.h"

/// The accounts under which the system worker runs jobs. See docs/isolation.md.
namespace gpl::config {

/// Not in /etc/gpl, which the worker can write to.
inline constexpr const char* account_table_path = "/etc/gpl-accounts";
inline constexpr std::size_t max_account_table_bytes = std::size_t{1} << 20U;

/// Above the default ranges of subordinate IDs, systemd and SSSD, and below 2^31.
inline constexpr std::uint32_t first_reserved_id = 2'100'000'000;
inline constexpr std::uint32_t reserved_id_count = 10'000'000;
constexpr bool is_reserved_id(std::uint32_t id) {
  return id >= first_reserved_id && id < first_reserved_id + reserved_id_count;
}

/// Keyed by "member:NAME", "client:KEY" or "local:USER". An account that the table only names has
/// user ID 0, and must be looked up.
using AccountTable = std::map<std::string, JobAccount>;
/// Code::invalid with the line number.
Result<AccountTable> parse_account_table(std::string_view text);
/// Looks `name` up in the text of passwd(5) and group(5). Refuses root and the reserved IDs.
Result<JobAccount> find_listed_account(std::string_view name, std::string_view passwd,
                                       std::string_view group);

/// A reserved account that owns nothing, and can read what every job can read.
inline constexpr const char* anonymous_owner = "gpl-0";

/// Returns the account for a key of the table, or for the name of a reserved account. It reads only
/// files that root owns, because the root helper calls it with a name that the worker chose.
/// `worker` has the IDs and groups of the user gpl.
Result<JobAccount> resolve_account(std::string_view name, const JobAccount& worker);
/// Fails, with the reason, if the table is invalid or not root's alone.
Status check_account_table();

/// Returns the owner's account from the table, or else a reserved one, which is created on first
/// use. `self` is this machine's peer. Blocks.
Result<Isolation> isolation_for(const Submitter& owner, PeerId self);
/// Returns the owner for whom a reserved account was created.
std::optional<Submitter> owner_of_account(std::uint32_t uid, PeerId self);

}  // namespace gpl::config
