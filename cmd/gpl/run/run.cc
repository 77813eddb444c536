#include <unistd.h>

#include <csignal>
#include <filesystem>
#include <utility>

#include "commands.h"
#include "gpl/artifact/write_gate.h"
#include "gpl/attempt/caller_guard.h"
#include "gpl/client/caller_state.h"
#include "gpl/client/callers_python.h"
#include "gpl/client/job_choice.h"
#include "gpl/client/job_grid.h"
#include "gpl/client/job_platform.h"
#include "gpl/client/job_words.h"
#include "gpl/client/left_behind.h"
#include "gpl/client/peer_run.h"
#include "gpl/client/port_forward.h"
#include "gpl/client/private_queue.h"
#include "gpl/client/project_layout.h"
#include "gpl/client/run_report.h"
#include "gpl/client/submission.h"
#include "gpl/client/taken_files.h"
#include "gpl/config/private_queue.h"
#include "gpl/core/attempt.h"
#include "gpl/core/job_kind.h"
#include "gpl/jobspec/batch_sizing.h"
#include "gpl/jobspec/dry_run.h"
#include "gpl/jobspec/ignored_options.h"
#include "gpl/jobspec/job_request.h"
#include "gpl/jobspec/project_defaults.h"
#include "gpl/posix/clock.h"
#include "gpl/posix/crash_report.h"
#include "gpl/posix/file.h"
#include "gpl/probe/last_crash.h"
#include "gpl/views/json.h"

namespace gpl::cmd {
namespace {

constexpr const char* run_help_head =
    R"(Run a command in a private copy of this directory, stream its output, and
download the files that it changed.

  gpl run --gpus 1 python train.py --lr 0.1
  gpl run --out 'out/*.mp4' --time-limit 2h -- bash transcode.sh
  gpl run -- make test

Usage: gpl run [OPTIONS] [--] COMMAND [ARG...]
       gpl run [OPTIONS] FILE.toml [-- ARG...]
       gpl run [OPTIONS] SCRIPT [ARG...]

In a cluster, the job is queued and runs on a machine that meets its needs.
Without one, it runs in your private queue on this machine. Either way, 'gpl
status', 'gpl logs' and 'gpl rerun' know it afterwards. It inherits your
variables, and reads piped input. Ctrl-C interrupts the job. In a cluster,
Ctrl-\ detaches and leaves it running.
FILE.toml is a job file, which holds a command and its options; see gpl-job(5).
SCRIPT is a Slurm batch script with #SBATCH lines; see gpl-sbatch(7).
Options default to the project's .gpl.toml, or [tool.gpl] in its pyproject.toml.
)";
constexpr const char* run_help_tail =
    R"(
Exit code: the command's own, or 128+N if signal N killed it; 124 time limit;
125 gpl failed; 126 not executable; 127 not found; 130 cancelled; 131 detached;
2 usage error.
)";

constexpr const char* submit_help_head =
    R"(Queue a command with a copy of this directory and print its job number.

  gpl submit --gpus 1 -- python train.py
  gpl submit --after 12 --retries 2 -- ./evaluate.sh
  job=$(gpl submit --array 0-999 -- ./score.sh) && gpl wait "$job"

Usage: gpl submit [OPTIONS] [--] COMMAND [ARG...]
       gpl submit [OPTIONS] FILE.toml [-- ARG...]
       gpl submit [OPTIONS] SCRIPT [ARG...]

Without a cluster, it starts a private queue on this machine. It returns once
the job and its files are stored there, and does not wait for jobs named by
--after or --data. Pass the printed number to gpl status, logs, wait, attach,
cancel or get. FILE.toml is a job file, which holds a command and its options;
see gpl-job(5). SCRIPT is a Slurm batch script with #SBATCH lines, which OPTIONS
override; see gpl-sbatch(7).
)";
constexpr const char* submit_help_tail =
    R"(
Exit code: 0 queued; 125 job rejected or cluster unreachable; 2 usage error.
)";

