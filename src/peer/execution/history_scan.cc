#include "peer/execution/history_scan.h"

#include <algorithm>
#include <cstddef>

#include "gpl/core/copies.h"
#include "gpl/core/irreplaceable.h"

namespace gpl::peer {
namespace {

/// Pruning a job deletes every copy. Downloads of checkpoints are not recorded.
bool has_irreplaceable_item(const ClusterState& state, const JobRecord& job, Duration age,
                            bool is_value_fetched) {
  const HistoryLimits& limits = state.history_limits();
  const auto is_stored = [](const command::Checkpoint& saved) { return !*saved.is_deleted; };
  if (std::ranges::any_of(job.checkpoints, is_stored) &&
      is_irreplaceable({.kind = ItemKind::checkpoint, .age = age}, limits))
    return true;
  return is_irreplaceable({.kind = output_kind(job), .is_fetched = is_value_fetched, .age = age},
                          limits) &&
         std::ranges::any_of(copy_items(state, job), [](const CopyItem& item) {
           return item.kind == CopyKind::output && !item.holders.empty();
         });
}

bool has_data_on(const JobRecord& job, PeerId peer) {
  return job.submitter.peer == peer || std::ranges::contains(*job.input_copies, peer) ||
         std::ranges::contains(*job.attempt_peers, peer, &JobWorker::id) ||
         std::ranges::any_of(job.checkpoints, [&](const command::Checkpoint& saved) {
           return std::ranges::contains(saved.holders, peer);
         });
}

}  // namespace

void HistoryScan::restart() {
  last_seen_ = {};
  last_cut_off_ = 0;
  calls_.clear();
  others_.clear();
  spared_.clear();
}

HistoryScan::Step HistoryScan::next(const ClusterState& state, const JobAges& ages,
                                    const std::function<bool(JobId)>& is_value_fetched,
                                    const std::vector<PeerId>& short_of_space) {
  constexpr std::size_t max_work = command::Prune::most_jobs;
  const ClusterState::Ends& ends = state.ends();
  const HistoryLimits& limits = state.history_limits();
  // End numbers are reused once the newest job has been pruned.
  if (ends.empty() || *ends.rbegin() < last_seen_) *this = {};
  if (limits.jobs < limit_ && ends.rbegin()->first > limits.jobs) {
    restart();
    last_cut_off_ = ends.rbegin()->first - limits.jobs;
  }
  limit_ = limits.jobs;
  Step step;
  auto unseen = ends.upper_bound(last_seen_);
  for (std::size_t seen = 0; seen < max_work && unseen != ends.end(); ++seen) {
    last_seen_ = *unseen++;
    if (last_seen_.first <= last_cut_off_)
      step.jobs.push_back(last_seen_.second);
    else if (is_attached_call(*state.find_job(last_seen_.second)))
      calls_.push_back(last_seen_);
    else
      others_.push_back(last_seen_.second);
  }

  const auto is_old = [&](JobId id) {
    return (limits.expires_by_age() || !short_of_space.empty()) && ages.is_old(id, limits.age);
  };
  const auto has_expired = [&](const JobRecord* job) {
    return job == nullptr || limits.expires_by_age() ||
           std::ranges::any_of(short_of_space,
                               [&](PeerId peer) { return has_data_on(*job, peer); });
  };
  std::size_t work = step.jobs.size();
  for (; work < max_work && !calls_.empty(); ++work, calls_.pop_front()) {
    const auto [number, id] = calls_.front();
    const bool is_surplus = ends.rbegin()->first - number >= limits.jobs;
    if (!is_surplus && !is_old(id)) break;
    if (is_surplus || has_expired(state.find_job(id))) step.jobs.push_back(id);
  }
  for (; work < max_work && !others_.empty(); ++work, others_.pop_front()) {
    const JobId id = others_.front();
    const bool is_surplus = others_.size() > limits.jobs;
    if (!is_surplus && !is_old(id)) break;
    const JobRecord* job = state.find_job(id);
    if (job != nullptr && has_irreplaceable_item(state, *job, ages.of(id), is_value_fetched(id)))
      spared_.push_back(id);
    else if (is_surplus || has_expired(job))
      step.jobs.push_back(id);
  }
  for (; spared_.size() > HistoryLimits::max_jobs; spared_.pop_front())
    step.jobs.push_back(spared_.front());
  step.has_more = unseen != ends.end() || work == max_work;
  return step;
}

}  // namespace gpl::peer
