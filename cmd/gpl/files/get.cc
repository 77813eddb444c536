#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <functional>
#include <iterator>
#include <limits>
#include <optional>
#include <ranges>
#include <set>
#include <span>
#include <string>
#include <vector>

#include "commands.h"
#include "gpl/artifact/appended_text.h"
#include "gpl/artifact/delivery.h"
#include "gpl/artifact/entry.h"
#include "gpl/artifact/path_patterns.h"
#include "gpl/artifact/unnamed_environments.h"
#include "gpl/artifact/write_gate.h"
#include "gpl/cli/job_groups.h"
#include "gpl/client/delivered_files.h"
#include "gpl/client/download_paths.h"
#include "gpl/client/fetch.h"
#include "gpl/client/job_mirror.h"
#include "gpl/client/job_source.h"
#include "gpl/client/job_words.h"
#include "gpl/client/point_directories.h"
#include "gpl/client/progress_line.h"
#include "gpl/client/run_report.h"
#include "gpl/client/text_table.h"
#include "gpl/client/tree_changes.h"
#include "gpl/core/id.h"
#include "gpl/core/job.h"
#include "gpl/core/job_paths.h"
#include "gpl/core/short_list.h"
#include "gpl/core/text.h"
#include "gpl/core/time.h"
#include "gpl/dev/sync_record.h"
#include "gpl/posix/clock.h"
#include "gpl/posix/file.h"
#include "gpl/transfer/fetch_scheduler.h"
#include "gpl/views/json.h"

namespace gpl::cmd {
namespace {

constexpr OptionRow get_rows[] = {
    {"into", Kind::value, "DIR", "Options:", "download into DIR (default: the current directory)"},
    {"follow", Kind::flag, "", "Options:", "keep the files up to date until the job ends"},
    {"in-place", Kind::flag, "",
     "Options:", "append to files that only grew, so that their readers keep reading"},
    {"per-task", Kind::flag, "", "Options:", "give each task of an array its own directory"},
    {"source", Kind::flag, "",
     "Options:", "restore the submitted directory instead, by default into job-N-source"},
    {"force", Kind::flag, "", "Options:",
     "overwrite local files that the job never had, or that changed after it was submitted. By "
     "default both versions are kept"},
    follow_links_row,
    everyone_row,
    {"json", Kind::flag, "", "Options:", "list the downloaded files as JSON"},
    {"quiet", Kind::flag, "", "Options:", "print only errors"},
    local_row,
    peers_row,
};

constexpr const char* get_help_head =
    R"(Download the files that a job created or changed, even while it is running.

  gpl get last
  gpl get 12 'ckpt/*' --into results
  gpl get 14.17                     only task 17 of array job 14
  gpl get --follow 12 runs          for a local TensorBoard

Usage: gpl get [OPTIONS] JOB... [PATTERN...]

JOB is a job number, a list such as 1-3,8, a job name, 'last' (your newest job)
or 'all' (all your jobs, including ended ones). JOB.N selects task N of an
array. L3 is job 3 of the private queue. With several jobs, each job's files go
into a subdirectory named after its number. A sweep's name selects the newest run
of each point, without such subdirectories.

PATTERN is a glob (default: all files). 'gpl get 7 12' downloads two jobs; for
the file named 12 of job 7, write 'gpl get 7 ./12'. Files that are already here
are not transferred again. In the directory from which you submitted the job,
its deletions are applied to files that gpl could restore.
)";

/// The output files or the source of a job.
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
  std::vector<std::string> own_outputs = {};  ///< its --out patterns, if this user chose them
  std::string submitted_directory = {};
  client::JobFiles* listing = nullptr;  ///< with the job's deletions and new directories
  bool may_delete = false;
  const dev::SyncRecord* synced = nullptr;  ///< whose directories are not the job's work
};

/// "job 12 (make): out.bin 3 KB", to stderr.
void say_got(const KeptJob& job, const std::vector<artifact::Entry>& files,
             const std::string& target) {
  constexpr std::size_t max_command_width = 50;
  std::vector<std::string> names;
  names.reserve(files.size());
  for (const artifact::Entry& file : files)
    names.push_back(file.path + " " + format_file_size(file.size_bytes));
  const std::string line = "job " + job.name + " (" +
                           client::shortened(printable(shell_words(job.command)), max_command_width,
                                             max_command_width / 2) +
                           "): " + printable(short_list(names, "see gpl ls " + job.name));
  complain(line + (target == "." ? "" : ", in " + target) +
           (job.runs ? "; the job has not ended" : ""));
}

