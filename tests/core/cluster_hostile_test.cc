#include <doctest/doctest.h>
#include <rapidcheck.h>

#include <cstdint>
#include <memory>
#include <utility>
#include <variant>
#include <vector>

#include "state_checks.h"
#include "state_history.h"

TEST_SUITE("cluster hostile") {

using namespace gpl;
using namespace gpl::test;

namespace {

/// Changes one number somewhere in a part.
class Vandal {
 public:
  explicit Vandal(Prng& prng) : prng_(prng) {}

  void operator()(StateCounters& counters) {
    pick({&counters.next_job.value, &counters.next_attempt.value, &counters.epoch});
  }
  void operator()(JobsPart& part) {
    JobRecord& job = one_of(part.jobs);
    if (prng_.one_in(4)) {
      JobDescription description = *job.description;
      if (!description.after.empty()) change(description.after.front().job.value);
      if (auto* array = std::get_if<Array>(&description.shape))
        pick({&array->tasks.first.value, &array->tasks.last.value});
      job.description = std::make_shared<const JobDescription>(description);
      return;
    }
    if (prng_.one_in(10)) job.ended_at = job.ended_at ? std::nullopt : std::optional(Instant{});
    pick({&job.id.value, &job.request.low, &job.waiting_count, &job.under_way_count,
          &job.ended_count, &job.failed_count});
  }
  void operator()(WaitingPart& part) { run(one_of(part.tasks)); }
  void operator()(EndedPart& part) { run(one_of(part.tasks)); }
  void operator()(RetriedPart& part) { run(one_of(part.tasks)); }
  void operator()(AuditPart& part) { pick({&one_of(part.events).number}); }
  void operator()(RosterPart& part) { pick({&part.roster.version.changes}); }
  void operator()(PoolsPart& part) { part.pools.clear(); }
  void operator()(AccountsPart& part) { part.clock.elapsed_ms = 0; }
  void operator()(StoredPart& part) {
    StoredTasks& row = one_of(part.tasks);
    if (prng_.one_in(2)) return run(row);
    pick({&row.placing.attempt.value, &row.worker.value, &row.output_copy.value});
  }
  void operator()(PlacedPart& part) {
    PlacedTasks& placed = one_of(part.placings);
    if (prng_.one_in(4)) placed.tasks.push_back(tasks(small(), small()));
    if (prng_.one_in(4)) placed.cancelled.push_back(tasks(small(), small()));
    if (prng_.one_in(4)) placed.begun = PlacedTasks::Begun{TaskId{small()}, {}};
    pick({&placed.name.epoch, &placed.name.attempt.value, &placed.job.value, &placed.peer.value,
          &placed.allocation.memory_bytes});
    if (prng_.one_in(4)) placed.allocation.devices.push_back(card(static_cast<int>(small())));
  }
  void operator()(FencedPart& part) {
    FencedAttempt& attempt = one_of(part.attempts);
    pick({&attempt.fence.epoch, &attempt.fence.attempt.value, &attempt.job.value,
          &attempt.fence.task.value});
  }
  void operator()(DescriptionsPart&) {}  // a state has none
  void operator()(PeersPart& part) { change(one_of(part.peers).id.value); }

 private:
  std::uint64_t small() { return prng_.below(6); }
  void change(std::uint64_t& number) {
    number = prng_.one_in(8) ? prng_.next() : number + small() - 3;
  }
  void pick(std::vector<std::uint64_t*> numbers) { change(*numbers[prng_.below(numbers.size())]); }
  template <class Record>
  Record& one_of(std::vector<Record>& records) {
    return records[prng_.below(records.size())];
  }
  template <class Run>
  void run(Run& run) {
    pick({&run.job.value, &run.tasks.first.value, &run.tasks.last.value});
  }

  Prng& prng_;
};

/// Whether it was restored; then it has to be a sound state that goes on as one.
bool survives(std::uint64_t seed) {
  Prng prng(seed);
  ClusterState state;
  History history(seed);
  for (int i = 0; i < 300; ++i) state.apply(history.next(state));
  std::vector<StatePart> parts = parts_of(state.freeze());
  Vandal vandal(prng);
  for (std::uint64_t i = prng.between(1, 3); i > 0; --i)
    std::visit(vandal, parts[prng.below(parts.size())]);
  auto restored = ClusterState::restore(std::move(parts));
  if (!restored.ok()) return false;
  ClusterState& other = restored.value();
  for (int i = 0; i < 50; ++i) {
    const Records records(other);
    check_tasks(records);
    check_jobs(other, records);
    check_index(other);
    other.apply(history.next(other));
  }
  return true;
}

}  // namespace

TEST_CASE("whatever is changed in a snapshot, it is refused or restored to a sound state") {
  int survived = 0;
  int all = 0;
  CHECK(rc::check([&](std::uint64_t seed) {
    ++all;
    survived += survives(seed);
  }));
  CHECK(survived > 0);
  CHECK(survived < all);
}

TEST_CASE("a snapshot with waiting tasks beyond the last task number is refused") {
  int tried = 0;
  for (std::uint64_t seed = 0; seed < 20; ++seed) {
    ClusterState state;
    History history(seed);
    for (int i = 0; i < 100; ++i) state.apply(history.next(state));
    std::vector<StatePart> parts = parts_of(state.freeze());
    WaitingPart* waiting = nullptr;
    for (StatePart& part : parts)
      if (auto* found = std::get_if<WaitingPart>(&part)) waiting = found;
    if (waiting == nullptr) continue;
    WaitingTasks beyond = waiting->tasks.back();
    beyond.tasks = tasks(last_task + 1, last_task + 1);
    waiting->tasks.push_back(beyond);
    CHECK_FALSE(ClusterState::restore(std::move(parts)).ok());
    ++tried;
  }
  CHECK(tried > 0);
}

}  // TEST_SUITE("cluster hostile")
