#include <unistd.h>

#include "commands.h"
#include "gpl/client/current_queue.h"
#include "gpl/client/fetch.h"
#include "gpl/client/job_words.h"
#include "gpl/client/private_queue.h"
#include "gpl/client/text_table.h"
#include "gpl/core/text.h"
#include "gpl/views/json.h"

namespace gpl::cmd {
namespace {

constexpr OptionRow history_rows[] = {
    {"json", Kind::flag, "", "Options:", "print the list as JSON"},
    {"quiet", Kind::flag, "", "Options:", "print only the job IDs"},
    {"limits", Kind::flag, "", "Cluster:", "show how long the cluster keeps ended jobs"},
    {"keep", Kind::value, "DUR", "Cluster:",
     "keep ended jobs and their logs for DUR (default: while there is room; administrators only)"},
    {"keep-jobs", Kind::value, "N", "Cluster:",
     "keep at most N ended jobs without output files (default: 20000; administrators only)"},
    {"peers", Kind::value, peers_row.value, "Cluster:", peers_row.help},
};

constexpr const char* history_help_head =
    R"(List the jobs of the private queue that have output files for 'gpl get'.

  gpl history
  gpl history --json | jq '.jobs[].files'
  gpl history --keep 90d            make the cluster keep its jobs for 90 days

Usage: gpl history [OPTIONS]

The IDs L1, L2 and so on select these jobs also while a cluster is in use. For
all jobs, use 'gpl status --all'.
)";

struct JobWithFiles {
  wire::JobSummary job;
  std::vector<artifact::Entry> files;