constexpr OptionRow attach_rows[] = {
    follow_links_row,
    {"everyone", Kind::flag, "", "Options:", "make 'last' include other users' jobs"},
    {"json", Kind::flag, "", "Options:",
     "print a JSON report to stdout when the job ends. The job's own stdout is redirected to "
     "stderr"},
    {"quiet", Kind::flag, "", "Options:", "suppress gpl's own messages, except errors"},
    local_row,
    peers_row,
};

constexpr const char* attach_help_head =
    R"(Stream a job's output from the start, wait for it, and download its results.

  gpl attach 12
  gpl attach last --json

Usage: gpl attach [OPTIONS] JOB

JOB is a job number, a job name or 'last' (your newest job). Unlike in 'gpl
run', Ctrl-C detaches and leaves the job running. A job started with --tty
receives Ctrl-C itself; use Ctrl-\ to detach from it. In the directory from which
you submitted the job, all its changes are downloaded, unless --out names some.
)";
constexpr const char* attach_help_tail =
    R"(
Exit code: the job's, as for 'gpl run'; 125 if there is no such job.
)";

std::optional<wire::JobSummary> summary_of(client::Session& session, JobId job) {
  Result<wire::JobList> list = session.ask_for<wire::JobList>(client::ask_about(job));
  if (!list.ok() || list.value().jobs.empty()) return std::nullopt;
  return std::move(list.value().jobs.front());
}

/// The object, as gpl-run(1) documents it, with a newline.
std::string format_run_report(const JobSpec& spec, const client::RunReport& report) {
  const auto& usage = report.usage;
  return to_text({
      {"schema", 1},
      {"job", report.job},
      {"name", or_null(spec.name)},
      {"command", spec.command},
      {"outcome", report.outcome ? views::outcome_json(*report.outcome) : Json(nullptr)},
      {"exit_status", report.exit_status},
      {"started_ms", or_null(report.started_ms)},
      {"ended_ms", or_null(report.ended_ms)},
      {"user_us", usage ? Json(usage->user_us) : Json(nullptr)},
      {"system_us", usage ? Json(usage->system_us) : Json(nullptr)},
      {"max_rss_bytes", usage ? Json(usage->max_rss_kib * 1024) : Json(nullptr)},
      {"brought_back", list_of(report.results.brought, views::file_json)},
      {"kept", list_of(report.results.kept, views::file_json)},
      {"peer", or_null(report.peer)},
      {"attempt", or_null(report.attempt)},
  });
}

/// How `gpl run` and `gpl attach` stay with a job of a peer, as their options say.
client::Attachment attachment_of(const JobDescription& job, std::string here, const Call& call,
                                 const ParsedOptions& options) {
  ::signal(SIGPIPE, SIG_IGN);
  const bool to_err = options.has("json");
  client::Attachment attachment;
  attachment.spec = job.spec;
  attachment.taken_at = posix::wall_clock();
  attachment.hide_repetitions = client::may_repeat_itself(job);
  if (!job.spec.terminal)
    attachment.targets.source_directory = job.spec.folder.empty() ? here : job.spec.folder;
  attachment.target_folder = std::move(here);
  attachment.targets.out = to_err ? STDERR_FILENO : STDOUT_FILENO;
  attachment.targets.out_closed = !to_err && (call.closed_stdio >> STDOUT_FILENO & 1U) != 0;
  attachment.on_terminal = !options.has("quiet") && ::isatty(STDERR_FILENO) != 0;
  attachment.is_retried = job.retries > 0;
  attachment.has_checkpoint = static_cast<bool>(job.checkpoint);
  attachment.follows_links = options.has("follow-links");
  attachment.on_loss = job.on_loss;
  if (const auto* array = std::get_if<Array>(&job.shape)) attachment.array = *array;
  attachment.targets.task_folder = options.last("output-dir");
  attachment.targets.tags_tasks =
      attachment.array || (is_service(job) && count_tasks(job.shape) > 1);
  if (const Grid* grid = grid_of(job)) attachment.targets.grid = std::make_shared<Grid>(*grid);
  attachment.targets.of_gang = is_gang(job);
  attachment.shows_progress =
      attachment.array && attachment.on_terminal &&
      (!attachment.targets.task_folder.empty() || (!to_err && ::isatty(STDOUT_FILENO) != 0));
  return attachment;
}

