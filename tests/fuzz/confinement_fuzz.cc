// The account table, the user database and the kernel's counters. No input may yield root's
// account.
#include <cstddef>
#include <cstdint>
#include <cstdlib>
#include <string_view>

#include "gpl/config/configuration.h"
#include "gpl/config/job_accounts.h"
#include "gpl/posix/job_cgroup.h"
#include "gpl/posix/process_usage.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const std::string_view text(reinterpret_cast<const char*>(data), size);
  const auto table = gpl::config::parse_account_table(text).value_or({});
  if (table.is_shared && !gpl::config::has_shared_accounts_line(text)) std::abort();
  for (const auto& [owner, account] : table.rows)
    if (!account.home.empty() && (account.uid == 0 || account.gid == 0)) std::abort();
  const auto listed = gpl::config::find_listed_account("a", text, text);
  if (listed.ok() && (listed.value().uid == 0 || listed.value().gid == 0)) std::abort();
  (void)gpl::config::parse_limit_mode(text);
  (void)gpl::config::parse_process_limit(text);
  (void)gpl::posix::parse_counter(text, "max");
  (void)gpl::posix::parse_delegated_cgroup(text);
  return 0;
}