std::string kept_beside(const std::string& path, const std::string& beside) {
  return path + " exists with other content, so the job's version is saved as " + beside;
}

/// What is wanted of one job after the other, brought to where it is wanted.
class Getting {
 public:
  Getting(const ParsedOptions& options, std::vector<std::string> patterns)
      : options_(options), patterns_(std::move(patterns)), globs_(patterns_) {}

  bool quiet() const { return options_.has("quiet"); }
  bool has_target() const { return options_.has("into"); }
  bool has_patterns() const { return !patterns_.empty(); }
  const std::vector<std::string>& patterns() const { return patterns_; }
  bool is_per_task() const { return options_.has("per-task"); }
  bool follows() const { return options_.has("follow"); }
  bool extends() const { return follows() || options_.has("in-place"); }
  bool is_source() const { return options_.has("source"); }
  void set_prefix(std::string prefix) { prefix_ = std::move(prefix); }
  std::string name_of(const client::ChosenJob& job) const {
    return prefix_ + client::selector_of({job});
  }
  void fail(const Error& error) {
    (void)complain_for("get", error, 1);
    failed_ = true;
  }

  bool selects(const std::string& path) const {
    return patterns_.empty() || globs_.matches(path) ||
           globs_.matches(artifact::changed_path(path));
  }

  /// Returns the files to download, and adds the built environments that are left out to `omitted`.
  std::vector<artifact::Entry> select(const std::vector<artifact::Entry>& files,
                                      std::set<std::string>& omitted) {
    std::vector<artifact::Entry> wanted;
    const artifact::UnnamedEnvironments environments(files, patterns_);
    for (const artifact::Entry& file : files) {
      const bool matches = selects(file.path);
      const std::string environment = environments.root_of(file.path);
      if (environment.empty() && !example_) example_ = file.path;
      if (matches && environment.empty()) wanted.push_back(file);
      if (matches && !environment.empty()) omitted.insert(environment);
    }
    has_environment_ = has_environment_ || !environments.roots().empty();
    return wanted;
  }

  /// With `several` jobs, each has a subdirectory.
  std::string target_of(const std::string& job, bool several) const {
    std::string target = options_.last("into");
    if (target.empty() && is_source()) return "job-" + job + "-source";
    if (target.empty()) target = ".";
    return several ? target + "/" + job : target;
  }

  artifact::ParentRules parent_rules(const std::string& submitted_directory, bool several) const {
    if (several || is_source()) return {.encloses = true};
    std::error_code ignored;
    if (!std::filesystem::equivalent(submitted_directory, ".", ignored) ||
        !std::filesystem::equivalent(target_of("", false), ".", ignored))
      return {};
    return {.project_levels = client::project_levels_above("."),
            .creates = true,
            .replaces = options_.has("force"),
            .downloads = client::read_parent_downloads()};
  }

  artifact::Sparing sparing_for(JobId job, Instant taken_at, bool runs,
                                const std::vector<std::string>& own_outputs,
                                const artifact::ParentRules& parents) const {
    artifact::Sparing sparing = client::sparing_of(
        job, options_.has("force") ? Instant{std::numeric_limits<std::int64_t>::max()} : taken_at);
    if (is_source()) sparing.suffix += "-source";
    sparing.replaces_unknown = options_.has("force");
    sparing.parents = parents;
    sparing.is_provisional = runs;
    sparing.extends = extends();
    if (follows()) sparing.keeps_newer_since = taken_at;
    sparing.gate.typed_patterns = patterns_;
    sparing.links = {options_.has("follow-links"), patterns_, "add --follow-links"};
    std::ranges::copy(own_outputs, std::back_inserter(sparing.links.own_patterns));
    return sparing;
  }

