#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <functional>
#include <limits>
#include <string>
#include <vector>

#include "commands.h"
#include "gpl/artifact/delivery.h"
#include "gpl/artifact/entry.h"
#include "gpl/client/fetch.h"
#include "gpl/client/progress_line.h"
#include "gpl/client/run_folders.h"
#include "gpl/client/run_report.h"
#include "gpl/core/id.h"
#include "gpl/core/job.h"
#include "gpl/core/text.h"
#include "gpl/core/time.h"
#include "gpl/posix/clock.h"
#include "gpl/posix/file.h"
#include "jobs_and_runs.h"
#include "json.h"

namespace gpl::cmd {
namespace {

constexpr OptionRow get_rows[] = {
    {"into", Kind::value, "DIR", "Options:", "write below DIR instead of this folder"},
    {"force", Kind::flag, "",
     "Options:", "replace files that were changed here since the run began"},
    {"everyone", Kind::flag, "", "Options:", "last and all are of everyone's jobs, not of yours"},
    {"local", Kind::flag, "", "Options:", "of the runs of this machine that no cluster knew"},
    {"json", Kind::flag, "", "Options:", "print what was written as one object"},
    {"quiet", Kind::flag, "", "Options:", "say nothing but errors"},
    peers_row,
};

constexpr const char* get_help_head =
    R"(Bring back files that a job made, or has made so far; as often as you like, until gpl forget.

  gpl get last
  gpl get 12 'ckpt/*' --into results
  gpl get 14.17                     of one task of an array

Usage: gpl get [OPTIONS] JOB... [PATTERN...]

JOB is a number, 1-3,8, a name, last or all (gpl status), or L3, a local run (gpl history).
Of several, each one's files go below a folder with its number. A file named like a job: ./12
)";

/// A job of a peer, or a run that no cluster knew.
struct KeptJob {
  JobId job;
  std::string name;  ///< "12", "14.17", "L3"
  bool runs = false;
  std::vector<std::string> command;
  Instant taken_at;  ///< its files, from here
  std::vector<artifact::Entry> files;
  /// Writes some of them below a folder.
  std::function<Result<artifact::Delivered>(const std::vector<artifact::Entry>& wanted,
                                            const std::string& target,
                                            const artifact::Sparing& sparing)>
      bring;
};

/// "job 12 (make): out.bin 3 KB", to stderr.
void say_got(const KeptJob& job, const std::vector<artifact::Entry>& files,
             const std::string& target) {
  std::string line = "job " + job.name + " (" + printable(shell_words(job.command)) + "): ";
  for (std::size_t i = 0; i < files.size(); ++i) {
    if (i == 10) {
      line += ", and " + std::to_string(files.size() - i) + " more";
      break;
    }
    if (i > 0) line += ", ";
    line += printable(files[i].path) + " " + format_file_size(files[i].size_bytes);
  }
  complain(line + (target == "." ? "" : ", in " + target) + (job.runs ? "; it still runs" : ""));
}

/// What is wanted of one job after the other, brought to where it is wanted.
class Getting {
 public:
  Getting(const ParsedOptions& options, std::vector<std::string> patterns)
      : options_(options), patterns_(std::move(patterns)) {}

  bool quiet() const { return options_.has("quiet"); }
  void fail(const Error& error) {
    (void)complain_for("get", error, 1);
    failed_ = true;
  }

  /// `several`: its files go below a folder with its number.
  void get(const KeptJob& job, bool several) {
    std::string target = options_.last("into");
    if (target.empty()) target = ".";
    if (several) target += "/" + job.name;
    last_ = job.name;
    some_runs_ = some_runs_ || job.runs;
    std::vector<artifact::Entry> wanted;
    for (const artifact::Entry& file : job.files)
      if (patterns_.empty() || client::matches_any(patterns_, file.path)) wanted.push_back(file);
    std::vector<artifact::Entry> done;
    if (!wanted.empty()) done = bring(job, wanted, target);
    if (!quiet() && !done.empty()) say_got(job, done, target);
    written_ += done.size();
    jobs_.push_back({{"job", job.job}, {"files", list_of(done, file_json)}});
  }

