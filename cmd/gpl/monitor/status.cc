#include <fnmatch.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>

#include "commands.h"
#include "gpl/client/call_output.h"
#include "gpl/client/current_queue.h"
#include "gpl/client/grid_status.h"
#include "gpl/client/job_resources.h"
#include "gpl/client/job_search.h"
#include "gpl/client/left_behind.h"
#include "gpl/client/local_terminal.h"
#include "gpl/client/provenance_output.h"
#include "gpl/client/service_status.h"
#include "gpl/client/status_table.h"
#include "gpl/client/task_status.h"
#include "gpl/core/unknown_queue.h"
#include "gpl/jobspec/job_attachments.h"
#include "gpl/peer/identity.h"
#include "gpl/posix/clock.h"
#include "gpl/views/json.h"
#include "gpl/views/resources_json.h"
#include "gpl/wire/client_message.h"

namespace gpl::cmd {
namespace {

constexpr OptionRow status_rows[] = {
    {"all", Kind::flag, "", "Options:", "list all your jobs, including those that ended long ago",
     'a'},
    {"failed", Kind::flag, "",
     "Options:", "list failed jobs (cancelled jobs do not count as failed)"},
    {"running", Kind::flag, "", "Options:", "list jobs that are starting or running"},
    {"queued", Kind::flag, "",
     "Options:", "list jobs that are queued, held, or blocked (waiting for an --after job)"},
    {"name", Kind::value, "GLOB",
     "Options:", "list jobs whose name matches GLOB, such as 'sweep-*'"},
    {"dir", Kind::value, "DIR", "Options:", "list jobs that were submitted in DIR or below it"},
    {"search", Kind::list, "TEXT", "Options:",
     "list jobs that have TEXT in their name, command, directory, commit, environment, data or "
     "variables (repeatable)"},
    {"since", Kind::value, "DUR", "Options:", "omit jobs that ended more than DUR ago, such as 2h"},
    {"everyone", Kind::flag, "",
     "Options:", "include other users' jobs in a list, 'last' or 'all'"},
    {"json", Kind::flag, "", "Options:", "print the result as JSON"},
    {"quiet", Kind::flag, "", "Options:",
     "print only job numbers, one per line (-q). With a filter such as --failed, print them as one "
     "list, such as 3-5,9"},
    local_row,
    peers_row,
};

constexpr const char* status_help_head =
    R"(Show the cluster's machines and jobs, or the details of the given jobs.

