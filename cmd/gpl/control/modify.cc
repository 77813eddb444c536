#include "commands.h"
#include "gpl/core/text.h"
#include "gpl/jobspec/service_request.h"

namespace gpl::cmd {
namespace {

constexpr OptionRow modify_rows[] = {
    {"priority", Kind::value, "N", "Options:", "set the queue priority; higher starts first"},
    {"time-limit", Kind::value, "DUR", "Options:",
     "set the time limit, counted from the job's start. DUR is like 90s or 1h30m; +1h extends the "
     "current limit, and 'none' removes it"},
    {"name", Kind::value, "NAME", "Options:", "rename the job, even if it has ended"},
    {"array", Kind::value, "%N",
     "Options:", "run at most N tasks of an array at a time; %0 removes the limit"},
    {"gpus", Kind::value, "N", "Options:", "set the number of GPUs of a waiting job"},
    {"gpu-memory", Kind::value, "SIZE", "Options:", "set the minimum GPU memory of a waiting job"},
    {"replicas", Kind::value, "N", "Options:", "set the number of replicas of a service"},
    {"lock", Kind::flag, "", "Options:",
     "as an administrator: the job's owner cannot raise the new time limit, priority, --array "
     "limit or replicas"},
    everyone_row,
    {"quiet", Kind::flag, "", "Options:", "print only errors"},
    local_row,
    peers_row,
};

constexpr const char* modify_help =
    R"(Change the priority, limits, name, GPUs or replicas of jobs.

