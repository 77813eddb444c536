#pragma once

#include <doctest/doctest.h>

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "state_history.h"

/// What has to hold of every state, judged from its records and not by the code that keeps it.
namespace gpl::test {

/// All records of a state, as its parts have them.
struct Records {
  explicit Records(const ClusterState& state) {
    for (StatePart& part : parts_of(state.freeze()))
      std::visit([this](auto& one) { take(one); }, part);
  }
  StateCounters counters;
  std::vector<JobRecord> jobs;
  std::vector<WaitingTasks> waiting;
  std::vector<EndedTasks> ended;
  std::vector<RetriedTasks> retried;
  std::vector<PlacedTasks> placed;
  std::vector<FencedAttempt> fenced;
  std::vector<PeerRecord> peers;
  std::vector<StoredTasks> stored;

 private:
  template <class Record>
  static void append(std::vector<Record>& all, std::vector<Record>& some) {
    all.insert(all.end(), some.begin(), some.end());
  }
  void take(StateCounters& one) { counters = one; }
  void take(JobsPart& part) { append(jobs, part.jobs); }
  void take(WaitingPart& part) { append(waiting, part.tasks); }
  void take(EndedPart& part) { append(ended, part.tasks); }
  void take(RetriedPart& part) { append(retried, part.tasks); }
  void take(PlacedPart& part) { append(placed, part.placings); }
  void take(FencedPart& part) { append(fenced, part.attempts); }
  void take(PeersPart& part) { append(peers, part.peers); }
  void take(StoredPart& part) { append(stored, part.tasks); }
  void take(AuditPart&) {}
  void take(RosterPart&) {}
  void take(AccountsPart&) {}
  void take(PoolsPart&) {}
  void take(DescriptionsPart&) { FAIL("no part of a state"); }
};

/// Every task is in exactly one of waiting, placed and ended.
inline void check_tasks(const Records& records) {
  std::map<std::pair<JobId, TaskId>, int> found;
  const auto add = [&](JobId job, TaskRange range) {
    for (TaskId task = range.first; task <= range.last; ++task.value) ++found[{job, task}];
  };
  for (const auto& run : records.waiting) add(run.job, run.tasks);
  for (const auto& run : records.ended) add(run.job, run.tasks);
  for (const auto& placed : records.placed)
    for (const TaskRange& range : placed.tasks) add(placed.job, range);
  std::size_t count = 0;
  for (const JobRecord& job : records.jobs) {
    const JobShape& shape = job.description->shape;
    for (const TaskRange& own : tasks_among(shape, tasks_of(shape)))
      for (TaskId task = own.first; task <= own.last; ++task.value, ++count)
        REQUIRE(found[{job.id, task}] == 1);
  }
  REQUIRE(found.size() == count);
}

inline bool takes_all(const DeviceClaim& claim) { return !claim.shared_memory_bytes; }

/// No device twice, shares, cpus and memory within what is offered.
inline void check_holds(const Records& records) {
  for (const PeerRecord& peer : records.peers) {
    std::int64_t cpus = 0;
    std::uint64_t memory = 0;
    std::vector<DeviceClaim> claims;
    for (const PlacedTasks& placed : records.placed) {
      if (placed.peer != peer.id) continue;
      const Allocation& allocation = placed.allocation;
      cpus += allocation.cpus;
      memory += allocation.memory_bytes;
      claims.insert(claims.end(), allocation.devices.begin(), allocation.devices.end());
    }
    REQUIRE(cpus <= peer.offer.host.cpus);
    REQUIRE(memory <= peer.offer.host.memory_bytes);
    std::map<std::pair<int, std::string>, std::uint64_t> shared;
    for (std::size_t i = 0; i < claims.size(); ++i) {
      const DeviceClaim& claim = claims[i];
      const auto bytes = claim.shared_memory_bytes.value_or(0);
      const auto sum = shared[{claim.device.index, claim.device.slice}] += bytes;
      REQUIRE(sum <= (claim.device.slice.empty() ? card_bytes : slice_bytes));
      for (std::size_t j = 0; j < i; ++j) {
        if (claims[j].device.index != claim.device.index) continue;
        const bool same = claims[j].device.slice == claim.device.slice;
        const bool one_is_card = claims[j].device.slice.empty() || claim.device.slice.empty();
        if (same) REQUIRE((!takes_all(claims[j]) && !takes_all(claim)));
        if (!same) REQUIRE(!one_is_card);
      }
    }
  }
}

/// The waiting tasks, except for those that are blocked, such as reserved or unwanted replicas.
inline std::vector<TaskRange> queued_tasks(const ClusterState& state, JobId job) {
  return state.ready(job, Instant{INT64_MAX / 2}, SIZE_MAX);
}

/// What the records say of a job is what its record counts, and what is found by the queries.
inline void check_jobs(const ClusterState& state, const Records& records) {
  std::vector<JobId> placeable;
  for (const JobRecord& job : records.jobs) {
    std::vector<AttemptId> placings;
    std::uint64_t under_way = 0;
    for (const PlacedTasks& placed : records.placed) {
      if (placed.job != job.id) continue;
      placings.push_back(placed.name.attempt);
      for (const TaskRange& range : placed.tasks) under_way += range.count();
    }
    const bool has_waiting = !waiting_tasks(state, job.id).empty();
    REQUIRE(state.placed_of(job.id) == placings);
    REQUIRE(job.under_way_count == under_way);
    std::uint64_t failed = 0;
    for (const EndedTasks& run : state.ended(job.id)) {
      if (run.outcome != Outcome{Exited{0}}) failed += run.tasks.count();
    }
    REQUIRE(job.failed_count == failed);
    REQUIRE(job.has_ended() == (!has_waiting && placings.empty()));
    REQUIRE(state.find_request(job.request) == job.id);
    const auto* array = std::get_if<Array>(&job.description->shape);
    if (array != nullptr && array->limit) {
      REQUIRE(placings.size() <= *array->limit);
      REQUIRE(state.placings_left(job.id) == *array->limit - placings.size());
    }
    const bool blocked = !state.blocked_by(job.id).empty() || !job.awaited_services->empty();
    if (blocked) REQUIRE(placings.empty());
    const bool is_ending_a_try = job.gang && under_way > 0;  // its nodes are placed together
    if (!queued_tasks(state, job.id).empty() && !job.held && !blocked && !is_ending_a_try)
      placeable.push_back(job.id);
  }
  std::stable_sort(placeable.begin(), placeable.end(), [&](JobId a, JobId b) {
    return state.find_job(a)->description->priority > state.find_job(b)->description->priority;
  });
  REQUIRE(state.placeable() == placeable);
}

/// A service has at most one update, and each wanted replica is assigned, reserved or queued.
inline void check_services(const ClusterState& state) {
  for (const auto& [name, id] : state.services()) {
    const JobRecord& job = *state.find_job(id);
    const auto versions = active_versions(state, name);
    REQUIRE(versions.size() <= 2);
    if (versions.size() == 2) REQUIRE(versions[1]->service_state().replaces == versions[0]->id);
    const bool runs = is_active_service(&job) && !job.service_state().is_idle;
    for (TaskId task; task <= tasks_of(job.description->shape).last; ++task.value) {
      int count = 0;
      bool is_stopping = false;
      for (const TaskRange& range : queued_tasks(state, id)) count += range.contains(task);
      for (const ReplicaReservation& reservation : job.service_state().reservations)
        count += reservation.placing.tasks.contains(task);
      for (const AttemptId attempt : state.placed_of(id)) {
        const PlacedTasks& placed = *state.find_placed(attempt);
        if (attempt_of(placed).task != task) continue;
        is_stopping = is_leaving(placed);
        count += !is_stopping;
      }
      const int wanted = runs && task.value < replicas_of(*job.description);
      if (count > 0 || !is_stopping) REQUIRE(count == wanted);
    }
  }
}

/// The index that was kept up is the one that is made anew.
inline void check_index(const ClusterState& state) {
  const auto anew = ClusterState::restore(parts_of(state.freeze()));
  REQUIRE_MESSAGE(anew.ok(), (anew.ok() ? "" : anew.error().message));
  const ClusterState& other = anew.value();
  REQUIRE(state.digest() == other.digest());
  REQUIRE(state.placeable() == other.placeable());
  REQUIRE(state.off_the_queue(SIZE_MAX) == other.off_the_queue(SIZE_MAX));
  REQUIRE(state.queues() == other.queues());
  REQUIRE(state.accounts().freeze() == other.accounts().freeze());
  for (const std::string& person : state.accounts().people())
    REQUIRE(state.accounts().use_of(person) == other.accounts().use_of(person));
  REQUIRE(state.ends() == other.ends());
  REQUIRE(state.services() == other.services());
  REQUIRE(state.peers() == other.peers());
  for (const PeerId peer : state.peers()) {
    REQUIRE(state.placed_on(peer) == other.placed_on(peer));
    const PeerView one = state.view_of(peer);
    const PeerView two = other.view_of(peer);
    REQUIRE(one.holds == two.holds);
    REQUIRE(one.cpus_held == two.cpus_held);
    REQUIRE(one.memory_held_bytes == two.memory_held_bytes);
    REQUIRE(one.loads == two.loads);
  }
}

inline void check_all(const ClusterState& state) {
  const Records records(state);
  check_tasks(records);
  check_holds(records);
  check_jobs(state, records);
  check_services(state);
  check_index(state);
}

}  // namespace gpl::test
