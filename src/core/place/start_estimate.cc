#include "gpl/core/start_estimate.h"

#include <algorithm>
#include <limits>
#include <set>
#include <string_view>

#include "core/job/requested_grace.h"
#include "core/place/room.h"
#include "core/state/next_step.h"
#include "gpl/core/claimant.h"
#include "gpl/core/environment_builds.h"
#include "gpl/core/fair_share.h"
#include "gpl/core/held_attempts.h"
#include "gpl/core/links.h"
#include "gpl/core/path_checks.h"
#include "gpl/core/scheduler.h"

namespace gpl {
namespace {

/// Books each queued task at the earliest time at which it delays no earlier booking. This is
/// conservative backfilling. It serves one estimate.
class Timetable {
 public:
  Timetable(const ClusterState& state, Instant now) : state_(state), now_(now) {
    for (Room& room : open_rooms(state, {})) {
      machines_.push_back({room, room.view()});
      machines_.back().idle.loads.clear();
      for (const AccessRule& rule : room.rules())
        for (const Instant change : {rule.from, rule.until.value_or(now)})
          if (change > now) ends_[change].insert(machines_.size() - 1);
      for (const AttemptId id : state.placed_on(room.peer())) {
        const PlacedTasks& placed = *state.find_placed(id);
        if (waits_in_slot(placed)) continue;
        release_in_view(machines_.back().idle, placed.allocation);
        add(machines_.size() - 1,
            {state.find_job(placed.job), now, latest_end(placed), placed.allocation});
        if (placed.cancelled.empty() && state.find_job(placed.job)->description->retries > 0 &&
            state.placed_with(placed).front() == id)
          plan_retry(*state.find_job(placed.job),
                     state.try_of(placed.job, placed.tasks.front().first) - 1, latest_end(placed));
      }
    }
  }

  bool can_continue() const { return !ends_.empty() && work_ < max_work; }

  /// Books all waiting tasks of the job, and returns the start of the first.
  std::optional<StartEstimate> book_job(const JobRecord& job) {
    const std::optional<Instant> ready = state_.ready_at(job.id);
    if (!ready || *ready == once_unblocked || awaits_builds(state_, job)) return std::nullopt;
    const Requirement asked = asked_by(state_, job);
    std::multiset<Instant> own_ends;
    for (const AttemptId id : state_.placed_of(job.id))
      if (const PlacedTasks& placed = *state_.find_placed(id);
          state_.placed_with(placed).front() == id)
        own_ends.insert(latest_end(placed));
    const std::vector<std::uint32_t> earlier_attempts = attempts_of_next_tasks(job);
    std::optional<StartEstimate> first;
    Instant from = std::max(now_, *ready);
    const std::uint64_t free_slots = state_.placings_left(job.id);
    const std::uint64_t tasks =
        is_single_gang(*job.description) ? (job.under_way_count == 0 ? 1U : 0U) : job.waiting_count;
    for (std::uint64_t task = 0; task < tasks; ++task) {
      if (task >= free_slots) {
        if (own_ends.empty() || *own_ends.begin() == unlimited) break;
        from = std::max(from, own_ends.extract(own_ends.begin()).value());
      }
      std::optional<StartEstimate> start = book_task(job, asked, from, true);
      if (!start) {
        if (!has_reserved_ && fits_quota(job, now_)) reserve(job, asked);
        break;
      }
      from = start->at;
      own_ends.insert(end_after(job, from));
      plan_retry(job, task < earlier_attempts.size() ? earlier_attempts[task] : 0,
                 end_after(job, from));
      if (!first) first = std::move(start);
    }
    return first;
  }

 private:
  static constexpr Instant unlimited{std::numeric_limits<std::int64_t>::max()};
  // The unit of work is the visit of one booking.
  static constexpr std::size_t max_work = 1'000'000;
  static constexpr std::size_t judge_work = 250;

  struct Booking {
    const JobRecord* job = nullptr;
    Instant from;
    Instant until;
    Allocation allocation;
    bool covers(Instant at) const { return from <= at && at < until; }
  };
  struct Machine {
    Room room;
    PeerView idle;
    std::vector<Booking> bookings = {};
  };

  struct Retry {
    const JobRecord* job = nullptr;
    std::uint32_t earlier_attempts = 0;
  };

  static Instant end_after(const JobRecord& job, Instant start) {
    const JobSpec& spec = job.description->spec;
    if (!spec.time_limit || *spec.time_limit >= longest_duration || is_service(*job.description))
      return unlimited;
    return start + *spec.time_limit + requested_grace(spec);
  }