  void get(const KeptJob& job, bool several) {
    const std::string target = target_of(job.name, several);
    last_ = job.name;
    some_runs_ = some_runs_ || job.runs;
    std::set<std::string> omitted;
    const std::vector<artifact::Entry> wanted =
        is_source() ? job.files : select(job.files, omitted);
    client::report_environments(omitted, job.name, client::Voice(quiet()));
    const artifact::Sparing sparing = sparing_for(job.job, job.taken_at, job.runs, job.own_outputs,
                                                  parent_rules(job.submitted_directory, several));
    std::optional<client::TreeChanges> changes;
    if (job.listing != nullptr)
      changes.emplace(
          *job.listing, target, sparing,
          [&](const std::string& path) {
            return selects(path) && (job.synced == nullptr || !job.synced->has_sent_into(path));
          },
          job.may_delete && sparing.parents.creates && !options_.has("force"));
    if (changes) changes->make_way(wanted);
    const bool had_failed = std::exchange(failed_, false);
    std::vector<artifact::Entry> done;
    if (!wanted.empty()) done = bring(job, wanted, target, sparing);
    if (changes && job.listing->caught_signal() == 0) {
      const bool is_whole = !failed_ && job.listing->lacking().empty();
      if (!changes->finish(done, is_whole, client::Voice(quiet()))) failed_ = true;
      written_ += changes->count();
    }
    failed_ = failed_ || had_failed;
    if (!quiet() && !done.empty()) say_got(job, done, target);
    written_ += done.size();
    jobs_.push_back({{"job", job.job}, {"files", list_of(done, views::file_json)}});
  }

  /// What was written, as --json wants it. Returns the exit code.
  int finish() const {
    if (written_ == 0 && !failed_ && !has_withheld_) {
      complain(std::string(patterns_.empty() ? "get: no" : "get: no matching") +
               " output files for " + (jobs_.size() == 1 ? "job " + last_ : "these jobs") +
               (some_runs_             ? " yet. A job that has not ended may still create them"
                : example_.has_value() ? ". One of the files is " + in_quotes(*example_)
                : has_environment_
                    ? ", apart from the environment that was built"
                    : ". Either none were created, --out already downloaded them, or 'gpl "
                      "forget' deleted them"));
      report_failure({Code::not_found, client::last_complaint()});
      return 1;
    }
    if (options_.has("json"))
      if (const int code = print(to_text({{"schema", 1}, {"jobs", jobs_}})); code != 0) return code;
    return failed_ || (written_ == 0 && has_withheld_above_) ? 1 : 0;
  }

 private:
  std::vector<artifact::Entry> bring(const KeptJob& job, const std::vector<artifact::Entry>& wanted,
                                     const std::string& target, const artifact::Sparing& sparing) {
    const Status made = posix::make_folders(target, 0777);
    Result<artifact::Delivered> delivered =
        made.ok() ? job.bring(wanted, target, sparing) : Result<artifact::Delivered>(made.error());
    if (!delivered.ok()) {
      fail(delivered.error());
      return {};
    }
    std::vector<std::string> failures;
    for (const artifact::Undelivered& undelivered : delivered.value().failed)
      failures.push_back(undelivered.entry.path + " " + undelivered.reason);
    for (const std::string& message : client::limit_failures(std::move(failures)))
      fail({Code::io, message});
    std::vector<std::string> conflicts;
    for (const auto& [path, beside] : delivered.value().spared)
      conflicts.push_back(
          (is_source() ? kept_beside(path, beside) : client::spared_words(path, beside)) +
          ". Use --force to overwrite the local file");
    for (const std::string& message : client::limit_conflicts(std::move(conflicts)))
      fail({Code::busy, message});
    client::report_moved_aside(delivered.value().moved_aside, client::Voice(quiet()));
    client::report_withheld(delivered.value().withheld, job.name, client::Voice(quiet()),
                            is_source(), sparing.parents.creates);
    if (sparing.parents.creates) client::record_parent_downloads(delivered.value().done);
    has_withheld_ = has_withheld_ || !delivered.value().withheld.empty();
    for (const artifact::Withheld& file : delivered.value().withheld) {
      if (file.cause != artifact::Withheld::Cause::git) has_withheld_above_ = true;
      // The local file could be taken for the job's.
      if (file.cause == artifact::Withheld::Cause::exists) failed_ = true;
    }
    return std::move(delivered.value().done);
  }

