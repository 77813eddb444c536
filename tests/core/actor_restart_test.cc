#include <doctest/doctest.h>

#include "state_fixture.h"

TEST_SUITE("restarts of actors") {

using namespace gpl;

namespace actor_restart_test {

using namespace gpl::test;

JobId add_actor(Cluster& cluster, OnLoss on_loss, std::uint32_t restarts) {
  JobDescription job = one_task();
  job.spec.calls.emplace();
  job.spec.call_format = CallFormat::actor;
  job.on_loss = on_loss;
  job.retries = restarts;
  job.preemptible = true;
  return cluster.add(job);
}

Fence start_actor(Cluster& cluster, JobId job) {
  const Fence attempt = cluster.run(job);
  (void)cluster.state.apply(cluster.start(attempt));
  return attempt;
}

TEST_CASE("an actor that has started runs again if and only if it has restarts") {
  enum class Cause { preemption, reboot, removal };
  for (const OnLoss on_loss : {OnLoss::wait, OnLoss::retry, OnLoss::fail, OnLoss::restart})
    for (const Cause cause : {Cause::preemption, Cause::reboot, Cause::removal})
      for (const std::uint32_t restarts : {0U, 1U}) {
        Cluster cluster;
        const JobId job = add_actor(cluster, on_loss, restarts);
        const Fence attempt = start_actor(cluster, job);
        if (cause == Cause::preemption) {
          cluster.fine(command::Preempt{attempt.placing(), cluster.now()});
          cluster.fine(cluster.report(attempt, Cancelled{}));
        } else if (cause == Cause::reboot) {
          cluster.fine(cluster.report(attempt, Lost{"its machine was restarted", true}));
        } else {
          cluster.fine(command::PeerDown{lab1, cluster.now()});
          cluster.fine(command::PeerForgotten{lab1, cluster.now()});
        }
        CHECK(cluster.job(job).waiting_count == restarts);
        CHECK(ClusterState::restore(cluster.parts()).ok());
      }
}

TEST_CASE("a loss uses a restart") {
  Cluster cluster;
  const JobId job = add_actor(cluster, OnLoss::wait, 1);
  for (int i = 0; i < 2; ++i) cluster.fine(cluster.report(start_actor(cluster, job), Lost{"gone"}));
  CHECK(cluster.outcome(job) == Outcome{Lost{"gone"}});
}

TEST_CASE("an actor of level 3 keeps the rule of its level") {
  Cluster cluster(3);
  const JobId job = add_actor(cluster, OnLoss::wait, 1);
  cluster.cut();
  cluster.fine(cluster.report(start_actor(cluster, job), Lost{"gone"}));
  CHECK(cluster.job(job).has_ended());
}

}  // namespace actor_restart_test
}  // TEST_SUITE("restarts of actors")
