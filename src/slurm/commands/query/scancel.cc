#include <algorithm>
#include <csignal>
#include <set>

#include "gpl/core/text.h"
#include "slurm/commands/commands.h"
#include "slurm/commands/common.h"
#include "slurm/commands/query/invocation.h"
#include "slurm/commands/query/job_listing.h"

namespace gpl::slurm_commands {
namespace {

int fail_to_kill(const std::string& id, const std::string& cause) {
  return fail("scancel", "Kill job error on job id " + id + ": " + cause);
}

/// As in Slurm, it is no error to cancel a job that has ended or does not exist.
int check_scancel_ids(const JobListing& listing, const cli::ParsedOptions& options, bool signals) {
  int code = 0;
  for (const JobReference& reference : listing.references()) {
    const std::vector<JobRow> rows = listing.rows_of(reference);
    if (signals) {
      if (std::ranges::all_of(rows, &JobRow::is_pending) && !(rows.empty() && options.has("quiet")))
        code = fail_to_kill(reference.text,
                            rows.empty() ? "Invalid job id specified" : "Job is pending execution");
    } else if (options.has("verbose")) {
      report("scancel", "Terminating job " + reference.text);
      if (rows.empty())
        fail_to_kill(reference.text, listing.find(reference.job) == nullptr
                                         ? "Invalid job id specified"
                                         : "Job/step already completing or completed");
    }
  }
  return code;
}

int send_kill_requests(client::Session& session, std::vector<JobRow> rows,
                       const cli::ParsedOptions& options, std::optional<int> signal) {
  // Pending jobs go first, and dependents before their dependencies, so that none of them starts.
  std::ranges::reverse(rows);
  std::stable_partition(rows.begin(), rows.end(),
                        [](const JobRow& row) { return row.is_pending(); });
  const SignalTarget target = options.has("full")    ? SignalTarget::full
                              : options.has("batch") ? SignalTarget::batch_shell
                                                     : SignalTarget::steps;
  const bool selects_tasks = options.has("state") || options.has("nodelist");
  std::vector<wire::Question> requests;
  std::vector<JobId> jobs;
  std::set<JobId> cancelled;
  for (const JobRow& row : rows) {
    const JobId job = row.job->id;
    if (signal) {
      if (!row.is_pending())
        requests.emplace_back(wire::SignalTask{job, row.status->tasks.first, *signal, target});
    } else if (row.job->is_array && (row.is_subset || selects_tasks)) {
      for (const TaskRange& range : row.tasks) requests.emplace_back(wire::CancelJob{job, range});
    } else if (cancelled.insert(job).second) {
      requests.emplace_back(wire::CancelJob{job, {}});
    }
    jobs.resize(requests.size(), job);
  }
  const Result<std::vector<wire::Answer>> responses = send_requests(session, requests);
  if (!responses.ok()) return fail("scancel", responses.error().message);
  int code = 0;
  for (std::size_t i = 0; i < jobs.size(); ++i)
    if (const auto* refused = std::get_if<wire::Refused>(&responses.value()[i]))
      code = fail_to_kill(std::to_string(jobs[i].value), refused->message);
  return code;
}

/// The caller's own name selects only the caller, even if another user has that name too.
void skip_namesakes(std::vector<JobRow>& rows) {
  const std::string login = login_name();
  const auto is_namesake = [&](const JobRow& row) {
    return !row.job->is_own && row.job->user == login;
  };
  if (std::erase_if(rows, is_namesake) > 0)
    report("scancel: warning",
           "skipped the jobs of another user named " + login + ". Select those by ID alone");
}

Result<int> scancel(const cli::ParsedOptions& options) {
  std::optional<int> signal;
  if (options.has("signal")) {
    signal = slurm::parse_signal(options.last("signal"));
    if (!signal) return fail_plainly("Unknown job signal: " + options.last("signal"));
    if (signal == SIGKILL) signal.reset();
  }
  const SlurmState* state = find_slurm_state(options.last("state"));
  if (options.has("state") &&
      (state == nullptr || (state->code != "PD" && state->code != "R" && state->code != "S")))
    return fail_plainly("Invalid job state specified: " + options.last("state") +
                        "\nValid job states are PENDING, RUNNING, and SUSPENDED");
  const auto references = parse_job_references(options.rest);
  if (!references.ok()) return Error{Code::invalid, "Invalid job id " + references.error().message};
  cli::ParsedOptions filters = options;
  if (options.has("jobname")) filters.values["names"] = options.all("jobname");
  if (options.rest.empty() && !options.has("users")) {
    if (std::ranges::none_of(split("accounts me names nodelist partitions state", ' '),
                             [&](std::string_view name) { return filters.has(name); }))
      return Error{Code::invalid, "No job identification provided"};
    // Everyone who has the cluster's key is an administrator, and rarely means all users.
    filters.values["me"] = {};
  }
  const Result<RowFilter> matches = row_filter(filters);
  if (!matches.ok()) return matches.error();

  const Result<JobListing> listing = JobListing::fetch(references.value(), {});
  if (!listing.ok()) return listing.error();
  std::vector<JobRow> rows = listing.value().rows();
  std::erase_if(rows, [&](const JobRow& row) {
    // Unlike the other commands, scancel takes a single name, which may contain commas.
    return (state != nullptr && row.state != state) || !matches.value()(row) ||
           (filters.has("names") && row.job->name != filters.last("names"));
  });
  if (filters.has("me") || filters.has("users")) skip_namesakes(rows);
  const int code = check_scancel_ids(listing.value(), options, signal.has_value());
  return std::max(code,
                  send_kill_requests(listing.value().session(), std::move(rows), options, signal));
}

}  // namespace

int run_scancel(const std::vector<std::string>& arguments) {
  return run_query_command(
      "scancel",
      {"accounts= batch full jobname= me names= nodelist= partitions= quiet signal= state= users= "
       "verbose",
       "Aaccounts bbatch ffull nnames wnodelist ppartitions Qquiet ssignal tstate uusers vverbose"},
      "[JOB...]", arguments, scancel);
}

}  // namespace gpl::slurm_commands
