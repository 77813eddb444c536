// Only the query with which Snakemake checks an account.
#include <cstdlib>
#include <set>

#include "gpl/cli/output.h"
#include "gpl/core/text.h"
#include "slurm/commands/commands.h"
#include "slurm/commands/query/invocation.h"
#include "slurm/commands/query/job_listing.h"
#include "slurm/commands/query/layout.h"

namespace gpl::slurm_commands {
namespace {

constexpr const char* sacctmgr_operands = "list user NAME format=account[%WIDTH]";

/// Returns nothing unless the operands are the supported query.
std::optional<std::size_t> account_column_width(const std::vector<std::string>& words) {
  if (words.size() != 4 || (words[0] != "list" && words[0] != "show") || words[1] != "user")
    return std::nullopt;
  const std::string format = to_lower(words[3]);
  TextCursor in(format);
  if (!in.take("format=account")) return std::nullopt;
  if (in.at_end()) return 10;
  return in.take('%') ? number_in<std::size_t>(in.rest()) : std::nullopt;
}

Result<int> sacctmgr(const cli::ParsedOptions& options) {
  const std::optional<std::size_t> width = account_column_width(options.rest);
  if (!width || *width > max_column_width)
    return Error{Code::unsupported,
                 std::string("gpl supports only '") + sacctmgr_operands +
                     "'. For users and limits, see 'gpl members' and 'gpl quota'"};
  cli::ParsedOptions filters;
  filters.values["users"] = {options.rest[2]};
  const Result<RowFilter> matches = row_filter(filters);
  if (!matches.ok()) return matches.error();
  const Result<JobListing> listing = JobListing::fetch({}, {.ended_within = longest_duration});
  if (!listing.ok()) return listing.error();
  std::set<std::string> accounts;
  if (const char* preset = std::getenv("SBATCH_ACCOUNT")) accounts.insert(preset);
  for (const JobRow& row : listing.value().rows())
    if (matches.value()(row)) accounts.insert(row.job->account);
  accounts.erase("");
  const Layout layout{"", {{0, "Account", *width, true, false, " "}}, true};
  std::string text =
      options.has("noheader") ? "" : layout.header() + std::string(*width, '-') + " \n";
  for (const std::string& account : accounts)
    text += layout.line([&](std::size_t) { return account; });
  return cli::print(text);
}

}  // namespace

int run_sacctmgr(const std::vector<std::string>& arguments) {
  return run_query_command("sacctmgr", {"associations noheader", "sassociations hhelp nnoheader"},
                           sacctmgr_operands, arguments, sacctmgr);
}

}  // namespace gpl::slurm_commands
