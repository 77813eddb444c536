#include <doctest/doctest.h>

#include "state_fixture.h"

namespace gpl::test {

TEST_SUITE("run records") {
TEST_CASE("a retried task has the GPU of its latest attempt, also after a snapshot") {
  Cluster cluster;
  JobDescription description = array_of(3);
  description.retries = 1;
  const JobId job = cluster.add(description);
  for (const Fence& attempt : cluster.run(job, tasks(0, 2), claims({card(0)})))
    cluster.fine(cluster.report(attempt, Exited{attempt.task.value == 1 ? 1 : 0}));
  cluster.fine(cluster.start(cluster.run(job, task(1), claims({card(0)}), lab2).front()));

  const Result<ClusterState> restored = ClusterState::restore(cluster.parts());
  REQUIRE(restored.ok());
  const RunRecord record = restored.value().run_record(*restored.value().find_job(job));
  REQUIRE(record.setups.size() == 2);
  CHECK(record.setups[0].tasks == std::vector{task(0), task(2)});
  CHECK(record.setups[1].setup.worker == "lab2");
  CHECK(record.setups[1].tasks == std::vector{task(1)});
}

TEST_CASE("a snapshot keeps the history limits and each submitter's package list") {
  Cluster cluster;
  cluster.refused(command::SetHistoryLimits{seconds(1), {}, cluster.now()});
  cluster.fine(command::SetHistoryLimits{{}, 5000, cluster.now()});
  command::Submit submit = cluster.submit(one_task());
  PythonEnvironment& environment = submit.job.requirement.python.emplace().environment;
  environment.root = "/venv";
  environment.packages = "digest";
  *submit.packages = "numpy 2.0";
  cluster.fine(submit);

  const Result<ClusterState> restored = ClusterState::restore(cluster.parts());
  REQUIRE(restored.ok());
  CHECK(restored.value().history_limits().jobs == 5000);
  CHECK(std::string(restored.value().package_list(submit.submitter, "digest")) == "numpy 2.0");
  CHECK(restored.value().package_list({"", lab1, 1001}, "digest").empty());
}
}  // TEST_SUITE("run records")

}  // namespace gpl::test
