#include "commands.h"
#include "gpl/client/failed_save.h"
#include "gpl/client/job_words.h"
#include "gpl/client/text_table.h"
#include "gpl/core/packed_environment.h"
#include "gpl/jobspec/rerun_filter.h"
#include "gpl/jobspec/rerun_order.h"
#include "gpl/jobspec/rerun_request.h"
#include "gpl/views/json.h"

namespace gpl::cmd {
namespace {

constexpr const char* rerun_help_head =
    R"(Submit jobs again, with the same or new options, and print the new job numbers.

  gpl rerun 14.17                   only task 17 of array job 14
  gpl rerun --failed 14             only its failed tasks
  gpl rerun --missing 14            only the tasks whose files are gone
  gpl rerun --resume 12             continue job 12 from its checkpoint
  gpl rerun 12 --gpu-memory 40G -- python train.py --batch 64
  gpl rerun $(gpl status -q --failed --since 1h)

Usage: gpl rerun [OPTIONS] JOB... [-- COMMAND [ARG...]]

JOB is a job number, a list such as 1-3,8, a job name, 'last' (your newest job)
or 'all' (all your jobs, including ended ones). JOB.N selects task N of an
array. Jobs that are rerun together keep their dependencies on each other, and read
each other's new files.

In the directory where you submitted the job, the new job gets your current
files and secrets. In any other directory, or with --as-it-was, it gets the
files as they were first submitted.

The new job keeps every option that you do not name, so the defaults below do
not apply. A repeatable option adds a value, or replaces one of the same name.
)";

/// Another person's job, which may name any secret or path, gets nothing of this machine.
bool is_from_here(const wire::JobSummary& job, const std::string& here) {
  return job.is_own && job.description && job.description->spec.folder == here &&
         !job.description->spec.calls;
}

void say_which_files(const Call& call, const std::vector<client::ChosenJob>& as_now,
                     const std::vector<client::ChosenJob>& as_then, bool has_changes) {
  const auto named = [](const auto& jobs) {
    return client::shortened(client::selector_of(jobs), 200);
  };
  if (!as_now.empty())
    call.voice.say(
        "resubmitted " + named(as_now) +
        " with the current files (--as-it-was uses the original files)" +
        (has_changes ? "" : ". The command, variables and task list are the original ones"));
  if (!as_then.empty() && !call.options.has("as-it-was")) {
    const wire::JobSummary& first = as_then.front().job;
    const std::string folder = first.description ? first.description->spec.folder : "";
    call.voice.say(
        "resubmitted " + named(as_then) + " with the original files" +
        (is_from_here(first, folder) ? ". To use the current files, rerun from " + folder : ""));
  }
}

bool has_checkpoint(const client::ChosenJob& chosen) {
  return chosen.job.description && chosen.job.description->checkpoint;
}

bool waits_for(const wire::JobSummary& job, JobId other) {
  return job.description && std::ranges::contains(job.description->after, other, &Dependency::job);
}

/// A stage without a checkpoint starts over when other stages of its pipeline resume.
bool should_resume(const Call& call, const wire::JobSummary& job) {
  if (!call.options.has("resume")) return false;
  return !job.description || job.description->checkpoint || call.options.has("checkpoint") ||
         std::ranges::none_of(call.jobs, [&](const client::ChosenJob& other) {
           return waits_for(job, other.job.id) ||
                  (waits_for(other.job, job.id) && std::ranges::any_of(call.jobs, has_checkpoint));
         });
}

/// Whether the job's --on names a machine that has left the cluster, and no option settles that.
/// `cluster` is requested when it is first needed.
bool has_stale_pin(Call& call, const wire::JobSummary& job,
                   std::optional<Result<wire::ClusterStatus>>& cluster) {
  if (!job.description || job.description->requirement.on.empty() || call.options.has("on") ||
      call.options.has("allow-pending") || (job.description->allow_pending && !job.started_at))
    return false;
  if (!cluster) cluster = call.session->ask_for<wire::ClusterStatus>(wire::AskCluster{});
  return cluster->ok() && !*cluster->value().is_incomplete &&
         std::ranges::none_of(cluster->value().peers, [&](const wire::PeerSummary& peer) {
           return peer.state != wire::PeerState::given_up &&
                  is_meant(job.description->requirement.on, peer.view);
         });
}

void report_checkpoint(Call& call, const wire::JobSummary& old, JobId rerun) {
  if (should_resume(call, old)) {
    client::warn_of_failed_save(old, call.voice);
    const auto job =
        client::choose_job(*call.session, std::to_string(rerun.value), {.details = true});
    if (!job.ok()) return;
    const auto& made = job.value().job.description;
    const Generation generation =
        made && made->checkpoint ? *made->checkpoint->generation : Generation::latest;
    if (generation == Generation::unsaved)
      return call.voice.say(name_of_job(rerun) + " resumes from the files that " +
                            name_of_job(old.id) + " left on its machine");
    call.voice.say(job.value().job.status.checkpoint == CheckpointState::saved
                       ? name_of_job(rerun) + " resumes from the " +
                             (generation == Generation::previous ? "previous" : "newest") +
                             " checkpoint (" + job.value().job.checkpoint + ")"
                       : name_of_job(old.id) + " saved no checkpoint, so " + name_of_job(rerun) +
                             " starts from the beginning");
  } else if (old.status.checkpoint == CheckpointState::saved && !call.options.has("data")) {
    call.voice.say(
        "the new job starts without the checkpoint. To continue from it, run 'gpl rerun --resume " +
        std::to_string(old.id.value) + "'");
  }
}

/// Returns the reruns from which the job's rerun takes its inputs.
jobspec::Reruns new_producers(const wire::JobSummary& old, const jobspec::Reruns& reruns) {
  jobspec::Reruns producers;
  if (!old.description) return producers;
  for (const JobInput& input : *old.description->spec.inputs)
    if (const auto rerun = reruns.find(input.job); rerun != reruns.end() && !rerun->second.empty())
      producers.insert(*rerun);
  return producers;
}

/// The options that change the jobs, and what applying them needs.
struct RerunChanges {
  ParsedOptions options;
  jobspec::Surroundings around;

