// Copies of the output of attempts whose workers say nothing more.
#include <doctest/doctest.h>

#include <string>
#include <variant>

#include "mirrors_scene.h"

TEST_SUITE("mirrors loss") {

using namespace gpl;
using gpl::peer::test::MirrorsScene;

namespace {

/// Placed, and five bytes of its output have come. `count`: as many copies there are then.
Fence with_output(MirrorsScene& scene, std::size_t count = 1) {
  const Fence fence = scene.place();
  scene.say_output(scene.followed(count), "hello");
  scene.until_bytes(fence, 5);
  return fence;
}
bool is_given_up(MirrorsScene& scene, const Fence& fence) {
  run_ready(*scene.loop);
  const auto& outcome = scene.attempt(fence).outcome;
  return outcome && std::holds_alternative<Lost>(*outcome);
}

}  // namespace

TEST_CASE("an attempt that ends without its worker's word is as complete as it will be") {
  MirrorsScene scene;
  const Fence fence = with_output(scene);
  scene.lose(fence);
  scene.until_complete(fence);
  CHECK(is_given_up(scene, fence));
  CHECK(scene.content(fence) == "hello");
}

TEST_CASE("what the worker has said to have ended is waited for, also while it is away") {
  MirrorsScene scene;
  const Fence fence = with_output(scene);
  scene.end(fence);
  scene.mirrors->reported(fence);
  scene.peer_is_down(MirrorsScene::worker);
  CHECK_FALSE(is_given_up(scene, fence));
  CHECK_FALSE(scene.is_complete(fence));
  scene.say_output(scene.followed(), " world", 5);
  scene.peer.say(scene.followed(), wire::AttemptOver{Exited{3}, Instant{7}});
  scene.until_complete(fence);
  CHECK(scene.content(fence) == "hello world");
  CHECK(scene.attempt(fence).outcome == Outcome{Exited{3}});
}

TEST_CASE("of a worker that is away what is still under way goes on, and the rest is given up") {
  MirrorsScene scene;
  const Fence goes_on = with_output(scene);
  const Fence over = with_output(scene, 2);
  scene.cluster.fine(scene.cluster.report(over, Lost{"its keeper was killed"}));
  scene.mirrors->peer_is_down(MirrorsScene::self);
  CHECK_FALSE(is_given_up(scene, over));
  scene.peer_is_down(MirrorsScene::worker);
  CHECK(is_given_up(scene, over));
  CHECK_FALSE(is_given_up(scene, goes_on));
}

TEST_CASE("what ended while this peer was away is whole with its worker, and waited for") {
  MirrorsScene scene;
  const Fence fence = with_output(scene);
  scene.stop();
  scene.end(fence);
  scene.cluster.fine(command::PeerDown{MirrorsScene::worker, scene.cluster.now()});
  scene.down.insert(MirrorsScene::worker);
  scene.begin();
  scene.mirrors->look_all();
  CHECK_FALSE(is_given_up(scene, fence));
  CHECK(scene.attempt(fence).missing == peer::Missing::away);
  SUBCASE("until it is there again") {
    scene.down.clear();
    scene.mirrors->peer_is_up(MirrorsScene::worker);
    const std::uint32_t again = scene.followed(2);
    CHECK(scene.attempt(fence).missing == peer::Missing::nothing);
    scene.say_output(again, " world", 5);
    scene.peer.say(again, wire::AttemptOver{Exited{0}, Instant{7}});
    scene.until_complete(fence);
    CHECK(scene.content(fence) == "hello world");
    CHECK(scene.attempt(fence).missing == peer::Missing::nothing);
  }
  SUBCASE("or is gone for good") {
    scene.peer_is_gone(MirrorsScene::worker);
    CHECK(is_given_up(scene, fence));
    CHECK(scene.attempt(fence).missing == peer::Missing::gone);
  }
}

TEST_CASE(
    "what was lost while this peer was away, on a worker that is away, is given up at start") {
  MirrorsScene scene;
  const Fence fence = with_output(scene);
  scene.stop();
  scene.cluster.fine(scene.cluster.report(fence, Lost{"its keeper was killed"}));
  scene.cluster.fine(command::PeerDown{MirrorsScene::worker, scene.cluster.now()});
  scene.begin();
  scene.mirrors->look_all();
  CHECK(is_given_up(scene, fence));
}

TEST_CASE("an exit that was applied while nobody looked is waited for, too") {
  MirrorsScene scene;
  const Fence fence = with_output(scene);
  scene.end(fence);
  scene.peer_is_down(MirrorsScene::worker);
  CHECK_FALSE(is_given_up(scene, fence));
}

TEST_CASE("a state from before the placing gives nothing up") {
  MirrorsScene scene;
  const Fence fence = with_output(scene);
  const ClusterState behind;
  scene.state = &behind;
  scene.mirrors->look_all();
  scene.mirrors->peer_is_down(MirrorsScene::worker);
  scene.peer.say(scene.followed(), wire::Refused{125, "not here", {}});
  scene.followed(2);
  CHECK_FALSE(is_given_up(scene, fence));
}

TEST_CASE("a refusal while the log is closed gives nothing up") {
  MirrorsScene scene;
  const Fence fence = with_output(scene);
  scene.state = nullptr;
  scene.peer.say(scene.followed(), wire::Refused{125, "not here", {}});
  scene.followed(2);
  CHECK_FALSE(is_given_up(scene, fence));
}

}  // TEST_SUITE("mirrors loss")
