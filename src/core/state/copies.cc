#include "gpl/core/copies.h"

#include <algorithm>
#include <cstdint>
#include <optional>
#include <utility>

#include "gpl/core/peer_view.h"
#include "gpl/core/prng.h"

namespace gpl {

std::optional<PeerId> copy_holder(const ClusterState& state, const JobRecord& job, PeerId worker) {
  const auto is_available = [&](const PeerRecord* peer) {
    return peer != nullptr && peer->id != worker && !peer->down_at &&
           !state.roster().is_worker(peer->id);
  };
  if (is_available(state.find_peer(job.submitter.peer))) return job.submitter.peer;

  // Rendezvous hashing: the peer with the highest score for this job wins.
  const std::uint64_t job_hash = Prng(job.id.value).next();
  std::optional<PeerId> best;
  std::pair<bool, std::uint64_t> best_score;
  for (const PeerId id : state.peers()) {
    const PeerRecord* peer = state.find_peer(id);
    if (!is_available(peer) || peer->offer.closed == draining_word) continue;
    const std::pair score(peer->offer.closed.empty(), Prng(job_hash ^ id.value).next());
    if (best && score <= best_score) continue;
    best = id;
    best_score = score;
  }
  return best;
}

bool can_adopt_results(const ClusterState& state, PeerId peer) {
  return state.find_peer(peer) != nullptr && !state.roster().is_worker(peer);
}

std::optional<CopyCounts> count_copies(const ClusterState& state, const JobRecord& job) {
  CopyCounts counts;
  const auto members = [&](PeerId peer) { return state.find_peer(peer) != nullptr ? 1U : 0U; };
  for (const StoredTasks& row : state.stored(job.id)) {
    const auto lower = [&](std::uint32_t& count, bool& is_set, PeerId copy) {
      const std::uint32_t holders = members(row.worker) + members(copy);
      count = std::exchange(is_set, true) ? std::min(count, holders) : holders;
    };
    if (row.results.has_output) lower(counts.output, counts.left.has_output, row.output_copy);
    if (row.results.has_files) lower(counts.files, counts.left.has_files, row.files_copy);
  }
  if (counts.left == TaskResults{}) return std::nullopt;
  return counts;
}

}  // namespace gpl
