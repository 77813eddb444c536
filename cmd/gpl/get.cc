#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <functional>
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
    R"(Bring back files that a run made and that --out did not name.

  gpl get last
  gpl get 12 'ckpt/*' --into results
  gpl get 14.17                     of one task of an array

Usage: gpl get [OPTIONS] JOB [PATTERN...]

JOB is a number, 1-3,8, last or all: gpl status and gpl history list them. Of several, each one's
files go below a folder with its number.
)";

/// A job of a peer, or a run that no cluster knew.
struct KeptJob {
  JobId job;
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
void say_got(const KeptJob& job, const std::vector<artifact::Entry>& files) {
  std::string line = name_of_job(job.job) + " (" + printable(shell_words(job.command)) + "): ";
  for (std::size_t i = 0; i < files.size(); ++i) {
    if (i == 10) {
      line += ", and " + std::to_string(files.size() - i) + " more";
      break;
    }
    if (i > 0) line += ", ";
    line += printable(files[i].path) + " " + format_file_size(files[i].size_bytes);
  }
  complain(line);
}

/// What is wanted of one job after the other, brought to where it is wanted.
class Getting {
 public:
  explicit Getting(const ParsedOptions& options)
      : options_(options), patterns_(options.rest.begin() + 1, options.rest.end()) {}

  bool quiet() const { return options_.has("quiet"); }
  void fail(const Error& error) {
    (void)complain_for("get", error, 1);
    failed_ = true;
  }

  /// `several`: its files go below a folder with its number.
  void get(const KeptJob& job, bool several) {
    std::string target = options_.last("into");
    if (target.empty()) target = ".";
    if (several) target += "/" + std::to_string(job.job.value);
    std::vector<artifact::Entry> wanted;
    for (const artifact::Entry& file : job.files)
      if (patterns_.empty() || client::matches_any(patterns_, file.path)) wanted.push_back(file);
    std::vector<artifact::Entry> done;
    if (!wanted.empty()) done = bring(job, wanted, target);
    if (!quiet() && !done.empty()) say_got(job, done);
    written_ += done.size();
    jobs_.push_back({{"job", job.job}, {"files", list_of(done, file_json)}});
  }

  /// What was written, as --json wants it. Returns the exit code.
  int finish() const {
    if (written_ == 0 && !failed_) {
      complain("get: the job kept no file that matches");
      return 1;
    }
    if (options_.has("json"))
      if (const int code = print(to_text({{"schema", 1}, {"jobs", jobs_}})); code != 0) return code;
    return failed_ ? 1 : 0;
  }

 private:
  std::vector<artifact::Entry> bring(const KeptJob& job, const std::vector<artifact::Entry>& wanted,
                                     const std::string& target) {
    const Status made = posix::make_folders(target, 0777);
    Result<artifact::Delivered> delivered =
        made.ok() ? job.bring(wanted, target,
                              options_.has("force") ? artifact::Sparing()
                                                    : client::sparing_of(job.job, job.taken_at))
                  : Result<artifact::Delivered>(made.error());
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
};

// The jobs meant that have ended. One that was named and runs is an error.
Result<std::vector<client::ChosenJob>> choose(client::Session& session, const std::string& selector,
                                              bool everyone) {
  client::JobScope scope;
  scope.everyone = everyone;
  Result<std::vector<client::ChosenJob>> chosen = client::choose_jobs(session, {selector}, scope);
  if (!chosen.ok()) return std::move(chosen).error();
  std::vector<client::ChosenJob> ended;
  for (client::ChosenJob& job : chosen.value()) {
    if (job.job.state == "ended") {
      ended.push_back(std::move(job));
    } else if (selector != "all") {
      const std::string number = std::to_string(job.job.id.value);
      return Error{Code::busy, name_of_job(job.job.id) + " has not ended: gpl wait " + number +
                                   " waits for it"};
    }
  }
  return ended;
}

void get_job(client::Session& session, const client::ChosenJob& chosen, bool several,
             Getting& getting) {
  const auto& [job, tasks] = chosen;
  Result<client::JobFiles> files = client::JobFiles::ask(session, job.id, false, tasks);
  if (!files.ok()) return getting.fail(files.error());
  const bool shows = !getting.quiet() && ::isatty(STDERR_FILENO) != 0;
  const auto bring = [&](const auto& wanted, const std::string& target, const auto& sparing) {
    Result<artifact::Delivered> delivered = files.value().bring(wanted, target, shows, sparing);
    const Status forgotten = files.value().forget_brought();
    return forgotten.ok() ? std::move(delivered) : forgotten.error();
  };
  getting.get({job.id, job.command, job.submitted_at, files.value().entries(), bring}, several);
}

Result<std::vector<client::KeptRun>> select_runs(const JobSelector& selector,
                                                 const probe::Folders& folders) {
  Result<client::RunFolders> runs_here = client::RunFolders::open(folders.state);
  if (!runs_here.ok()) return std::move(runs_here).error();
  const client::Voice voice(false);
  Result<std::vector<client::KeptRun>> runs = runs_here.value().kept(&voice);
  if (!runs.ok()) return runs;
  if (runs.value().empty()) return Error{Code::not_found, "no run has files to bring back"};
  const JobId newest = runs.value().back().job;
  std::erase_if(runs.value(),
                [&](const client::KeptRun& run) { return !selector.takes(run.job, newest); });
  if (runs.value().empty()) {
    return Error{Code::not_found,
                 "no such job has files to bring back; gpl history lists those that have"};
  }
  return runs;
}

int get(Call& call) {
  const ParsedOptions& options = call.options;
  if (options.rest.empty())
    return usage_error("get", "which job? gpl get last, or a number of gpl history");
  const std::string& word = options.rest.front();
  Result<JobSelector> selector = parse_job_selector(word);
  if (!selector.ok()) return complain_for("get", selector.error(), 1);
  Result<probe::Folders> folders = own_folders();
  if (!folders.ok()) return complain_for("get", folders.error(), 1);
  Result<std::unique_ptr<client::Session>> session =
      client::find_cluster(cluster_choice(options), folders.value(), call.voice);
  if (!session.ok()) return complain_for("get", session.error(), 1);
  Getting getting(options);
  if (session.value() != nullptr) {
    const auto jobs = choose(*session.value(), word, options.has("everyone"));
    if (!jobs.ok()) return complain_for("get", jobs.error(), 1);
    for (const client::ChosenJob& job : jobs.value())
      get_job(*session.value(), job, jobs.value().size() > 1, getting);
    return getting.finish();
  }
  const Result<std::vector<client::KeptRun>> runs = select_runs(selector.value(), folders.value());
  if (!runs.ok()) return complain_for("get", runs.error(), 1);
  for (const client::KeptRun& run : runs.value()) {
    const auto bring = [&](const auto& wanted, const std::string& target, const auto& sparing) {
      return artifact::deliver(run.files_path, wanted, target, artifact::Handover::copy, sparing);
    };
    getting.get({run.job, run.command, Instant{run.started_ms}, run.files, bring},
                runs.value().size() > 1);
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