  const ParsedOptions& options_;
  std::vector<std::string> patterns_;  ///< none: everything
  artifact::PathPatterns globs_;
  std::string prefix_;  ///< of the current JobGroup
  Json jobs_ = Json::array();
  std::size_t written_ = 0;
  bool failed_ = false;
  bool has_withheld_ = false;
  bool has_withheld_above_ = false;
  bool some_runs_ = false;
  bool has_environment_ = false;
  std::string last_;                    ///< job
  std::optional<std::string> example_;  ///< of a stored file
};

/// A job of the cluster, with the files that it has.
struct ListedJob {
  const client::ChosenJob& chosen;
  Result<client::JobFiles> files;
  client::PointDirectories directories;
  std::optional<JobSpec> spec =
      {};                   ///< unless it has only undeclared files in existing directories
  std::size_t skipped = 0;  ///< files that --out has delivered
};

std::optional<JobSpec> find_job_spec(client::Session& session, JobId job) {
  const auto found = client::list_jobs(session, client::ask_about(job).queries, true);
  if (!found.ok() || found.value().empty() || !found.value().front().description)
    return std::nullopt;
  return found.value().front().description->spec;
}

dev::SyncRecord sync_record_of(const wire::JobSummary& job) {
  static const std::string state = config::user_folders().value_or({}).state;
  return {state, job};
}

/// Downloads files, and keeps the record of a development session up to date.
Result<artifact::Delivered> download_beside_sync(const wire::JobSummary& job,
                                                 client::JobFiles& files,
                                                 const std::vector<artifact::Entry>& wanted,
                                                 const std::string& target,
                                                 artifact::Sparing sparing,
                                                 const client::Voice& voice, bool shows_progress) {
  JobSpec spec;
  spec.command = job.command;
  files.set_program(client::program_of(spec));
  files.set_sweep(*job.sweep);
  dev::SyncRecord synced = sync_record_of(job);
  if (!synced.load()) return files.bring(wanted, target, shows_progress, sparing);
  const posix::Fd announcement = synced.announce_download(target, wanted);
  sparing.replaceable_at = posix::wall_clock();
  const Status saved = synced.back_up(target, wanted);
  sparing.replaceable = synced.replaceable();
  auto delivered =
      saved.ok() ? files.bring(wanted, target, shows_progress, sparing) : saved.error();
  if (const std::string backup = synced.finish_backup(); !backup.empty())
    voice.say("your previous versions of the replaced files are in " + backup);
  // Without the record, a later --sync reports a conflict, and loses nothing.
  if (delivered.ok()) (void)synced.add_fetched(target, delivered.value().done);
  return delivered;
}

/// One round trip lists the files of all jobs, and finds the descriptions that some of them need.
std::vector<ListedJob> list_files(client::Session& session, std::span<const client::ChosenJob> jobs,
                                  const Getting& getting) {
  const auto details_of = [](JobId job) {
    return wire::ListJobs{client::ask_about(job).queries, true};
  };
  const auto changes_of = [&](const client::ChosenJob& chosen) {
    wire::AskResults request = client::results_so_far(chosen, getting.patterns());
    request.with_changes = true;
    return request;
  };
  std::vector<wire::Question> requests;
  for (const client::ChosenJob& chosen : jobs) {
    requests.emplace_back(changes_of(chosen));
    requests.emplace_back(details_of(chosen.job.id));
  }
  session.prefetch(requests);
  std::vector<ListedJob> all;
  all.reserve(jobs.size());
  for (const client::ChosenJob& chosen : jobs) {
    ListedJob& listed =
        all.emplace_back(ListedJob{chosen,
                                   client::JobFiles::ask(session, changes_of(chosen), chosen.tasks),
                                   {session, chosen.job.id}});
    if (!listed.files.ok()) continue;
    client::JobFiles& files = listed.files.value();
    if (getting.is_per_task()) files.separate_tasks();
    if (!files.has_declared() && files.removed().empty() && files.made_directories().empty() &&
        std::ranges::none_of(files.listed(), is_above, &wire::ResultFile::path))
      continue;
    listed.spec = find_job_spec(session, chosen.job.id);
    if (getting.has_patterns() || getting.follows() || !files.has_delivered()) continue;
    const std::size_t before = files.entries().size();
    const std::string submitted = listed.spec ? listed.spec->folder : ".";
    if (listed.directories.place(files, submitted).ok()) files.exclude_delivered(submitted);
    listed.skipped = before - files.entries().size();
  }
  return all;
}

