#include <doctest/doctest.h>

#include "state_fixture.h"

TEST_SUITE("--on-loss restart") {

using namespace gpl;

namespace restart_after_loss_test {

using namespace gpl::test;

const Lost gone{"its machine was restarted", true};
const Lost unknown{"its keeper was killed"};

JobId add_restarting(Cluster& cluster, JobShape shape = Single{}) {
  JobDescription job = one_task();
  job.on_loss = OnLoss::restart;
  job.shape = std::move(shape);
  return cluster.add(job);
}

TEST_CASE("a task whose processes are gone runs again, without using up --retries") {
  Cluster cluster;
  const JobId job = add_restarting(cluster);
  cluster.fine(cluster.report(cluster.run(job), gone));
  CHECK(cluster.state.find_job(job)->waiting_count == 1);
  CHECK(cluster.state.try_of(job, task0) == 2);
  cluster.fine(cluster.report(cluster.run(job), Exited{0}));
  CHECK(cluster.state.outcome_of(job, task0) == Outcome{Exited{0}});
}

TEST_CASE("a task that may still be running is lost, and is not run again") {
  Cluster cluster;
  const JobId job = add_restarting(cluster);
  const Fence attempt = cluster.run(job);
  SUBCASE("its keeper has no proof") { cluster.fine(cluster.report(attempt, unknown)); }
  SUBCASE("its machine is removed from the cluster") {
    cluster.fine(command::PeerDown{lab1, cluster.now()});
    CHECK(cluster.state.find_under_way(attempt) != nullptr);
    cluster.fine(command::PeerForgotten{lab1, cluster.now()});
  }
  CHECK(std::holds_alternative<Lost>(cluster.state.outcome_of(job, task0).value()));
}

TEST_CASE("a multi-node job restarts only if all of its lost nodes are gone") {
  for (const auto& [first, second] : {std::pair<Outcome, Outcome>(Exited{125}, gone),
                                      {gone, gone},
                                      {unknown, gone},
                                      {gone, unknown}}) {
    Cluster cluster;
    const JobId job = add_restarting(cluster, Gang{2, ""});
    const Applied placed =
        cluster.fine(command::PlaceGang{job, {{lab1, cpus(1)}, {lab2, cpus(1)}}, cluster.now()});
    cluster.fine(cluster.report(first_attempt(cluster.state, placed.placed.at(0)), first));
    cluster.fine(cluster.report(first_attempt(cluster.state, placed.placed.at(1)), second));
    CHECK(cluster.state.find_job(job)->has_ended() ==
          (first == Outcome{unknown} || second == Outcome{unknown}));
  }
}

}  // namespace restart_after_loss_test
}  // TEST_SUITE("--on-loss restart")