/// Says how it went: the error, or with --json the report. Returns the exit code.
int finish_attached(client::Session& session, const JobSpec& spec,
                    const Result<client::RunReport>& told, const ParsedOptions& options) {
  if (!told.ok()) return complain_of(told.error(), exit_failed);
  if (told.value().exit_status != 0 && !told.value().interrupted)
    client::say_left_behind(session, told.value().job, client::Voice(options.has("quiet")));
  if (!options.has("json")) return told.value().exit_status;
  client::RunReport report = told.value();
  if (report.outcome) {
    if (const auto summary = summary_of(session, report.job)) {
      if (summary->started_at) report.started_ms = summary->started_at->since_epoch_ms;
      if (summary->ended_at) report.ended_ms = summary->ended_at->since_epoch_ms;
    }
  }
  (void)print(format_run_report(spec, report));
  (void)flush_json();
  return report.exit_status;
}

Result<Explanation> explain(client::Session& session, client::SubmissionRequest request) {
  // Who has its data is known by their content. Files are read only for who asks about some.
  if (request.data.empty()) {
    if (Status chosen = client::choose_layout(request); !chosen.ok()) return chosen.error();
    client::detect_platform(request);
    if (Status settled = client::settle_python(session, request, client::Voice(true));
        !settled.ok())
      return std::move(settled).error();
  } else {
    const client::Voice silent(true);
    Result<client::Submission> made = client::Submission::begin(session, request, silent);
    if (!made.ok()) return std::move(made).error();
    if (Status named = made.value().name_trees(silent); !named.ok())
      return std::move(named).error();
    request.job = made.value().job();
  }
  Result<wire::Explained> explained = session.ask_for<wire::Explained>(
      wire::AskExplanation{std::nullopt, request.job.requirement, request.job.spec.time_limit,
                           false, std::optional(*request.job.preemptible)});
  if (!explained.ok()) return std::move(explained).error();
  return for_nodes(std::move(explained.value().explanation), least_peers(request.job.shape));
}

// Shows where the job would run: 0 it fits now, 1 it does not.
int show_explanation(const Result<Explanation>& explanation, const jobspec::JobRequest& asked) {
  if (!explanation.ok()) {
    (void)complain_of(explanation.error(), exit_failed);
    return exit_failed;
  }
  const int shown = print(asked.options.has("json")
                              ? views::explanation_json(explanation.value(), asked.job.requirement)
                              : client::explanation_words(explanation.value(), terminal_width()));
  if (shown != 0) return shown;
  return explanation.value().verdict == Verdict::fits ? 0 : 1;
}

/// A person at a terminal starts what does nothing without one.
bool wants_terminal(const JobSpec& spec) {
  const auto is_among = [](std::string_view names, const std::string& word) {
    return std::ranges::count(split(names, ' '), word) > 0;
  };
  return !spec.pass_stdin &&
         ((spec.command.size() == 1 &&
           is_among("sh bash zsh fish python python3 ipython", spec.command[0])) ||
          is_among("vim nano htop", spec.command[0])) &&
         ::isatty(STDIN_FILENO) != 0;
}