  bool empty() const { return options.values.empty() && options.rest.empty(); }
};

/// Code::invalid is a usage error.
Result<JobId> submit_one_rerun(Call& call, const jobspec::Rerun& again, const RerunChanges& changes,
                               const client::Voice& voice) {
  const auto rejected = [](const Error& error) { return Error{Code::unsupported, error.message}; };
  if (again.job.description &&
      std::ranges::count(again.job.description->spec.secrets, environment_secret) > 0)
    return Error{Code::unsupported,
                 "its variables are not kept. Submit it again with sbatch or srun"};
  if (changes.empty() && !again.uses_current_files && again.producers.empty() && !again.drops_pin &&
      again.generation == Generation::latest && again.continues == again.job.id) {
    const Result<JobId> job = jobspec::submit_unchanged(*call.session, again, call.voice);
    return job.ok() ? job : rejected(job.error());
  }
  if (!again.job.description)
    return Error{Code::denied, again.job.is_own
                                   ? "its options cannot be read, so they cannot be changed"
                                   : "permission denied: it belongs to another user"};
  Result<jobspec::JobRequest> request = jobspec::original_request(*call.session, again);
  if (!request.ok()) return rejected(request.error());
  if (voice.is_quiet()) request.value().options.values["quiet"];
  ParsedOptions options = changes.options;
  if (const JobSpec& spec = again.job.description->spec; call.options.has("append")) {
    if (*spec.has_long_command)
      return Error{Code::invalid, "its command is too long for --append. Give the whole command"};
    options.rest.insert(options.rest.begin(), spec.command.begin(), spec.command.end());
  }
  if (!changes.empty())
    request = jobspec::apply_changes(std::move(request).value(), options, again);
  if (!request.ok()) return Error{Code::invalid, request.error().message};
  const Result<JobId> job = jobspec::submit_rerun(*call.session, std::move(request).value(), again,
                                                  changes.around, voice);
  return job.ok() ? job : rejected(job.error());
}

Result<Generation> read_generation(const ParsedOptions& options) {
  if (!options.has("generation")) return Generation::latest;
  if (!options.has("resume")) return Error{Code::invalid, "--generation requires --resume"};
  const std::string which = options.last("generation");
  if (which == "latest") return Generation::latest;
  if (which == "previous") return Generation::previous;
  if (which == "unsaved") return Generation::unsaved;
  return Error{Code::invalid,
               "--generation: expected latest, previous or unsaved, not " + in_quotes(which)};
}

int rerun(Call& call) {
  const Result<Generation> generation = read_generation(call.options);
  if (!generation.ok()) return usage_error("rerun", generation.error().message);
  if (call.options.has("append") && call.command.empty())
    return usage_error("rerun", "--append needs arguments after --");
  if (!call.options.has("append") && !call.command.empty() && call.command.front().starts_with('-'))
    return usage_error("rerun", in_quotes(call.command.front()) +
                                    " would replace the whole command. To add arguments, pass "
                                    "--append");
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
  const RerunChanges changes{jobspec::job_changes(call.options, call.command), around.value()};
  for (const auto& [job, tasks] : call.jobs)
    if (should_resume(call, job) && job.description && !job.description->checkpoint &&
        (!call.options.has("checkpoint") || generation.value() == Generation::previous))
      return usage_error("rerun", name_of_job(job.id) +
                                      " has no --checkpoint. Omit --resume, or name the files to "
                                      "continue from with --checkpoint");
  std::vector<client::ChosenJob> as_now;
  std::vector<client::ChosenJob> as_then;
  jobspec::Reruns reruns;
  std::optional<Result<wire::ClusterStatus>> cluster;
  jobspec::sort_for_rerun(call.jobs);
  Json made = Json::array();
  int code = 0;
  for (auto next = call.jobs.begin(); next != call.jobs.end();) {
    const auto first = next;
    const client::ChosenJob& old = *first;
    const Result<std::vector<Dependency>> after = jobspec::dependencies_of_rerun(old.job, reruns);
    const bool is_anew =
        !call.options.has("as-it-was") && is_from_here(old.job, around.value().here);
    jobspec::Rerun again{old.job,
                         {},
                         after.ok() ? after.value() : std::vector<Dependency>(),
                         should_resume(call, old.job),
                         is_anew,
                         generation.value()};
    for (; next != call.jobs.end() && next->job.id == old.job.id &&
           again.tasks.size() <= Array::most_gaps;
         ++next)
      if (next->tasks) again.tasks.push_back(array_tasks_of(*next->tasks));
    const std::vector<JobId>& parts = reruns[old.job.id];
    again.continues = parts.empty() ? old.job.id : parts.back();
    again.producers = new_producers(old.job, reruns);
    again.drops_pin = has_stale_pin(call, old.job, cluster);
    const Result<JobId> job =
        after.ok() ? submit_one_rerun(call, again, changes,
                                      as_now.empty() ? call.voice : client::Voice(true))
                   : after.error();
    if (after.ok() && !job.ok() && job.error().code == Code::invalid) {
      code = usage_error("rerun", name_of_job(old.job.id) + ": " + job.error().message);
      break;
    }
    if (!job.ok()) {
      code = complain_of_answer(
          {Code::unsupported, name_of_job(old.job.id) + ": " + job.error().message}, *call.session);
      if (code == exit_failed) break;
      continue;
    }
    std::copy(first, next, std::back_inserter(is_anew ? as_now : as_then));
    if (again.drops_pin)
      call.voice.say(old.job.description->requirement.on + " has left the cluster, so " +
                     name_of_job(job.value()) + " may run on any machine");
    report_checkpoint(call, old.job, job.value());
    jobspec::warn_of_dropped_dependency(*call.session, old.job, reruns, call.voice);
    reruns[old.job.id].push_back(job.value());
    made.push_back({{"job", job.value()}, {"rerun_of", old.job.id}});
    if (!call.options.has("json"))
      code = std::max(code, print(client::job_argument(job.value()) + "\n"));
  }
  say_which_files(call, as_now, as_then, !changes.empty());
  return call.options.has("json")
             ? std::max(code, print(to_text({{"schema", 1}, {"jobs", std::move(made)}})))
             : code;
}

}  // namespace

const Command rerun_command = {.name = "rerun",
                               .summary = "submit jobs again",
                               .run = rerun,
                               .options = jobspec::rerun_options,
                               .help = rerun_help_head,
                               .takes = Takes::job,
                               .needs = Needs::jobs,
                               .place = OptionPlace::before_dashes,
                               .takes_sweeps = true};

}  // namespace gpl::cmd
