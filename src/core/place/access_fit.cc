#include "core/place/access_fit.h"

#include <algorithm>
#include <utility>

#include "gpl/core/claimant.h"
#include "gpl/core/eviction.h"
#include "gpl/core/fair_share.h"
#include "gpl/core/scheduler.h"
#include "gpl/core/text.h"

namespace gpl {

Claimant claimant_of(const JobDescription& job, std::string_view person, const ReplayRules& rules) {
  // Notifications and builds are gpl's own work, which should not wait for an owner's machine.
  Claimant claimant{std::string(person), stop_time_of(job, rules),
                    *job.preemptible || is_notification(job) || is_build(job)};
  // A grace period of zero must not admit the job during maintenance.
  claimant.span = std::max(*claimant.span, milliseconds(1));
  if (claimant.yields) return claimant;
  if (!job.spec.time_limit) return {std::move(claimant.person)};
  const Duration lead = *job.spec.stop ? (*job.spec.stop)->lead : Duration{};
  claimant.span->count_ms += job.spec.time_limit->count_ms - lead.count_ms;
  return claimant;
}

Claimant claimant_of(const JobRecord& job) { return claimant_of(*job.description, person_of(job)); }

Access access_to(const AccessRules& rules, const Allocation& allocation, const Claimant& claimant,
                 Instant now) {
  if (allocation.devices.empty() || !has_card_rule(rules))
    return access_to(rules, "", claimant, now);
  Access worst = Access::own;
  for (const DeviceClaim& claim : allocation.devices)
    worst = std::max(
        worst, access_to(rules, device_id(claim.device.kind, claim.device.index), claimant, now));
  return worst;
}

Requirement with_claimant(Requirement requirement, Claimant claimant) {
  if (!*requirement.avoid) requirement.avoid->emplace();
  *(*requirement.avoid)->claimant = std::move(claimant);
  return requirement;
}

Requirement asked_by(const ClusterState& state, const JobRecord& job) {
  Requirement asked = asked_in_cluster(job.description->requirement);
  if (state.peers_with_rules().empty()) return asked;
  return with_claimant(std::move(asked), claimant_of(job));
}

std::optional<Reason> check_access(const Requirement& requirement, const PeerView& peer,
                                   const std::string& device, Instant now) {
  const Claimant* claimant = find_claimant(requirement);
  const AccessRule* rule =
      claimant != nullptr ? find_barring_rule(*peer.rules, device, *claimant, now) : nullptr;
  if (rule == nullptr) return std::nullopt;
  const std::string place = device.empty() ? "it" : device;
  // A loan admits the job now, but ends before the job would.
  const bool is_borrowed =
      rule->from <= now &&
      !find_barring_rule(*peer.rules, device, {claimant->person, milliseconds(1), claimant->yields},
                         now);
  const std::string text =
      format_rule(*rule, now) + (is_borrowed ? ", after the current loan" : "");
  Reason reason{.code = ReasonCode::reserved,
                .text = device.empty() ? text : device + ": " + text,
                .subject = device.empty() ? "peer" : device,
                .passes = admits_later(*peer.rules, device, *claimant, now)};
  std::vector<std::string> ways;
  if (!claimant->yields) {
    if (rule->from > now || is_borrowed) ways.emplace_back("has a --time-limit that ends first");
    if (rule->from > now || !rule->is_maintenance()) ways.emplace_back("is --preemptible");
  }
  const std::string way = "the job " + joined(ways, ", or ");
  if (reason.passes)
    reason.remedies = {{"the reservation of " + (device.empty() ? peer.name : device) +
                        " has ended (" + text +
                        (ways.empty() ? ")" : "; it starts sooner if " + way + ")")}};
  else if (ways.empty())
    reason.remedies = {{place + " is no longer reserved"}};
  else
    reason.remedies = {{way, place + " is " + text}};
  return reason;
}

}  // namespace gpl
