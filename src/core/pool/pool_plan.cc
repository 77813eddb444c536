#include "gpl/core/pool_plan.h"

#include <algorithm>
#include <deque>

#include "core/place/quota_ledger.h"
#include "core/place/scheduler_pass.h"
#include "core/pool/future_worker.h"
#include "gpl/core/claimant.h"
#include "gpl/core/fair_share.h"
#include "gpl/core/service.h"

namespace gpl {
namespace {

constexpr std::size_t max_planned_jobs = 4096;
constexpr std::size_t max_planning_checks = 20'000;

struct PlannedPool {
  const PoolRecord* record;
  FutureWorker empty;
  bool is_active;
  std::size_t awaited = 0;     ///< allocations that are requested and have no worker yet
  std::size_t max_future = 0;  ///< those, and the ones that --max still allows
  std::deque<FutureWorker> future = {};
  bool is_too_small = false;  ///< a task fits the pool, but found no room
};

/// Where the search for a job's next task continues. Earlier workers are full for it.
struct PlanCursor {
  std::size_t room = 0;
  std::map<const PlannedPool*, std::size_t> future;
};

class PoolPlanner {
 public:
  PoolPlanner(const ClusterState& state, Instant now)
      : state_(state), now_(now), rooms_(open_rooms(state, {})) {
    for (const PoolRecord* record : state.pools()) add_pool(*record);
    // A CPU job should not start a GPU allocation if another pool can run it.
    std::ranges::stable_sort(pools_, {}, [](const PlannedPool& pool) {
      return std::pair(!pool.record->engine_problem.empty(),
                       pool.record->expected.gpus.value_or(1));
    });
  }

  std::map<std::uint64_t, PoolPlan> plan() {
    const std::vector<JobId> queue = queue_order(state_, now_, max_planned_jobs);
    for (const JobId id : queue)
      if (const JobRecord& job = *state_.find_job(id); has_budget() && job.may_run_on_ephemeral())
        plan_job(job);
    std::map<std::uint64_t, PoolPlan> plans;
    for (const PlannedPool& pool : pools_) plans[pool.record->id] = conclude(pool);
    return plans;
  }

 private:
  bool has_budget() const { return checks_ < max_planning_checks; }

  void add_pool(const PoolRecord& record) {
    const PeerRecord* driver = state_.find_peer(record.driver);
    PlannedPool pool{
        &record, FutureWorker(record),
        !record.is_paused && !record.is_removed && driver != nullptr && !driver->down_at};
    for (const PoolAllocation& allocation : record.allocations) {
      if (is_awaited(allocation)) ++pool.awaited;
      if (allocation.is_released)
        std::erase_if(rooms_, [&](const Room& room) { return room.peer() == allocation.worker; });
    }
    pool.max_future = pool.awaited + record.definition.max_workers - record.allocations.size();
    pools_.push_back(std::move(pool));
  }

  /// The number of assignments that the job could use now, or after the pause before a retry.
  std::uint64_t demand(const JobRecord& job) const {
    if (!state_.ready_at(job.id)) return 0;
    std::uint64_t tasks = 0;
    for (const TaskRange& range : state_.ready(job.id, now_ + longest_pause, max_planned_jobs))
      tasks += range.count();
    return std::min(state_.placings_left(job.id),
                    std::max<std::uint64_t>((tasks + job.batch - 1) / job.batch, 1));
  }

  void plan_job(const JobRecord& job) {
    const JobDescription& description = *job.description;
    Requirement asked = asked_by(state_, job);
    asked.data.clear();
    // A sweep has many jobs in a row that need the same.
    const bool is_spread = is_gang(description) || fixed_port_of(description) != 0;
    const bool differs = job_ == nullptr || is_spread || is_spread_ || asked != asked_ ||
                         job.refused_by != job_->refused_by ||
                         description.spec.time_limit != job_->description->spec.time_limit;
    if (differs) {
      asked_ = std::move(asked);
      cursor_ = {};
      fitting_.clear();
      for (PlannedPool& pool : pools_)
        if (pool.is_active && pool.empty.fit(asked_, description.spec.time_limit, now_).fits())
          fitting_.push_back(&pool);
      checks_ += pools_.size();
    }
    job_ = &job;
    is_spread_ = is_spread;
    if (fitting_.empty() && differs && reserved_.empty()) reserve_rooms();
    if (fitting_.empty()) return;
    if (is_gang(description)) {
      const std::uint32_t nodes = least_peers(description.shape);
      if (count_possible_nodes() < nodes) return;
      for (std::uint64_t left = is_single_gang(description) ? 1 : demand(job); left > 0; --left) {
        if (!ledger_.allows(job, demand_of(description))) return;
        cursor_ = {};  // the nodes of different gangs may share a worker
        bool fits = true;
        for (std::uint32_t node = 0; node < nodes; ++node) fits = plan_task() && fits;
        if (!fits || !has_budget()) return;
      }
      return;
    }
    for (std::uint64_t left = demand(job); left > 0 && has_budget(); --left)
      if (!ledger_.allows(job, demand_of(description)) || !plan_task()) return;
  }

  bool has_time(const Room& room) const {
    return has_time_for(state_.find_peer(room.peer())->offer, job_->description->spec.time_limit,
                        now_);
  }

