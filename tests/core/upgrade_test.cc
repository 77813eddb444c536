// The cut, and the rules of the entries and jobs before it.
#include <doctest/doctest.h>

#include <variant>
#include <vector>

#include "gpl/core/worker.h"
#include "gpl/migrate/replay_rules.h"
#include "state_fixture.h"

namespace gpl::test::upgrade {

TEST_SUITE("upgrade") {

TEST_CASE("a job keeps the rules of its submission after the cut, also through a snapshot") {
  for (const std::uint32_t level : {1U, 3U, 4U, 5U}) {
    CAPTURE(level);
    Cluster cluster(level);
    const JobId before = cluster.add(one_task());
    CHECK_FALSE(cluster.state.is_past_cut());
    cluster.cut();
    CHECK(cluster.state.is_past_cut());
    const JobId after = cluster.add(one_task());
    const Result<ClusterState> restored =
        ClusterState::restore(cluster.parts(), migrate::rules_of_level);
    REQUIRE(restored.ok());
    CHECK(*restored.value().find_job(before)->rules == migrate::rules_of_level(level).job);
    CHECK(*restored.value().find_job(after)->rules == JobRules{});
  }
}

TEST_CASE("a snapshot of an earlier release gives each job the rules that a replay gives it") {
  Cluster cluster(1);
  cluster.add(one_task());
  for (const std::uint32_t level : {3U, 4U, 5U}) {
    cluster.fine(command::SetFeatureLevel{level, cluster.now()});
    cluster.add(one_task());
  }
  std::vector<StatePart> parts = cluster.parts();
  for (StatePart& part : parts)
    if (auto* jobs = std::get_if<JobsPart>(&part))
      for (JobRecord& job : jobs->jobs) job.rules = JobRules{};
  REQUIRE(parts != cluster.parts());
  const Result<ClusterState> restored = ClusterState::restore(parts, migrate::rules_of_level);
  REQUIRE(restored.ok());
  CHECK(parts_of(restored.value().freeze()) == cluster.parts());
}

TEST_CASE("a second cut changes nothing") {
  Cluster cluster(5);
  cluster.cut();
  cluster.idle(command::SetFeatureLevel{current_level, cluster.now()});
}

TEST_CASE("a restarted worker starts no task before it knows its machine") {
  Cluster cluster;
  cluster.run(cluster.add(one_task()));
  Worker worker(WorkerOptions{}, lab1, 77);
  const Moment now{1'000'000};
  const auto look = [&] {
    worker.look({{now, cluster.now()}, cluster.state, 10});
    return worker.take_output();
  };
  worker.keeper_listed("life 1");
  worker.renewed({{77, now}, {}, 10, 0});
  CHECK(look().start.empty());
  worker.offers(offer_named("lab1"));
  CHECK(look().start.size() == 1);
}

TEST_CASE("an upgraded worker reports its version") {
  Cluster cluster;
  Worker worker(WorkerOptions{}, lab1, 77);
  PeerOffer offer = offer_named("lab1");
  worker.offers(offer);
  CHECK_FALSE(worker.is_offer_recorded(cluster.state));  // its keeper may be another one
  worker.keeper_listed("life 1");
  CHECK(worker.is_offer_recorded(cluster.state));
  offer.version = "0.5.0";
  worker.offers(offer);
  CHECK_FALSE(worker.is_offer_recorded(cluster.state));
}

}  // TEST_SUITE("upgrade")

}  // namespace gpl::test::upgrade
