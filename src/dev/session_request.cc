#include "gpl/dev/session_request.h"
#include "gpl/client/job_grid.h"

#include <algorithm>
#include <cstdlib>

#include "gpl/attempt/task_lines.h"
#include "gpl/client/fetch_attachment.h"
#include "gpl/client/private_queue.h"
#include "gpl/config/caller_variables.h"
#include "gpl/core/grid.h"
#include "gpl/core/job_fields.h"
#include "gpl/jobspec/ignored_options.h"
#include "gpl/jobspec/job_request.h"

namespace gpl::dev {
namespace {

constexpr std::string_view client_options =
    "name sync from edit-ssh-config json quiet peers no-default";
constexpr std::string_view gpu_options =
    "gpus gpu gpu-memory gpu-share gpu-model compute-capability";
constexpr std::string_view other_origin_options =
    "cpus memory on exclude env env-file secret time-limit gpu-idle-limit priority allow-pending";

void make_session(JobSpec& spec, const std::string& name) {
  spec.name = name;
  spec.is_session = true;
  spec.port = std::optional(JobPort{});
}

/// `job` has what the options alone describe. Retries, limits and the like are not inherited.
void inherit_job(JobDescription& job, const client::ChosenJob& origin) {
  const JobDescription& old = *origin.job.description;
  JobSpec& spec = job.spec;
  copy_fields(FieldUse::session, old, job);
  if (old.spec.variables_tree->empty())
    spec.env.insert(spec.env.begin(), old.spec.env.begin(), old.spec.env.end());
  // Another user's job must not choose local paths.
  if (origin.job.is_own) {
    spec.stage = old.spec.stage;
    spec.data = old.spec.data;
  }
  for (const JobInput& input : *old.spec.inputs)
    if (!is_value_input(old.spec, input)) spec.inputs->push_back(input);
  const bool has_outputs =
      origin.job.started_at && !*origin.job.has_no_rows && old.spec.staging != StagingMode::none;
  if (has_outputs) {
    spec.inputs->push_back({origin.job.id, ".", ".", origin.tasks});
    job.after.push_back({origin.job.id, After::start});  // other tasks may still run
  }
  depend_on_inputs(job);
  job.has_lines = old.has_lines && !old.spec.calls;
  // The task keeps its number, and with it its line and its checkpoint.
  if (origin.tasks) job.shape = Array{*origin.tasks, std::nullopt};
  if (const Grid* grid = grid_of(old); grid != nullptr && origin.tasks)
    std::get<Array>(job.shape).grid = Boxed(*grid);
  if (const auto* array = std::get_if<Array>(&old.shape))
    for (const EnvironmentVariable& whole : slurm_variables_of(*array))
      spec.env.insert(spec.env.begin(), whole);
  if (!job.checkpoint) return;
  job.checkpoint->rerun_of = origin.job.id;
  job.checkpoint->generation = Generation::latest;
  job.checkpoint->resume_arguments->clear();
  // The outputs include a pattern's saved changes, or newer ones.
  job.checkpoint->resumes = origin.job.status.checkpoint == CheckpointState::saved &&
                            !(has_outputs && *job.checkpoint->is_pattern);
}

Requirement merge_requirements(Requirement old, const Requirement& given,
                               const cli::ParsedOptions& options) {
  if (std::ranges::any_of(options.values,
                          [](const auto& each) { return has_word(gpu_options, each.first); })) {
    old.gpus = options.has("gpus") ? given.gpus : std::max(old.gpus, given.gpus);
    old.kind = given.kind;
    old.gpu_memory_bytes = given.gpu_memory_bytes;
    old.gpu_share = given.gpu_share;
    old.gpu_model = given.gpu_model;
    old.compute_capability = given.compute_capability;
    old.checks_builds = given.checks_builds;
  }
  if (given.cpus) old.cpus = given.cpus;
  if (given.memory_bytes) old.memory_bytes = given.memory_bytes;
  if (options.has("on") || options.has("exclude")) {
    old.on = given.on;
    old.exclude = given.exclude;
  }
  std::erase_if(old.data, [](const DataSet& set) { return set.kind == DataSet::Kind::arguments; });
  return old;
}

}  // namespace

bool has_job_options(const cli::ParsedOptions& options) {
  return !std::ranges::all_of(
      options.values, [](const auto& each) { return has_word(client_options, each.first); });
}

Result<jobspec::JobRequest> read_session_request(const cli::ParsedOptions& options,
                                                 const std::string& name) {
  cli::ParsedOptions given = options;
  given.rest = {"--", "sshd"};
  Result<jobspec::JobRequest> request =
      jobspec::read_job_request("dev", jobspec::dev_options, given);
  if (!request.ok()) return request.error();
  request.value().invocation.clear();
  JobSpec& spec = request.value().job.spec;
  spec.command = {"gpl", "dev"};
  make_session(spec, name);
  return request;
}

Result<JobId> submit_session(const cli::ParsedOptions& options, const std::string& name,
                             const client::Voice& voice) {
  const Result<jobspec::JobRequest> request = read_session_request(options, name);
  if (!request.ok()) return request.error();
  const Result<jobspec::SubmittedJob> submitted = jobspec::submit_request(request.value(), voice);
  if (!submitted.ok()) return submitted.error();
  return submitted.value().id;
}

Result<client::ChosenJob> choose_origin(client::Session& peer, const std::string& selector) {
  Result<client::ChosenJob> origin = client::choose_job(peer, selector, {.details = true});
  if (!origin.ok()) return origin;
  auto& [job, tasks] = origin.value();
  if (!job.description)
    return Error{Code::denied,
                 "permission denied: " + name_of_job(job.id) + " belongs to another user"};
  const JobShape& shape = job.description->shape;
  if (tasks && (tasks->count() != 1 || tasks_among(shape, *tasks).empty()))
    return Error{Code::invalid,
                 "--from: " + in_quotes(selector) + " is not one task of " + name_of_job(job.id)};
  if (tasks) tasks = array_tasks_of(*tasks);
  if (!tasks && std::holds_alternative<Array>(shape)) {
    const TaskId task =
        job.failed_tasks.empty() ? tasks_of(shape).first : job.failed_tasks.front().first;
    tasks = TaskRange{task, task};
  }
  if (std::holds_alternative<Single>(shape)) tasks.reset();
  return origin;
}

Result<JobId> submit_session_from(client::Session& peer, const client::ChosenJob& origin,
                                  const cli::ParsedOptions& options, const std::string& name,
                                  const client::Voice& voice) {
  for (const auto& [option, values] : options.values)
    if (!has_word(client_options, option) && !has_word(gpu_options, option) &&
        !has_word(other_origin_options, option))
      return Error{
          Code::invalid,
          "--" + option +
              " cannot be combined with --from, which takes it from the job. Omit one of them"};
  cli::ParsedOptions given = options;
  given.rest = {"gpl", "dev", "--from", client::selector_of({origin})};
  Result<jobspec::JobRequest> read = jobspec::read_job(given);
  auto submission = read.ok() ? jobspec::submission_of(read.value(), {}, "/") : read.error();
  const Result<RequestId> id = submission.ok() ? client::draw_request_id() : submission.error();
  if (!id.ok()) return id.error();

  const JobDescription& old = *origin.job.description;
  JobDescription& job = submission.value().job;
  const Requirement requested = job.requirement;
  wire::RerunJob request{id.value(), origin.job.id};
  request.caller = job.spec.caller;
  inherit_job(job, origin);
  job.requirement = merge_requirements(job.requirement, requested, options);
  make_session(job.spec, name);
  read.value().job = job;
  jobspec::warn_of_ignored_options(read.value(), jobspec::RunMode::detached);
  request.description = Boxed(job);
  request.shell = client::shell_for(peer);
  if (!*request.shell) config::restrict_variables(**request.caller, job);
  request.secrets = submission.value().secrets;
  client::NotTaken progress(peer, nullptr, voice);
  const Result<wire::Submitted> submitted = peer.ask_for<wire::Submitted>(request);
  if (!submitted.ok()) return submitted.error();

  std::vector<std::string> command = old.spec.command;
  if (const auto grid = client::find_grid(peer, origin.job.id); grid && origin.tasks)
    command = task_command(command, task_values(*grid, origin.tasks->first)).value_or(command);
  if (*old.line_use != LineUse::argument && origin.tasks) {
    const std::string lines =
        client::fetch_attachment(peer, origin.job.id, attempt::lines_path).value_or("");
    if (const auto line = attempt::line_at(lines, origin.tasks->first.value))
      command = attempt::line_command(command, *old.line_use, *line).value_or(command);
  }
  voice.say("job " + given.rest.back() + " ran: " + shell_words(shortened(command)) +
            (job.has_lines && *old.line_use == LineUse::argument ? " \"$GPL_TASK_LINE\"" : ""));
  if (!old.spec.variables_tree->empty())
    voice.complain("warning: that job's variables are no longer stored, so the session has yours");
  for (const std::string& secret : old.spec.secrets)
    if (std::ranges::count(job.spec.secrets, secret) == 0)
      voice.complain("warning: secrets are not stored, so the session lacks that job's --secret " +
                     secret);
  return submitted.value().job;
}

}  // namespace gpl::dev
