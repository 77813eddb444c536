// The short reason that listings show for a waiting job.

#include <algorithm>
#include <map>
#include <string_view>
#include <utility>

#include "core/place/data_search.h"
#include "core/place/explanation_parts.h"
#include "core/place/search.h"
#include "core/pool/pool_explanation.h"
#include "gpl/core/claimant.h"
#include "gpl/core/environment_builds.h"
#include "gpl/core/explain.h"
#include "gpl/core/fair_share.h"
#include "gpl/core/links.h"
#include "gpl/core/scheduler.h"
#include "gpl/core/service.h"
#include "gpl/core/text.h"

namespace gpl {
namespace {

constexpr const char* waiting_for_any_peer = "waiting for a free peer";

/// Without retries, a pause between attempts cannot come from a failure.
bool pauses_after_preemption(const JobRecord& job) {
  return *job.description->preemptible && job.description->retries == 0;
}

/// Whether an ephemeral worker handed the job back.
bool pauses_after_interruption(const JobRecord& job) {
  return job.description->retries == 0 && !is_service(*job.description) &&
         !is_gang(*job.description);
}

std::string with_more(const std::string& first, std::size_t more) {
  return more == 0 ? first : first + " and " + std::to_string(more) + " more";
}

std::string wait_for_jobs(const std::vector<Dependency>& jobs) {
  return with_more("waiting for job " + std::to_string(jobs.front().job.value), jobs.size() - 1);
}

/// Why no peer takes anything; "" when one does.
std::string closed_words(const ClusterState& state, Instant now) {
  std::vector<const PeerRecord*> peers;
  for (const PeerId id : state.peers()) {
    peers.push_back(state.find_peer(id));
    if (!peers.back()->down_at && peers.back()->offer.closed.empty()) return "";
  }
  if (peers.empty()) return "waiting for a peer";
  if (peers.size() > 1) return "waiting for a peer that accepts jobs";
  const PeerRecord& only = *peers.front();
  if (only.down_at)
    return "waiting for " + only.offer.name + ", unreachable for " +
           format_short(now - *only.down_at);
  return "waiting for " + only.offer.name + ": " + only.offer.closed;
}

std::string asked_devices(const Requirement& asked) {
  const std::string count = std::to_string(asked.gpus) + " ";
  return count + (asked.kind ? std::string(name_of(*asked.kind)) + " " : "") +
         (asked.gpus == 1 ? "GPU" : "GPUs");
}

/// Returns "; 1 GPU is faulty, 2 GPUs are used outside gpl", or "" if all cards are in order.
std::string format_withdrawn_cards(const ClusterState& state, const Requirement& asked) {
  std::map<std::string_view, std::size_t> counts;
  for (const PeerId id : state.peers()) {
    const PeerRecord& peer = *state.find_peer(id);
    if (peer.down_at || (!asked.on.empty() && asked.on != peer.offer.name)) continue;
    if (*peer.offer.awaits_gpus) counts.try_emplace("", 0);
    for (const Accelerator& card : peer.offer.accelerators)
      if (is_withdrawn(card) || is_busy(card))
        ++counts[is_withdrawn(card) ? withdrawal_name(card) : "used outside gpl"];
  }
  std::vector<std::string> parts;
  parts.reserve(counts.size());
  for (const auto& [name, count] : counts)
    parts.push_back(count == 0 ? "a driver is not ready"
                               : counted(count, "GPU") + (count == 1 ? " is " : " are ") +
                                     std::string(name));
  return parts.empty() ? "" : "; " + joined(parts, ", ");
}

/// Returns "" unless a machine has everything free for this GPU job except CPUs.
std::string format_cpu_wait(const ClusterState& state, const JobDescription& job, Instant now) {
  const Requirement& asked = job.requirement;
  if (asked.gpus == 0 || *asked.is_exclusive || is_gang(job)) return "";
  const int cpus = asked.cpus.value_or(1);
  int views_left = 4;  // a listing has many rows
  for (const PeerId id : state.peers()) {
    const PeerOffer& offer = state.find_peer(id)->offer;
    if (std::ssize(offer.accelerators) < asked.gpus || offer.host.cpus < cpus ||
        state.free_cpus(id) >= cpus || (!asked.on.empty() && asked.on != offer.name))
      continue;
    PeerView view = state.view_of(id);
    view.cpus_held = 0;
    if (!lacks_free_gpus(asked, view) && judge(asked, view, now).fits())
      return "waiting for " + counted(static_cast<std::uint64_t>(cpus), "CPU") + " on " + view.name;
    if (--views_left == 0) break;
  }
  return "";
}

/// Returns "" unless only an access rule keeps the job from starting on some machine.
std::string format_rule_wait(const ClusterState& state, const JobRecord& job, Instant now) {
  int views_left = 4;  // a listing has many rows
  for (const PeerId id : state.peers_with_rules()) {
    const AccessRules& rules = *state.find_peer(id)->rules;
    const AccessRule* rule = nullptr;
    for (const AccessRule& each : rules)
      if (rule == nullptr && (each.device.empty() || job.description->requirement.gpus > 0))
        rule = find_barring_rule(rules, each.device, claimant_of(job), now);
    if (rule == nullptr || state.free_cpus(id) == 0) continue;
    const PeerView view = state.view_of(id);
    if (judge(asked_in_cluster(job.description->requirement), view, now).fits() &&
        !judge(asked_by(state, job), view, now).fits())
      return view.name + (rule->device.empty() ? "" : " " + rule->device) + " is " +
             format_rule(*rule, now);
    if (--views_left == 0) break;
  }
  return "";
}

/// What it asks for, in a few words: what of that is missing takes the scheduler to say.
Wait wait_for_room(const ClusterState& state, const Requirement& asked, Instant now) {
  if (std::string closed = closed_words(state, now); !closed.empty())
    return {JobReason::peer_unavailable, std::move(closed)};
  for (const PeerId id : state.peers()) {
    const PeerRecord& peer = *state.find_peer(id);
    if (!asked.on.empty() && peer.offer.name == asked.on && peer.down_at)
      return {JobReason::peer_unavailable,
              "waiting for " + asked.on + ", unreachable for " + format_short(now - *peer.down_at)};
  }
  std::vector<std::string> parts;
  if (asked.gpus > 0) parts.push_back(asked_devices(asked));
  if (*asked.is_exclusive)
    parts.emplace_back("a whole machine");
  else if (asked.cpus)
    parts.push_back(std::to_string(*asked.cpus) + (*asked.cpus == 1 ? " CPU" : " CPUs"));
  if (asked.memory_bytes) parts.push_back(format_memory_size(*asked.memory_bytes));
  for (const FrameworkWish& wish : asked.frameworks) parts.push_back(wish.shown_name());
  for (const Label& label : asked.labels) parts.push_back(label.key + "=" + label.value);
  if (*asked.platform) parts.push_back("platform " + to_string(**asked.platform));
  if (*asked.image) parts.emplace_back("a machine with a container runtime");
  if (parts.empty())
    return {JobReason::resources,
            asked.on.empty() ? waiting_for_any_peer : "waiting for " + asked.on};
  std::string words = "waiting for " + joined(parts, ", ");
  if (!asked.on.empty()) words += " on " + asked.on;
  return {JobReason::resources, std::move(words)};
}

}  // namespace

std::string format_last_attempt(const JobRecord& job) {
  if (pauses_after_preemption(job)) return "was preempted";
  if (*job.description->spec.batch)
    return job.description->retries == 0 ? "was requeued" : "failed or was requeued";
  if (pauses_after_interruption(job)) return "was interrupted";
  return *job.description->preemptible ? "failed or was preempted" : "failed";
}

std::optional<Wait> service_wait(const ClusterState& state, const JobRecord& job) {
  if (!job.awaited_services->empty())
    return Wait{JobReason::service,
                "waiting for service " + job.awaited_services->front() + " to become ready"};
  if (!is_active_service(&job)) return std::nullopt;
  const ServiceState& service = job.service_state();
  if (service.is_idle) return Wait{JobReason::idle, "starts at the next connection"};
  if (state.ready_at(job.id) || service.reservations.empty()) return std::nullopt;
  const JobId borrower = service.reservations.front().lent_to;
  return Wait{JobReason::update, is_active_service(state.find_job(borrower))
                                     ? "stopped to make room for " + name_of_job(borrower)
                                     : "waiting for the previous replica to stop"};
}

std::string format_port_wait(const ClusterState& state, const JobRecord& job, Instant now) {
  const std::uint16_t port = fixed_port_of(*job.description);
  if (port == 0) return "";
  std::string text;
  for (const PeerId peer : state.peers()) {
    const PeerView view = state.view_of(peer);
    if (!judge(asked_in_cluster(job.description->requirement), view, now).fits()) continue;
    text.clear();
    for (const AttemptId id : state.placed_on(peer))
      if (const JobId other = state.find_placed(id)->job;
          fixed_port_of(*state.find_job(other)->description) == port)
        text = "waiting for port " + std::to_string(port) + ", which " + name_of_job(other) +
               " uses on " + view.name;
    if (text.empty()) break;
  }
  return text;
}

Wait why_it_waits(const ClusterState& state, JobId id, Instant now) {
  const JobRecord& job = *state.find_job(id);
  if (job.held) return {JobReason::held, "held"};
  const std::vector<Dependency> blocking = state.blocked_by(id);
  if (!blocking.empty()) return {JobReason::dependency, wait_for_jobs(blocking)};
  if (const auto begin = begin_time_of(job.description->spec); begin && *job.is_deferred)
    return {JobReason::begin_time, "its --begin time is in " + format_short(*begin - now)};
  if (std::optional<Wait> wait = service_wait(state, job)) return std::move(*wait);
  if (std::string build = format_build_wait(state, job); !build.empty())
    return {JobReason::environment, std::move(build)};
  if (const auto at = state.ready_at(id); at && !is_due(*at, now))
    return {pauses_after_preemption(job) ? JobReason::preempted : JobReason::retry_delay,
            format_last_attempt(job) + ", retrying in " + format_short(*at - now)};
  if (std::string quota = format_quota_wait(state, job); !quota.empty())
    return {JobReason::quota, std::move(quota)};
  if (is_notification(*job.description))
    return {JobReason::peer_unavailable, "waiting for a worker to run this notification"};
  if (std::string port = format_port_wait(state, job, now); !port.empty())
    return {JobReason::resources, std::move(port)};
  if (std::optional<Wait> wait = wait_for_pool(state, job, now)) return std::move(*wait);
  if (!format_gang_obstacle(state, *job.description, now).empty())
    return {JobReason::resources, "waiting for machines that reach each other; see 'gpl doctor'"};
  Wait wait = wait_for_room(state, job.description->requirement, now);
  if (std::string cpus = format_cpu_wait(state, *job.description, now); !cpus.empty())
    wait.text = std::move(cpus);
  if (const std::uint32_t nodes = least_peers(job.description->shape);
      nodes > 1 && wait.reason == JobReason::resources)
    wait.text = wait.text == waiting_for_any_peer ? "waiting for " + counted(nodes, "node")
                                                  : wait.text + " on " + counted(nodes, "node");
  if (const std::string lacking = peers_without_data(state, job);
      wait.reason == JobReason::resources && !lacking.empty())
    wait.text = "waiting for a peer with its data, which is not on " + lacking;
  if (const std::string lack = missing_program(job);
      wait.reason == JobReason::resources && !lack.empty())
    wait.text = "waiting for another machine: " + lack;
  const auto refusal = std::ranges::find_if(job.refused_by, [&](const RefusedBy& each) {
    return each.until && !is_due(*each.until, now) && !each.cause->empty();
  });
  if (wait.reason == JobReason::resources && refusal != job.refused_by.end())
    return {JobReason::resources, *refusal->cause};
  if (wait.reason == JobReason::resources && job.description->requirement.gpus > 0)
    wait.text += format_withdrawn_cards(state, job.description->requirement);
  if (wait.reason == JobReason::resources)
    if (const std::string rule = format_rule_wait(state, job, now); !rule.empty())
      return {JobReason::reserved, wait.text + "; " + rule};
  if (wait.reason == JobReason::resources)
    if (const std::string share = format_share_wait(state, job, now); !share.empty())
      return {JobReason::fair_share, wait.text + "; " + share};
  return wait;
}

}  // namespace gpl
