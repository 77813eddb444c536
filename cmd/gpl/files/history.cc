#include "commands.h"
#include "gpl/client/job_words.h"
#include "gpl/client/run_folders.h"
#include "gpl/client/text_table.h"
#include "gpl/core/text.h"
#include "gpl/views/json.h"

namespace gpl::cmd {
namespace {

constexpr OptionRow history_rows[] = {
    {"json", Kind::flag, "", "Options:", "print the list as JSON"},
    {"quiet", Kind::flag, "", "Options:", "print only the run IDs"},
};

constexpr const char* history_help_head =
    R"(List the local runs that have output files available to 'gpl get'.

  gpl history
  gpl history --json | jq '.jobs[].files'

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
  for (const client::KeptRun& run : runs) {
    const std::string ended = run.ended_ms == 0 ? "-" : client::local_time(Instant{run.ended_ms});
    table.rows.push_back(
        {{client::local_name(run.job), ended, run.outcome, std::to_string(run.files.size()),
          format_file_size(total_bytes(run.files)),
          printable(run.name.empty() ? shell_words(run.command) : run.name)}});
  }
  return runs.empty() ? "" : client::to_text(table, std::nullopt);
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

int list_history(Call& call) {
  const ParsedOptions& options = call.options;
  Result<config::Folders> folders = own_folders();
  if (!folders.ok()) return complain_for("history", folders.error(), 1);
  Result<client::RunFolders> runs_here = client::RunFolders::open(folders.value().state);
  if (!runs_here.ok()) return complain_for("history", runs_here.error(), 1);
  const client::Voice voice(false);
  Result<std::vector<client::KeptRun>> runs = runs_here.value().kept(&voice);
  if (!runs.ok()) return complain_for("history", runs.error(), 1);
  if (options.has("json"))
    return print(to_text({{"schema", 1}, {"jobs", list_of(runs.value(), run_json)}}));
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