/// Jobs with few bytes get them in one round trip together.
void prefetch_small_jobs(client::Session& session, const std::vector<ListedJob>& jobs,
                         Getting& getting) {
  constexpr std::uint64_t max_job_bytes = std::uint64_t{1} << 20U;
  std::vector<wire::Question> requests;
  for (const ListedJob& job : jobs) {
    if (jobs.size() == 1 || getting.extends() || !job.files.ok()) continue;
    std::set<std::string> omitted;
    const std::vector<artifact::Entry> wanted =
        getting.select(job.files.value().entries(), omitted);
    std::uint64_t bytes = 0;
    for (const artifact::Entry& file : wanted) bytes += file.size_bytes;
    if (auto request =
            bytes <= max_job_bytes ? job.files.value().sole_request(wanted) : std::nullopt)
      requests.emplace_back(*std::move(request));
  }
  session.prefetch(requests);
}

void get_job(ListedJob& listed, bool several, Getting& getting) {
  auto& [chosen, files, directories, spec, skipped] = listed;
  const wire::JobSummary& job = chosen.job;
  if (!files.ok()) return getting.fail(files.error());
  // The directories of skipped files must not appear empty.
  std::set<std::string> unskipped;
  for (const wire::ResultFile& file : files.value().listed())
    if (skipped > 0) unskipped.insert(relative_path(file.path));
  const auto is_wanted = [&, are_all = skipped == 0](const std::string& path) {
    return are_all ? getting.selects(path) : unskipped.contains(path);
  };
  const std::string target = getting.target_of(getting.name_of(chosen), several);
  if (const Status placed = directories.place(files.value(), target, is_wanted); !placed.ok())
    return getting.fail(placed.error());
  if (skipped > 0 && getting.has_target() && !getting.quiet())
    complain("skipping " + counted(skipped, "file") + " that --out has downloaded to " +
             printable(spec ? spec->folder : ".") + ". Add the pattern '**' to download all files");
  dev::SyncRecord synced = sync_record_of(job);
  std::vector<artifact::Entry> entries = files.value().entries();
  const bool skips_synced = synced.load() && !getting.has_patterns();
  if (skips_synced)
    std::erase_if(entries,
                  [&](const artifact::Entry& file) { return synced.is_synced_copy(file); });
  const bool shows = !getting.quiet() && ::isatty(STDERR_FILENO) != 0;
  const auto bring = [&](const auto& wanted, const std::string& into,
                         const artifact::Sparing& sparing) {
    return download_beside_sync(job, listed.files.value(), wanted, into, sparing,
                                client::Voice(getting.quiet()), shows);
  };
  // The directories of skipped files must not appear empty, or count as a download.
  const bool has_changes = skipped == 0 || (!entries.empty() && spec &&
                                            getting.parent_rules(spec->folder, several).creates);
  const bool may_delete = spec && !*spec->is_session && job.is_own && job.ended_at &&
                          (getting.has_patterns() || !files.value().ran_on_worker());
  getting.get(
      {job.id, getting.name_of(chosen), !job.ended_at, job.command, synced.selected_at(),
       std::move(entries), bring, spec && job.is_own ? spec->outputs : std::vector<std::string>(),
       spec ? spec->folder : "", has_changes ? &files.value() : nullptr, may_delete,
       skips_synced ? &synced : nullptr},
      several);
  for (const std::string& warning : files.value().take_warnings()) complain(warning);
  const std::string& lacking = files.value().lacking();
  if (lacking.empty()) return;
  // A task that never finished has promised nothing beyond its checkpoint.
  const bool has_checkpoint_only =
      job.tasks == 1 && !files.value().entries().empty() &&
      std::ranges::all_of(files.value().missing(), [](const wire::MissingFiles& missing) {
        return missing.cause == wire::MissingFiles::Cause::interrupted;
      });
  has_checkpoint_only ? complain(lacking) : getting.fail({Code::not_found, lacking});
}

void get_jobs(client::Session& session, std::span<const client::ChosenJob> jobs, bool several,
              Getting& getting) {
  std::vector<ListedJob> listed = list_files(session, jobs, getting);
  prefetch_small_jobs(session, listed, getting);
  std::vector<wire::ForgetFiles> reports;
  for (ListedJob& job : listed) {
    get_job(job, several, getting);
    if (job.files.ok())
      std::ranges::move(job.files.value().take_reports(wire::FileUse::fetched),
                        std::back_inserter(reports));
  }
  // The peers only use them to choose what to delete first on a full disk.
  (void)client::send_reports(session, std::move(reports));
}

