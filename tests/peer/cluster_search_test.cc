#include "gpl/peer/cluster_search.h"

#include <doctest/doctest.h>

#include <string>

#include "mesh_scene.h"

TEST_SUITE("joining") {

using namespace mesh_scene;
using peer::ClusterSearch;
using peer::FoundCluster;
using peer::search_cluster;

namespace {

struct Search {
  std::vector<FoundCluster> found;
  std::vector<std::string> notes;
  ClusterSearch search;

  Search(posix::Loop& loop, const auth::Key& key, std::vector<net::PeerAddress> seeds) {
    search = search_cluster(
        loop, key, std::move(seeds), false,
        [this](const FoundCluster& cluster) { found.push_back(cluster); },
        [this](const std::string& note) { notes.push_back(note); });
  }
  Search(const Search&) = delete;
  Search& operator=(const Search&) = delete;
};

}  // namespace

TEST_CASE("a cluster is found by one of its peers") {
  Scene scene;
  Member& one = scene.member(1);
  one.start();
  Search search(*scene.loop, scene.key, {at_port(one.port())});
  scene.until([&] { return !search.found.empty(); });
  CHECK(search.found[0].cluster == cluster);
  CHECK(search.found[0].seed == at_port(one.port()));
  CHECK(search.found[0].name == "m1");
  scene.settle();
  CHECK(search.found.size() == 1);
  CHECK(search.notes.empty());
  CHECK(one.ups.empty());
  CHECK(one.notes.empty());
}

TEST_CASE("a cluster is found by a name too, and by the seed that answers") {
  Scene scene;
  Member& one = scene.member(1);
  one.start();
  const std::uint16_t nobody = scene.reserve_port();
  Search search(*scene.loop, scene.key, {at_port(nobody), {"localhost", one.port()}});
  scene.until([&] { return !search.found.empty(); });
  CHECK(search.found[0].cluster == cluster);
  CHECK(search.found[0].seed.port == one.port());
}

TEST_CASE("the search goes on until a peer is there, and says once that none is") {
  Scene scene;
  Member& one = scene.member(1);
  const std::uint16_t port = scene.reserve_port();
  Search search(*scene.loop, scene.key, {at_port(port)});
  scene.until([&] { return !search.notes.empty(); });
  CHECK(search.notes[0].find(std::to_string(port)) != std::string::npos);
  one.options.listen = at_port(port);
  one.start();
  scene.until([&] { return !search.found.empty(); });
  CHECK(search.notes.size() == 1);
}

TEST_CASE("a cluster with another key is not it, and that is said") {
  Scene scene;
  Member& one = scene.member(1);
  one.start();
  Search search(*scene.loop, auth::Key::draw(), {at_port(one.port())});
  scene.until([&] { return !search.notes.empty(); });
  CHECK(search.notes[0].find("key") != std::string::npos);
  scene.settle();
  CHECK(search.found.empty());
  CHECK(search.notes.size() == 1);
}

TEST_CASE("who does not say which cluster it is of, or refuses, is not it") {
  Scene scene;
  HandListener there(*scene.loop, scene.key);
  Search search(*scene.loop, scene.key, {at_port(there.port())});
  scene.until([&] { return there.hands.size() == 1; });
  const wire::LinkHello& hello = there.hands[0]->wait_for<wire::LinkHello>();
  CHECK(hello.cluster == 0);
  CHECK(hello.peer == PeerId{0});
  there.hands[0]->say(wire::LinkRefused{"not \x1b[2J now"});
  scene.until([&] { return search.notes.size() == 1; });
  CHECK(search.notes[0].ends_with("not ?[2J now"));
  scene.until([&] { return there.hands.size() == 2; });
  there.hands[1]->say(wire::Ping{1});
  scene.until([&] { return search.notes.size() == 2; });
  CHECK(search.found.empty());
}

TEST_CASE("a search may be dropped by its own call, and says nothing after") {
  Scene scene;
  Member& one = scene.member(1);
  one.start();
  ClusterSearch search;
  bool is_found = false;
  search = search_cluster(
      *scene.loop, scene.key, {at_port(one.port())}, false,
      [&](const FoundCluster& found) {
        search.reset();
        is_found = found.cluster == cluster;
      },
      [](const std::string&) {});
  scene.until([&] { return is_found; });
  Search dropped(*scene.loop, scene.key, {at_port(one.port())});
  dropped.search.reset();
  scene.settle();
  CHECK(dropped.found.empty());
  CHECK(dropped.notes.empty());
}

}  // TEST_SUITE("joining")
