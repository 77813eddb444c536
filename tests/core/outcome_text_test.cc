// Stored outcome messages enter the state digest. The level 1 strings are those of gpl 0.1.0, and
// none of the strings in this file may change.
#include "core/state/outcome_text.h"

#include <doctest/doctest.h>

#include <string>

#include "state_fixture.h"

namespace gpl::test::stored_outcomes {

TEST_SUITE("outcome text") {
namespace {

/// The outcome of a task of a two-task array with --on-loss fail. Only task 0 was assigned.
Outcome after_peer_down(std::uint32_t level, TaskId which) {
  Cluster cluster(level);
  JobDescription job = array_of(2);
  job.on_loss = OnLoss::fail;
  cluster.run(cluster.add(job));
  cluster.fine(command::PeerDown{lab1, cluster.now()});
  return cluster.outcome(job1, which);
}

Outcome after_peer_removed(std::uint32_t level) {
  Cluster cluster(level);
  cluster.run(one_task());
  cluster.fine(command::PeerForgotten{lab1, cluster.now()});
  return cluster.outcome(job1);
}

Outcome after_dependency(std::uint32_t level, After condition, int exit_code) {
  Cluster cluster(level);
  cluster.add(one_task());
  cluster.add(after(one_task(), {{job1, condition}}));
  cluster.end(job1, Exited{exit_code});
  return cluster.outcome(job2);
}

Outcome not_started(const std::string& message) { return FailedToStart{0, 125, message}; }

}  // namespace

TEST_CASE("a state at level 1 stores the messages of gpl 0.1.0") {
  CHECK(after_peer_down(1, TaskId{0}) == Outcome{Lost{"lab1 is out of reach"}});
  CHECK(after_peer_down(1, TaskId{1}) ==
        not_started("not begun: lab1 is out of reach (on-loss is fail)"));
  CHECK(after_peer_removed(1) == Outcome{Lost{"lab1 was given up"}});
  CHECK(after_dependency(1, After::ok, 3) ==
        not_started(
            "job 1 failed, and the job was to start after it only if it ends otherwise (1:ok)"));
  CHECK(after_dependency(1, After::fail, 0) ==
        not_started("job 1 did not fail, and the job was to start after it only if it ends "
                    "otherwise (1:fail)"));
}

TEST_CASE("a state at level 3 stores the reworded messages") {
  CHECK(after_peer_down(3, TaskId{0}) == Outcome{Lost{"lab1 became unreachable"}});
  CHECK(after_peer_down(3, TaskId{1}) ==
        not_started(
            "another task was lost (lab1 became unreachable), and the job has --on-loss fail"));
  CHECK(after_peer_removed(3) == Outcome{Lost{"lab1 was removed from the cluster"}});
  CHECK(after_dependency(3, After::ok, 3) ==
        not_started("job 1 failed, so the dependency --after 1:ok can never be met"));
  CHECK(after_dependency(3, After::fail, 0) ==
        not_started("job 1 did not fail, so the dependency --after 1:fail can never be met"));
}

TEST_CASE("the message for an expired lease depends on the feature level") {
  CHECK(outcome_text::lease_expired(migrate::rules_of_level(1)) == "its lease is over");
  CHECK(outcome_text::lease_expired(migrate::rules_of_level(3)) ==
        "its peer was unreachable until the lease expired");
}

}  // TEST_SUITE("outcome text")

}  // namespace gpl::test::stored_outcomes