Result<client::RunReport> run(client::Session& session, client::SubmissionRequest request,
                              const jobspec::Surroundings& around, client::Attachment attachment,
                              const client::Voice& voice) {
  client::forward_variables(request.job.spec, around.configuration);
  std::optional<client::PortForward> forward;
  if (request.forward) {
    if (Status bound = forward.emplace(session, around.folders, voice).listen(*request.forward);
        !bound.ok())
      return std::move(bound).error();
    attachment.on_submitted = [&](JobId job) {
      voice.say("forwarding " + net::to_text(forward->address()) + " to " + name_of_job(job));
      forward->follow({"", job, {}});
    };
  }
  Result<client::Submission> submission =
      client::Submission::begin(session, std::move(request), voice);
  if (!submission.ok()) return std::move(submission).error();
  Result<client::RunReport> report =
      client::run_on_peer(session, submission.value(), attachment, voice);
  if (forward && report.ok() && report.value().outcome) forward->finish();
  if (const auto& wish = submission.value().job().checkpoint;
      wish && report.ok() && !report.value().interrupted && !report.value().failed_to_start())
    if (const auto job = summary_of(session, report.value().job);
        job && job->status.checkpoint != CheckpointState::saved)
      voice.say("--checkpoint " + relative_path(wish->folder) + " was " + job->checkpoint +
                (report.value().outcome && std::holds_alternative<Lost>(*report.value().outcome)
                     ? " before the job was lost. To save it sooner, pass --checkpoint-every"
                     : ". A checkpoint is saved only if the job writes files to that directory"));
  return report;
}

Status make_output_directory(const std::string& path, const jobspec::JobRequest& request) {
  const bool is_typed = std::ranges::none_of(request.origins, [](const auto& each) {
    return each.is_default && each.option == "output-dir";
  });
  if (!(is_typed && artifact::names_git(path)) && !artifact::WriteGate(".").allows(path + "/"))
    return Error{Code::denied, "--output-dir: " + in_quotes(path) +
                                   " leads into git's own files. Choose another directory"};
  return posix::make_folders(path, 0777);
}

/// Reports what --skip-existing has left out. Returns the exit code if that is every task.
std::optional<int> report_skipped(const jobspec::JobRequest& request, const client::Voice& voice) {
  if (request.skipped_tasks > 0)
    voice.say("skipped " + counted(request.skipped_tasks, "task") + " whose output exists" +
              (request.skips_all_tasks ? ". There is nothing to run" : ""));
  if (!request.skips_all_tasks) return std::nullopt;
  return request.options.has("json")
             ? print(to_text({{"schema", 1}, {"job", nullptr}}), exit_failed)
             : 0;
}

int show_plan(client::Session& session, std::span<const OptionRow> table,
              const jobspec::JobRequest& asked, const jobspec::Surroundings& around,
              const client::Voice& voice) {
  const Result<std::string> text = jobspec::dry_run_text(session, table, asked, around, voice);
  return text.ok() ? print(text.value()) : complain_of(text.error(), exit_failed);
}

