#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "gpl/core/confinement.h"
#include "gpl/core/job.h"
#include "gpl/core/result.h"

/// The accounts under which the system worker runs jobs. See gpl-worker(1).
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

/// Returns the user or group ID in `text`, unless it is root's or reserved.
std::optional<std::uint32_t> parse_ordinary_id(std::string_view text);

/// The line by which root states that the cluster's system workers have the same Unix accounts.
inline constexpr std::string_view shared_accounts_line = "shared-accounts";

struct AccountTable {
  /// Keyed by "member:NAME", "client:KEY" or "local:USER". An account that the table only names has
  /// user ID 0, and must be looked up.
  std::map<std::string, JobAccount> rows;
  bool is_shared = false;  ///< it has the `shared_accounts_line`
};
/// Whether a table has the `shared_accounts_line`, whatever its other lines are.
bool has_shared_accounts_line(std::string_view text);
/// Code::invalid with the line number.
Result<AccountTable> parse_account_table(std::string_view text);
/// Looks `name` up in the text of passwd(5) and group(5). Refuses root and the reserved IDs.
Result<JobAccount> find_listed_account(std::string_view name, std::string_view passwd,
                                       std::string_view group);

/// A reserved account that owns nothing, and can read what every job can read.
inline constexpr const char* anonymous_owner = "gpl-0";

/// Returns the account for a key of the table, for "shared:NAME:UID", or for the name of a reserved
/// account. It uses only files that root owns and getent, because the root helper calls it with a
/// name that the worker chose. `worker` has the IDs and groups of the user gpl. It can block for 10
/// seconds. Code::busy means that this machine lacks the account at present, and the job must wait.
Result<JobAccount> resolve_account(std::string_view name, const JobAccount& worker);
/// Fails, with the reason, if the table is invalid or not root's alone.
Status check_account_table();
/// Whether this machine shares its accounts. Fails if a faulty table leaves that open.
Result<bool> shares_accounts();

/// Returns the owner's account from the table, their shared account, or else a reserved one, which
/// is created on first use. `self` is this machine's peer. Blocks and fails as `resolve_account`.
Result<Isolation> isolation_for(const Submitter& owner, PeerId self);
/// Returns the owner for whom a reserved account was created.
std::optional<Submitter> owner_of_account(std::uint32_t uid, PeerId self);

struct ReservedHome {
  std::string path;
  Submitter owner;
};
/// Lists the homes of this machine's reserved accounts (blocking).
Result<std::vector<ReservedHome>> list_reserved_homes(PeerId self);
/// Equal for the submitters that share a reserved account.
std::string account_key_of(const Submitter& owner);

}  // namespace gpl::config
