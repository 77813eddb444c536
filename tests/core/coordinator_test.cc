#include "gpl/core/coordinator.h"

#include <doctest/doctest.h>

#include <string>
#include <variant>
#include <vector>

#include "state_fixture.h"

TEST_SUITE("coordinator") {

using namespace gpl;
using namespace gpl::test;

namespace {

/// A leader of two peers, lab1 and lab2.
struct Scene {
  Cluster cluster;
  std::vector<command::Place> places;  ///< what the rule finds, each time
  Coordinator leader{[this](const ClusterState&, Instant) { return Placements{places, true}; }, {}};
  std::int64_t now_ms = 1'000'000;
  std::int64_t unconfirmed_ms = 0;

  Scene() { leader.began_to_lead(view()); }

  LeaderView view() {
    return {{Moment{now_ms}, cluster.now()}, Moment{now_ms - unconfirmed_ms}, 42, cluster.state};
  }
  Renewed renew(PeerId peer) { return leader.renew(view(), peer, {7, Moment{5}}); }
  std::vector<Command> tick() {
    leader.tick(view());
    return leader.take_proposals();
  }
  /// Applies what is proposed until so much time has passed; both peers ask, or this one alone.
  std::vector<Command> pass(std::int64_t ms, std::vector<PeerId> asking) {
    std::vector<Command> all;
    for (const std::int64_t end = now_ms + ms; now_ms < end; now_ms += 500) {
      for (const PeerId peer : asking) renew(peer);
      for (const Command& command : tick()) {
        cluster.fine(command);
        all.push_back(command);
      }
      leader.applied(true);
    }
    return all;
  }
};

JobDescription with_lease(Duration lease) {
  JobDescription job = one_task();
  job.on_loss = OnLoss::retry;
  job.lease = lease;
  return job;
}

}  // namespace

TEST_CASE("a leader answers how far its log is, and since when it is not sure to lead") {
  Scene scene;
  scene.unconfirmed_ms = 70;
  CHECK(scene.renew(lab1) == Renewed{{7, Moment{5}}, milliseconds(70), 42, 0});
}

TEST_CASE("a peer that does not ask is down after ten seconds, also by a fast clock") {
  Scene scene;
  scene.pass(9'500, {lab2});
  CHECK(scene.cluster.state.find_peer(lab1)->down_at == std::nullopt);
  scene.pass(2'000, {lab2});
  CHECK(scene.cluster.state.find_peer(lab1)->down_at);
  CHECK_FALSE(scene.cluster.state.find_peer(lab2)->down_at);
}

TEST_CASE("a lease is over when no clock can count it as held, and not while its peer asks") {
  Scene scene;
  const JobId job = scene.cluster.add(with_lease(seconds(60)));
  scene.cluster.run(job);
  CHECK(scene.pass(120'000, {lab1, lab2}).empty());
  const std::int64_t last_ms = scene.now_ms - 500;
  CHECK(scene.leader.lease_over_at(lab1, seconds(60)) == Moment{last_ms + 60'602});
  scene.pass(60'000, {lab2});
  CHECK(scene.cluster.job(job).under_way_count == 1);
  scene.pass(1'500, {lab2});
  CHECK(scene.cluster.job(job).waiting_count == 1);
}

TEST_CASE("a new leader counts what earlier ones may have granted from when it began") {
  Scene scene;
  CHECK(scene.leader.lease_over_at(lab1, seconds(30)) == Moment{1'000'000 + 30'302});
}

TEST_CASE("a replacement is proposed unless it names a silent peer") {
  Scene scene;
  Placements found;
  found.replacements.resize(2);
  found.replacements[0].placing.peer = lab1;
  Coordinator leader([&](const ClusterState&, Instant) { return found; }, {});
  leader.began_to_lead(scene.view());
  leader.tick(scene.view());
  CHECK(leader.take_proposals() == std::vector<Command>{found.replacements[1]});
}

TEST_CASE("nothing more is proposed while something is under way") {
  Scene scene;
  scene.renew(lab1);
  const JobId job = scene.cluster.add(array_of(2));
  scene.places = {scene.cluster.place(job, task(0), cpus(1))};
  CHECK(scene.tick().size() == 1);
  CHECK_FALSE(scene.leader.wake_at());
  scene.now_ms += 60'000;
  CHECK(scene.tick().empty());
  scene.leader.applied(false);  // a client's
  CHECK(scene.tick().empty());
  scene.leader.applied(true);
  CHECK_FALSE(scene.tick().empty());
}

TEST_CASE("nothing is placed on a peer that has not asked") {
  Scene scene;
  const JobId job = scene.cluster.add(one_task());
  scene.places = {scene.cluster.place(job, task(0), cpus(1))};
  CHECK(scene.tick().empty());
  scene.renew(lab1);
  scene.now_ms += 10;
  CHECK(scene.tick().size() == 1);
}

TEST_CASE("only repeated refusals pause the scheduler") {
  Scene scene;
  scene.renew(lab1);
  scene.places = {scene.cluster.place(scene.cluster.add(one_task()), task(0), cpus(1))};
  const std::vector<command::Place> places = scene.places;
  CHECK(scene.tick().size() == 1);
  const auto wait_after = [&](bool is_refused) {
    const auto began_ms = scene.now_ms;
    scene.places = places;
    scene.leader.applied(true);
    if (is_refused) scene.leader.place_refused(Moment{scene.now_ms});
    while (scene.tick().empty() && scene.now_ms < began_ms + 1000) ++scene.now_ms;
    return scene.now_ms - began_ms;
  };
  const auto usual_ms = wait_after(false);
  CHECK(wait_after(true) == usual_ms);
  for (int refusals = 1; refusals < 5; ++refusals) wait_after(true);
  CHECK(wait_after(true) == 500);
  CHECK(wait_after(false) == usual_ms);
  CHECK(wait_after(true) == usual_ms);
}

TEST_CASE("only who is unreachable can be given up, and is forgotten when its leases are over") {
  Scene scene;
  scene.renew(lab1);
  CHECK(scene.cluster.refused(command::GiveUpPeer{PeerId{99}, {}}).code == Code::not_found);
  CHECK(scene.cluster.refused(command::GiveUpPeer{lab1, {}}).code == Code::busy);
  const JobId job = scene.cluster.add(with_lease(seconds(60)));
  scene.cluster.run(job);
  scene.pass(11'000, {lab2});
  scene.cluster.fine(command::GiveUpPeer{lab1, scene.cluster.now()});
  SUBCASE("by the same leader") { scene.pass(45'000, {lab2}); }
  SUBCASE("by the next, which counts anew") {
    scene.leader.began_to_lead(scene.view());
    scene.pass(56'000, {lab2});
  }
  CHECK(scene.cluster.state.find_peer(lab1) != nullptr);
  scene.pass(10'000, {lab2});
  CHECK(scene.cluster.state.find_peer(lab1) == nullptr);
  CHECK(scene.cluster.job(job).waiting_count == 1);
}

TEST_CASE("who comes back is not forgotten, nor when it is silent again") {
  Scene scene;
  scene.pass(11'000, {lab2});
  scene.cluster.fine(command::GiveUpPeer{lab1, scene.cluster.now()});
  scene.pass(20'000, {lab1, lab2});
  REQUIRE(scene.cluster.state.find_peer(lab1) != nullptr);
  const PeerRecord was = *scene.cluster.state.find_peer(lab1);
  scene.cluster.fine(command::PeerUp{lab1, was.life, was.life, was.offer, scene.cluster.now()});
  scene.pass(20'000, {lab2});
  CHECK(scene.cluster.state.find_peer(lab1) != nullptr);
}

TEST_CASE("who does not lead proposes nothing") {
  Scene scene;
  scene.leader.stopped_leading();
  scene.now_ms += 60'000;
  CHECK(scene.tick().empty());
  CHECK_FALSE(scene.leader.wake_at());
}

}  // TEST_SUITE("coordinator")
