// The part of Worker that enforces the deadline of a drain.
#include "gpl/core/eviction.h"
#include "gpl/core/worker.h"

namespace gpl {

/// The owner of a machine gets it back even if no leader is reachable.
void Worker::evict_without_cluster(const WorkerView& view) {
  if (!offer_) return;
  for (const DrainDeadline& deadline : *offer_->deadlines) {
    if (view.clocks.at < deadline.at) continue;
    for (auto& [fence, known] : known_) {
      const PlacedTasks* placed = view.state.find_under_way(fence);
      if (known.ended || (!deadline.device.empty() &&
                          (placed == nullptr ||
                           !uses_place(view.state.holder_of(*placed).allocation, deadline.device))))
        continue;
      evicted_by_.emplace(fence.placing(), deadline.by);
      end(view.clocks.now, fence, known, StopKind::with_warning);
    }
  }
}

/// This precedes the report of the attempt's end, which would otherwise count as a cancellation.
void Worker::report_eviction(const WorkerView& view, const PlacedTasks& placed) {
  if (!offer_ || (offer_->deadlines->empty() && evicted_by_.empty()) || !can_evict(placed) ||
      view.state.feature_level() < command::Evict::added_in)
    return;
  const Instant now = view.clocks.at;
  std::optional<Eviction> drain =
      find_drain(*offer_, *view.state.find_job(placed.job)->description, placed.allocation, now);
  if (const auto stopped = evicted_by_.find(placed.name); stopped != evicted_by_.end())
    drain = {EvictionCause::drain, now, stopped->second};
  if (!drain || !drain->at) return;
  if (now < *drain->at) return wake(view.clocks.now + (*drain->at - now));
  report(command::Evict{placed.name, drain->cause, drain->by, now}, drain->by.size());
  is_urgent_ = true;
}

}  // namespace gpl
