#include <algorithm>
#include <map>
#include <tuple>

#include "gpl/core/claimant.h"
#include "gpl/core/notification.h"
#include "gpl/core/owner.h"
#include "gpl/core/service.h"
#include "gpl/core/text.h"

namespace gpl {
namespace {

constexpr std::size_t max_examined_per_submitter = 32;

/// The owners of the notifications on each peer that accepts jobs.
using NotificationOwners = std::map<PeerId, std::vector<const Submitter*>>;

NotificationOwners running_notifications(const ClusterState& state, const std::set<PeerId>& away) {
  NotificationOwners all;
  for (const PeerId id : state.peers()) {
    const PeerRecord& peer = *state.find_peer(id);
    if (peer.down_at || away.contains(id) || !peer.offer.closed.empty() || peer.offer.host.cpus < 1)
      continue;
    std::vector<const Submitter*>& owners = all[id];
    for (const AttemptId placed : state.placed_on(id))
      if (const JobRecord& job = *state.find_job(state.find_placed(placed)->job);
          is_notification(*job.description))
        owners.push_back(&job.submitter);
  }
  return all;
}

/// The subject's --on, --exclude or --label may be what keeps its files off an untrusted machine.
bool may_see_files(const ClusterState& state, PeerId id, const Requirement& subject) {
  const PeerOffer& offer = state.find_peer(id)->offer;
  const auto has_label = [&](const Label& label) {
    return std::ranges::count(offer.labels, label) > 0;
  };
  const auto names_peer = [&](const std::string& name) {
    return name == offer.name || name == hex(id.value);
  };
  return !state.roster().is_worker(id) ||
         (std::ranges::none_of(*subject.exclude, names_peer) &&
          (!*subject.hosts || std::ranges::none_of((*subject.hosts)->excluded, names_peer)) &&
          (subject.on.empty() || names_peer(subject.on)) &&
          std::ranges::all_of(subject.labels, has_label));
}

/// The peers that ran or accepted the subject already have its files.
std::optional<PeerId> peer_for_notification(const ClusterState& state, const JobRecord& job,
                                            const NotificationOwners& open, Instant now) {
  const JobRecord* subject = state.find_job(*job.description->notifies);
  std::optional<std::tuple<bool, bool, PeerId>> best;
  for (const auto& entry : open) {
    const PeerId id = entry.first;
    const auto refusal = std::ranges::find(job.refused_by, id, &RefusedBy::peer);
    const bool has_refused = refusal != job.refused_by.end();
    if ((has_refused && refusal->until && !is_due(*refusal->until, now)) ||
        !may_see_files(state, id, job.description->requirement) ||
        find_barring_rule(*state.find_peer(id)->rules, "", claimant_of(job), now) != nullptr)
      continue;
    const bool ran =
        subject != nullptr && std::ranges::count(*subject->attempt_peers, id, &JobWorker::id) > 0;
    best = std::max(best, std::optional(std::tuple(ran, id == job.submitter.peer, id)));
  }
  return best ? std::optional(std::get<PeerId>(*best)) : std::nullopt;
}

}  // namespace

std::vector<command::Place> place_notifications(const ClusterState& state, Instant now,
                                                const std::set<PeerId>& away,
                                                std::optional<Instant>& again_at) {
  std::vector<command::Place> places;
  if (state.queued_notifications().empty()) return places;
  again_at = std::min(again_at.value_or(now + seconds(1)), now + seconds(1));
  NotificationOwners open = running_notifications(state, away);
  std::map<Submitter, std::size_t> examined;
  for (const JobId id : state.queued_notifications()) {
    const JobRecord& job = *state.find_job(id);
    if (++examined[job.submitter] > max_examined_per_submitter) continue;
    const std::optional<PeerId> peer = peer_for_notification(state, job, open, now);
    if (!peer) continue;
    std::vector<const Submitter*>& owners = open.at(*peer);
    const auto running = std::ranges::count_if(
        owners, [&](const Submitter* owner) { return is_same_owner(*owner, job.submitter); });
    if (static_cast<std::size_t>(running) >= max_notifications_per_peer) continue;
    owners.push_back(&job.submitter);
    places.push_back({id, {{}, *peer, {}}, now});
  }
  return places;
}

}  // namespace gpl
