#pragma once

#include <cstdint>
#include <initializer_list>
#include <string>
#include <string_view>

#include "gpl/core/result.h"

/// What each kind of job permits. Clients, peers and the state machine all use `kind_rules`.
namespace gpl {

struct JobDescription;

/// A property of a job that some rule concerns. The values are not stored or transmitted.
enum class JobTrait : std::uint8_t {
  // What the job runs. A plain command has none of these.
  service,
  session,
  script,  ///< a batch script from `gpl run` or `gpl submit`
  sbatch,  ///< a job from the commands of gpl-slurm(1)
  call,
  actor,   ///< is also a `call`
  stream,  ///< likewise
  notification,
  // Its tasks.
  grid,       ///< is also an `array`
  each_line,  ///< likewise
  array,
  nodes,
  // Its options.
  tty,
  input,
  forward,
  image,
  environment,
  no_stage,
  stage,
  job_data,
  worker_link,
  checkpoint,
  retries,
  on_loss,
  max_failures,
  preemptible,
  gpu_idle_limit,
  uses_service,
  exclusive,
  assign_ahead,
  // How it is requested. `kind_of` never returns these, so their rules do not affect the log.
  submit,
  map,
  spawn,      ///< the Python package gets these rules from cmake/option_lists.cmake
  generator,  ///< likewise
  sync,
  rerun,
  new_command,  ///< in a rerun
  new_nodes,    ///< likewise
};

/// A kind is a set of traits, because they combine: a map is an array of calls.
class JobKind {
 public:
  constexpr JobKind() = default;
  constexpr JobKind(std::initializer_list<JobTrait> traits) {
    for (const JobTrait trait : traits) bits_ |= bit(trait);
  }

  constexpr bool has(JobTrait trait) const { return (bits_ & bit(trait)) != 0; }
  constexpr bool has_any(JobKind other) const { return (bits_ & other.bits_) != 0; }
  constexpr JobKind with(JobKind other) const {
    other.bits_ |= bits_;
    return other;
  }
  constexpr JobKind without(JobKind other) const {
    other.bits_ = bits_ & ~other.bits_;
    return other;
  }

 private:
  static constexpr std::uint64_t bit(JobTrait trait) {
    return std::uint64_t{1} << static_cast<unsigned>(trait);
  }
  std::uint64_t bits_ = 0;
};

/// Restricts the jobs that have `trait` and any of `others`.
struct KindRule {  // NOLINT(clang-analyzer-optin.performance.Padding): the order of the columns
  enum class Effect : std::uint8_t {
    refused,     ///< the job is invalid
    no_default,  ///< the command for `trait` skips the project's defaults for those options
    no_option,   ///< the job is valid, but the command for `trait` lacks those options
    ignored,     ///< the job is valid, but `trait` has no effect
  };
  Effect effect;
  JobTrait trait;
  JobKind others;
  std::string_view instead = {};  ///< what to use instead of a refused job or a missing option
  JobKind unless = {};            ///< exempts the jobs that have any of these