void get_source(client::Session& session, const wire::JobSummary& job, bool several,
                Getting& getting) {
  Result<client::JobSource> listed = client::list_source(session, job.id);
  if (!listed.ok()) return getting.fail(listed.error());
  client::JobSource& source = listed.value();
  const client::Voice voice(getting.quiet());
  const std::vector<std::string> patterns = source.with_project_git(getting.patterns());
  if (const std::string all = source.project_pattern(); patterns.empty() && !all.empty())
    voice.say(name_of_job(job.id) +
              " also had other files of its project. To include them, run: gpl get --source " +
              std::to_string(job.id.value) + " " + all);
  source.files.keep_only(
      [&](const wire::ResultFile& file) { return source.selects(patterns, file.path); });
  if (source.files.listed().empty())
    return getting.fail({Code::not_found, name_of_job(job.id) + " has no " +
                                              (getting.has_patterns() ? "matching " : "") +
                                              "source files"});
  const auto bring = [&](const auto& wanted, const std::string& target, artifact::Sparing sparing) {
    sparing.gate.typed_patterns = patterns;
    auto delivered = source.files.bring(wanted, target, voice.shows_progress(), sparing);
    artifact::DestinationLinks links(target, sparing.links);
    std::vector<artifact::Entry> directories;
    for (const std::string& path : source.files.directories())
      if (source.selects(patterns, path) && !links.on_way_to(enclosed_path(path) + "/"))
        directories.emplace_back().path = enclosed_path(path);
    for (std::string& pattern : sparing.gate.typed_patterns) pattern = enclosed_path(pattern);
    const auto create = [&](const std::vector<artifact::Entry>& admitted) {
      for (const artifact::Entry& each : admitted)
        if (Status made = posix::make_folders(joined({target, each.path}, "/"), 0777); !made.ok())
          getting.fail(made.error());
      return artifact::Delivered();
    };
    // Directories have no content to inspect.
    (void)artifact::WriteGate(target, sparing.gate).pass("/dev/null", directories, create);
    return delivered;
  };
  // Every existing file counts as the user's, however old it is.
  getting.get({job.id, getting.name_of({job, {}}), false, job.command, Instant{-1},
               source.files.entries(), bring},
              several);
  for (const std::string& warning : source.files.take_warnings()) complain(warning);
  if (!getting.has_patterns() && !source.data.empty())
    voice.say("--data is left out unless a PATTERN names it: " + shell_words(source.data));
}

/// Mirrors the jobs until they end, and marks them as ended. Returns an interrupting signal, or 0.
Result<int> follow_files(Call& call, JobGroup& group, bool several, Getting& getting,
                         const std::function<bool()>& is_outdated) {
  std::vector<client::ChosenJob>& jobs = group.jobs;
  if (std::ranges::all_of(jobs, wire::has_ended, &client::ChosenJob::job)) return 0;
  std::vector<client::MirroredJob> mirrored;
  for (client::ChosenJob& chosen : jobs) {
    wire::JobSummary& job = chosen.job;
    if (job.ended_at && several) continue;
    const JobSpec spec = find_job_spec(*group.session, job.id).value_or(JobSpec());
    if (spec.staging == StagingMode::none)
      return Error{
          Code::not_found,
          name_of_job(job.id) + " uses --no-stage, so it writes directly to " + spec.folder};
    // A refusal would otherwise be retried until the job ends.
    if (!job.is_own)
      if (auto files = client::JobFiles::ask(*group.session, client::results_so_far(chosen));
          !files.ok())
        return files.error();
    const auto select = [&job, &getting](std::vector<artifact::Entry> files) {
      if (dev::SyncRecord synced = sync_record_of(job); synced.load())
        std::erase_if(files, [&](const auto& file) { return synced.is_synced_copy(file); });
      std::set<std::string> omitted;
      return getting.select(files, omitted);
    };
    const auto download = [&job, &call](client::JobFiles& files, const std::string& target,
                                        artifact::Sparing sparing) {
      sparing.gate.postpones_repositories = true;
      return download_beside_sync(job, files, files.entries(), target, std::move(sparing),
                                  call.voice, false);
    };
    mirrored.push_back({chosen, getting.target_of(getting.name_of(chosen), several),
                        getting.sparing_for(job.id, sync_record_of(job).selected_at(), true,
                                            job.is_own ? spec.outputs : std::vector<std::string>(),
                                            getting.parent_rules(spec.folder, several)),
                        getting.is_per_task(), select, download});
    job.ended_at = posix::wall_clock();
  }
  call.voice.say("following the files of job " + client::selector_of(jobs) +
                 ". Ctrl-C stops only the download");
  return client::mirror_jobs(*group.session, mirrored, call.voice, is_outdated);
}

