// Links with peers of another protocol.
#include <doctest/doctest.h>

#include <cstdint>
#include <optional>

#include "gpl/peer/cluster_search.h"
#include "mesh_scene.h"

namespace mesh_scene::versions {

TEST_SUITE("mesh versions") {

namespace {

wire::LinkHello hello_with(std::uint32_t protocol) {
  wire::LinkHello hello = hello_of(2, 22);
  hello.protocol = protocol;
  return hello;
}

/// Waits for the member's next call, and responds to its hello.
Hand& respond(Scene& scene, HandListener& seed, std::size_t call, std::uint32_t protocol) {
  scene.until([&] { return seed.hands.size() > call; });
  seed.hands[call]->wait_for<wire::LinkHello>();
  seed.hands[call]->say(hello_with(protocol));
  return *seed.hands[call];
}

}  // namespace

TEST_CASE("an earlier peer is refused without a hello or an exclusion, and logged once") {
  Scene scene;
  Member& member = scene.member(1);
  member.start();
  for (int call = 0; call < 2; ++call) {
    Hand earlier(*scene.loop);
    earlier.dial(member.port(), scene.key);
    earlier.say(hello_with(wire::protocol - 1));
    const wire::LinkRefused refused = earlier.wait_for<wire::LinkRefused>();
    CHECK(refused.why.contains("hand2 runs gpl 9.9"));
    CHECK(refused.why.contains("install gpl " GPL_VERSION " on hand2"));
    CHECK(refused.roster.is_default());
    CHECK(earlier.first<wire::LinkHello>() == nullptr);
  }
  CHECK(member.ups.empty());
  CHECK(member.notes.size() == 1);
  CHECK(member.mesh->incompatible_peers().at(0).version == "9.9");
}

TEST_CASE("a peer that is left behind keeps running, and names its own upgrade") {
  Scene scene;
  Member& member = scene.member(1);
  member.start();
  Hand later(*scene.loop);
  later.dial(member.port(), scene.key);
  later.say(hello_with(wire::protocol + 1));
  CHECK(*later.wait_for<wire::LinkHello>().protocol == wire::protocol);
  later.wait_for_end();
  CHECK(member.has_noted("install gpl 9.9 on m1"));
  CHECK(member.twins.empty());
  CHECK(member.ups.empty());
}

TEST_CASE("a peer of another protocol is only probed, until it has been upgraded") {
  Scene scene;
  HandListener seed(*scene.loop, scene.key);
  Member& member = scene.member(1);
  member.start({at_port(seed.port())});
  const wire::LinkHello first =
      *respond(scene, seed, 0, wire::protocol - 1).first<wire::LinkHello>();
  CHECK(first.cluster == cluster);
  CHECK(first.unused.is_default());
  CHECK(respond(scene, seed, 1, wire::protocol - 1).first<wire::LinkHello>()->cluster == 0);
  CHECK(respond(scene, seed, 2, wire::protocol).first<wire::LinkHello>()->cluster == 0);
  CHECK(respond(scene, seed, 3, wire::protocol).first<wire::LinkHello>()->cluster == cluster);
  scene.until([&] { return member.ups.size() == 1; });
  CHECK(member.mesh->incompatible_peers().empty());
  CHECK(member.notes.size() == 1);
}

TEST_CASE("a search that finds a cluster of another protocol fails with the upgrade step") {
  Scene scene;
  HandListener seed(*scene.loop, scene.key);
  std::optional<Error> refusal;
  const peer::ClusterSearch search = peer::search_cluster(
      *scene.loop, scene.key, {at_port(seed.port())}, false,
      [](const peer::FoundCluster&) { FAIL("the cluster counts as found"); },
      [](const std::string&) {}, [&](const Error& error) { refusal = error; });
  respond(scene, seed, 0, wire::protocol - 1);
  scene.until([&] { return refusal.has_value(); });
  CHECK(refusal.value_or(Error{}).message.contains("gpl init --upgrade"));
}

}  // TEST_SUITE("mesh versions")

}  // namespace mesh_scene::versions