int run(Call& call) {
  if (call.options.has("trust-project")) {
    if (Status saved = jobspec::trust_project(call.voice); !saved.ok())
      return complain_of(saved.error(), exit_failed);
    if (call.options.rest.empty()) return 0;
  }
  std::shared_ptr<artifact::GitListing> listing;
  if (!call.options.has("no-stage") && !call.options.has("explain"))
    if (const Result<std::string> here = current_folder(); here.ok())
      listing = client::begin_listing(here.value());
  Result<jobspec::JobRequest> read =
      jobspec::read_job_request("run", jobspec::run_options, call.options);
  if (!read.ok()) return complain_of(read.error(), exit_failed);
  const jobspec::JobRequest& asked = read.value();
  const Result<jobspec::Surroundings> around = jobspec::look_around();
  if (!around.ok()) return complain_of(around.error(), exit_failed);
  const auto& [folders, configuration, here] = around.value();
  const client::Voice voice(asked.options.has("quiet"));  // a job file may say so
  if (const std::optional<int> code = report_skipped(asked, voice)) return *code;
  client::ClusterChoice choice = cluster_choice(asked.options, client::QueueUse::attached);
  choice.is_plain = jobspec::is_plain_run(asked);
  // In the queue of its enclosing job, it could wait forever for that job's CPUs.
  if (choice.is_plain && asked.job.requirement.gpus == 0 && asked.job.requirement.cpus)
    client::leave_enclosing_queue(choice);
  // A child peer would not know those jobs.
  if (jobspec::refers_to_queue(asked) && config::find_private_queue(folders.state))
    choice.queue = client::QueueUse::if_present;
  const Result<std::unique_ptr<client::Session>> found =
      client::need_cluster(choice, folders, voice);
  if (!found.ok()) return complain_of(found.error(), exit_failed);
  client::Session& session = *found.value();
  const bool is_plain = choice.is_plain && client::can_offer_guard(session);
  jobspec::size_batch_job(session, asked, read.value().job, voice);
  read.value().job.spec.offers_stdin =
      !asked.job.spec.pass_stdin && client::may_have_input() &&
      check_kind(kind_of(asked.job).with({JobTrait::input}).without({JobTrait::preemptible})).ok();
  Result<client::SubmissionRequest> request = jobspec::submission_of(asked, folders, here);
  if (!request.ok()) return complain_of(request.error(), exit_failed);
  jobspec::warn_of_ignored_options(asked, jobspec::RunMode::attached);
  if (asked.options.has("dry-run") && !asked.options.has("explain"))
    return show_plan(session, jobspec::run_options, asked, around.value(), voice);
  request.value().listing = std::move(listing);
  JobDescription& job = request.value().job;
  if (!is_plain && !asked.options.has("notify")) job.notify = configuration.notify;
  // The guard has no standard error to report a crash on.
  if (is_plain) posix::record_crash_in(probe::last_crash_path(folders.state));
  // A job that may start again needs its input replayed.
  const bool hands_input = is_plain && takes_stdin(job.spec) && !job.spec.terminal &&
                           job.retries == 0 && job.on_loss == OnLoss::wait && !*job.spec.batch &&
                           !*job.preemptible;
  const auto guard = is_plain ? attempt::CallerGuard::start(session.queue_directory(), hands_input)
                              : std::unique_ptr<attempt::CallerGuard>();
  if (!guard.ok()) return complain_of(guard.error(), exit_failed);
  if (is_plain) job.requirement.guard_id = guard.value()->id();
  if (is_plain) *job.requirement.hosts = {};  // A script's #SBATCH lines are for another cluster.
  client::choose_python(request.value(), is_plain, voice);
  if (asked.options.has("explain"))
    return show_explanation(explain(session, std::move(request).value()), asked);
  if (wants_terminal(asked.job.spec))
    voice.say(
        "this command has no terminal and its standard input is empty. For an interactive session, "
        "use 'gpl run -t'");
  client::Attachment attachment = attachment_of(asked.job, here, call, asked.options);
  attachment.ends_with_client = is_plain || session.is_child_peer();
  if (hands_input) attachment.spec.offers_stdin = attachment.spec.pass_stdin = false;
  attachment.typed_outputs = request.value().typed_outputs;
  attachment.downloads_changes = asked.downloads_changes;
  attachment.required_outputs = asked.required_outputs;
  if (const auto rows = asked.attachments.find(attempt::grid_path); rows != asked.attachments.end())
    if (Status loaded = client::decode_grid_rows(rows->second, *attachment.targets.grid);
        !loaded.ok())
      return complain_of(loaded.error(), exit_failed);
  if (const std::string& folder = attachment.targets.task_folder; !folder.empty())
    if (Status made = make_output_directory(folder, asked); !made.ok())
      return complain_of(made.error(), exit_failed);
  Result<client::RunReport> report =
      run(session, std::move(request).value(), around.value(), attachment, voice);
  if (is_plain && report.ok() && report.value().outcome &&
      !std::holds_alternative<FailedToStart>(*report.value().outcome))
    report.value().usage = guard.value()->finish();
  if (report.ok() && report.value().outcome && !asked.options.has("json"))
    client::offer_to_start_again(*report.value().outcome, here, voice);
  return finish_attached(session, asked.job.spec, report, asked.options);
}

