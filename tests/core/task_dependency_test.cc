#include <doctest/doctest.h>

#include <algorithm>
#include <numeric>
#include <random>

#include "state_fixture.h"

TEST_SUITE("dependencies of tasks") {

using namespace gpl;
using namespace gpl::test;

namespace {

struct NewCluster : Cluster {
  void end_task(JobId id, std::uint64_t number, int code) {
    fine(report(run(id, task(number)).front(), Exited{code}));
  }
  std::vector<TaskRange> ready(JobId id) { return state.ready(id, now(), 100); }
  void restore() {
    Result<ClusterState> restored = ClusterState::restore(parts());
    REQUIRE(restored.ok());
    CHECK(restored.value().placeable() == state.placeable());
    state = std::move(restored).value();
  }
};

}  // namespace

TEST_CASE("a job that never ran does not satisfy :fail") {
  NewCluster cluster;
  cluster.add(one_task());
  cluster.add(after(one_task(), {{job1, After::fail}}));
  cluster.add(after(one_task(), {{job2, After::fail}}));
  const JobId any = cluster.add(after(one_task(), {{job3, After::any}}));
  SUBCASE("because its own dependency was not met") { cluster.end(job1, Exited{0}); }
  SUBCASE("because it was cancelled in the queue") { cluster.fine(cluster.cancel(job2)); }
  CHECK(cluster.outcome(job3) ==
        Outcome{FailedToStart{
            0, 125, "job 2 never ran, so the dependency --after 2:fail can never be met"}});
  CHECK(cluster.state.blocked_by(any).empty());
}

TEST_CASE("a job that ran, or failed to start on its machine, satisfies :fail") {
  NewCluster cluster;
  cluster.add(one_task());
  cluster.add(after(one_task(), {{job1, After::fail}}));
  const Fence attempt = cluster.run(job1);
  SUBCASE("cancelled while running") {
    cluster.fine(cluster.start(attempt));
    cluster.fine(cluster.cancel(job1));
    cluster.fine(cluster.report(attempt, Cancelled{}));
  }
  SUBCASE("command not found") {
    cluster.fine(cluster.report(attempt, FailedToStart{2, 127, "x"}));
  }
  SUBCASE("lost") { cluster.fine(cluster.report(attempt, Lost{"power"})); }
  cluster.restore();
  CHECK(cluster.state.placeable() == std::vector{job2});
}

TEST_CASE("a job that was submitted before the upgrade keeps the old rule for :fail") {
  Cluster cluster(1);
  cluster.add(one_task());
  cluster.add(after(one_task(), {{job1, After::fail}}));
  cluster.cut();
  cluster.add(after(one_task(), {{job1, After::fail}}));
  cluster.fine(cluster.cancel(job1));
  CHECK(cluster.state.placeable() == std::vector{job2});
  CHECK(cluster.job(job3).has_ended());
}

TEST_CASE("with :each a task follows its counterpart alone") {
  NewCluster cluster;
  cluster.add(array_of(3));
  cluster.add(after(array_of(4), {{job1, After::each}}));
  CHECK(cluster.state.blocked_by(job2) == std::vector{Dependency{job1, After::each}});
  cluster.end_task(job1, 1, 0);
  CHECK(cluster.ready(job2) == std::vector{task(1)});
  cluster.refused(cluster.place(job2, task(0), cpus(1)));
  cluster.end_task(job1, 0, 7);
  CHECK(exit_status(cluster.outcome(job2, TaskId{0})) == 125);
  cluster.end_task(job2, 1, 0);
  CHECK(cluster.state.placeable() == std::vector{job1});
  cluster.end_task(job1, 2, 0);
  CHECK(cluster.ready(job2) == std::vector{task(2)});
  // Task 3 has no counterpart, and job 1 has failed as a whole.
  CHECK(exit_status(cluster.outcome(job2, TaskId{3})) == 125);
}

TEST_CASE("a pruned task fails its dependents only if no other task succeeds") {
  for (const bool prunes_all : {false, true}) {
    NewCluster cluster;
    cluster.add(array_of(2));
    cluster.add(after(array_of(2), {{job1, After::each}}));
    cluster.add(after(one_task(), {{job1, After::ok}}));
    const command::Cancel prune{
        job1, TaskRange{TaskId{prunes_all ? 0U : 1U}, TaskId{1}}, {}, {}, false, true};
    cluster.fine(prune);
    cluster.restore();
    CHECK(is_pruned(cluster.outcome(job1, TaskId{1})));
    CHECK(is_pruned(cluster.outcome(job2, TaskId{1})));
    if (!prunes_all) {
      cluster.end_task(job1, 0, 0);
      cluster.end_task(job2, 0, 0);
    }
    CHECK(cluster.job(job2).has_failed() == prunes_all);
    CHECK(cluster.ready(job3).empty() == prunes_all);
  }
}

TEST_CASE("a pruned counterpart does not hide a failed one") {
  NewCluster cluster;
  cluster.add(array_of(2));
  cluster.add(array_of(2));
  cluster.add(after(array_of(2), {{job1, After::each}, {job2, After::each}}));
  cluster.fine(command::Cancel{job1, task(1), {}, {}, false, true});
  cluster.end_task(job2, 1, 7);
  CHECK(exit_status(cluster.outcome(job3, TaskId{1})) == 125);
}

TEST_CASE(":each needs an array") {
  NewCluster cluster;
  cluster.add(array_of(2));
  cluster.refused(cluster.submit(after(one_task(), {{job1, After::each}})));
}

TEST_CASE("with two :each dependencies in any order, a task is ready once both have succeeded") {
  constexpr std::uint64_t count = 12;
  for (unsigned seed = 0; seed < 40; ++seed) {
    CAPTURE(seed);
    std::mt19937 random(seed);
    NewCluster cluster;
    cluster.add(array_of(count));
    cluster.add(array_of(count));
    std::vector<std::uint64_t> order(2 * count);
    std::iota(order.begin(), order.end(), 0);
    std::shuffle(order.begin(), order.end(), random);
    for (std::size_t step = 0; step < order.size(); ++step) {
      if (step == seed % count)
        cluster.add(after(array_of(count), {{job1, After::each}, {job2, After::each}}));
      cluster.end_task(JobId{1 + order[step] / count}, order[step] % count, random() % 5 == 0);
      if (step < seed % count) continue;
      if (step % 4 == 0) cluster.restore();
      for (TaskId id; id.value < count; ++id.value) {
        const auto first = cluster.state.outcome_of(job1, id);
        const auto second = cluster.state.outcome_of(job2, id);
        const Outcome ok = Exited{0};
        CHECK(has_task(cluster.ready(job3), id) == (first == ok && second == ok));
        CHECK(cluster.state.outcome_of(job3, id).has_value() ==
              (first.value_or(ok) != ok || second.value_or(ok) != ok));
      }
    }
  }
}

}  // TEST_SUITE("dependencies of tasks")
