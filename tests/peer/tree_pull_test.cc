#include "peer/storage/tree_pulls.h"

#include <doctest/doctest.h>

#include <optional>
#include <set>
#include <string>
#include <vector>

#include "far_peer.h"
#include "peer/storage/tree_intake.h"
#include "scene_parts.h"

TEST_SUITE("tree pull") {

using namespace gpl;
using namespace gpl::peer;
using gpl::peer::test::FarPeer;
using gpl::peer::test::FarPeers;

namespace {

constexpr std::uint64_t my_pin = 5;
constexpr PullLimits patient{seconds(60), seconds(60), seconds(60), 3};

std::size_t chunks_asked_of(const FarPeer& peer) {
  std::size_t count = 0;
  for (const auto& [number, asked] : peer.asked<wire::FetchChunks>()) count += asked.chunks.size();
  return count;
}

struct Scene : FileParts {
  FarPeers peers{*loop};
  std::optional<TreePins> pins{std::in_place, *pool, store};
  std::optional<FarSessions> far{std::in_place, *loop, peers.connect(), seconds(60)};
  std::vector<PeerId> others;
  PeerId untrusted;
  int looks = 0;
  std::optional<TreePulls> pulls;
  artifact::ChunkStore other = open_store(folder / "other");
  artifact::Manifest manifest;
  ContentId tree;
  std::vector<Status> done;

  explicit Scene(PullLimits limits = {seconds(60), Duration{}, Duration{}, 8}, bool large = false) {
    pulls.emplace(PullSite{*loop,
                           *pool,
                           store,
                           *pins,
                           *far,
                           [this](const ContentId&) {
                             ++looks;
                             return others;
                           },
                           "",
                           {},
                           [this](PeerId peer, const ContentId&) { return peer == untrusted; }},
                  limits);
    std::vector<std::string> contents;
    for (char name = 'a'; name < 'a' + (large ? 6 : 20); ++name) {
      // Large ones are a part each.
      contents.push_back(std::string(large ? artifact::chunk_size_bytes / 2 + 1 : 100, name));
      manifest.entries.push_back(tree_file(std::string(1, name), contents.back()));
    }
    tree = put_tree(other, manifest, contents);
  }
  ~Scene() { pulls.reset(); }

  /// Answers as a peer with that tree does, the manifest in small pieces.
  void serve(FarPeer& peer) {
    peer.answers = [this, &peer](std::uint32_t number, const wire::Question& asked) {
      if (const auto* fetch = std::get_if<wire::FetchManifest>(&asked)) {
        const std::string all = encoded(manifest);
        const std::string piece = all.substr(fetch->offset, 100);
        return peer.say(number, wire::TreePiece{piece, fetch->offset + piece.size() == all.size()});
      }
      if (std::holds_alternative<wire::AskParts>(asked)) peer.say(number, wire::PartsAre{true, ""});
      if (const auto* fetch = std::get_if<wire::FetchChunks>(&asked))
        give(peer, number, fetch->chunks);
    };
  }
  void give(FarPeer& peer, std::uint32_t number, const std::vector<ContentId>& ids) {
    artifact::Bundle bundle;
    for (const ContentId& id : ids)
      bundle.add(other.chunk(*artifact::Digest::from_bytes(id)).value().chunk);
    peer.say(number, wire::ChunksAre{bundle.close(true)});
  }
  void bring(std::optional<PeerId> from, std::uint64_t pin = my_pin) {
    pulls->bring(tree, from, pin, [this](Status status) { done.push_back(std::move(status)); });
  }
  bool whole() const { return store.is_whole(*artifact::Digest::from_bytes(tree)).value(); }
  std::set<std::string> owners() {
    bool settled = false;
    pins->then([&] { settled = true; });
    until([&] { return settled; });
    std::set<std::string> owners;
    const auto there = store.pins();
    REQUIRE(there.ok());
    for (const artifact::Pin& pin : there.value()) owners.insert(pin.owner);
    return owners;
  }
  void until_done(std::size_t count = 1) {
    until([&] { return done.size() >= count; });
  }
};

}  // namespace

TEST_CASE("a tree is brought from the peer that is named, whole, and pinned until its release") {
  Scene scene;
  scene.serve(scene.peers.at(2));
  scene.bring(PeerId{2});
  CHECK(scene.done.empty());
  scene.until_done();
  CHECK(scene.done[0].ok());
  CHECK(scene.whole());
  CHECK(scene.looks == 0);
  CHECK(chunks_asked_of(scene.peers.at(2)) == 20);
  CHECK(scene.owners() == std::set<std::string>{"client-5"});
  scene.pulls->release(my_pin);
  CHECK(scene.owners().empty());
}

TEST_CASE("a source that declines a bundle is asked again, and is not given up") {
  Scene scene({seconds(60), seconds(60), seconds(3600), 3}, true);
  FarPeer& holder = scene.peers.at(2);
  scene.serve(holder);
  int declined = 0;
  holder.answers = [&, serve = holder.answers](std::uint32_t number, const wire::Question& asked) {
    if (!std::holds_alternative<wire::FetchChunks>(asked) || declined == 3)
      return serve(number, asked);
    ++declined;
    holder.say(number, wire::Again{});
  };
  scene.bring(PeerId{2});
  scene.until_done();
  CHECK(scene.done[0].ok());
  CHECK(scene.whole());
  CHECK(chunks_asked_of(holder) == 6 + 3);
}

TEST_CASE("a pull counts only for the job that waits for it") {
  Scene scene(patient, true);
  FarPeer& holder = scene.peers.at(2);
  scene.serve(holder);
  int fetches = 0;
  holder.answers = [&fetches, serve = holder.answers](std::uint32_t number,
                                                      const wire::Question& asked) {
    if (!std::holds_alternative<wire::FetchChunks>(asked) || ++fetches == 1) serve(number, asked);
  };
  scene.pulls->set_job(my_pin, JobId{1});
  scene.bring(PeerId{2});
  scene.until([&] { return scene.pulls->is_receiving(JobId{1}); });
  CHECK_FALSE(scene.pulls->is_receiving(JobId{2}));
}

TEST_CASE("what is here is not fetched, and of a whole tree nobody is asked") {
  Scene scene;
  scene.serve(scene.peers.at(2));
  {
    auto intake = scene.store.intake();
    REQUIRE(intake.value().put(artifact::Chunk::of(std::string(100, 'c'))).ok());
    REQUIRE(intake.value().commit().ok());
  }
  scene.bring(PeerId{2});
  scene.until_done();
  CHECK(chunks_asked_of(scene.peers.at(2)) == 19);
  const std::size_t heard = scene.peers.at(2).heard.size();
  scene.bring(PeerId{2}, 6);
  scene.until_done(2);
  CHECK(scene.done[1].ok());
  CHECK(scene.peers.at(2).heard.size() == heard);
  CHECK(scene.owners() == std::set<std::string>{"client-5", "client-6"});
}

TEST_CASE("an untrusted peer is asked for chunks only after it has shown the manifest") {
  for (const bool has_manifest : {false, true}) {
    Scene scene({seconds(60), seconds(60), Duration{}, 8});
    {
      auto intake = scene.store.intake();
      REQUIRE(intake.value().put_encoded_tree(encoded(scene.manifest)).ok());
      REQUIRE(intake.value().commit().ok());
    }
    scene.untrusted = PeerId{2};
    scene.others = {PeerId{2}};
    FarPeer& peer = scene.peers.at(2);
    scene.serve(peer);
    const auto serving = peer.answers;
    peer.answers = [&](std::uint32_t number, const wire::Question& asked) {
      if (has_manifest || !std::holds_alternative<wire::FetchManifest>(asked))
        return serving(number, asked);
      peer.say(number, wire::TreePiece{"a guess", true});
    };
    scene.bring(PeerId{2});
    scene.until([&] {
      return !scene.done.empty() || (!has_manifest && peer.asked<wire::FetchManifest>().size() > 1);
    });
    CHECK(chunks_asked_of(peer) == (has_manifest ? 20 : 0));
  }
}

TEST_CASE("without a name it is looked for who has it") {
  Scene scene;
  scene.serve(scene.peers.at(3));
  scene.others = {PeerId{3}};
  scene.bring({});
  scene.until_done();
  CHECK(scene.done[0].ok());
  CHECK(scene.looks == 1);
}

TEST_CASE("at most some parts are asked for at a time") {
  Scene scene(patient, true);
  FarPeer& peer = scene.peers.at(2);
  scene.serve(peer);
  const auto serving = peer.answers;
  peer.answers = [&](std::uint32_t number, const wire::Question& asked) {
    if (chunks_asked_of(peer) <= 1) serving(number, asked);
  };
  scene.bring(PeerId{2});
  scene.until([&] { return chunks_asked_of(peer) >= 4; });
  scene.until([&] { return scene.pulls->marks_of(scene.tree)->find('+') != std::string::npos; });
  run_ready(*scene.loop);
  CHECK(chunks_asked_of(peer) == 4);
  std::string marks = *scene.pulls->marks_of(scene.tree);
  std::sort(marks.begin(), marks.end());
  CHECK(marks == "+-->>>");
}

TEST_CASE("peers that have only parts of a tree give those") {
  Scene scene(patient, true);
  for (const auto& [id, has] : {std::pair(2U, "+++->-"), std::pair(3U, "-->+++")}) {
    FarPeer& peer = scene.peers.at(id);
    scene.serve(peer);
    scene.others.push_back(PeerId{id});
    peer.answers = [&peer, serving = peer.answers, marks = std::string(has)](
                       std::uint32_t number, const wire::Question& asked) {
      if (std::holds_alternative<wire::AskParts>(asked))
        return peer.say(number, wire::PartsAre{false, marks});
      serving(number, asked);
    };
  }
  put_tree(scene.store, scene.manifest, {});
  scene.bring({});
  scene.until_done();
  CHECK(scene.whole());
  CHECK(chunks_asked_of(scene.peers.at(2)) == 3);
  CHECK(chunks_asked_of(scene.peers.at(3)) == 3);
}

TEST_CASE("a holder that breaks off is followed by another, and what came is not asked for again") {
  Scene scene(patient, true);
  FarPeer& first = scene.peers.at(2);
  scene.serve(first);
  const auto serving = first.answers;
  int given = 0;
  first.answers = [&](std::uint32_t number, const wire::Question& asked) {
    if (std::holds_alternative<wire::FetchChunks>(asked) && ++given > 1) {
      if (given == 2) first.hang_up();
      return;
    }
    serving(number, asked);
  };
  scene.serve(scene.peers.at(3));
  scene.others = {PeerId{3}};
  scene.bring(PeerId{2});
  scene.until_done();
  CHECK(scene.done[0].ok());
  CHECK(scene.whole());
  CHECK(scene.peers.at(3).asked<wire::FetchManifest>().empty());
  CHECK(chunks_asked_of(scene.peers.at(3)) == 5);
}

TEST_CASE("a holder that is silent is followed by another") {
  Scene scene({milliseconds(1), seconds(60), Duration{}, 8});
  scene.peers.at(2);
  scene.serve(scene.peers.at(3));
  scene.others = {PeerId{3}};
  scene.bring(PeerId{2});
  scene.until_done();
  CHECK(scene.done[0].ok());
  CHECK_FALSE(scene.peers.at(3).heard.empty());
}

TEST_CASE("a chunk that is not what it is said to be is not kept, and another holder is asked") {
  Scene scene(patient);
  FarPeer& liar = scene.peers.at(2);
  scene.serve(liar);
  const auto serving = liar.answers;
  liar.answers = [&](std::uint32_t number, const wire::Question& asked) {
    if (!std::holds_alternative<wire::FetchChunks>(asked)) return serving(number, asked);
    liar.say(number, wire::ChunksAre{"no"});
  };
  scene.serve(scene.peers.at(3));
  scene.others = {PeerId{3}};
  scene.bring(PeerId{2});
  scene.until_done();
  CHECK(scene.done[0].ok());
  CHECK(scene.whole());
  CHECK(chunks_asked_of(scene.peers.at(3)) == 20);
}

TEST_CASE("a manifest of another tree is not taken") {
  Scene scene;
  FarPeer& liar = scene.peers.at(2);
  liar.answers = [&](std::uint32_t number, const wire::Question&) {
    liar.say(number, wire::TreePiece{encoded({{tree_file("x", "other")}}), true});
  };
  scene.serve(scene.peers.at(3));
  scene.others = {PeerId{3}};
  scene.bring(PeerId{2});
  scene.until_done();
  CHECK(scene.done[0].ok());
  CHECK(liar.asked<wire::FetchChunks>().empty());
}

TEST_CASE("a tree that nobody has is given up after a while, and is not pinned then") {
  Scene scene;
  scene.bring({});
  scene.until_done();
  CHECK(scene.done[0].error().code == Code::not_found);
  CHECK(scene.looks >= 1);
  CHECK(scene.owners().empty());
  scene.pulls->bring("short", {}, my_pin, [&](Status status) { scene.done.push_back(status); });
  CHECK(scene.done.size() == 1);
  scene.until_done(2);
  CHECK(scene.done[1].error().code == Code::invalid);
}

TEST_CASE("it is looked for again while there is time") {
  Scene scene({seconds(60), seconds(600), Duration{}, 8});
  scene.serve(scene.peers.at(3));
  scene.bring({});
  scene.until([&] { return scene.looks >= 3; });
  CHECK(scene.done.empty());
  scene.others = {PeerId{3}};
  scene.until_done();
  CHECK(scene.done[0].ok());
}

TEST_CASE("two who ask for one tree share the work, and each has it pinned") {
  Scene scene;
  scene.serve(scene.peers.at(2));
  scene.bring(PeerId{2});
  scene.bring(PeerId{2}, 6);
  scene.until_done(2);
  CHECK(scene.done[0].ok());
  CHECK(scene.done[1].ok());
  CHECK(chunks_asked_of(scene.peers.at(2)) == 20);
  CHECK(scene.owners() == std::set<std::string>{"client-5", "client-6"});
}

TEST_CASE("what is released while it comes is given up unless another waits for it") {
  Scene scene;
  FarPeer& peer = scene.peers.at(2);
  scene.bring(PeerId{2});
  scene.until([&] { return !peer.heard.empty(); });
  scene.pulls->release(my_pin);
  CHECK(scene.owners().empty());
  scene.serve(peer);
  scene.bring(PeerId{2}, 6);
  scene.bring(PeerId{2}, 7);
  scene.pulls->release(6);
  scene.until_done();
  run_ready(*scene.loop);
  CHECK(scene.done.size() == 1);
  CHECK(scene.done[0].ok());
  CHECK(scene.owners() == std::set<std::string>{"client-7"});
}

}  // TEST_SUITE("tree pull")
