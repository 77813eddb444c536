#include <doctest/doctest.h>

#include "state_checks.h"
#include "state_fixture.h"

TEST_SUITE("import") {

using namespace gpl;
using namespace gpl::test;

namespace {

command::Import imported_array(JobId id) {
  command::Import job;
  job.request = {9, id.value};
  job.submitter = {"", lab1, 1000};
  job.id = id;
  job.job = array_of(4);
  job.submitted_at = Instant{10};
  job.started_at = Instant{20};
  job.at = Instant{30};
  job.ended = {{tasks(0, 2), Exited{0}}, {task(3), Exited{7}}};
  job.assignment_count = 2;
  job.stored = {{tasks(0, 1), AttemptId{1}, {true}}, {tasks(2, 3), AttemptId{2}, {true, true}}};
  return job;
}

}  // namespace

TEST_CASE("an imported job keeps its number and times, and gets new assignments") {
  Cluster cluster;
  cluster.fine(imported_array(job3));
  cluster.end(cluster.add(one_task()), Exited{0});
  CHECK(cluster.fine(imported_array(job1)).ended == std::vector{job1});
  CHECK(cluster.state.next_job() == JobId{5});
  const JobRecord& job = cluster.job(job1);
  CHECK(job.started_at == Instant{20});
  CHECK(job.ended_at == Instant{30});
  CHECK(job.failed_count == 1);
  CHECK_FALSE(job.held);
  CHECK(cluster.state.stored(job1).back().placing.attempt == AttemptId{5});
  CHECK(cluster.state.next_attempt() == AttemptId{6});
  CHECK(cluster.idle(imported_array(job1)).job == job1);
  check_all(cluster.state);
  CHECK(ClusterState::restore(cluster.parts()).ok());
}

TEST_CASE("a job that is imported in parts is held until its last part, across a snapshot") {
  Cluster cluster;
  command::Import first = imported_array(job2);
  first.job.checkpoint = CheckpointWish{"ck"};
  command::Import second = first;
  first.ended.pop_back();
  first.stored.pop_back();
  second.checkpoints = {{{0, AttemptId{2}, TaskId{3}}, ContentId(32, 'c'), "", {}, Instant{25}}};
  cluster.fine(first);
  CHECK(cluster.state.placeable().empty());
  cluster.end(cluster.add(one_task()), Exited{0});
  cluster.state = ClusterState::restore(cluster.parts()).value();
  CHECK(cluster.fine(second).ended == std::vector{job2});
  CHECK(cluster.state.stored(job2).back().placing.attempt == AttemptId{2});
  CHECK(cluster.job(job2).checkpoints.at(0).holders == std::vector{lab1});
  CHECK(ClusterState::restore(cluster.parts()).ok());
}

TEST_CASE("an import that does not fit the state changes nothing") {
  Cluster cluster;
  cluster.add(one_task());
  CHECK(cluster.refused(imported_array(job1)).code == Code::busy);
  const auto refuses = [&](const auto& change) {
    command::Import job = imported_array(job2);
    change(job);
    cluster.refused(job);
  };
  refuses([](auto& job) { job.id = JobId{}; });
  refuses([](auto& job) { job.request = {7, 1}; });
  refuses([](auto& job) { job.submitter.peer = PeerId{99}; });
  refuses([](auto& job) { job.job.after = {{job1}}; });
  refuses([](auto& job) { job.job = as_service(one_task(), "api", 4); });
  refuses([](auto& job) { job.ended.back().tasks = task(4); });
  refuses([](auto& job) { job.ended.back().outcome = Exited{256}; });
  refuses([](auto& job) { job.assignment_count = 1; });
  refuses([](auto& job) { job.checkpoints.emplace_back(); });
}

}  // TEST_SUITE("import")