  constexpr bool applies_to(JobKind kind) const {
    return kind.has(trait) && kind.has_any(others) && !kind.has_any(unless);
  }
};

namespace kind_table {

using enum JobTrait;
using enum KindRule::Effect;

/// Combinations without a row are permitted. The first row that refuses a job gives the message.
///
/// Replaying the log must give the same result in every release. So never refuse what a release
/// accepted. A row can be deleted, because a peer validates a job before it proposes it.
// clang-format off
inline constexpr KindRule kind_rules[] = {
    {refused, service, {tty, input}, "Use 'gpl exec' to interact with a replica"},
    {refused, service, {script, sbatch, call, session}, "Give the server's command after --"},
    {refused, service, {grid, each_line, array, nodes}, "Use --replicas, or 'gpl submit'"},
    {refused, service, {retries, max_failures}, "Omit it: a replica restarts whenever it ends"},
    {refused, service, {preemptible, gpu_idle_limit}, "Use --idle"},
    {no_option, service, {forward}, "Use 'gpl forward NAME'"},
    {no_option, service, {assign_ahead}, "Use 'gpl submit' for short jobs"},

    {refused, session, {tty, input}, "Use 'ssh NAME.gpl' once the session runs"},
    {refused, session, {array, nodes, script, sbatch, call}, "Use 'gpl dev --from JOB.N' to open one task of a job"},
    {no_option, session, {forward}, "Use 'ssh -L', or 'gpl forward' with --remote-port"},
    {no_option, session, {retries, on_loss, max_failures, preemptible, assign_ahead}, "Use 'gpl submit' for unattended work"},
    {refused, no_stage, {sync}, "Omit --sync: the session uses the directory itself, and has no copy to update"},

    {refused, script, {tty}, "Use 'srun --pty bash', or 'gpl exec' in the running job"},
    {refused, image, {script, sbatch}, "Call apptainer or podman in the script instead"},

    {no_option, map, {array, max_failures}, "Pass one input line for each call, or use 'gpl run' for an array"},
    {refused, call, {image}, "Use --environment, or 'gpl run --image IMAGE -- python SCRIPT'"},
    {refused, call, {tty, input}, "Pass the input as an argument, or use 'gpl run'"},
    {refused, call, {grid, each_line}, "Use 'gpl map' or the function's map()"},
    {refused, call, {nodes, script, sbatch}, "Call the function from a script, and use 'gpl run'"},
    {refused, call, {forward}, "Use 'gpl forward' with --remote-port"},
    {no_option, call, {array, max_failures}, "Use 'gpl map' or the function's map()"},
    {no_default, call, {checkpoint}},
    {refused, array, {actor, stream}, "Start one for each task"},
    {refused, spawn, {stream}, "Use .options(stream=False).spawn(...): streamed values stay in the caller's memory"},
    {refused, spawn, {no_stage}, "Use .options(no_stage=False).spawn(...): the result is stored in the job's private directory"},
    {refused, generator, {retries}, "Use .options(retries=0).stream(...): a retry would repeat items"},

    {refused, submit, {input}, "Use 'gpl run --stdin'"},
    {refused, actor, {rerun}, "Run its program again: a job that is an actor serves only the program that created it"},
    {refused, stream, {rerun}, "Run its program again: the call is a generator or used stream=True, so its arguments were not stored"},
    {refused, new_command, {session, call}, "Omit the command, or use 'gpl submit'"},
    {refused, new_nodes, {script, sbatch}, "Use 'gpl submit'"},

    {refused, grid, {each_line}, "Put the lines into a column of --grid-file"},
    {refused, array, {tty, input}, "Use --each-line, or upload the input with --data"},
    {refused, array, {forward}, "Use 'gpl forward JOB.N' with --remote-port"},

    {refused, nodes, {max_failures}, "Use --retries: the first node that fails ends the attempt", {array}},
    {refused, nodes, {tty, input}, "Upload the input with --data, or use 'gpl exec' in the running job"},

    {refused, image, {environment}, "Install the packages in the image: the job uses the image's own software"},
    {refused, preemptible, {tty, input}, "Upload the input with --data, so that a restarted job can read it again"},
    {refused, no_stage, {stage, checkpoint}, "Remove one of the two options: --no-stage leaves the job's files in place"},
    {refused, no_stage, {job_data}, "Download the files with 'gpl get' first"},
    {refused, no_stage, {worker_link}, "Remove =NAME, and use the absolute path"},
    {ignored, assign_ahead, {service, session, actor, notification, array, nodes, tty, input, forward, job_data, checkpoint, preemptible, uses_service, exclusive}},
};
// clang-format on

}  // namespace kind_table

using kind_table::kind_rules;

/// Returns the first rule with this effect on `kind`, or null.
constexpr const KindRule* find_rule(KindRule::Effect effect, JobKind kind) {
  for (const KindRule& rule : kind_rules)
    if (rule.effect == effect && rule.applies_to(kind)) return &rule;
  return nullptr;
}

/// If a command for jobs of `kind` lacks the options with `traits`, returns what to use instead.
/// Otherwise returns "".
constexpr std::string_view option_alternative(JobKind kind, JobKind traits) {
  for (const KindRule& rule : kind_rules)
    if (!rule.instead.empty() && kind.has(rule.trait) && traits.has_any(rule.others))
      return rule.instead;
  return "";
}

JobKind kind_of(const JobDescription& job);

/// Code::invalid if the kind is refused. The message names the two
/// traits and an alternative.
Status check_kind(JobKind kind);

/// The name of a trait in messages, such as "--image" or "a service".
std::string format_trait(JobTrait trait);
/// The name of the first of `rule.others` in `kind`. Requires that the rule applies.
std::string format_other_trait(const KindRule& rule, JobKind kind);

}  // namespace gpl
