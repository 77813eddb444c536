#include "peer/execution/preparation/prefetcher.h"

#include <algorithm>

#include "gpl/core/likely_jobs.h"
#include "gpl/core/text.h"
#include "gpl/posix/clock.h"
#include "peer/base/disk_space.h"

namespace gpl::peer {
namespace {

constexpr Duration prefetch_delay = milliseconds(200);
/// Bridges the moment between two jobs, in which no GPU is busy and so no job is expected.
constexpr Duration prefetch_grace = seconds(3);
constexpr Duration prefetch_pause_after_eviction = seconds(300);
/// Otherwise a peer with one long job would fetch the whole queue as it passes by.
constexpr std::size_t max_prefetch_misses = 4;

}  // namespace

Prefetcher::Prefetcher(const JobPrefetch::Dependencies& deps, ClusterEvents& events,
                       bool is_enabled)
    : deps_(deps) {
  if (!is_enabled) return;
  events.state_changed.subscribe(ticket_, [this] { schedule(); });
  events.tick.subscribe(ticket_, [this] { reconcile(); });
  events.state_suspended.subscribe(ticket_, [this] { entries_.clear(); });
  events.log_closed.subscribe(ticket_, [this] { entries_.clear(); });
  deps_.storage.eviction().starting.subscribe(ticket_, [this] {
    entries_.clear();
    resumes_at_ = deps_.local.loop.now() + prefetch_pause_after_eviction;
  });
}

void Prefetcher::schedule() {
  if (!timer_.pending()) timer_ = deps_.local.loop.after(prefetch_delay, [this] { reconcile(); });
}

void Prefetcher::reconcile() {
  const ClusterState* state = deps_.replicated.known_state();
  const PeerId self = deps_.local.identity.peer;
  const Moment now = deps_.local.loop.now();
  if (state == nullptr || now < resumes_at_) return entries_.clear();
  // The running jobs get the space back before they fill the disk.
  if (DataSets& data = deps_.storage.data();
      data.has_prefetched() && !DiskSpace::of(deps_.local.state_folder).has_room_for_copy(0)) {
    entries_.clear();
    resumes_at_ = now + prefetch_pause_after_eviction;
    return data.drop_prefetched();
  }

  std::vector<JobId> expected = likely_next_jobs(*state, self, posix::wall_clock());
  for (const AttemptId id : state->placed_on(self)) {
    const PlacedTasks& placed = *state->find_placed(id);
    if (placed.allocation.devices.empty()) continue;
    if (id > latest_gpu_assignment_) {
      latest_gpu_assignment_ = id;
      misses_ = 0;
    }
    std::erase(expected, placed.job);
    if (const auto entry = entries_.find(placed.job); entry != entries_.end()) {
      entry->second.was_assigned = true;
      // The attempt has its own pins by the time that it starts.
      entry->second.expires_at = placed.begun ? now : now + prefetch_grace;
    }
  }
  for (const JobId job : expected)
    if (entries_.contains(job)) entries_.at(job).expires_at = now + prefetch_grace;
  std::erase_if(entries_, [&](const auto& each) {
    if (now < each.second.expires_at) return false;
    const JobRecord* job = state->find_job(each.first);
    if (!each.second.was_assigned && job != nullptr && !job->cancelled) ++misses_;
    return true;
  });

  const auto next =
      std::ranges::find_if(expected, [&](JobId job) { return !entries_.contains(job); });
  if (next != expected.end() && misses_ < max_prefetch_misses &&
      std::ranges::none_of(entries_, [](const auto& each) { return each.second.is_running; }) &&
      deps_.storage.trees().is_restored() && deps_.storage.pulls().has_spare_room(0))
    start(*state, *next);
}

/// A failure is not retried, because the attempt fetches whatever is missing.
void Prefetcher::start(const ClusterState& state, JobId job) {
  Entry& entry = entries_[job];
  entry.expires_at = deps_.local.loop.now() + prefetch_grace;
  const auto done = [this, job](const Status& status) {
    entries_.at(job).is_running = false;
    deps_.local.tell(status.ok() ? "prefetched " + name_of_job(job)
                                 : "cannot prefetch " + name_of_job(job) + ": " +
                                       printable(status.error().message));
    // An attempt that finds its tree unpacked does not remove older ones.
    deps_.storage.data().collect(DataSets::Need::tidy);
    schedule();
  };
  entry.prefetch.emplace(deps_, *state.find_job(job), state.view_of(deps_.local.identity.peer),
                         done);
}

}  // namespace gpl::peer
