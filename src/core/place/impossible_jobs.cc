#include "gpl/core/impossible_jobs.h"

#include <iterator>
#include <utility>

namespace gpl {

ImpossibleJobs::Stretches::const_iterator ImpossibleJobs::find(const QueuePlace& place) const {
  const auto next = stretches_.upper_bound(place);
  if (next == stretches_.begin() || std::prev(next)->second < place) return stretches_.end();
  return std::prev(next);
}

void ImpossibleJobs::update(const ClusterState& state, const std::set<PeerId>& away) {
  const std::uint64_t seen = std::exchange(queue_entries_, state.queue_entries());
  if (std::exchange(peer_changes_, state.peer_changes()) != state.peer_changes() || away_ != away)
    stretches_.clear();
  away_ = away;
  if (stretches_.empty()) return;
  const auto entries = state.queue_entries_after(seen);
  if (!entries) return stretches_.clear();
  for (const QueuePlace& entry : *entries) {
    const auto around = find(entry);
    if (around == stretches_.end()) continue;
    const auto [first, last] = *around;
    stretches_.erase(around);
    if (first < entry)
      stretches_.emplace(first, QueuePlace{entry.priority, JobId{entry.job.value - 1}});
    if (entry < last)
      stretches_.emplace(QueuePlace{entry.priority, JobId{entry.job.value + 1}}, last);
  }
}

void ImpossibleJobs::add(const ClusterState& state, const QueuePlace& job) {
  if (find(job) != stretches_.end()) return;
  auto own = stretches_.emplace(job, job).first;
  if (own != stretches_.begin()) --own;
  // Two stretches are one if no placeable job lies between them.
  for (int step = 0; step < 2 && std::next(own) != stretches_.end(); ++step) {
    const auto next = std::next(own);
    if (const auto between = state.placeable_after(own->second);
        between && *between < next->first) {
      own = next;
      continue;
    }
    own->second = next->second;
    stretches_.erase(next);
  }
}

std::optional<QueuePlace> ImpossibleJobs::skip(const ClusterState& state,
                                               std::optional<QueuePlace> job) const {
  while (job) {
    const auto around = find(*job);
    if (around == stretches_.end()) break;
    job = state.placeable_after(around->second);
  }
  return job;
}

std::optional<QueuePlace> ImpossibleJobs::end_of_stretch(const QueuePlace& job) const {
  const auto around = find(job);
  return around != stretches_.end() ? std::optional(around->second) : std::nullopt;
}

}  // namespace gpl
