#include <algorithm>
#include <set>

#include "gpl/core/text.h"
#include "slurm/commands/commands.h"
#include "slurm/commands/query/invocation.h"
#include "slurm/commands/query/job_fields.h"
#include "slurm/commands/query/job_usage.h"

namespace gpl::slurm_commands {
namespace {

Result<Layout> squeue_layout(const cli::ParsedOptions& options, std::span<const FieldName> fields) {
  if (options.has("format")) return parse_short_format(options.last("format"), fields, "job");
  if (options.has("Format")) return parse_long_format(options.last("Format"), fields, "job");
  if (options.has("start"))
    return parse_short_format("%.18i %.9P %.8j %.8u %.2t %.19S %.6D %20Y %R", fields, "job");
  if (options.has("long"))
    return parse_short_format("%.18i %.9P %.8j %.8u %.8T %.10M %.9l %.6D %R", fields, "job");
  if (const auto format = option_or_variable(options, "format", "SQUEUE_FORMAT"))
    return parse_short_format(*format, fields, "job");
  if (const auto format = option_or_variable(options, "Format", "SQUEUE_FORMAT2"))
    return parse_long_format(*format, fields, "job");
  return parse_short_format("%.18i %.9P %.8j %.8u %.2t %.10M %.6D %R", fields, "job");
}

/// Returns the codes of the states to list. None stands for all.
Result<std::set<std::string_view>> squeue_states(const cli::ParsedOptions& options) {
  const std::string list = options.has("states")  ? options.last("states")
                           : options.has("start") ? "PD"
                                                  : "PD,R,CG";
  std::set<std::string_view> codes;
  if (to_lower(list) == "all") return codes;
  for (const std::string_view name : split(list, ',')) {
    const SlurmState* state = find_slurm_state(name);
    if (state == nullptr)
      return Error{Code::invalid, "Invalid job state specified: " + std::string(name)};
    codes.insert(state->code);
  }
  // A job that is being requeued must not vanish from a list of the unfinished jobs.
  if (codes.contains("PD") && codes.contains("R")) codes.insert("CG");
  return codes;
}

std::vector<JobRow> sorted_job_rows(std::vector<JobRow> rows, const std::vector<SortKey>& keys) {
  const auto value_of = [&](std::size_t row, std::size_t field) {
    return job_fields()[field].value(rows[row], Dialect::sort);
  };
  std::vector<JobRow> sorted;
  sorted.reserve(rows.size());
  for (const std::size_t index : sorted_rows(rows.size(), keys, value_of))
    sorted.push_back(std::move(rows[index]));
  return sorted;
}

Result<int> squeue(const cli::ParsedOptions& options) {
  const std::vector<FieldName> fields = field_names(job_fields());
  const Result<Layout> layout = squeue_layout(options, fields);
  if (!layout.ok()) return layout.error();
  const auto keys = parse_sort_keys(option_or_variable(options, "sort", "SQUEUE_SORT")
                                        .value_or(options.has("start") ? "S" : "P,t,-p"),
                                    fields);
  if (!keys.ok()) return keys.error();
  const auto states = squeue_states(options);
  if (!states.ok()) return states.error();
  const Result<RowFilter> matches = row_filter(options);
  if (!matches.ok()) return matches.error();
  const auto references = parse_job_references(options.all("jobs"));
  if (!references.ok())
    return Error{Code::invalid, "Invalid job id: " + references.error().message};

  wire::AskQueue request;
  const auto is_final = [](std::string_view code) {
    return code != "PD" && code != "R" && code != "CG";
  };
  if (states.value().empty() || std::ranges::any_of(states.value(), is_final) ||
      options.has("jobs"))
    request.ended_within = min_job_age;
  request.details = any_field_needs(layout.value().columns, JobField::Needs::details) ||
                    any_field_needs(keys.value(), JobField::Needs::details);
  const auto is_estimated = [&](const auto& use) {
    const char letter = fields[use.field].letter;
    return letter == 'S' || letter == 'Y' || letter == 'e';
  };
  request.estimates_starts = options.has("start") ||
                             std::ranges::any_of(layout.value().columns, is_estimated) ||
                             std::ranges::any_of(keys.value(), is_estimated);
  Result<JobListing> listing = JobListing::fetch(references.value(), request);
  if (!listing.ok()) {
    const Error& error = listing.error();
    if (error.code == Code::invalid || error.code == Code::unsupported) return error;
    // After any other first line, JupyterHub's batchspawner takes the job to have ended.
    fail_plainly("slurm_load_jobs error: Unable to contact slurm controller (connect failure)");
    return error;
  }
  if (const auto& named = listing.value().references();
      named.size() == 1 && listing.value().rows_of({"", named.front().job}).empty())
    return fail_plainly("slurm_load_jobs error: Invalid job id specified");

  std::vector<JobRow> rows = listing.value().rows();
  std::erase_if(rows, [&](const JobRow& row) {
    return !(states.value().empty() || states.value().contains(row.state->code)) ||
           !matches.value()(row);
  });
  if (Status added = add_job_usage(listing.value().session(), rows, false); !added.ok())
    return added.error();
  if (options.has("array"))
    for (JobRow& row : rows) row.is_group = false;
  const std::string date = options.has("long") ? long_listing_date() : "";
  return listing.value().print(options.has("noheader") ? "" : date + layout.value().header(),
                               sorted_job_rows(std::move(rows), keys.value()),
                               any_field_needs(layout.value().columns, JobField::Needs::times),
                               [&](const JobRow& row) {
                                 return layout.value().line([&](std::size_t field) {
                                   return job_fields()[field].value(row, Dialect::squeue);
                                 });
                               });
}

}  // namespace

int run_squeue(const std::vector<std::string>& arguments) {
  return run_query_command(
      "squeue",
      {"accounts= all array format= Format= jobs= local long me names= nodelist= noheader "
       "partitions= sort= start states= users=",
       "Aaccounts aall rarray oformat OFormat jjobs llong nnames wnodelist hnoheader ppartitions "
       "Ssort tstates uusers"},
      "", arguments, squeue);
}

}  // namespace gpl::slurm_commands
