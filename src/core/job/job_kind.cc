#include "gpl/core/job_kind.h"

#include <algorithm>

#include "gpl/core/grid.h"
#include "gpl/core/job.h"

namespace gpl {
namespace {

/// Calls `visit` with each trait, its name in messages, and whether the job has it.
template <class Visit>
void visit_traits(const JobDescription& job, const Visit& visit) {
  const JobSpec& spec = job.spec;
  const Requirement& needs = job.requirement;
  const BatchScript* batch = spec.batch->get();
  const auto* array = std::get_if<Array>(&job.shape);
  visit(JobTrait::service, "a service", is_service(job));
  visit(JobTrait::session, "a session", *spec.is_session);
  visit(JobTrait::script, "a batch script", batch != nullptr && !*batch->is_in_place);
  visit(JobTrait::sbatch, "a Slurm command", batch != nullptr && *batch->is_in_place);
  visit(JobTrait::call, "a Python function", spec.calls.has_value());
  visit(JobTrait::actor, "an actor", is_actor(spec));
  visit(JobTrait::stream, "a streamed call", *spec.call_format == CallFormat::streamed);
  visit(JobTrait::notification, "a notification", is_notification(job));
  visit(JobTrait::grid, "a grid", grid_of(job) != nullptr);
  visit(JobTrait::each_line, "--each-line", job.has_lines);
  // A session from one task of an array keeps that shape only for the task's number.
  visit(JobTrait::array, "an array",
        array != nullptr && !(*spec.is_session && array->tasks.first == array->tasks.last));
  visit(JobTrait::nodes, "--nodes", is_gang(job));
  visit(JobTrait::tty, "--tty", spec.terminal.has_value());
  visit(JobTrait::input, "--stdin", spec.pass_stdin);
  visit(JobTrait::forward, "--forward", *spec.port && !is_service(job) && !*spec.is_session);
  visit(JobTrait::image, "--image", needs.image->has_value());
  visit(JobTrait::environment, "--environment, --framework or --integration",
        needs.wants_environment() || needs.python || *needs.locked);
  visit(JobTrait::no_stage, "--no-stage", spec.staging == StagingMode::none);
  visit(JobTrait::stage, "--stage", !spec.stage.empty());
  visit(JobTrait::job_data, "--data JOB:PATH", !spec.inputs->empty());
  visit(JobTrait::worker_link, "--worker-data PATH=NAME",
        !std::ranges::all_of(worker_data_of(spec), &std::string::empty, &WorkerData::name));
  visit(JobTrait::checkpoint, "--checkpoint", job.checkpoint.has_value());
  visit(JobTrait::retries, "--retries", job.retries > 0);
  visit(JobTrait::on_loss, "--on-loss", job.on_loss != OnLoss::wait);
  visit(JobTrait::max_failures, "--max-failures", job.max_failures.has_value());
  visit(JobTrait::preemptible, "--preemptible", *job.preemptible);
  visit(JobTrait::gpu_idle_limit, "--gpu-idle-limit", job.gpu_idle_limit->has_value());
  visit(JobTrait::uses_service, "--service", !job.services->empty());
  visit(JobTrait::exclusive, "#SBATCH --exclusive", *needs.is_exclusive);
  visit(JobTrait::assign_ahead, "--assign-ahead", *job.assigns_ahead);
  visit(JobTrait::submit, "'gpl submit'", false);
  visit(JobTrait::map, "'gpl map'", false);
  visit(JobTrait::spawn, "spawn()", false);
  visit(JobTrait::generator, "stream()", false);
  visit(JobTrait::sync, "--sync", false);
  visit(JobTrait::rerun, "a rerun", false);
  visit(JobTrait::new_command, "a new command", false);
  visit(JobTrait::new_nodes, "new multi-node options", false);
}

}  // namespace

JobKind kind_of(const JobDescription& job) {
  JobKind kind;
  visit_traits(job, [&](JobTrait trait, const char*, bool has) {
    if (has) kind = kind.with({trait});
  });
  return kind;
}

Status check_kind(JobKind kind) {
  for (const KindRule& rule : kind_rules)
    if (rule.effect == KindRule::Effect::refused && rule.applies_to(kind))
      return Error{Code::invalid, format_other_trait(rule, kind) + " cannot be combined with " +
                                      format_trait(rule.trait) + ". " + std::string(rule.instead)};
  return success();
}

std::string format_trait(JobTrait trait) {
  std::string found;
  visit_traits({}, [&](JobTrait each, const char* name, bool) {
    if (each == trait) found = name;
  });
  return found;
}

std::string format_other_trait(const KindRule& rule, JobKind kind) {
  auto trait = JobTrait{};
  while (!rule.others.has(trait) || !kind.has(trait))
    trait = static_cast<JobTrait>(static_cast<int>(trait) + 1);
  return format_trait(trait);
}

}  // namespace gpl
