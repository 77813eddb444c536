#include "gpl/core/environment_builds.h"

#include <algorithm>

#include "gpl/core/job_paths.h"
#include "gpl/core/one_of.h"
#include "gpl/core/text.h"

namespace gpl {
namespace {

constexpr std::uint32_t max_builds_in_a_row = 3;

bool is_build_running(const ClusterState& state, const EnvironmentBuild& build) {
  const JobRecord* job = state.find_job(build.job);
  return job != nullptr && !job->has_ended();
}

std::string format_build_end(const Outcome& outcome) {
  return std::visit(
      Overloaded{[](const Exited& exited) -> std::string {
                   return exited.code == 0
                              ? "it was deleted after each build, probably for lack of disk space"
                              : "exit code " + std::to_string(exited.code);
                 },
                 [](const Signalled& killed) {
                   return "the build was killed by signal " + std::to_string(killed.signal);
                 },
                 [](const TimedOut&) -> std::string { return "the build reached its time limit"; },
                 [](const Cancelled&) -> std::string { return "the build was cancelled"; },
                 [](const FailedToStart& failed) { return failed.message; },
                 [](const Lost& lost) { return "the build was lost: " + lost.why; }},
      outcome);
}

}  // namespace

const EnvironmentBuild* running_build(const ClusterState& state, const JobRecord& job,
                                      PeerId peer) {
  for (const EnvironmentBuild& build : *job.builds)
    if ((peer == PeerId{} || build.peer == peer) && is_build_running(state, build)) return &build;
  return nullptr;
}

bool awaits_builds(const ClusterState& state, const JobRecord& job) {
  const auto running = static_cast<std::uint64_t>(std::ranges::count_if(
      *job.builds, [&](const EnvironmentBuild& build) { return is_build_running(state, build); }));
  return running > 0 && (is_gang(*job.description) ||
                         running >= std::min(job.waiting_count, state.placings_left(job.id)));
}

std::string format_build_wait(const ClusterState& state, const JobRecord& job) {
  const EnvironmentBuild* build = running_build(state, job);
  const PeerRecord* peer = build != nullptr ? state.find_peer(build->peer) : nullptr;
  const LockedEnvironment* locked = job.description->requirement.locked->get();
  if (peer == nullptr || locked == nullptr) return "";
  return "building its environment from " + relative_path(locked->file) + " on " +
         peer->offer.name + " (" + name_of_job(build->job) + ")";
}

std::optional<BuildFailure> build_failure(const ClusterState& state, const JobRecord& job,
                                          PeerId peer) {
  const auto build = std::ranges::find(*job.builds, peer, &EnvironmentBuild::peer);
  if (build == job.builds->end() || build->count == 0) return std::nullopt;
  const std::optional<Outcome> outcome = state.outcome_of(build->job, TaskId{0});
  if (!outcome) return std::nullopt;
  const JobRecord& record = *state.find_job(build->job);
  // A shared build may have lacked the directory or the secrets of the job that requested it.
  const auto* refused = std::get_if<FailedToStart>(&*outcome);
  const bool concerns_other_job =
      refused != nullptr && refused->errno_value == 0 && *record.description->builds_for != job.id;
  // A worker that shuts down also reports a cancellation.
  const bool is_repeatable = *outcome == Outcome{Exited{0}} ||
                             std::holds_alternative<Lost>(*outcome) || concerns_other_job ||
                             (std::holds_alternative<Cancelled>(*outcome) && !record.cancelled);
  if (is_repeatable && build->count < max_builds_in_a_row) return std::nullopt;
  return BuildFailure{build->job, format_build_end(*outcome)};
}

const JobRecord& source_of_secrets(const ClusterState& state, const JobRecord& job) {
  const JobRecord* subject = state.find_job(*job.description->builds_for);
  return subject != nullptr && !subject->has_ended() ? *subject : job;
}

}  // namespace gpl
