#include "commands.h"
#include "gpl/attempt/attachments.h"
#include "gpl/client/callers_python.h"
#include "gpl/client/submission.h"
#include "gpl/client/text_table.h"
#include "gpl/jobspec/batch_request.h"
#include "gpl/jobspec/job_attachments.h"
#include "gpl/jobspec/job_request.h"
#include "gpl/jobspec/rerun_filter.h"
#include "gpl/jobspec/rerun_order.h"
#include "gpl/slurm/batch_directives.h"
#include "gpl/views/json.h"

namespace gpl::cmd {
namespace {

constexpr OptionRow rerun_rows[] = {
    {"failed", Kind::flag, "", "Options:", "rerun only the jobs and array tasks that failed"},
    {"missing", Kind::flag, "", "Options:",
     "rerun only the jobs and array tasks whose output files are lost, deleted or damaged. With "
     "--failed, rerun both kinds"},
    {"resume", Kind::flag, "", "Options:",
     "continue from the job's --checkpoint, or from the newest one of the jobs that it reran"},
    {"as-it-was", Kind::flag, "", "Options:", "use the original files and Python environment"},
    {"stage", Kind::list, "PATH",
     "Options:", "also upload PATH, even if it is ignored (repeatable)"},
    {"data", Kind::list, "PATH[=NAME]",
     "Options:", "add or replace input data, as in 'gpl run' (repeatable)"},
    {"time-limit", Kind::value, "DUR", "Options:", "replace the time limit, as in 90s or 1h30m"},
    everyone_row,
    {"json", Kind::flag, "", "Options:", "print the new job numbers as JSON"},
    {"quiet", Kind::flag, "", "Options:", "print only the new job numbers and errors"},
    peers_row,
};

constexpr const char* rerun_help_head =
    R"(Submit jobs again with the same options, and print the new job numbers.