  Instant latest_end(const PlacedTasks& placed) const {
    if (placed.tasks.front().first != placed.tasks.back().last ||
        state_.count_behind(placed, 1) > 0)
      return unlimited;
    const JobRecord& job = *state_.find_job(placed.job);
    const Instant end = end_after(job, placed.begun ? placed.begun->at : now_);
    // A job that has outlived its limit is using the default grace period.
    return std::max(now_ + seconds(1),
                    end < now_ ? end + KeepingTimes().longest_grace(*job.description) : end);
  }

  /// The number of earlier attempts of each task that starts next. Retried tasks come first.
  std::vector<std::uint32_t> attempts_of_next_tasks(const JobRecord& job) const {
    constexpr std::size_t max_tasks = 256;
    std::vector<std::uint32_t> counts;
    if (job.description->retries == 0) return counts;
    for (const TaskRange& range : state_.ready(job.id, now_ + longest_pause, max_tasks))
      for (TaskId task = range.first; task <= range.last && counts.size() < max_tasks; ++task.value)
        counts.push_back(state_.try_of(job.id, task) - 1);
    return counts;
  }

  /// Notes the next attempt, if one follows an attempt that times out at `end`.
  void plan_retry(const JobRecord& job, std::uint32_t earlier_attempts, Instant end) {
    if (end == unlimited) return;
    RetriedTasks attempts;
    attempts.count = earlier_attempts;
    if (const NextStep next = next_step(job, {TimedOut{}}, attempts, end); !next.outcome)
      retries_.emplace(next.from, Retry{&job, next.attempts.count});
  }

  /// After its pause, a retry has its job's place in the queue again.
  void book_retries_before(const JobRecord& job, Instant at) {
    for (auto due = retries_.begin();
         due != retries_.end() && due->first <= at && ++work_ < max_work;) {
      const Retry retry = due->second;
      if (retry.job->description->priority < job.description->priority) {
        ++due;
        continue;
      }
      if (const auto start = book_task(*retry.job, asked_by(state_, *retry.job), due->first, false))
        plan_retry(*retry.job, retry.earlier_attempts, end_after(*retry.job, start->at));
      due = retries_.erase(due);
    }
  }

  void add(std::size_t machine, Booking booking) {
    if (booking.until != unlimited) ends_[booking.until].insert(machine);
    machines_[machine].bookings.push_back(std::move(booking));
  }

  bool fits_quota(const JobRecord& job, Instant at) {
    const std::string_view person = person_of(job);
    const ResourceAmounts caps = state_.accounts().quota_of(person).caps;
    if (*job.description->preemptible || caps == Quota{}.caps) return true;
    ResourceAmounts used;
    for (const Machine& machine : machines_) {
      work_ += machine.bookings.size();
      for (const Booking& each : machine.bookings)
        if (each.covers(at) && !*each.job->description->preemptible &&
            person_of(*each.job) == person)
          used = used + amounts_of(each.allocation);
    }
    return fits_caps(caps, used, demand_of(*job.description));
  }

  /// Returns resources that are free from `at` until the job's time limit.
  std::optional<Allocation> find_gap(Machine& machine, const JobRecord& job,
                                     const Requirement& asked, Instant at) {
    const Instant until = end_after(job, at);
    const bool preempts = !*job.description->preemptible;
    const auto overlaps = [&](const Booking& each) {
      return each.from < until && at < each.until &&
             !(preempts && *each.job->description->preemptible);
    };
    PeerView& view = machine.idle;
    Allocation peak;
    // Raises `peak` to the use at that time. Returns false if the job clearly lacks room then.
    const auto has_room_at = [&](Instant time) {
      work_ += machine.bookings.size() + 1;
      int cpus = 0;
      std::uint64_t bytes = 0;
      auto cards = std::ssize(view.accelerators);
      for (const Booking& each : machine.bookings) {
        if (!each.covers(time) || !overlaps(each)) continue;
        cpus += each.allocation.cpus;
        bytes += each.allocation.host_bytes();
        for (const DeviceClaim& claim : each.allocation.devices)
          if (claim.device.slice.empty() && !claim.shared_memory_bytes) --cards;
      }
      peak.cpus = std::max(peak.cpus, cpus);
      peak.memory_bytes = std::max(peak.memory_bytes, bytes);
      return *asked.cpus <= view.host.cpus - cpus && (asked.gpus == 0 || asked.gpus <= cards);
    };
    if (!has_room_at(at) || machine.room.refuses(job, at, true) ||
        lacks_paths(state_.find_peer(machine.room.peer())->offer, job))
      return std::nullopt;
    for (const Booking& each : machine.bookings) {
      if (!overlaps(each)) continue;
      if (work_ >= max_work || (at < each.from && !has_room_at(each.from))) return std::nullopt;
      peak.devices.insert(peak.devices.end(), each.allocation.devices.begin(),
                          each.allocation.devices.end());
    }
    work_ += judge_work * (1 + peak.devices.size() / 8);
    hold(view, job.id, peak);
    const Fit fit = judge(asked, view, at);
    let_go(view, peak);
    if (!fit.fits()) return std::nullopt;
    return allocation_of(asked, *fit.placement, view);
  }