  std::string id() const { return "L" + std::to_string(job.id.value); }
  std::string outcome() const {
    if (const auto* exited = std::get_if<Exited>(&*job.outcome))
      return "exited " + std::to_string(exited->code);
    if (const auto* signalled = std::get_if<Signalled>(&*job.outcome))
      return "signalled " + std::to_string(signalled->signal);
    return std::string(name_of(*job.outcome));
  }
};

std::string as_table(const std::vector<JobWithFiles>& jobs) {
  client::TextTable table;
  table.header = {"JOB", "ENDED", "OUTCOME", "FILES", "SIZE", "COMMAND"};
  table.last_may_be_cut = true;
  table.numbers = {"FILES", "SIZE"};
  for (const JobWithFiles& each : jobs) {
    std::uint64_t bytes = 0;
    for (const artifact::Entry& file : each.files) bytes += file.size_bytes;
    table.rows.push_back(
        {{each.id(), client::local_time(*each.job.ended_at), each.outcome(),
          std::to_string(each.files.size()), format_file_size(bytes),
          printable(each.job.name.empty() ? shell_words(each.job.command) : each.job.name)}});
  }
  return jobs.empty() ? "" : client::to_text(table, terminal_width(), takes_colour());
}

Json history_json(const JobWithFiles& each) {
  const wire::JobSummary& job = each.job;
  return {{"job", job.id},
          {"name", or_null(job.name)},
          {"command", job.description ? job.description->spec.command : job.command},
          {"source_folder", job.description ? job.description->spec.folder : ""},
          {"started_ms", job.started_at.value_or(job.submitted_at)},
          {"ended_ms", *job.ended_at},
          {"outcome", each.outcome()},
          {"files", list_of(each.files, views::file_json)}};
}

Result<std::vector<JobWithFiles>> list_jobs_with_files(const client::Voice& voice) {
  const Result<config::Folders> folders = own_folders();
  if (!folders.ok()) return folders.error();
  if (Status usable = config::use_state_folder(folders.value().state); !usable.ok())
    return usable.error();
  const auto session =
      client::open_private_queue(folders.value(), client::QueueUse::if_present, voice);
  if (!session.ok()) return session.error();
  std::vector<JobWithFiles> listed;
  if (session.value() == nullptr) return listed;
  auto jobs =
      client::list_jobs(*session.value(), {{wire::JobQuery::Which::all, {}, {}, true}}, true);
  if (!jobs.ok()) return jobs.error();
  for (wire::JobSummary& job : jobs.value()) {
    if (!job.ended_at || !job.outcome ||
        (job.kept_files == 0 && !(job.description && job.description->checkpoint)))
      continue;
    const auto files = client::JobFiles::ask(*session.value(), {job.id, std::nullopt});
    if (!files.ok()) return files.error();
    if (!files.value().entries().empty())
      listed.push_back({std::move(job), files.value().entries()});
  }
  return listed;
}

Result<wire::SetHistoryLimits> read_history_limits(const ParsedOptions& options) {
  wire::SetHistoryLimits change;
  HistoryLimits limits;
  if (options.has("keep")) {
    const Result<Duration> age = parse_duration(options.last("keep"));
    if (!age.ok()) return Error{Code::invalid, "--keep: " + age.error().message};
    change.age = limits.age = age.value();
  }
  if (options.has("keep-jobs"))
    change.jobs = limits.jobs = number_in<std::uint64_t>(options.last("keep-jobs")).value_or(0);
  if (Status valid = validate(limits); !valid.ok()) return valid.error();
  return change;
}

int manage_history_limits(const Call& call) {
  const Result<wire::SetHistoryLimits> change = read_history_limits(call.options);
  if (!change.ok()) return usage_error("history", change.error().message);
  const auto opened = open_session(call.options, call.voice);
  if (!opened.ok()) return complain_of(opened.error(), exit_failed);
  client::Session& session = *opened.value();
  if (change.value().age || change.value().jobs)
    if (const auto done = session.ask_for<wire::Done>(change.value()); !done.ok())
      return complain_of_answer(done.error(), session);
  const auto cluster = client::complete_cluster_status(session);
  if (!cluster.ok()) return complain_of_answer(cluster.error(), session);
  const HistoryLimits& limits = *cluster.value().history;
  if (call.options.has("json"))
    return print(to_text({{"schema", 1},
                          {"keep_ms", limits.age},
                          {"keep_jobs", limits.jobs},
                          {"keep_files_ms", file_retention(limits)}}));
  if (call.voice.is_quiet()) return 0;
  return print(std::string("Ended jobs and their logs are kept ") +
               (limits.expires_by_age() ? "for " + format_duration(limits.age)
                                        : "while the disks have room") +
               ", or until " + counted(limits.jobs, "later job") +
               " have ended.\nOutput files that were not downloaded are kept for at least " +
               format_duration(file_retention(limits)) + ", together with their jobs.\n");
}

bool may_have_queue(const ParsedOptions& options) {
  const config::Folders folders = config::user_folders().value_or({});
  return !cluster_choice(options).peers.empty() || !client::preferred_cluster(folders).empty() ||
         ::access((folders.state + "/peer").c_str(), F_OK) == 0;
}

int list_history(Call& call) {
  const ParsedOptions& options = call.options;
  if (options.has("limits") || options.has("keep") || options.has("keep-jobs"))
    return manage_history_limits(call);
  const Result<std::vector<JobWithFiles>> jobs = list_jobs_with_files(call.voice);
  if (!jobs.ok()) return complain_for("history", jobs.error(), 1);
  if (options.has("json"))
    return print(to_text({{"schema", 1}, {"jobs", list_of(jobs.value(), history_json)}}));
  if (jobs.value().empty() && (::isatty(STDERR_FILENO) != 0 || may_have_queue(options)))
    call.voice.say(
        "no job of the private queue has output files. List jobs with 'gpl status --all'");
  if (!options.has("quiet")) return print(as_table(jobs.value()));
  std::string numbers;
  for (const JobWithFiles& job : jobs.value()) numbers += job.id() + "\n";
  return print(numbers);
}

}  // namespace

const Command history_command = {
    .name = "history",
    .summary = "list private jobs with output files (all jobs: status --all)",
    .run = list_history,
    .options = history_rows,
    .help = history_help_head};

}  // namespace gpl::cmd
