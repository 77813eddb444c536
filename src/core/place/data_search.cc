#include "core/place/data_search.h"

#include <algorithm>

#include "core/pool/future_worker.h"
#include "gpl/core/claimant.h"
#include "gpl/core/fit.h"
#include "gpl/core/scheduler.h"
#include "gpl/core/text.h"

namespace gpl {

/// Whether the peer has run the program that another one lacks, so that it is worth waiting for.
static bool has_shown_program(const JobRecord& job, PeerId peer) {
  return std::ranges::count(*job.attempt_peers, peer, &JobWorker::id) > 0 &&
         !missing_program(job).empty();
}

std::string peers_without_data(const ClusterState& state, const JobRecord& job) {
  std::vector<std::string> names;
  for (const RefusedBy& each : job.refused_by)
    if (const PeerRecord* peer = state.find_peer(each.peer); peer != nullptr && !each.until)
      names.push_back(peer->offer.name);
  return names.empty() || !needs_files_on_worker(job.description->spec) ? "" : in_words(names);
}

std::vector<PeerId> possible_data_holders(const ClusterState& state, const JobRecord& job,
                                          Instant now) {
  const Requirement requirement = asked_by(state, job);
  std::vector<PeerId> peers = state.peers();
  std::erase_if(peers, [&](PeerId id) {
    const PeerOffer& offer = state.find_peer(id)->offer;
    if (!needs_files_on_worker(job.description->spec) && !has_shown_program(job, id) &&
        (state.find_peer(id)->down_at || !offer.closed.empty()))
      return true;
    if (refuses_permanently(job.refused_by, id) || state.find_peer(id)->is_given_up ||
        (*offer.ephemeral && !job.may_run_on_ephemeral()) ||
        !has_time_for(offer, job.description->spec.time_limit, now))
      return true;
    const Fit fit = judge(requirement, state.view_of(id), now);
    return !fit.fits() && !fit.will_fit();
  });
  return peers;
}

/// The number of workers for the job that pools could still add.
static std::size_t count_future_workers(const ClusterState& state, const JobRecord& job,
                                        Instant now) {
  if (!job.may_run_on_ephemeral()) return 0;
  const Requirement requirement = asked_in_cluster(job.description->requirement);
  std::size_t count = 0;
  for (const PoolRecord* pool : state.pools()) {
    if (pool->is_removed ||
        !FutureWorker(*pool).fit(requirement, job.description->spec.time_limit, now).fits())
      continue;
    std::size_t left = pool->definition.max_workers;
    for (const PoolAllocation& allocation : pool->allocations)
      if (left > 0 && allocation.has_started && !allocation.is_released) --left;
    count += left;
  }
  return count;
}

bool may_find_data_elsewhere(const ClusterState& state, const JobRecord& job, Instant now) {
  const JobDescription& description = *job.description;
  if (!needs_files_on_worker(description.spec)) {
    if (!*description.requirement.locked && missing_program(job).empty()) return false;
    const std::vector<PeerId> peers = possible_data_holders(state, job, now);
    // A candidate that has refused the job did so for the moment, and has not looked for it yet.
    const auto is_worth_waiting_for = [&](PeerId peer) {
      return has_shown_program(job, peer) ||
             std::ranges::count(job.refused_by, peer, &RefusedBy::peer) > 0;
    };
    return peers.size() >= least_peers(description.shape) &&
           (*description.requirement.locked || std::ranges::any_of(peers, is_worth_waiting_for));
  }
  // The next worker of a pool would lack the data too.
  const bool has_tried_pool = std::ranges::any_of(job.refused_by, [&](const RefusedBy& each) {
    const PeerRecord* peer = state.find_peer(each.peer);
    return !each.until && peer != nullptr && *peer->offer.ephemeral;
  });
  const std::size_t future = needs_shared_directory(description.spec) && !has_tried_pool
                                 ? count_future_workers(state, job, now)
                                 : 0;
  return (description.allow_pending && description.requirement.on.empty() && !has_tried_pool) ||
         possible_data_holders(state, job, now).size() + future >= least_peers(description.shape);
}

bool is_last_resort(const ClusterState& state, const JobRecord& job, PeerId peer, Instant now) {
  // A job returns to a peer without its program also if a quota keeps it from the others.
  return refuses_permanently(job.refused_by, peer) &&
         (!missing_program(job).empty() || possible_data_holders(state, job, now).empty());
}

std::string missing_program(const JobRecord& job) {
  for (const RefusedBy& each : job.refused_by)
    if (!each.until && !each.cause->empty()) return *each.cause;
  return "";
}

}  // namespace gpl
