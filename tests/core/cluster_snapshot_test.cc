#include <doctest/doctest.h>

#include <algorithm>
#include <functional>
#include <thread>
#include <utility>
#include <variant>
#include <vector>

#include "state_history.h"

TEST_SUITE("cluster snapshot") {

using namespace gpl;
using namespace gpl::test;

namespace {

std::vector<StatePart> parts_after(std::uint64_t seed, int commands) {
  ClusterState state;
  History history(seed);
  for (int i = 0; i < commands; ++i) state.apply(history.next(state));
  return parts_of(state.freeze());
}

/// One waiting, one ended, one placed with two tasks, one blocked job, one fenced attempt.
std::vector<StatePart> small_state() {
  Cluster cluster;
  cluster.add(array_of(10));
  cluster.add(one_task());
  cluster.end(job2, Exited{0});
  JobDescription job = array_of(4);
  job.on_loss = OnLoss::retry;
  job.retries = 1;
  cluster.add(job);
  cluster.run(job3, tasks(0, 1), claims({card(0)}));
  cluster.fine(cluster.report(cluster.run(job3, task(3)).front(), Exited{1}));
  const Fence fenced = cluster.run(job3, task(2)).front();
  cluster.fine(command::LeasesOver{lab1, {fenced.placing()}, cluster.now()});
  cluster.add(after(one_task(), {{job1, After::ok}}));
  return cluster.parts();
}

std::string why_not(std::vector<StatePart> parts) {
  const auto restored = ClusterState::restore(std::move(parts));
  if (restored.ok()) return "";
  const std::string& message = restored.error().message;
  const std::string start = "invalid snapshot: ";
  REQUIRE(message.substr(0, start.size()) == start);
  return message.substr(start.size());
}

/// The small state with its part of a kind changed.
template <class Part>
std::string why_not_with(const std::function<void(Part&)>& change) {
  std::vector<StatePart> parts = small_state();
  for (StatePart& part : parts) {
    if (auto* found = std::get_if<Part>(&part)) {
      change(*found);
      return why_not(std::move(parts));
    }
  }
  FAIL("there is no such part");
  return "";
}

std::string with_job(std::size_t index, const std::function<void(JobRecord&)>& change) {
  return why_not_with<JobsPart>([&](JobsPart& part) { change(part.jobs.at(index)); });
}
std::string with_description(std::size_t index,
                             const std::function<void(JobDescription&)>& change) {
  return with_job(index, [&](JobRecord& job) {
    JobDescription description = *job.description;
    change(description);
    job.description = std::make_shared<const JobDescription>(description);
  });
}
std::string with_placing(std::size_t index, const std::function<void(PlacedTasks&)>& change) {
  return why_not_with<PlacedPart>([&](PlacedPart& part) { change(part.placings.at(index)); });
}

}  // namespace

TEST_CASE("a restored state is the one that was frozen, part by part") {
  for (const auto& parts : {small_state(), Cluster().parts(), parts_of(ClusterState().freeze()),
                            parts_after(1, 3000)}) {
    const auto restored = ClusterState::restore(parts);
    REQUIRE(restored.ok());
    CHECK(restored.value().digest() == std::get<StateCounters>(parts.front()).digest);
    CHECK(parts_of(restored.value().freeze()).size() <= parts.size());
    std::size_t jobs = 0;
    for (const StatePart& part : parts) {
      if (const auto* some = std::get_if<JobsPart>(&part)) {
        for (const JobRecord& job : some->jobs) CHECK(*restored.value().find_job(job.id) == job);
        jobs += some->jobs.size();
      }
    }
    CHECK(restored.value().job_count() == jobs);
  }
}

TEST_CASE("a small state is restored as it was") {
  const auto restored = ClusterState::restore(small_state());
  REQUIRE(restored.ok());
  CHECK(parts_of(restored.value().freeze()) == small_state());
}

TEST_CASE("the parts of a snapshot are small") {
  for (const StatePart& part : parts_after(2, 20'000)) {
    if (const auto* jobs = std::get_if<JobsPart>(&part)) CHECK(jobs->jobs.size() <= 64);
    if (const auto* tasks = std::get_if<EndedPart>(&part)) CHECK(tasks->tasks.size() <= 64);
  }
}

TEST_CASE("a frozen state stays as it was, whatever is applied afterwards") {
  ClusterState state;
  History history(3);
  std::vector<std::pair<FrozenState, std::vector<StatePart>>> frozen;
  for (int i = 0; i < 4000; ++i) {
    if (i % 97 == 0) {
      const FrozenState now = state.freeze();
      frozen.emplace_back(now, parts_of(now));
    }
    state.apply(history.next(state));
  }
  for (const auto& [then, parts] : frozen) CHECK(parts_of(then) == parts);
}

TEST_CASE("another thread reads a frozen state while commands are applied") {
  ClusterState state;
  History history(4);
  for (int i = 0; i < 3000; ++i) state.apply(history.next(state));
  for (int round = 0; round < 5; ++round) {
    const std::vector<StatePart> expected = parts_of(state.freeze());
    bool same = true;
    std::thread reader([&same, &expected, frozen = state.freeze()]() mutable {
      for (std::size_t i = 0; i < expected.size(); ++i) same &= frozen.part(i) == expected[i];
    });
    for (int i = 0; i < 2000; ++i) state.apply(history.next(state));
    reader.join();
    CHECK(same);
  }
}

TEST_CASE("a restored state answers all that follows as the one that was frozen") {
  ClusterState state;
  History history(5);
  for (int i = 0; i < 2000; ++i) state.apply(history.next(state));
  auto restored = ClusterState::restore(parts_of(state.freeze()));
  REQUIRE(restored.ok());
  for (int i = 0; i < 2000; ++i) {
    const Command command = history.next(state);
    CAPTURE(name_of(command));
    REQUIRE(state.apply(command) == restored.value().apply(command));
    REQUIRE(state.digest() == restored.value().digest());
  }
}

TEST_CASE("parts without counters, or with two sets of them, are no state") {
  std::vector<StatePart> parts = small_state();
  parts.push_back(parts.front());
  CHECK(why_not(parts) == "it has two sets of counters");
  CHECK(why_not({}) == "it has no counters");
}

TEST_CASE("a state of a newer gpl is told apart from a damaged one") {
  std::vector<StatePart> parts = small_state();
  std::get<StateCounters>(parts.front()).feature_level = current_level + 1;
  const auto restored = ClusterState::restore(parts);
  REQUIRE(!restored.ok());
  CHECK(restored.error().code == Code::unsupported);
}

TEST_CASE("counters out of range are refused") {
  using Change = std::function<void(StateCounters&)>;
  for (const Change& change :
       {Change([](StateCounters& c) { c.feature_level = 0; }),
        Change([](StateCounters& c) { c.next_job = JobId{0}; }),
        Change([](StateCounters& c) { c.next_job = JobId{~std::uint64_t{0}}; }),
        Change([](StateCounters& c) { c.next_attempt = AttemptId{0}; }),
        Change([](StateCounters& c) { c.next_attempt = AttemptId{~std::uint64_t{0}}; }),
        Change([](StateCounters& c) { c.next_job = JobId{2}; }),
        Change([](StateCounters& c) { c.next_attempt = AttemptId{2}; })})
    CHECK(why_not_with<StateCounters>(change) != "");
}

TEST_CASE("records that do not ascend are refused") {
  CHECK(why_not_with<JobsPart>([](JobsPart& part) { std::swap(part.jobs[0], part.jobs[1]); }) ==
        "its jobs are not in ascending order");
  CHECK(why_not_with<PlacedPart>([](PlacedPart& part) {
          part.placings.push_back(part.placings.back());
        }) == "its assignments are not in ascending order");
}

TEST_CASE("jobs that cannot be are refused") {
  CHECK(with_job(0, [](JobRecord& job) { job.id = JobId{0}; }) ==
        "job 0 has an ID that was never issued");
  CHECK(with_job(0, [](JobRecord& job) { job.description = nullptr; }) ==
        "job 1 has no description");
  CHECK(with_description(0, [](JobDescription& job) { job.spec.command.clear(); }) ==
        "job 1: no command to run");
  CHECK(with_job(1, [](JobRecord& job) { job.request.low = 1; }) ==
        "job 2 has the same request ID as another job");
  CHECK(with_job(0, [](JobRecord& job) { job.overlaps = {TaskId{10}}; }) ==
        "the overlaps of job 1 are not valid tasks in ascending order");
  CHECK(with_job(0, [](JobRecord& job) {
          job.overlaps = {TaskId{1}, TaskId{1}};
        }) == "the overlaps of job 1 are not valid tasks in ascending order");
}

TEST_CASE("tasks that do not add up are refused") {
  const std::string sum = "the tasks of job 1 do not add up";
  CHECK(with_job(0, [](JobRecord& job) { job.waiting_count = 9; }) == sum);
  CHECK(with_job(0, [](JobRecord& job) { job.failed_count = 1; }) == sum);
  CHECK(with_job(0, [](JobRecord& job) { job.under_way_count = ~std::uint64_t{0}; }) ==
        "job 1 counts more tasks than it has");
  CHECK(with_job(0, [](JobRecord& job) {
          job.waiting_count = 9;
          job.under_way_count = 1;
        }) == "the task counts of job 1 do not match its task records");
  CHECK(with_job(1, [](JobRecord& job) { job.failed_count = 1; }) ==
        "the task counts of job 2 do not match its task records");
  CHECK(with_job(1, [](JobRecord& job) { job.ended_at.reset(); }) ==
        "the state of job 2 does not match the state of its tasks");
  CHECK(with_job(0, [](JobRecord& job) { job.ended_at = Instant{1}; }) ==
        "the state of job 1 does not match the state of its tasks");
}

TEST_CASE("dependencies that cannot be are refused") {
  CHECK(with_description(3, [](JobDescription& job) { job.after[0].job = JobId{4}; }) ==
        "job 4 depends on a later job");
  CHECK(with_description(3, [](JobDescription& job) { job.after[0].job = JobId{0}; }) ==
        "job 4 depends on a missing job");
  CHECK(with_description(3, [](JobDescription& job) {
          job.after = {{job2, After::fail}};
        }) == "job 4 is active although a dependency is not satisfied");
  CHECK(with_description(2, [](JobDescription& job) {
          job.after = {{job1, After::any}};
        }) == "job 3 is active although a dependency is not satisfied");
}

TEST_CASE("ranges of tasks that cannot be are refused") {
  using Change = std::function<void(WaitingPart&)>;
  const auto with = [](const Change& change) { return why_not_with<WaitingPart>(change); };
  CHECK(with([](WaitingPart& part) { part.tasks[0].tasks = tasks(0, 10); }) ==
        "job 1 has no such tasks");
  CHECK(with([](WaitingPart& part) { part.tasks[0].tasks = tasks(5, 4); }) ==
        "job 1 has no such tasks");
  CHECK(with([](WaitingPart& part) { part.tasks.back().job = JobId{9}; }) ==
        "job 9 is missing, but has task records");
  CHECK(with([](WaitingPart& part) {
          part.tasks[0].tasks = tasks(0, 4);
          part.tasks.insert(part.tasks.begin() + 1, {job1, tasks(5, 9), {}});
        }) == "task ranges of job 1 overlap or were not merged");
  CHECK(with([](WaitingPart& part) {
          part.tasks.insert(part.tasks.begin() + 1, {job1, tasks(9, 9), {}});
        }) == "task ranges of job 1 overlap or were not merged");
  CHECK(why_not_with<EndedPart>([](EndedPart& part) {
          part.tasks.insert(part.tasks.begin(), {job1, task(3), Exited{0}, Instant{}});
        }) == "a task of job 1 is both queued and ended");
  CHECK(why_not_with<RetriedPart>([](RetriedPart& part) {
          part.tasks[0].count = part.tasks[0].lost = 0;
        }) == "tasks of job 3 have a retry record with no retries");
}

TEST_CASE("placings that cannot be are refused") {
  CHECK(with_placing(0, [](PlacedTasks& placed) { placed.job = JobId{9}; }) ==
        "assignment 2 belongs to a missing job");
  for (const std::vector<TaskRange>& wrong :
       {std::vector<TaskRange>(), {task(4)}, {tasks(1, 0)}, {task(1), task(0)}, {task(0), task(1)}})
    CHECK(with_placing(0, [&](PlacedTasks& placed) { placed.tasks = wrong; }) ==
          "assignment 2 has invalid task ranges");
  CHECK(with_placing(0, [](PlacedTasks& placed) { placed.cancelled = {task(3)}; }) ==
        "assignment 2 cancels tasks that it does not contain");
  CHECK(with_placing(0, [](PlacedTasks& placed) {
          placed.begun = PlacedTasks::Begun{TaskId{3}, {}};
        }) == "assignment 2 has started a task that it does not contain");
  CHECK(with_placing(0, [](PlacedTasks& placed) { placed.peer = PeerId{9}; }) ==
        "assignment 2 is on a missing peer");
  CHECK(with_placing(0, [](PlacedTasks& placed) { placed.name.epoch = 1; }) ==
        "assignment 2 has an ID or epoch that was never issued");
  CHECK(with_placing(0, [](PlacedTasks& placed) { placed.tasks = {tasks(0, 2)}; }) ==
        "assignment 2 contains tasks that are also recorded elsewhere");
  CHECK(with_placing(0, [](PlacedTasks& placed) { placed.allocation.cpus = -1; }) ==
        "assignment 2 has a negative number of CPUs");
}

TEST_CASE("two placings of one device, or of one task, are refused") {
  const auto with_another = [](const std::function<void(PlacedTasks&)>& change) {
    return why_not_with<PlacedPart>([&](PlacedPart& part) {
      PlacedTasks other = part.placings.front();
      other.name.attempt = AttemptId{3};
      part.placings.front().tasks = {task(0)};
      other.tasks = {task(1)};
      change(other);
      part.placings.push_back(other);
    });
  };
  CHECK(with_another([](PlacedTasks&) {}) == "assignment 3 holds the same device as assignment 2");
  CHECK(with_another([](PlacedTasks& other) { other.tasks = {task(0)}; }) ==
        "assignment 3 contains tasks that are also recorded elsewhere");
}

TEST_CASE("more placings than an array may have at a time are refused") {
  Cluster cluster(3);  // later, a limit can be lowered while tasks run
  cluster.add(array_of(3));
  cluster.run(job1, task(0));
  cluster.run(job1, task(1));
  std::vector<StatePart> parts = cluster.parts();
  for (StatePart& part : parts) {
    auto* found = std::get_if<JobsPart>(&part);
    if (found == nullptr) continue;
    JobDescription limited = *found->jobs[0].description;
    std::get<Array>(limited.shape).limit = 1;
    found->jobs[0].description = std::make_shared<const JobDescription>(limited);
  }
  CHECK(why_not(parts) == "assignment 2 exceeds its array's limit of 1 concurrent task");
}

TEST_CASE("fenced attempts that cannot be are refused") {
  using Change = std::function<void(FencedAttempt&)>;
  for (const Change& change :
       {Change([](FencedAttempt& a) { a.job = JobId{9}; }),
        Change([](FencedAttempt& a) { a.fence.task = TaskId{4}; }), Change([](FencedAttempt& a) {
          a.fence = {0, AttemptId{2}, TaskId{0}};
        }),
        Change([](FencedAttempt& a) { a.fence.attempt = AttemptId{99}; }),
        Change([](FencedAttempt& a) { a.ended_before = AttemptId{1}; }),
        Change([](FencedAttempt& a) { a.ended_before = AttemptId{99}; })})
    CHECK(why_not_with<FencedPart>([&](FencedPart& part) {
            change(part.attempts[0]);
          }).find("has an invalid fenced attempt") != std::string::npos);
}

TEST_CASE("a peer 0 is refused") {
  CHECK(why_not_with<PeersPart>([](PeersPart& part) {
          PeerRecord peer;
          part.peers.insert(part.peers.begin(), peer);
        }) == "it has a peer with ID 0");
}

}  // TEST_SUITE("cluster snapshot")