  /// The scheduler keeps peers for the first job that has to wait, so later jobs cannot count on
  /// them.
  void reserve_rooms() {
    std::multimap<std::int64_t, PeerId> by_load;
    std::size_t free = 0;
    for (Room& room : rooms_) {
      const Fit fit = judge(asked_, room.view(), now_);
      if (!fit.will_fit() || !has_time(room)) continue;
      by_load.emplace(-room.free_cpus(), room.peer());
      if (fit.fits()) ++free;
    }
    checks_ += rooms_.size();
    const std::uint32_t nodes = least_peers(job_->description->shape);
    if (free >= nodes || by_load.size() < nodes) return;
    for (auto next = by_load.begin(); reserved_.size() < nodes; ++next)
      reserved_.insert(next->second);
  }

  /// An ephemeral worker's refusal does not count, because the next one would refuse too.
  bool is_unavailable(const Room& room) const {
    const PeerOffer& offer = state_.find_peer(room.peer())->offer;
    return reserved_.contains(room.peer()) || !has_time(room) ||
           (!*offer.ephemeral &&
            std::ranges::count(job_->refused_by, room.peer(), &RefusedBy::peer) > 0);
  }

  std::size_t count_possible_nodes() {
    std::size_t count = 0;
    std::set<PeerId> counted;
    for (const PlannedPool* pool : fitting_) {
      count += pool->record->definition.max_workers;
      for (const PoolAllocation& allocation : pool->record->allocations)
        counted.insert(allocation.worker);
    }
    for (Room& room : rooms_)
      if (!counted.contains(room.peer()) && has_time(room) &&
          judge(asked_, room.view(), now_).will_fit())
        ++count;
    checks_ += rooms_.size();
    return count;
  }

  bool plan_task() {
    const auto take_future = [&](bool may_grow) {
      return std::ranges::any_of(fitting_, [&](PlannedPool* pool) {
        return take_future_worker(
            *pool, may_grow ? pool->max_future : std::max(pool->awaited, pool->future.size()));
      });
    };
    if (!take_room() && !take_future(false) && !take_future(true)) {
      for (PlannedPool* pool : fitting_) pool->is_too_small = true;
      return false;
    }
    ledger_.add(*job_, {*asked_.cpus, asked_.memory_bytes.value_or(0),
                        std::vector<DeviceClaim>(static_cast<std::size_t>(asked_.gpus)), ""});
    return true;
  }

  bool take_room() {
    const std::uint16_t port = fixed_port_of(*job_->description);
    for (; cursor_.room < rooms_.size(); ++cursor_.room) {
      Room& room = rooms_[cursor_.room];
      if (*asked_.cpus > room.free_cpus() || is_unavailable(room) ||
          (port != 0 && room.uses_port(port)))
        continue;
      ++checks_;
      const Fit fit = judge(asked_, room.view(), now_);
      if (!fit.fits()) continue;
      room.take(job_->id, allocation_of(asked_, *fit.placement, room.view()));
      wanted_.insert(room.peer());
      if (is_spread_) ++cursor_.room;
      return true;
    }
    return false;
  }

  bool take_future_worker(PlannedPool& pool, std::size_t limit) {
    for (std::size_t& next = cursor_.future[&pool]; next < limit; ++next) {
      if (next == pool.future.size()) pool.future.push_back(pool.empty);
      ++checks_;
      const Fit fit = pool.future[next].fit(asked_, job_->description->spec.time_limit, now_);
      if (!fit.fits()) continue;
      pool.future[next].take(job_->id, asked_, *fit.placement);
      if (is_spread_) ++next;
      return true;
    }
    return false;
  }

  PoolPlan conclude(const PlannedPool& pool) const {
    const PoolRecord& record = *pool.record;
    PoolPlan plan;
    std::size_t below_min = pool.is_active ? record.definition.min_workers : 0;
    // An idle worker that no queued job fits, as near its end, makes way for a new one.
    bool replaces_one = pool.is_too_small && has_budget() &&
                        std::ranges::none_of(record.allocations, &PoolAllocation::is_released);
    for (const PoolAllocation& allocation : record.allocations) {
      const PeerId worker = allocation.worker;
      if (std::ranges::count(rooms_, worker, &Room::peer) == 0) continue;
      if (!wanted_.contains(worker) && state_.placed_on(worker).empty() &&
          std::exchange(replaces_one, false)) {
        plan.to_release.push_back(allocation.number);
        continue;
      }
      if (below_min > 0 || wanted_.contains(worker)) plan.to_keep.insert(worker);
      if (below_min > 0) --below_min;
    }
    const std::size_t needed = std::min(std::max(pool.future.size(), below_min), pool.max_future);
    plan.to_request = static_cast<std::uint32_t>(needed - std::min(needed, pool.awaited));
    // A pending allocation has earned its place in the engine's queue, so doubt keeps it.
    if (!record.is_paused && (!pool.is_active || !has_budget())) return plan;
    std::size_t seen = 0;
    for (const PoolAllocation& allocation : record.allocations)
      if (is_awaited(allocation) && ++seen > needed && allocation.worker == PeerId{})
        plan.to_release.push_back(allocation.number);
    return plan;
  }

  const ClusterState& state_;
  Instant now_;
  std::vector<Room> rooms_;
  std::vector<PlannedPool> pools_;
  Earmarks earmarks_;
  QuotaLedger ledger_{state_, earmarks_};
  std::set<PeerId> reserved_;
  std::set<PeerId> wanted_;
  std::size_t checks_ = 0;

  // The job that is being planned.
  const JobRecord* job_ = nullptr;
  Requirement asked_;
  bool is_spread_ = false;  ///< its tasks need separate workers
  std::vector<PlannedPool*> fitting_;
  PlanCursor cursor_;
};

}  // namespace

std::map<std::uint64_t, PoolPlan> plan_pools(const ClusterState& state, Instant now) {
  if (state.pools().empty()) return {};
  return PoolPlanner(state, now).plan();
}

}  // namespace gpl