/// The same, including the jobs that join the sweep in the meantime.
Result<int> follow_sweep(Call& call, JobGroup& group, Getting& getting) {
  for (JobId seen = group.jobs.back().job.id;;) {
    std::vector<JobId> joined;
    const auto has_grown = [&] {
      const wire::JobQuery later{wire::JobQuery::Which::range, JobId{seen.value + 1},
                                 JobId{std::numeric_limits<std::int64_t>::max()}, true};
      const auto jobs = client::list_jobs(*group.session, {later}, false).value_or({});
      if (!jobs.empty()) seen = jobs.back().id;
      joined.append_range(client::jobs_of_sweep(jobs, group.jobs.back().job));
      return !joined.empty();
    };
    Result<int> signal = follow_files(call, group, false, getting, has_grown);
    if (!signal.ok() || signal.value() != 0 || !has_grown()) return signal;
    for (const client::ChosenJob& chosen : group.jobs)
      if (!std::ranges::contains(joined, chosen.job.id)) joined.push_back(chosen.job.id);
    auto runs = client::newest_runs(*group.session, joined);
    if (!runs.ok()) return runs.error();
    group.jobs = std::move(runs).value();
  }
}

std::string get_fault(const ParsedOptions& options) {
  for (const char* other : {"follow", "in-place", "per-task"})
    if (options.has("source") && options.has(other))
      return std::string("--source cannot be combined with --") + other;
  return "";
}

int get(Call& call) {
  const std::vector<std::string>& words = call.options.rest;
  if (words.empty())
    return usage_error("get",
                       "missing JOB: a number, a name, 'last' or 'all'. Run 'gpl status' or 'gpl "
                       "history' to list jobs");
  const auto patterns = std::find_if(words.begin() + 1, words.end(), [](const std::string& word) {
    return !parse_job_selector(word).ok();
  });
  auto groups = choose_job_groups(call.options, call.voice, {words.begin(), patterns},
                                  {.whole_sweep = !call.options.has("source")});
  if (!groups.ok()) return complain_for("get", groups.error(), 1);
  const std::vector<client::ChosenJob>& first = groups.value().front().jobs;
  const bool is_sweep = patterns == words.begin() + 1 && first.front().job.name == words.front();
  const bool several = !is_sweep && (groups.value().size() > 1 || first.size() > 1);
  Getting getting(call.options, client::normalize_typed_patterns({patterns, words.end()}));
  for (JobGroup& group : groups.value()) {
    client::set_names_private_queue(!group.prefix.empty());
    getting.set_prefix(group.prefix);
    if (getting.is_source()) {
      for (const client::ChosenJob& chosen : group.jobs)
        get_source(*group.session, chosen.job, several, getting);
      continue;
    }
    const Result<int> signal =
        !getting.follows() ? 0
        : is_sweep         ? follow_sweep(call, group, getting)
                           : follow_files(call, group, several, getting, [] { return false; });
    if (!signal.ok()) return complain_for("get", signal.error(), 1);
    if (signal.value() != 0) return 128 + signal.value();
    for (std::span<const client::ChosenJob> rest = group.jobs; !rest.empty();) {
      const std::size_t count =
          std::min<std::size_t>(rest.size(), transfer::FetchScheduler::max_window);
      get_jobs(*group.session, rest.first(count), several, getting);
      rest = rest.subspan(count);
    }
  }
  return getting.finish();
}

}  // namespace

const Command get_command = {.name = "get",
                             .summary = "download a job's output files",
                             .run = get,
                             .options = get_rows,
                             .help = get_help_head,
                             .takes = Takes::kept_job,
                             .fault = get_fault};

}  // namespace gpl::cmd