int plan_submission(jobspec::JobRequest& asked, const client::Voice& voice) {
  const Result<jobspec::Surroundings> around = jobspec::look_around();
  if (!around.ok()) return complain_of(around.error(), exit_failed);
  const auto session = open_session(asked.options, voice, client::QueueUse::create);
  if (!session.ok()) return complain_of(session.error(), exit_failed);
  jobspec::size_batch_job(*session.value(), asked, asked.job, voice);
  jobspec::warn_of_ignored_options(asked, jobspec::RunMode::detached);
  return show_plan(*session.value(), jobspec::submit_options, asked, around.value(), voice);
}

int submit(Call& call) {
  Result<jobspec::JobRequest> asked =
      jobspec::read_job_request("submit", jobspec::submit_options, call.options);
  if (!asked.ok()) return complain_of(asked.error(), exit_failed);
  const ParsedOptions& options = asked.value().options;
  const client::Voice voice(options.has("quiet"));  // a job file may say so
  if (const std::optional<int> code = report_skipped(asked.value(), voice)) return *code;
  if (options.has("dry-run")) return plan_submission(asked.value(), voice);
  const Result<jobspec::SubmittedJob> job = jobspec::submit_request(asked.value(), voice);
  if (!job.ok()) return complain_of(job.error(), exit_failed);
  if (options.has("json"))
    return print(to_text({{"schema", 1}, {"job", job.value().id}}), exit_failed);
  return print(client::job_argument(job.value().id) + "\n", exit_failed);
}

int attach(Call& call) {
  Result<std::string> here = current_folder();
  if (!here.ok()) return complain_for("attach", here.error(), exit_failed);
  wire::JobSummary& job = call.jobs.front().job;
  (void)client::load_grid_rows(*call.session, job);  // they only label the output
  client::Attachment attachment = attachment_of(job.description.value_or(JobDescription()),
                                                std::move(here).value(), call, call.options);
  attachment.taken_at = job.submitted_at;
  attachment.only_looks = true;
  attachment.is_own = job.is_own;
  const JobSpec& spec = attachment.spec;
  std::error_code missing;
  attachment.is_submitted_directory =
      job.is_own && !*spec.is_session &&
      std::filesystem::equivalent(spec.folder, attachment.target_folder, missing);
  attachment.downloads_changes =
      attachment.is_submitted_directory && *spec.downloads_changes && spec.outputs.empty();
  // The job that it resumes may have written them.
  if (*spec.required_outputs &&
      !(job.description->checkpoint && *job.description->checkpoint->resumes))
    attachment.required_outputs = **spec.required_outputs;
  // Who began it has the input; but anybody may type at a terminal.
  attachment.spec.offers_stdin = false;
  attachment.spec.pass_stdin =
      attachment.spec.terminal && !job.ended_at && ::isatty(STDIN_FILENO) != 0;
  const Result<client::RunReport> report =
      client::attach_to(*call.session, job.id, attachment, call.voice);
  return finish_attached(*call.session, attachment.spec, report, call.options);
}

}  // namespace

const Command run_command = {.name = "run",
                             .summary = "run a command as a job and wait for it",
                             .run = run,
                             .options = jobspec::run_options,
                             .help = run_help_head,
                             .more_help = run_help_tail,
                             .takes = Takes::job_file_or_command,
                             .place = OptionPlace::before_words};

const Command submit_command = {.name = "submit",
                                .summary = "queue a job and print its number",
                                .run = submit,
                                .options = jobspec::submit_options,
                                .help = submit_help_head,
                                .more_help = submit_help_tail,
                                .takes = Takes::job_file_or_command,
                                .place = OptionPlace::before_words};

const Command attach_command = {.name = "attach",
                                .summary = "reconnect to a job and wait for it",
                                .run = attach,
                                .options = attach_rows,
                                .help = attach_help_head,
                                .more_help = attach_help_tail,
                                .takes = Takes::job,
                                .needs = Needs::job,
                                .no_job = exit_failed};

}  // namespace gpl::cmd