  /// What was written, as --json wants it. Returns the exit code.
  int finish() const {
    if (written_ == 0 && !failed_) {
      complain(
          "get: " + (jobs_.size() == 1 ? "job " + last_ : "each job") +
          (some_runs_
               ? " has not ended, and has made no file that matches so far"
               : " kept no file that matches: it made none, or --out or gpl forget took them"));
      return 1;
    }
    if (options_.has("json"))
      if (const int code = print(to_text({{"schema", 1}, {"jobs", jobs_}})); code != 0) return code;
    return failed_ ? 1 : 0;
  }

 private:
  std::vector<artifact::Entry> bring(const KeptJob& job, const std::vector<artifact::Entry>& wanted,
                                     const std::string& target) {
    artifact::Sparing sparing = client::sparing_of(
        job.job,
        options_.has("force") ? Instant{std::numeric_limits<std::int64_t>::max()} : job.taken_at);
    sparing.is_provisional = job.runs;
    const Status made = posix::make_folders(target, 0777);
    Result<artifact::Delivered> delivered =
        made.ok() ? job.bring(wanted, target, sparing) : Result<artifact::Delivered>(made.error());
    if (!delivered.ok()) {
      fail(delivered.error());
      return {};
    }
    for (const artifact::Undelivered& undelivered : delivered.value().failed)
      fail({Code::io, undelivered.entry.path + ": " + undelivered.reason});
    for (const auto& [path, beside] : delivered.value().spared)
      fail({Code::busy, client::spared_words(path, beside) + "; --force replaces it"});
    return std::move(delivered.value().done);
  }

  const ParsedOptions& options_;
  std::vector<std::string> patterns_;  ///< none: everything
  Json jobs_ = Json::array();
  std::size_t written_ = 0;
  bool failed_ = false;
  bool some_runs_ = false;
  std::string last_;  ///< job
};

void get_job(client::Session& session, const client::ChosenJob& chosen, bool several,
             Getting& getting) {
  const auto& [job, tasks] = chosen;
  const auto task = tasks && tasks->count() == 1 ? std::optional(tasks->first) : std::nullopt;
  Result<client::JobFiles> files =
      client::JobFiles::ask(session, {job.id, task, false, true}, tasks);
  if (!files.ok()) return getting.fail(files.error());
  const bool shows = !getting.quiet() && ::isatty(STDERR_FILENO) != 0;
  const auto bring = [&](const auto& wanted, const std::string& target, const auto& sparing) {
    return files.value().bring(wanted, target, shows, sparing);
  };
  getting.get({job.id, client::selector_of({chosen}), !job.ended_at, job.command, job.submitted_at,
               files.value().entries(), bring},
              several);
  for (const std::string& doubt : files.value().take_doubts()) complain(doubt);
  // Of a single job its checkpoint is all that can be asked for.
  if (const std::string& lacking = files.value().lacking(); !lacking.empty())
    job.tasks > 1 ? getting.fail({Code::not_found, lacking}) : complain(lacking);
}

int get(Call& call) {
  const std::vector<std::string>& words = call.options.rest;
  if (words.empty())
    return usage_error("get", "which job? gpl get last, or a number of gpl status or gpl history");
  const auto patterns = std::find_if_not(words.begin() + 1, words.end(), names_jobs_or_runs);
  const Result<JobsAndRuns> meant = choose_jobs_and_runs(call, {words.begin(), patterns});
  if (!meant.ok()) return complain_for("get", meant.error(), 1);
  const auto& [jobs, runs, folders] = meant.value();
  const bool several = jobs.size() + runs.size() > 1;
  Getting getting(call.options, {patterns, words.end()});
  for (const client::ChosenJob& job : jobs) get_job(*call.session, job, several, getting);
  for (const client::KeptRun& run : runs) {
    const auto bring = [&](const auto& wanted, const std::string& target, const auto& sparing) {
      return artifact::deliver(run.files_path, wanted, target, artifact::Handover::copy, sparing);
    };
    getting.get({run.job, client::local_name(run.job), run.outcome.empty(), run.command,
                 Instant{run.started_ms}, run.files, bring},
                several);
  }
  return getting.finish();
}

}  // namespace

const Command get_command = {.name = "get",
                             .summary = "bring back files that a run made",
                             .run = get,
                             .options = get_rows,
                             .help = get_help_head,
                             .takes = Takes::kept_job};

}  // namespace gpl::cmd
