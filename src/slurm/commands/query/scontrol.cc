#include <algorithm>
#include <cstdlib>
#include <functional>

#include "gpl/client/requeue.h"
#include "gpl/core/text.h"
#include "gpl/slurm/runtime/batch_script.h"
#include "gpl/slurm/syntax/slurm_variables.h"
#include "slurm/commands/commands.h"
#include "slurm/commands/common.h"
#include "slurm/commands/query/invocation.h"
#include "slurm/commands/query/job_listing.h"
#include "slurm/commands/query/scontrol_show.h"

namespace gpl::slurm_commands {
namespace {

using JobRequests = std::vector<wire::Question>;
/// Returns the requests for the rows of one job ID. There is at least one row, and none has ended.
using JobAction = std::function<Result<JobRequests>(const std::vector<JobRow>&)>;

Status act_on_job(const JobListing& listing, const JobReference& reference,
                  const JobAction& action) {
  std::vector<JobRow> rows = listing.rows_of(reference);
  if (rows.empty()) return Error{Code::not_found, "Invalid job id specified"};
  std::erase_if(rows, [](const JobRow& row) { return row.has_ended(); });
  if (rows.empty()) return Error{Code::invalid, "Job has already finished"};
  const Result<JobRequests> requests = action(rows);
  if (!requests.ok()) return requests.error();
  for (const wire::Question& request : requests.value())
    if (const auto done = send_request<wire::Done>(listing.session(), request); !done.ok())
      return done.error();
  return success();
}

Result<int> act_on_jobs(const std::vector<std::string>& ids, const JobAction& action) {
  const auto references = parse_job_references(ids);
  if (!references.ok())
    return fail_plainly("Invalid job id specified for job " + references.error().message);
  const auto listing = JobListing::fetch(references.value(), {.ended_within = longest_duration});
  if (!listing.ok()) return listing.error();
  int code = 0;
  for (const JobReference& reference : listing.value().references())
    if (const Status done = act_on_job(listing.value(), reference, action); !done.ok())
      code = fail_plainly(done.error().message + " for job " + reference.text);
  return code;
}

/// Accepts a list of tasks only if it has all that are affected, as an ID from squeue does.
Result<JobRequests> for_whole_job(const std::vector<JobRow>& rows, bool affects_running,
                                  wire::Question request) {
  std::uint64_t unnamed = 0;
  for (const wire::QueueTasks& part : rows.front().job->tasks)
    if (affects_running ? !part.outcome : part.phase == wire::QueueTasks::Phase::waiting)
      unnamed += part.tasks.count();
  for (const JobRow& row : rows)
    for (const TaskRange& range : row.tasks)
      if (affects_running || row.is_pending()) unnamed -= range.count();
  if (rows.front().is_subset && unnamed > 0)
    return Error{Code::unsupported, "gpl can change only the whole array"};
  return JobRequests{std::move(request)};
}

Result<int> hold_jobs(const std::vector<std::string>& ids, bool holds) {
  return act_on_jobs(ids, [&](const std::vector<JobRow>& rows) {
    const JobId job = rows.front().job->id;
    return for_whole_job(rows, false,
                         holds ? wire::Question(wire::HoldJob{job}) : wire::ReleaseJob{job});
  });
}

void warn_of_array_hold(JobId job) {
  report("scontrol: warning",
         "gpl holds all waiting tasks of the array. To let them start, run 'scontrol release " +
             std::to_string(job.value) + "'");
}

Result<int> requeue_jobs(const std::vector<std::string>& ids, bool holds) {
  if (const auto references = parse_job_references(ids);
      references.ok() && references.value().size() == 1 &&
      references.value().front().tasks.size() <= 1) {
    const JobReference& only = references.value().front();
    const std::optional<Status> own = client::requeue_own_attempt(
        only.job, only.tasks.empty() ? std::nullopt : std::optional(only.tasks.front()), holds);
    if (own && own->ok() && holds && !only.tasks.empty()) warn_of_array_hold(only.job);
    if (own) return own->ok() ? Result<int>(0) : own->error();
  }
  return act_on_jobs(ids, [&](const std::vector<JobRow>& rows) -> Result<JobRequests> {
    JobRequests requests;
    for (const JobRow& row : rows) {
      if (row.is_pending()) continue;
      if (!row.is_subset) return JobRequests{wire::RequeueJob{row.job->id, {}, holds}};
      requests.emplace_back(wire::RequeueJob{row.job->id, row.tasks.front(), holds});
    }
    if (requests.empty()) return Error{Code::invalid, "Job is pending execution"};
    if (holds) warn_of_array_hold(rows.front().job->id);
    return requests;
  });
}

Result<int> update_jobs(const std::vector<std::string>& settings) {
  std::vector<std::string> ids;
  JobChange change;
  int direction = 0;  // of a relative time limit
  for (const std::string& setting : settings) {
    TextCursor in(setting);
    const std::string_view key = in.take_while(is_alphanumeric);
    if (is_keyword(key, "timelimit", 5)) {
      direction = in.take("+=") || in.take("=+") ? 1 : in.take("-=") || in.take("=-") ? -1 : 0;
      if (direction == 0) in.take('=');
      const Result<std::uint64_t> minutes = slurm::parse_minutes({"time", std::string(in.rest())});
      if (!minutes.ok()) return Error{Code::invalid, "Invalid TimeLimit value"};
      change.time_limit = seconds(static_cast<std::int64_t>(minutes.value()) * 60);
    } else if (is_keyword(key, "jobid", 3) && in.take('=')) {
      ids.emplace_back(in.rest());
    } else if ((is_keyword(key, "jobname", 4) || is_keyword(key, "name", 2)) && in.take('=')) {
      change.name = in.rest();
    } else if (is_keyword(key, "arraytaskthrottle", 10) && in.take('=')) {
      change.task_limit = number_in<std::uint64_t>(in.rest());
      if (!*change.task_limit) return Error{Code::invalid, "Invalid ArrayTaskThrottle value"};
    } else {
      return fail_plainly("Update of this parameter is not supported: " + setting +
                          "\nRequest aborted");
    }
  }
  if (ids.empty()) return Error{Code::invalid, "update needs JobId=ID"};
  if (change == JobChange{}) return fail_plainly("No changes specified");
  return act_on_jobs(ids, [&](const std::vector<JobRow>& rows) -> Result<JobRequests> {
    const wire::QueueJob& job = *rows.front().job;
    wire::ModifyJob request{job.id, change};
    if (direction != 0) {
      request.change.time_limit = milliseconds(job.time_limit.value_or(Duration{}).count_ms +
                                               direction * change.time_limit->count_ms);
      if (!job.time_limit || request.change.time_limit <= Duration{})
        return Error{Code::invalid, "Invalid TimeLimit value"};
    }
    return for_whole_job(rows, true, request);
  });
}

Result<int> scontrol(const cli::ParsedOptions& options) {
  if (options.rest.empty())
    return Error{Code::invalid, "gpl has no interactive mode. See 'scontrol --help'"};
  const std::string& word = options.rest.front();
  const std::vector<std::string> operands(options.rest.begin() + 1, options.rest.end());
  if (is_keyword(word, "ping", 3)) return scontrol_ping();
  if (is_keyword(word, "version", 4)) return print_version();
  const std::pair<std::string_view, std::function<Result<int>()>> commands[] = {
      {"show", [&] { return scontrol_show(operands, options.has("oneliner")); }},
      {"hold", [&] { return hold_jobs(operands, true); }},
      {"uhold", [&] { return hold_jobs(operands, true); }},
      {"release", [&] { return hold_jobs(operands, false); }},
      {"requeue", [&] { return requeue_jobs(operands, false); }},
      {"requeuehold", [&] { return requeue_jobs(operands, true); }},
      {"update", [&] { return update_jobs(operands); }}};
  for (const auto& [keyword, run] : commands)
    if (is_keyword(word, keyword, 3))
      return operands.empty() ? fail_plainly("too few arguments for keyword:" + word) : run();
  return fail_plainly("invalid keyword: " + word);
}

}  // namespace

int run_scontrol(const std::vector<std::string>& arguments) {
  const int code = run_query_command(
      "scontrol", {"all details local oneliner", "aall ddetails hhelp ooneliner"},
      "COMMAND\n\n"
      "  show job|node|partition|hostnames|hostlist|hostlistsorted [NAME]\n"
      "  show config\n"
      "  hold|release|requeue|requeuehold JOB...\n"
      "  update JobId=JOB [TimeLimit=[+|-]TIME] [JobName=NAME] [ArrayTaskThrottle=COUNT]\n"
      "  ping",
      arguments, scontrol);
  // Many scripts end with 'scontrol show job'. Under 'gpl run' there may be no cluster to query.
  const bool shows = !arguments.empty() && arguments.front() == "show";
  const bool is_in_place = std::getenv(slurm::in_place_variable) != nullptr;
  return shows && slurm::is_inside_batch_script() && !is_in_place ? 0 : code;
}

}  // namespace gpl::slurm_commands