  /// `among`: the only machines to examine; null: all.
  std::optional<StartEstimate> book_at(const JobRecord& job, const Requirement& asked, Instant at,
                                       const std::set<std::size_t>* among) {
    const std::size_t nodes = least_peers(job.description->shape);
    std::map<PeerId, std::pair<std::size_t, Allocation>> gaps;
    std::vector<PeerId> peers;
    std::vector<PeerId> picked;
    work_ += machines_.size() / 4;
    for (std::size_t i = 0; i < machines_.size() && picked.size() < nodes; ++i) {
      if (among != nullptr && !among->contains(i)) continue;
      std::optional<Allocation> gap = find_gap(machines_[i], job, asked, at);
      if (!gap) continue;
      gaps[peers.emplace_back(machines_[i].room.peer())] = {i, std::move(*gap)};
      if (peers.size() < nodes) continue;
      if (work_ >= max_work) break;
      work_ += peers.size() * nodes;
      picked = pick_connected(state_, peers, nodes);
    }
    if (picked.size() < nodes) return std::nullopt;
    StartEstimate start{at};
    std::ranges::sort(picked);
    for (const PeerId peer : picked) {
      auto& gap = gaps.at(peer);
      start.peers.push_back(machines_[gap.first].idle.name);
      add(gap.first, {&job, at, end_after(job, at), std::move(gap.second)});
    }
    return start;
  }

  std::optional<StartEstimate> book_task(const JobRecord& job, const Requirement& asked, Instant at,
                                         bool follows_retries) {
    const std::set<std::size_t>* among = nullptr;
    while (work_ < max_work) {
      if (follows_retries) book_retries_before(job, at);
      if (work_ >= max_work) break;
      const bool is_allowed = fits_quota(job, at);
      if (is_allowed)
        if (std::optional<StartEstimate> start = book_at(job, asked, at, among)) return start;
      const auto next = ends_.upper_bound(at);
      if (next == ends_.end()) break;
      at = next->first;
      among = is_allowed && !is_gang(*job.description) ? &next->second : nullptr;
    }
    return std::nullopt;
  }

  /// The first job with an unknown start may hold a reservation on any machine that suits it.
  void reserve(const JobRecord& job, const Requirement& asked) {
    for (Machine& machine : machines_) {
      if ((work_ += judge_work) >= max_work) return;
      const Fit fit = judge(asked, with_services_only(state_, machine.room), now_);
      if (!fit.fits() || machine.room.refuses(job, now_, true)) continue;
      machine.bookings.push_back(
          {&job, now_, unlimited, allocation_of(asked, *fit.placement, machine.idle)});
      has_reserved_ = true;
    }
  }

  const ClusterState& state_;
  Instant now_;
  std::vector<Machine> machines_;
  std::map<Instant, std::set<std::size_t>>
      ends_;                               ///< the machines whose bookings or rules change then
  std::multimap<Instant, Retry> retries_;  ///< not booked yet, by the end of their pause
  bool has_reserved_ = false;
  std::size_t work_ = 0;
};

}  // namespace

std::map<JobId, StartEstimate> estimate_starts(const ClusterState& state, Instant now,
                                               std::optional<JobId> last) {
  constexpr std::size_t max_jobs = 100;
  const std::vector<JobId> order = queue_order(state, now, max_jobs);
  if (order.empty() || (last && std::ranges::count(order, *last) == 0)) return {};
  Timetable timetable(state, now);
  std::map<JobId, StartEstimate> starts;
  for (const JobId id : order) {
    if (!timetable.can_continue()) break;
    if (auto start = timetable.book_job(*state.find_job(id)); start && now < start->at)
      starts[id] = std::move(*start);
    if (id == last) break;
  }
  return starts;
}

}  // namespace gpl
