#include "gpl/jobspec/batch_sizing.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "gpl/client/session.h"
#include "gpl/core/explain.h"
#include "gpl/core/text.h"

namespace gpl::jobspec {
namespace {

/// Returns nothing after an error, which the submission then reports.
std::optional<Explanation> explain_one_node(client::Session& session, const JobDescription& job) {
  Requirement needs = job.requirement;
  // The job may still bring its own environment.
  needs.environment.clear();
  needs.frameworks.clear();
  needs.locked = Boxed<LockedEnvironment>();
  auto response = session.ask_for<wire::Explained>(
      wire::AskExplanation{std::nullopt, std::move(needs), job.spec.time_limit});
  if (!response.ok()) return std::nullopt;
  return std::move(response.value().explanation);
}

void spread_over_nodes(client::Session& session, const JobRequest& request,
                       JobDescription& submitted, const client::Voice& voice) {
  const std::optional<Explanation> single = explain_one_node(session, request.job);
  if (!single || single->verdict != Verdict::never) return;
  const std::uint32_t tasks = (*request.job.spec.batch)->tasks;
  const bool has_pool = std::ranges::any_of(
      single->peers, [](const PeerAnswer& peer) { return peer.pool_workers->has_value(); });
  const std::size_t max_nodes =
      std::min<std::size_t>(tasks, has_pool ? tasks : single->peers.size());
  for (std::uint32_t nodes = 2; nodes <= max_nodes; ++nodes) {
    if ((tasks - 1) / nodes == (tasks - 1) / (nodes - 1)) continue;  // no node gets smaller
    Result<JobRequest> wider = request.with_nodes(nodes);
    if (!wider.ok()) return;
    const JobDescription& job = wider.value().job;
    const std::optional<Explanation> each = explain_one_node(session, job);
    if (!each) return;
    if (for_nodes(*each, least_peers(job.shape)).verdict == Verdict::never) continue;
    if (!*(*job.spec.batch)->is_in_place)
      voice.say("no machine fits " + counted(tasks, "task") + ", so the job uses " +
                counted(least_peers(job.shape), "node") +
                (request.options.has("no-stage")
                     ? ""
                     : ". Each has its own copy of this directory, unless you pass --no-stage"));
    submitted.shape = job.shape;
    submitted.requirement = job.requirement;
    submitted.spec.pass_stdin = job.spec.pass_stdin;
    BatchScript batch = **submitted.spec.batch;
    batch.cpus_per_task = (*job.spec.batch)->cpus_per_task;
    batch.gpus_per_task = (*job.spec.batch)->gpus_per_task;
    submitted.spec.batch = Boxed<BatchScript>(std::move(batch));
    return;
  }
}

/// Requests as many GPUs as possible without ruling out or delaying any machine.
void request_common_gpus(client::Session& session, JobDescription& job) {
  constexpr int max_gpus = 64;
  const std::optional<Explanation> without = explain_one_node(session, job);
  if (!without) return;
  const auto is_possible = [](const PeerAnswer& peer) { return peer.fits != PeerAnswer::Fits::no; };
  const auto count_of = [](const Explanation& explanation, PeerAnswer::Fits fits) {
    return std::ranges::count(explanation.peers, fits, &PeerAnswer::fits);
  };
  for (JobDescription larger = job; ++larger.requirement.gpus <= max_gpus;) {
    const std::optional<Explanation> with = explain_one_node(session, larger);
    if (!with) break;
    if (std::ranges::none_of(with->peers, is_possible) ||
        count_of(*with, PeerAnswer::Fits::no) > count_of(*without, PeerAnswer::Fits::no) ||
        count_of(*with, PeerAnswer::Fits::yes) < count_of(*without, PeerAnswer::Fits::yes)) {
      job.requirement.gpus = larger.requirement.gpus - 1;
      break;
    }
  }
}

}  // namespace

void size_batch_job(client::Session& session, const JobRequest& request, JobDescription& job,
                    const client::Voice& voice) {
  if (request.with_nodes) spread_over_nodes(session, request, job, voice);
  const Requirement& needs = job.requirement;
  if (!*needs.is_exclusive || needs.gpus > 0 || request.options.has("gpus")) return;
  request_common_gpus(session, job);
}

}  // namespace gpl::jobspec