  gpl status                        machines, running, queued and recent jobs
  gpl status 12                     job 12's details and resource use
  gpl status --dir . --search adam  jobs from this directory that mention adam
  gpl rerun $(gpl status -q --failed --since 1h)

Usage: gpl status [OPTIONS] [JOB...]

JOB is a job number, a list such as 1-3,8, a job name, 'last' (your newest job)
or 'all' (all your jobs, including ended ones). The TIME column is the run time,
or the waiting time of a job that has not started. A machine's CPUs, memory and
GPUs are those that jobs have reserved; 'gpl top' shows the measured GPU load.
)";

/// The line that was typed, and the next prompt, are on it too.
client::Screen screen() {
  client::Screen screen{posix::wall_clock(), terminal_width()};
  screen.has_colour = takes_colour();
  if (screen.width) screen.height = std::max(client::terminal_size(STDOUT_FILENO).rows, 3U) - 2;
  return screen;
}

bool asks_for_state(const ParsedOptions& options) {
  return options.has("failed") || options.has("running") || options.has("queued");
}

bool is_active_as_asked(const wire::JobSummary& job, const ParsedOptions& options) {
  return !job.ended_at && options.has(client::is_waiting(job) ? "queued" : "running");
}

/// Of arrays that are there for having failed, the tasks that did.
int print_selector(client::Session& session, const std::vector<client::ChosenJob>& jobs,
                   const ParsedOptions& options) {
  std::vector<client::ChosenJob> chosen;
  for (const auto& [job, among] : jobs) {
    client::ChosenJob choice;
    choice.job.id = job.id;
    if (!options.has("failed") || job.tasks == 1 || is_active_as_asked(job, options)) {
      if (chosen.empty() || chosen.back().job.id != job.id) chosen.push_back(choice);
      continue;
    }
    const auto close = client::list_jobs(session, client::ask_about(job.id).queries, true);
    if (!close.ok()) return complain_of_answer(close.error(), session);
    std::uint64_t named = 0;
    for (const wire::JobSummary& same : close.value())
      for (const TaskRange& tasks : client::failed_among(same.failed_tasks, among)) {
        chosen.push_back({choice.job, tasks});
        named += tasks.count();
      }
    if (!among && named < client::count_to_run_again(job))
      complain(name_of_job(job.id) + ": only the first " + counted(named, "failed task") +
               " are listed");
  }
  return print(chosen.empty() ? "" : client::selector_of(chosen) + "\n");
}

/// The directory may have been deleted, or belong to another machine.
bool matches_directory(const wire::JobSummary& job, const std::string& directory) {
  std::error_code ignored;
  const std::filesystem::path path = std::filesystem::absolute(directory, ignored);
  const std::string real = std::filesystem::weakly_canonical(path, ignored);
  return client::is_from_directory(job, path.lexically_normal()) ||
         (!real.empty() && client::is_from_directory(job, real));
}

int print_job_list(const std::vector<wire::JobSummary>& jobs, const ParsedOptions& options) {
  return print(
      client::job_history_text(jobs, screen(), options.rest.empty() && !options.has("search")));
}

int show_some(client::Session& session, const Call& call) {
  const ParsedOptions& options = call.options;
  std::vector<Error> none;
  client::JobScope scope;
  scope.everyone = options.has("everyone");
  scope.details = options.has("search") || !options.rest.empty();
  scope.whole_sweep = true;
  if (options.rest.empty()) scope.missing = &none;
  auto all = client::choose_jobs(
      session, options.rest.empty() ? std::vector<std::string>{"all"} : options.rest, scope);
  if (!all.ok()) return complain_of_answer(all.error(), session);
  const std::optional<Instant> since = since_of(options).value();
  std::vector<wire::JobSummary> jobs;
  std::vector<client::ChosenJob> matches;
  for (client::ChosenJob& chosen : all.value()) {
    wire::JobSummary& job = chosen.job;
    const bool has_failed =
        client::has_failed(job) && (!chosen.tasks || job.tasks == 1 ||
                                    !client::failed_among(job.failed_tasks, chosen.tasks).empty());
    if (asks_for_state(options) && !(options.has("failed") && has_failed) &&
        !is_active_as_asked(job, options))
      continue;
    if (options.has("name") && ::fnmatch(options.last("name").c_str(), job.name.c_str(), 0) != 0)
      continue;
    if (job.ended_at && job.ended_at < since) continue;
    if (options.has("dir") && !matches_directory(job, options.last("dir"))) continue;
    jobspec::complete_long_command(session, job);
    const auto is_mentioned = [&summary = job](const std::string& text) {
      return client::mentions(summary, text);
    };
    if (!std::ranges::all_of(options.all("search"), is_mentioned)) continue;
    if (jobs.empty() || jobs.back().id != job.id) jobs.push_back(job);
    matches.push_back(std::move(chosen));
  }
  if (options.has("json")) return print(views::jobs_json(jobs));
  if (options.has("quiet")) return print_selector(session, matches, options);
  if (jobs.empty())
    call.voice.say(scope.everyone
                       ? "no jobs match"
                       : "none of your jobs match. Pass --everyone to include other users' jobs");
  return print_job_list(jobs, options);
}

int print_numbers(const std::vector<wire::JobSummary>& jobs) {
  std::string numbers;
  for (const wire::JobSummary& job : jobs) numbers += std::to_string(job.id.value) + "\n";
  return print(numbers);
}

int show_cluster(client::Session& session, const ParsedOptions& options) {
  Result<wire::ClusterStatus> status = session.ask_for<wire::ClusterStatus>(wire::AskCluster{});
  if (!status.ok()) return complain_of_answer(status.error(), session);
  if (*status.value().was_restored)
    session.voice().complain(std::string("warning: ") + peer::restore_warning);
  if (*status.value().is_incomplete && (options.has("json") || options.has("quiet")))
    return complain_of(unknown_queue_error(), 1);
  if (options.has("json")) return print(views::cluster_json(status.value()));
  if (options.has("quiet")) return print_numbers(status.value().active);
  client::read_last_lines(session, status.value().active, 3);
  return print(client::cluster_text(status.value(), screen()));
}

int show_all(client::Session& session, const ParsedOptions& options) {
  const wire::JobQuery all{wire::JobQuery::Which::all, {}, {}, options.has("everyone")};
  Result<std::vector<wire::JobSummary>> jobs = client::list_jobs(session, {all}, false);
  if (!jobs.ok()) return complain_of_answer(jobs.error(), session);
  if (options.has("json")) return print(views::jobs_json(jobs.value()));
  if (options.has("quiet")) return print_numbers(jobs.value());
  if (jobs.value().empty())
    session.voice().say(options.has("everyone") ? "the history has no jobs"
                                                : "you have no jobs in the history. Pass "
                                                  "--everyone to include other users' jobs");
  return print_job_list(jobs.value(), options);
}

/// Returns one element for each job. Estimates are costly, so only the first queued jobs get one.
std::vector<Explanation> explain_queued(client::Session& session,
                                        const std::vector<wire::JobSummary>& jobs) {
  std::vector<Explanation> waits(jobs.size());
  for (std::size_t i = 0, left = 10; i < jobs.size() && left > 0; ++i) {
    if (jobs[i].status.state != JobState::queued) continue;
    --left;
    auto response =
        session.ask_for<wire::Explained>(wire::AskExplanation{jobs[i].id, {}, {}, true});
    if (!response.ok()) break;  // the status is useful without it
    waits[i] = std::move(response.value().explanation);
  }
  return waits;
}

int show_jobs(client::Session& session, const ParsedOptions& options) {
  client::JobScope scope;
  scope.everyone = options.has("everyone");
  scope.details = scope.records = !options.has("quiet");
  scope.whole_sweep = true;
  Result<std::vector<client::ChosenJob>> chosen = client::choose_jobs(session, options.rest, scope);
  if (!chosen.ok()) return complain_of_answer(chosen.error(), session);
  std::vector<wire::JobSummary> jobs;
  for (const client::ChosenJob& job : chosen.value())
    if (jobs.empty() || jobs.back().id != job.job.id) jobs.push_back(job.job);
  if (scope.details) client::read_last_lines(session, jobs, 10);
  if (options.has("quiet") && !options.has("json")) return print_numbers(jobs);
  const std::vector<wire::JobResources> used = client::fetch_resources(session, jobs);
  const std::vector<Explanation> waits = explain_queued(session, jobs);
  const Result<client::TaskStatuses> tasks = client::read_task_statuses(session, chosen.value());
  if (!tasks.ok()) return complain_of_answer(tasks.error(), session);
  if (options.has("json")) {
    Json list = Json::array();
    for (std::size_t i = 0; i < jobs.size(); ++i) {
      jobspec::complete_long_command(session, jobs[i]);
      list.push_back(views::job_json(jobs[i]));
      list.back()["provenance"] = client::provenance_json(jobs[i]);
      list.back()["grid"] = client::grid_status_json(session, jobs[i], chosen.value());
      list.back()["task_rows"] = client::task_status_json(tasks.value(), jobs[i].id);
      list.back()["used"] = views::resources_json(used[i], false);
      if (jobs[i].status.state == JobState::queued)
        list.back()["estimated_start_ms"] = views::estimated_start_json(waits[i]);
    }
    return print(to_text({{"schema", 1}, {"jobs", std::move(list)}}));
  }
  const std::string task_table = client::task_status_text(tasks.value(), terminal_width());
  if (jobs.size() > 1 && options.rest == std::vector{jobs.front().name})
    return print(client::job_history_text(jobs, screen(), false) + task_table);
  const Instant now = posix::wall_clock();
  std::string text;
  for (std::size_t i = 0; i < jobs.size(); ++i) {
    constexpr std::size_t max_jobs_with_results = 10;  // each may take a second
    text += client::job_text(
        jobs[i], now, used[i],
        jobs.size() <= max_jobs_with_results ? client::format_call_result(session, jobs[i]) : "",
        waits[i]);
    text += client::format_grid_status(session, jobs[i]);
  }
  const int code = print(text + task_table);
  if (jobs.size() == 1 && jobs.front().failed > 0)
    client::say_left_behind(session, jobs.front().id, client::Voice(false));
  return code;
}

std::string status_fault(const ParsedOptions& options) {
  if (const auto since = since_of(options); !since.ok()) return since.error().message;
  // An unset shell variable must not select every job.
  for (const std::string option : {"dir", "search"})
    if (std::ranges::count(options.all(option), "") > 0) return "--" + option + " cannot be empty";
  const bool both = options.has("all") && !options.rest.empty();
  return both ? "--all cannot be combined with job arguments: " + shell_words(options.rest) : "";
}

int show_selected(client::Session& session, const Call& call) {
  const ParsedOptions& options = call.options;
  if (asks_for_state(options) || options.has("name") || options.has("since") ||
      options.has("dir") || options.has("search"))
    return show_some(session, call);
  if (!options.rest.empty()) return show_jobs(session, options);
  return options.has("all") ? show_all(session, options) : show_cluster(session, options);
}

int show_status(Call& call) {
  const ParsedOptions& options = call.options;
  Result<config::Folders> folders = own_folders();
  if (!folders.ok()) return complain_of(folders.error(), exit_failed);
  Result<std::unique_ptr<client::Session>> session = client::find_cluster(
      cluster_choice(options, client::QueueUse::if_present), folders.value(), call.voice);
  if (!session.ok()) return complain_of(session.error(), exit_failed);
  if (session.value() == nullptr) {
    complain(
        "this machine is not in a cluster. Create one with 'gpl worker --detach', or join one with "
        "'gpl key set' and 'gpl worker --join --detach'. For a queue of your own, just run 'gpl "
        "submit'");
    report_failure({Code::unreachable, client::last_complaint()});
    return 1;
  }
  std::optional<bool> is_current;
  const client::Asked check = client::check_queue(*session.value(), is_current);
  const int code = show_selected(*session.value(), call);
  if (code == 0 && session.value()->run_until([&] { return is_current.has_value(); }).ok() &&
      is_current == false)
    complain("no leader has confirmed this status, so it may be out of date");
  return code;
}

}  // namespace

const Command status_command = {.name = "status",
                                .summary = "show machines and jobs",
                                .run = show_status,
                                .options = status_rows,
                                .help = status_help_head,
                                .takes = Takes::job,
                                .fault = status_fault};

}  // namespace gpl::cmd