  gpl rerun 14.17                   only task 17 of array job 14
  gpl rerun --failed 14             only its failed tasks
  gpl rerun --missing 14            only the tasks whose files are gone
  gpl rerun --resume 12             continue job 12 from its checkpoint
  gpl rerun $(gpl status -q --failed --since 1h)

Usage: gpl rerun [OPTIONS] JOB...

JOB is a job number, a list such as 1-3,8, a job name, 'last' (your newest job)
or 'all' (all your jobs, including ended ones). JOB.N selects task N of an
array. Jobs that are rerun together keep their dependencies on each other.

In the directory where you submitted the job, the new job gets your current
files and secrets. In any other directory, or with --as-it-was, it gets the
files as they were first submitted. --stage, --data and --time-limit work only
with the current files.
)";

/// The current files include the batch script. The job's options stay as they were.
Status take_current_script(jobspec::JobRequest& asked, const client::Voice& voice) {
  const auto stored = asked.attachments.find(attempt::script_path);
  if (stored == asked.attachments.end()) return success();
  const std::string& file = asked.job.spec.command.front();
  Result<std::string> current = jobspec::read_batch_script(file);
  if (!current.ok()) return Error{Code::invalid, current.error().message + ". Try --as-it-was"};
  const auto options_in = [&](const std::string& text) {
    std::vector<std::string> options;
    if (const Result<slurm::BatchDirectives> read = slurm::parse_batch_directives(text, file);
        read.ok())
      for (const slurm::BatchDirective& each : read.value().active)
        options.push_back(each.option.name + "=" + each.option.value);
    return options;
  };
  if (options_in(stored->second) != options_in(current.value()))
    voice.complain("warning: a rerun ignores the changes to the #SBATCH lines of " + file +
                   ". To apply them, use 'gpl submit'");
  stored->second = std::move(current).value();
  return success();
}

/// A job, or tasks of an array.
struct Again {
  const wire::JobSummary& job;
  std::vector<TaskRange> tasks;  ///< none: all of it
  std::vector<Dependency> after;
  bool resumes = false;
};

/// What was typed for it, as far as its description tells: without all that was found then.
Result<jobspec::JobRequest> request_again(client::Session& session, const Again& chosen) {
  jobspec::JobRequest asked;
  JobDescription& job = asked.job = *chosen.job.description;
  job.after = chosen.after;
  if (job.checkpoint) {
    job.checkpoint->rerun_of = chosen.job.id;
    job.checkpoint->resumes = chosen.resumes;
  }
  if (const Status some = chosen.tasks.empty() ? success() : narrow_to(job, chosen.tasks);
      !some.ok())
    return some.error();
  job.tree.clear();
  if (std::erase_if(job.spec.env, [](const EnvironmentVariable& each) {
        return each.name.starts_with("GPL_GIT_");
      }) == 0)
    asked.options.values["no-git"];
  Requirement& needs = job.requirement;
  needs.data.clear();
  if (needs.python) needs.environment = needs.python->environment.root;
  if (needs.environment.empty()) needs.environment = "none";
  if (needs.python) *needs.locked = {};  // gpl added it, and decides again
  needs.python = {};
  for (const std::string& text : std::exchange(job.spec.data, {})) {
    Result<client::DataWish> wish = client::parse_data(text);
    if (!wish.ok()) return wish.error();
    asked.data.push_back(std::move(wish).value());
  }
  // A rerun of another user's job keeps its inputs, but not the options that named them.
  for (const JobInput& input : std::exchange(*job.spec.inputs, {}))
    if (std::ranges::count(asked.data, input.name, &client::DataWish::name) == 0)
      asked.data.push_back({std::to_string(input.job.value), input.path, input.name});
  for (const std::string_view path : attempt::attachments_of(job)) {
    Result<std::string> bytes = jobspec::fetch_attachment(session, chosen.job.id, path);
    if (!bytes.ok()) return bytes.error();
    asked.attachments.emplace(path, std::move(bytes).value());
  }
  return asked;
}

void amend(jobspec::JobRequest& asked, const jobspec::JobRequest& more) {
  JobSpec& spec = asked.job.spec;
  spec.stage.insert(spec.stage.end(), more.job.spec.stage.begin(), more.job.spec.stage.end());
  if (more.job.spec.time_limit) spec.time_limit = more.job.spec.time_limit;
  for (const client::DataWish& wish : more.data) {
    std::erase_if(asked.data, [&](const client::DataWish& old) { return old.name == wish.name; });
    asked.data.push_back(wish);
  }
}

Result<JobId> rerun_as_now(client::Session& session, const Again& chosen,
                           const jobspec::Surroundings& around, const jobspec::JobRequest& more,
                           const client::Voice& voice) {
  Result<jobspec::JobRequest> asked = request_again(session, chosen);
  if (!asked.ok()) return asked.error();
  amend(asked.value(), more);
  if (Status taken = take_current_script(asked.value(), voice); !taken.ok()) return taken.error();
  auto request = jobspec::submission_of(asked.value(), around.folders, around.here);
  if (!request.ok()) return request.error();
  client::choose_python(request.value(), false, voice);
  auto submission = client::Submission::begin(session, std::move(request).value(), voice);
  return submission.ok() ? client::submit_detached(session, submission.value(), voice)
                         : submission.error();
}

Result<JobId> rerun_as_it_was(client::Session& session, const Again& chosen,
                              const client::Voice& voice) {
  const client::NotTaken not_taken(session, nullptr, voice);
  const Result<RequestId> id = client::draw_request_id();
  const auto made = id.ok() ? session.ask_for<wire::Submitted>(wire::RerunJob{
                                  id.value(), chosen.job.id, false, chosen.tasks, chosen.after,
                                  client::enclosing_job(), chosen.resumes})
                            : id.error();
  if (!made.ok()) return made.error();
  return made.value().job;
}

/// Another person's job, which may name any secret or path, gets nothing of this machine.
bool is_from_here(const wire::JobSummary& job, const std::string& here) {
  return job.is_own && job.description && job.description->spec.folder == here &&
         !job.description->spec.calls;
}

void say_which_files(const Call& call, const std::vector<client::ChosenJob>& as_now,
                     const std::vector<client::ChosenJob>& as_then) {
  const auto named = [](const auto& jobs) {
    return client::shortened(client::selector_of(jobs), 200);
  };
  if (!as_now.empty())
    call.voice.say("resubmitted " + named(as_now) +
                   " with the current files (--as-it-was uses the original files). The command, "
                   "variables and task list are the original ones");
  if (!as_then.empty() && !call.options.has("as-it-was")) {
    const wire::JobSummary& first = as_then.front().job;
    const std::string folder = first.description ? first.description->spec.folder : "";
    call.voice.say(
        "resubmitted " + named(as_then) + " with the original files" +
        (is_from_here(first, folder) ? ". To use the current files, rerun from " + folder : ""));
  }
}

void report_checkpoint(Call& call, const wire::JobSummary& old, JobId rerun) {
  if (call.options.has("resume")) {
    const auto job =
        client::choose_job(*call.session, std::to_string(rerun.value), {.details = true});
    if (!job.ok()) return;
    call.voice.say(status_of(job.value().job).checkpoint == CheckpointState::saved
                       ? name_of_job(rerun) + " resumes from the newest checkpoint (" +
                             job.value().job.checkpoint + ")"
                       : name_of_job(old.id) + " saved no checkpoint, so " + name_of_job(rerun) +
                             " starts from the beginning");
  } else if (status_of(old).checkpoint == CheckpointState::saved && !call.options.has("data")) {
    call.voice.say(
        "the new job starts without the checkpoint. To continue from it, run 'gpl rerun --resume " +
        std::to_string(old.id.value) + "'");
  }
}

/// A rerun keeps its inputs, which surprises a user who reruns a whole pipeline.
void warn_of_old_inputs(const Call& call, const wire::JobSummary& old,
                        const jobspec::Reruns& reruns) {
  if (!old.description || call.options.has("data")) return;
  for (const JobInput& input : *old.description->spec.inputs)
    if (const auto rerun = reruns.find(input.job); rerun != reruns.end() && !rerun->second.empty())
      call.voice.complain(
          "the rerun of " + name_of_job(old.id) + " still takes " + in_quotes(input.path) +
          " from " + name_of_job(input.job) + ". To use the files of " +
          name_of_job(rerun->second.back()) + ", run: " +
          printable(shell_words(
              {"gpl", "rerun", std::to_string(old.id.value), "--data",
               std::to_string(rerun->second.back().value) + ":" + input.path + "=" + input.name})));
}

int rerun(Call& call) {
  const jobspec::RerunFilter filter{call.options.has("failed"), call.options.has("missing")};
  if (filter.failed || filter.missing) {
    auto selected = jobspec::select_for_rerun(*call.session, call.jobs, filter, call.voice);
    if (!selected.ok()) return complain_for("rerun", selected.error(), 1);
    call.jobs = std::move(selected).value();
    if (call.jobs.empty())
      call.voice.say(std::string("nothing to rerun: none of the selected jobs ") +
                     (!filter.missing ? "failed"
                      : filter.failed ? "failed or has lost output files"
                                      : "has lost output files"));
  }
  const Result<jobspec::Surroundings> around = jobspec::look_around();
  if (!around.ok()) return complain_of(around.error(), exit_failed);
  const Result<jobspec::JobRequest> more = jobspec::read_job(call.options);
  if (!more.ok()) return usage_error("rerun", more.error().message);
  const auto takes_files = [&](const client::ChosenJob& old) {
    return !call.options.has("as-it-was") && is_from_here(old.job, around.value().here);
  };
  if ((call.options.has("stage") || call.options.has("data") || call.options.has("time-limit")) &&
      !std::ranges::all_of(call.jobs, takes_files))
    return usage_error(
        "rerun",
        "--stage, --data and --time-limit need the current files. Use them without --as-it-was, on "
        "your own command jobs, in the directory where you submitted them");
  for (const auto& [job, tasks] : call.jobs)
    if (call.options.has("resume") && job.description && !job.description->checkpoint)
      return usage_error("rerun", "--resume: " + name_of_job(job.id) + " has no --checkpoint");
  std::vector<client::ChosenJob> as_now;
  std::vector<client::ChosenJob> as_then;
  jobspec::Reruns reruns;
  jobspec::sort_for_rerun(call.jobs);
  Json made = Json::array();
  int code = 0;
  for (auto next = call.jobs.begin(); next != call.jobs.end();) {
    const auto first = next;
    const client::ChosenJob& old = *first;
    const Result<std::vector<Dependency>> after = jobspec::dependencies_of_rerun(old.job, reruns);
    Again again{old.job,
                {},
                after.ok() ? after.value() : std::vector<Dependency>(),
                call.options.has("resume")};
    for (; next != call.jobs.end() && next->job.id == old.job.id &&
           again.tasks.size() <= Array::most_gaps;
         ++next)
      if (next->tasks) again.tasks.push_back(*next->tasks);
    const bool is_anew = takes_files(old);
    reruns.try_emplace(old.job.id);
    const Result<JobId> job = !after.ok() ? after.error()
                              : is_anew
                                  ? rerun_as_now(*call.session, again, around.value(), more.value(),
                                                 as_now.empty() ? call.voice : client::Voice(true))
                                  : rerun_as_it_was(*call.session, again, call.voice);
    if (!job.ok()) {
      code = complain_of_answer(
          {Code::unsupported, name_of_job(old.job.id) + ": " + job.error().message}, *call.session);
      if (old.job.description && !old.job.description->requirement.on.empty())
        call.voice.say("note: a rerun keeps the job's --on. Only a new submission can change it");
      if (code == exit_failed) break;
      continue;
    }
    std::copy(first, next, std::back_inserter(is_anew ? as_now : as_then));
    report_checkpoint(call, old.job, job.value());
    warn_of_old_inputs(call, old.job, reruns);
    jobspec::warn_of_dropped_dependency(*call.session, old.job, reruns, call.voice);
    reruns[old.job.id].push_back(job.value());
    made.push_back({{"job", job.value()}, {"rerun_of", old.job.id}});
    if (!call.options.has("json"))
      code = std::max(code, print(std::to_string(job.value().value) + "\n"));
  }
  say_which_files(call, as_now, as_then);
  return call.options.has("json")
             ? std::max(code, print(to_text({{"schema", 1}, {"jobs", std::move(made)}})))
             : code;
}

}  // namespace

const Command rerun_command = {.name = "rerun",
                               .summary = "submit jobs again",
                               .run = rerun,
                               .options = rerun_rows,
                               .help = rerun_help_head,
                               .takes = Takes::job,
                               .needs = Needs::jobs};

}  // namespace gpl::cmd
