#include "gpl/core/path_checks.h"

#include <algorithm>
#include <string_view>

#include "core/place/room.h"
#include "gpl/core/fair_share.h"
#include "gpl/core/scheduler.h"

namespace gpl {

/// FNV-1a. Peers of different releases must agree on it. Of a directory's identity, only the
/// first line with the inode counts, because the rest contains the time of submission.
static std::uint64_t digest_of_paths(const JobRecord& job) {
  std::uint64_t digest = 0xcbf29ce484222325U;
  const auto add = [&](std::string_view text) {
    constexpr std::uint64_t prime = 0x100000001b3U;
    for (const char c : text) digest = (digest ^ static_cast<unsigned char>(c)) * prime;
    digest *= prime;
  };
  const JobSpec& spec = job.description->spec;
  for (const WorkerData& data : worker_data_of(spec)) add(data.path);
  if (needs_shared_directory(spec)) {
    const std::string_view identity = *(*spec.batch)->shared_directory;
    add(spec.folder);
    add(identity.substr(0, identity.find('\n')));
  }
  return digest;
}

JobsByPaths paths_to_check(const ClusterState& state, PeerId peer, Instant now) {
  constexpr std::size_t max_checked_jobs = 4096;
  constexpr std::size_t max_checks = 64;
  const auto is_stoppable = [&](AttemptId id) {
    return state.preemptible_assignments().contains(id) ||
           !state.find_placed(id)->idleness.is_default();
  };
  JobsByPaths jobs;
  if (state.queues().empty()) return jobs;
  // A reservation admits a preemptible job only after the check. Their queues sort last.
  const bool may_get_stoppable = state.queues().rbegin()->first.is_preemptible;
  if (!may_get_stoppable && std::ranges::none_of(state.placed_on(peer), is_stoppable)) return jobs;
  const PeerView idle = emptied(state.view_of(peer));
  for (const JobId id : queue_order(state, now, max_checked_jobs)) {
    const JobRecord& job = *state.find_job(id);
    if (!needs_files_on_worker(job.description->spec) || *job.description->preemptible) continue;
    if (const std::uint64_t digest = digest_of_paths(job);
        !jobs.contains(digest) &&
        judge(asked_in_cluster(job.description->requirement), idle, now).will_fit())
      jobs.emplace(digest, job.description);
    if (jobs.size() == max_checks) break;
  }
  return jobs;
}

bool lacks_paths(const PeerOffer& offer, const JobRecord& job) {
  return std::ranges::count(*offer.path_checks, PathCheck{digest_of_paths(job), true}) > 0;
}

bool may_stop_for(const ClusterState& state, const JobRecord& waiter, PeerId peer) {
  return !needs_files_on_worker(waiter.description->spec) ||
         std::ranges::count(*state.find_peer(peer)->offer.path_checks,
                            PathCheck{digest_of_paths(waiter), false}) > 0;
}

}  // namespace gpl