  gpl modify 12 --time-limit +2h    give job 12 two more hours
  gpl modify 13 14 --priority 10
  gpl modify llm --replicas 3

Usage: gpl modify [OPTIONS] JOB...

JOB is a job number, a list such as 1-3,8, a job name, 'last' (your newest job)
or 'all' (your jobs that have not ended). A job that has already run longer than
its new time limit is terminated immediately.
)";

bool adds_time(const ParsedOptions& options) { return options.last("time-limit").starts_with('+'); }

Result<JobChange> change_of(const ParsedOptions& options) {
  JobChange change;
  change.priority = number_in<std::int32_t>(options.last("priority"));
  if (options.has("priority") && !change.priority)
    return Error{Code::invalid, "--priority " + in_quotes(options.last("priority")) +
                                    " is not a valid priority: expected an integer"};
  if (options.has("time-limit")) {
    const Result<Duration> limit =
        options.last("time-limit") == "none"
            ? Duration{}
            : parse_duration(options.last("time-limit").substr(adds_time(options) ? 1 : 0));
    if (!limit.ok()) return Error{Code::invalid, "--time-limit: " + limit.error().message};
    change.time_limit = limit.value();
  }
  if (options.has("name")) change.name = options.last("name");
  if (options.has("replicas")) {
    const Result<std::uint32_t> replicas = jobspec::parse_replicas(options.last("replicas"));
    if (!replicas.ok()) return Error{Code::invalid, "--replicas: " + replicas.error().message};
    *change.replicas = replicas.value();
  }
  if (const std::string limit = options.last("array"); options.has("array")) {
    if (limit.starts_with('%')) change.task_limit = number_in<std::uint64_t>(limit.substr(1));
    if (!*change.task_limit)
      return Error{Code::invalid,
                   "--array: expected a limit such as %8. To change the tasks, use 'gpl rerun'"};
  }
  change.gpus = number_in<int>(options.last("gpus"));
  if (options.has("gpus") && change.gpus->value_or(0) < 1)
    return Error{Code::invalid, "--gpus: expected a whole number, 1 or greater"};
  if (options.has("gpu-memory")) {
    const Result<std::uint64_t> bytes = parse_size(options.last("gpu-memory"));
    if (!bytes.ok()) return Error{Code::invalid, "--gpu-memory: " + bytes.error().message};
    *change.gpu_memory_bytes = bytes.value();
  }
  if (options.has("lock") && !change.time_limit && !change.priority && !*change.task_limit &&
      !*change.replicas)
    return Error{Code::invalid, "--lock needs --time-limit, --priority, --array or --replicas"};
  if (change == JobChange())
    return Error{Code::invalid,
                 "nothing to change. Pass --priority, --time-limit, --name, --array, --gpus, "
                 "--gpu-memory or --replicas"};
  return change;
}

std::string modify_fault(const ParsedOptions& options) {
  const Result<JobChange> change = change_of(options);
  return change.ok() ? "" : change.error().message;
}

/// One that has no limit gets none.
JobChange added_to(const wire::JobSummary& job, JobChange change) {
  const auto had = job.description ? job.description->spec.time_limit : std::nullopt;
  change.time_limit = milliseconds(had ? had->count_ms + change.time_limit->count_ms : 0);
  return change;
}

Status check_new_gpus(client::Session& session, const wire::JobSummary& job,
                      const JobChange& change) {
  if (!job.description || job.description->allow_pending) return success();
  Requirement needs = job.description->requirement;
  needs.gpus = change.gpus->value_or(std::max(needs.gpus, 1));
  if (*change.gpu_memory_bytes) needs.gpu_memory_bytes = *change.gpu_memory_bytes;
  wire::AskExplanation request{std::nullopt, needs};
  // Reservations depend on the person, and the peer knows only who is asking.
  if (job.is_own) {
    request.time_limit =
        change.time_limit > Duration{} ? change.time_limit : job.description->spec.time_limit;
    *request.is_preemptible = *job.description->preemptible;
  }
  const auto response = session.ask_for<wire::Explained>(request);
  if (!response.ok()) return response.error();
  const Explanation why =
      for_nodes(response.value().explanation, least_peers(job.description->shape));
  if (why.verdict != Verdict::never) return success();
  return client::refusal(
      {exit_failed, name_of_job(job.id) + ": " + headline_without_verdict(why), why});
}

int modify(Call& call) {
  if (Status whole = require_whole_jobs("modify", call.jobs); !whole.ok())
    return usage_error("modify", whole.error().message);
  const JobChange change = change_of(call.options).value();
  const bool changes_gpus = *change.gpus || *change.gpu_memory_bytes;
  if ((adds_time(call.options) || changes_gpus) && !call.jobs.empty()) {
    auto close =
        client::choose_jobs(*call.session, {client::selector_of(call.jobs)}, {.details = true});
    if (!close.ok()) return complain_of_answer(close.error(), *call.session);
    call.jobs = std::move(close).value();
    for (const auto& [job, tasks] : call.jobs)
      if (adds_time(call.options) && job.description && !job.description->spec.time_limit)
        call.voice.say(name_of_job(job.id) + " has no time limit to extend");
  }
  // The cluster changes the GPUs only of a held job.
  std::vector<client::ChosenJob> to_hold;
  for (const client::ChosenJob& each : call.jobs) {
    if (!changes_gpus || !client::is_waiting(each.job)) continue;
    if (Status fits = check_new_gpus(*call.session, each.job, change); !fits.ok())
      return complain_of_answer(fits.error(), *call.session);
    if (each.job.status.state != JobState::held) to_hold.push_back(each);
  }
  const auto ignore = [](const client::ChosenJob&, const wire::Answer&) {};
  const auto hold = [](const client::ChosenJob& job) { return wire::HoldJob{job.job.id}; };
  const auto release = [](const client::ChosenJob& job) { return wire::ReleaseJob{job.job.id}; };
  const int held = change_each(*call.session, to_hold, hold, ignore);
  report_list("jobs");
  const int changed = change_each(
      *call.session, call.jobs,
      [&](const client::ChosenJob& job) {
        return wire::ModifyJob{job.job.id,
                               adds_time(call.options) ? added_to(job.job, change) : change,
                               call.options.has("lock")};
      },
      report_job);
  return std::max({held, changed, change_each(*call.session, to_hold, release, ignore)});
}

}  // namespace

const Command modify_command = {.name = "modify",
                                .summary = "change a job's priority, time limit, name or replicas",
                                .run = modify,
                                .options = modify_rows,
                                .help = modify_help,
                                .takes = Takes::job,
                                .needs = Needs::active_jobs,
                                .fault = modify_fault,
                                .tries_each_job = true};

}  // namespace gpl::cmd
