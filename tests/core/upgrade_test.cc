#include "gpl/core/upgrade.h"

#include <doctest/doctest.h>

#include <string>
#include <variant>
#include <vector>

#include "gpl/core/coordinator.h"
#include "gpl/core/explain.h"
#include "gpl/core/scheduler.h"
#include "gpl/core/worker.h"
#include "state_fixture.h"

namespace gpl::test::upgrade {

TEST_SUITE("upgrade") {

namespace {

constexpr FeatureLevel newest = newest_feature_level;

void report_level(Cluster& cluster, PeerId peer, FeatureLevel level) {
  command::PeerUp up = cluster.up(peer);
  up.offer.feature_level = level;
  cluster.fine(up);
}

struct Leading {
  Cluster cluster;
  Coordinator leader{[](const ClusterState&, Instant) { return Placements{}; }, {}};

  Leading() { leader.began_to_lead(view()); }
  LeaderView view() { return {{Moment{1000}, cluster.now()}, Moment{1000}, 42, cluster.state}; }
  void renew(PeerId peer, FeatureLevel level) { leader.renew(view(), peer, {7, {}, level}); }
  /// The level that the leader proposes now, or 0.
  FeatureLevel proposed() {
    leader.tick(view());
    const std::vector<Command> commands = leader.take_proposals();
    return commands.empty() ? 0 : std::get<command::SetFeatureLevel>(commands.front()).level;
  }
};

/// No job option is newer than the oldest keeper yet, so level 0 stands for such a keeper.
void report_older_keeper(Cluster& cluster, PeerId peer) {
  command::PeerUp up = cluster.up(peer);
  up.offer.retiring_keeper = RetiringKeeper{"0.0.1", 0};
  cluster.fine(up);
}

}  // namespace

TEST_CASE("the level rises once every peer has reported and confirmed support") {
  Leading scene;
  report_level(scene.cluster, lab1, newest);
  scene.renew(lab1, newest);
  scene.renew(lab2, newest);
  CHECK(scene.proposed() == 0);
  report_level(scene.cluster, lab2, newest);
  CHECK(scene.proposed() == newest);
}

TEST_CASE("a peer that was downgraded after its last report holds the level back") {
  Leading scene;
  report_level(scene.cluster, lab1, newest);
  report_level(scene.cluster, lab2, newest);
  scene.renew(lab1, newest);
  CHECK(scene.proposed() == 0);
  scene.renew(lab2, 0);
  CHECK(scene.proposed() == 0);
}

TEST_CASE("an unreachable peer counts with the level that it last reported") {
  for (const FeatureLevel level : {first_feature_level, newest}) {
    Leading scene;
    report_level(scene.cluster, lab1, newest);
    report_level(scene.cluster, lab2, level);
    scene.cluster.fine(command::PeerDown{lab2, scene.cluster.now()});
    scene.renew(lab1, newest);
    CHECK(scene.proposed() == (level == newest ? newest : 0));
  }
}

TEST_CASE("the level never rises above the leader's own release") {
  Leading scene;
  for (const PeerId peer : {lab1, lab2}) {
    report_level(scene.cluster, peer, newest + 5);
    scene.renew(peer, newest + 5);
  }
  CHECK(scene.proposed() == newest);
}

TEST_CASE("a request above the cluster's level names the machines to upgrade") {
  Cluster cluster;
  report_level(cluster, lab1, newest);
  CHECK(check_feature_level(cluster.state, first_feature_level).ok());
  const Status refused = check_feature_level(cluster.state, newest);
  REQUIRE_FALSE(refused.ok());
  CHECK(refused.error().code == Code::unsupported);
  CHECK(refused.error().message.find("Upgrade gpl on lab2 (") != std::string::npos);
  report_level(cluster, lab2, newest);
  CHECK(check_feature_level(cluster.state, newest).error().code == Code::busy);
  cluster.fine(command::SetFeatureLevel{newest, cluster.now()});
  CHECK(check_feature_level(cluster.state, newest).ok());
}

TEST_CASE("a hint is left out of a command until the cluster supports it") {
  Cluster cluster;
  command::PeerUp up = cluster.up(lab1);
  up.offer.version = "0.2.0";
  CHECK(cluster.refused(up).code == Code::unsupported);
  Command early = up;
  REQUIRE(fit_to_cluster(cluster.state, early).ok());
  CHECK(std::get<command::PeerUp>(early).offer == offer_named("lab1"));
  cluster.fine(command::SetFeatureLevel{newest, cluster.now()});
  Command late = up;
  REQUIRE(fit_to_cluster(cluster.state, late).ok());
  CHECK(late == Command(up));
}

TEST_CASE("a service is refused until the cluster reaches its level") {
  Cluster cluster;
  Command submit = cluster.submit(as_service(one_task(), "llm", 1));
  CHECK(fit_to_cluster(cluster.state, submit).error().code == Code::unsupported);
  cluster.fine(command::SetFeatureLevel{newest, cluster.now()});
  CHECK(fit_to_cluster(cluster.state, submit).ok());
  cluster.fine(submit);
}

TEST_CASE("a job keeps the level at which it was submitted, also through a snapshot") {
  Cluster cluster;
  const JobId before = cluster.add(one_task());
  CHECK(cluster.job(before).submitted_at_level.is_default());
  cluster.fine(command::SetFeatureLevel{newest, cluster.now()});
  const JobId after = cluster.add(one_task());
  std::vector<StatePart> parts = cluster.parts();
  const Result<ClusterState> restored = ClusterState::restore(parts);
  REQUIRE(restored.ok());
  CHECK(restored.value().find_job(before)->feature_level() == first_feature_level);
  CHECK(restored.value().find_job(after)->feature_level() == newest);
  std::get<StateCounters>(parts.front()).feature_level = first_feature_level;
  CHECK_FALSE(ClusterState::restore(parts).ok());
}

TEST_CASE("a job avoids a keeper that does not support it, and waits if there is no other") {
  Cluster cluster;
  cluster.fine(command::SetFeatureLevel{newest, cluster.now()});
  report_older_keeper(cluster, lab1);
  const auto at_submit = place_at_submit(cluster.state, one_task(), cluster.now(), {}, lab1);
  REQUIRE(at_submit.size() == 1);
  CHECK(at_submit.front().peer == lab2);

  report_older_keeper(cluster, lab2);
  CHECK(place_at_submit(cluster.state, one_task(), cluster.now()).empty());
  const JobId job = cluster.add(one_task());
  CHECK(Scheduler().pass(cluster.state, cluster.now(), 100).places.empty());
  const std::string reason =
      "waiting for a newer keeper, which starts on lab1 and lab2 once the jobs running there have "
      "ended";
  const Wait wait = why_it_waits(cluster.state, job, cluster.now());
  CHECK(wait.reason == JobReason::keeper_upgrade);
  CHECK(wait.text == reason);
  CHECK(explain_job(cluster.state, job, cluster.now()).explanation.headline == reason);

  cluster.fine(cluster.up(lab2));
  const auto places = Scheduler().pass(cluster.state, cluster.now(), 100).places;
  REQUIRE(places.size() == 1);
  CHECK(places.front().placing.peer == lab2);
}

TEST_CASE("after an upgrade from level 1, new jobs suit a keeper that is not reported yet") {
  Cluster cluster;
  cluster.run(cluster.add(one_task()));
  cluster.fine(command::SetFeatureLevel{newest, cluster.now()});
  CHECK(common_job_level(cluster.state) == first_feature_level);
  CHECK_FALSE(older_keeper_of(cluster.state, lab2));
  command::PeerUp up = cluster.up(lab1);
  up.offer.version = "0.4.0";
  cluster.fine(up);
  CHECK(common_job_level(cluster.state) == newest);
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

TEST_CASE("a worker reports its version only once the cluster supports that field") {
  Cluster cluster;
  Worker worker(WorkerOptions{}, lab1, 77);
  PeerOffer offer = offer_named("lab1");
  offer.version = "0.2.0";
  worker.offers(offer);
  CHECK_FALSE(worker.is_offer_recorded(cluster.state));  // its keeper may be another one
  worker.keeper_listed("life 1");
  CHECK(worker.is_offer_recorded(cluster.state));
  cluster.fine(command::SetFeatureLevel{newest, cluster.now()});
  CHECK_FALSE(worker.is_offer_recorded(cluster.state));
}

}  // TEST_SUITE("upgrade")

}  // namespace gpl::test::upgrade
