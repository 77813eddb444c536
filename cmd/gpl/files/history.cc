#include <unistd.h>

#include "commands.h"
#include "gpl/client/current_queue.h"
#include "gpl/client/job_words.h"
#include "gpl/client/run_folders.h"
#include "gpl/client/text_table.h"
#include "gpl/config/private_queue.h"
#include "gpl/core/text.h"
#include "gpl/views/json.h"

namespace gpl::cmd {
namespace {

constexpr OptionRow history_rows[] = {
    {"json", Kind::flag, "", "Options:", "print the list as JSON"},
    {"quiet", Kind::flag, "", "Options:", "print only the run IDs"},
    {"limits", Kind::flag, "", "Cluster:", "show how long the cluster keeps ended jobs"},
    {"keep", Kind::value, "DUR", "Cluster:",
     "keep ended jobs, their logs and their files for DUR (default: 7d; administrators only)"},
    {"keep-jobs", Kind::value, "N", "Cluster:",
     "keep at most N ended jobs without output files (default: 20000; administrators only)"},
    {"peers", Kind::value, peers_row.value, "Cluster:", peers_row.help},
};

constexpr const char* history_help_head =
    R"(List the local runs that have output files available to 'gpl get'.

  gpl history
  gpl history --json | jq '.jobs[].files'
  gpl history --keep 90d            make the cluster keep its jobs for 90 days

Usage: gpl history [OPTIONS]

A local run is a job that ran without a cluster. Its ID is L1, L2 and so on.
Its files are kept for at least a week, and after that until less than 10% of
the disk is free. For cluster jobs, use 'gpl status --all'.
)";

std::uint64_t total_bytes(const std::vector<artifact::Entry>& files) {
  std::uint64_t sum = 0;
  for (const artifact::Entry& file : files) sum += file.size_bytes;
  return sum;
}

std::string as_table(const std::vector<client::KeptRun>& runs) {
  client::TextTable table;
  table.header = {"JOB", "ENDED", "OUTCOME", "FILES", "SIZE", "COMMAND"};
  table.last_may_be_cut = true;
  table.numbers = {"FILES", "SIZE"};
  for (const client::KeptRun& run : runs) {
    const std::string ended = run.ended_ms == 0 ? "-" : client::local_time(Instant{run.ended_ms});
    table.rows.push_back(
        {{client::local_name(run.job), ended, run.outcome, std::to_string(run.files.size()),
          format_file_size(total_bytes(run.files)),
          printable(run.name.empty() ? shell_words(run.command) : run.name)}});
  }
  return runs.empty() ? "" : client::to_text(table, terminal_width(), takes_colour());
}

Json run_json(const client::KeptRun& run) {
  return {{"job", run.job},
          {"name", or_null(run.name)},
          {"command", run.command},
          {"source_folder", run.source_folder},
          {"started_ms", run.started_ms},
          {"ended_ms", or_null(run.ended_ms)},
          {"outcome", run.outcome},
          {"files", list_of(run.files, views::file_json)}};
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
  return print("Ended jobs and their logs are kept for " + format_duration(limits.age) +
               ", or until " + counted(limits.jobs, "later job") +
               " have ended.\nOutput files that were not downloaded are kept for at least " +
               format_duration(file_retention(limits)) + ", together with their jobs.\n");
}

/// Decides without a connection, because the list of local runs must work offline.
bool may_have_cluster(const ParsedOptions& options, const config::Folders& folders) {
  const config::Meeting meeting = own_configuration(folders).value_or({}).meeting;
  return !cluster_choice(options).peers.empty() || !meeting.peers.empty() ||
         !meeting.ssh_peers.empty() || config::find_private_queue(folders.state) ||
         ::access((folders.state + "/peer.sock").c_str(), F_OK) == 0;
}

int list_history(Call& call) {
  const ParsedOptions& options = call.options;
  if (options.has("limits") || options.has("keep") || options.has("keep-jobs"))
    return manage_history_limits(call);
  Result<config::Folders> folders = own_folders();
  if (!folders.ok()) return complain_for("history", folders.error(), 1);
  Result<client::RunFolders> runs_here = client::RunFolders::open(folders.value().state);
  if (!runs_here.ok()) return complain_for("history", runs_here.error(), 1);
  const client::Voice voice(false);
  Result<std::vector<client::KeptRun>> runs = runs_here.value().kept(&voice);
  if (!runs.ok()) return complain_for("history", runs.error(), 1);
  if (options.has("json"))
    return print(to_text({{"schema", 1}, {"jobs", list_of(runs.value(), run_json)}}));
  if (runs.value().empty() &&
      (::isatty(STDERR_FILENO) != 0 || may_have_cluster(options, folders.value())))
    call.voice.say("no local run has output files. List cluster jobs with 'gpl status --all'");
  if (!options.has("quiet")) return print(as_table(runs.value()));
  std::string numbers;
  for (const client::KeptRun& run : runs.value()) numbers += client::local_name(run.job) + "\n";
  return print(numbers);
}

}  // namespace

const Command history_command = {
    .name = "history",
    .summary = "list runs without a cluster (for cluster jobs: status --all)",
    .run = list_history,
    .options = history_rows,
    .help = history_help_head};

}  // namespace gpl::cmd
