#include "peer/clients/jobs/admission.h"

#include <algorithm>
#include <utility>

#include "gpl/core/claimant.h"
#include "gpl/core/fair_share.h"
#include "gpl/core/links.h"
#include "gpl/core/owner.h"
#include "gpl/core/scheduler.h"
#include "gpl/core/service.h"
#include "gpl/core/text.h"
#include "gpl/posix/clock.h"

namespace gpl::peer {
namespace {

constexpr int exit_usage = 2;
constexpr int exit_failed = 125;
/// How long a new leader waits for every peer's resources before it refuses a job as impossible.
constexpr Duration reports_at_most = seconds(10);

wire::Refused never(const JobDescription& job, Explanation explanation) {
  std::string text = headline_without_verdict(explanation) + suggest_nodes(job, explanation);
  if (const SubmittingShell* shell = job.requirement.shell->get();
      shell != nullptr && job.requirement.gpus > 0 && !shell->visible_cards.empty())
    text += ". CUDA_VISIBLE_DEVICES is " + in_quotes(shell->visible_cards) +
            ", so gpl uses no other NVIDIA GPU";
  return {exit_failed, std::move(text), std::move(explanation)};
}

/// A name that several peers have, and nobody's id.
std::optional<wire::Refused> if_ambiguous(const ClusterState& state, const std::string& on) {
  if (on.empty()) return std::nullopt;
  std::vector<std::string> ids;
  for (const PeerId peer : state.peers()) {
    if (hex(peer.value) == on) return std::nullopt;
    if (state.find_peer(peer)->offer.name == on) ids.push_back(hex(peer.value));
  }
  if (ids.size() < 2) return std::nullopt;
  std::string which;
  for (const std::string& id : ids) which += (which.empty() ? "" : " or ") + id;
  return wire::Refused{exit_failed,
                       "several peers are named '" + on + "'. Select one by its ID: --on " + which,
                       std::nullopt};
}

}  // namespace

bool all_have_reported(const Consensus& consensus) {
  const ClusterState* state = consensus.state();
  if (state == nullptr || !consensus.led_since()) return false;
  const Moment now{posix::boot_clock().since_epoch_ms};
  if (now - *consensus.led_since() >= reports_at_most) return true;
  const auto peers = state->peers();
  return !peers.empty() && std::all_of(peers.begin(), peers.end(), [&](PeerId peer) {
    return !state->find_peer(peer)->down_at.has_value();
  });
}

wire::Refused refusal(const Error& error) {
  return {error.code == Code::invalid ? exit_usage : exit_failed, error.message, std::nullopt};
}

wire::Refused disk_full_refusal(const Identity& self, const Error& shortage) {
  wire::Refused refused = refusal({shortage.code, "on " + self.name + ", " + shortage.message});
  refused.full_peer = self.peer;
  return refused;
}

std::variant<command::Submit, wire::Refused> admit(const ClusterState& state,
                                                   const wire::SubmitJob& asked,
                                                   const Submitter& submitter, bool all_reported,
                                                   Instant now, bool may_place,
                                                   const std::set<PeerId>& away,
                                                   const command::Submit* previous) {
  const JobDescription& job = asked.job;
  if (const Status valid = validate(job); !valid.ok()) return refusal(valid.error());
  if (state.find_request(asked.request))  // told again: answered with what it made then
    return command::Submit{asked.request, submitter, job, {}, now};
  for (const Dependency& dependency : job.after)
    if (state.find_job(dependency.job) == nullptr)
      return wire::Refused{exit_failed,
                           "--after: there is no job " + std::to_string(dependency.job.value) +
                               ". List jobs with 'gpl status --all'",
                           std::nullopt};
  if (auto refused = if_ambiguous(state, job.requirement.on)) return std::move(*refused);
  const std::string_view person = person_of(state, submitter, job);
  if (const Status fits =
          check_max_time(state.accounts().quota_of(person), person, job.spec.time_limit);
      !fits.ok())
    return refusal(fits.error());
  if (const Status fits = check_fits_quota(state, submitter, job); !fits.ok() && !job.allow_pending)
    return refusal(fits.error());
  std::vector<command::Placing> placings;
  if (may_place)
    placings = place_at_submit(state, job, now, away, submitter.peer, person_of(submitter, job));
  const bool is_feasible =
      previous != nullptr && !previous->job.allow_pending && state.peers_with_rules().empty() &&
      previous->job.requirement == job.requirement && previous->job.shape == job.shape &&
      previous->job.spec.time_limit == job.spec.time_limit;
  if (placings.empty() && !job.allow_pending && !is_feasible) {
    Explanation explanation =
        explain_new(state, with_claimant(job.requirement, claimant_of(job, person)), all_reported,
                    now, least_peers(job.shape), job.spec.time_limit);
    if (explanation.verdict == Verdict::never) return never(job, std::move(explanation));
    if (const std::string links = format_gang_obstacle(state, job, now);
        !links.empty() && all_reported && state.pools().empty())
      return wire::Refused{exit_failed, links + ", or pass --allow-pending to wait", std::nullopt};
  }
  return command::Submit{asked.request, submitter, job, std::move(placings), now};
}

bool are_tasks_of(const JobRecord& job, TaskRange tasks) {
  const TaskRange all = tasks_of(job.description->shape);
  return selects_id(all, tasks.first) && selects_id(all, tasks.last) &&
         !tasks_among(job.description->shape, tasks).empty();
}

bool is_own(const JobRecord& job, const Submitter& asker, const std::set<Submitter>& other_logins) {
  // A service stays with its owner when an administrator updates it.
  const ServiceOptions* service = service_of(*job.description);
  const auto is_owner = [&](const Submitter& each) {
    return is_same_owner(each, job.submitter) || (service && is_same_owner(each, service->owner));
  };
  return is_owner(asker) ||
         (device_of(job.submitter).empty() && std::ranges::any_of(other_logins, is_owner));
}

}  // namespace gpl::peer
