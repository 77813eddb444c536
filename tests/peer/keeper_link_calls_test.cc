#include "peer/execution/keeper_link.h"

#include <doctest/doctest.h>

#include <optional>
#include <utility>
#include <vector>

TEST_SUITE("keeper calls") {

using namespace gpl;
using namespace gpl::peer;

namespace {

const Fence attempt{1, {4}};

struct Scene {
  std::vector<wire::PeerToKeeper> sent;
  KeeperCalls calls{[this](const wire::PeerToKeeper& message) { sent.push_back(message); }};
  std::string grown;
  std::optional<Outcome> ended;

  std::uint64_t exec() {
    return calls.exec(attempt, {"ls"},
                      {[this](const wire::from_keeper::ExecGrew& grew) { grown += grew.data; },
                       [this](const Outcome& outcome) { ended = outcome; }});
  }
};

}  // namespace

TEST_CASE("a command in an attempt is told about until it ends") {
  Scene scene;
  const auto exec = scene.exec();
  scene.calls.take(wire::from_keeper::ExecGrew{exec, wire::OutputStream::out, "a"});
  scene.calls.take(wire::from_keeper::ExecGrew{exec + 1, wire::OutputStream::out, "another's"});
  scene.calls.take(wire::from_keeper::ExecEnded{exec, Exited{3}});
  scene.calls.take(wire::from_keeper::ExecGrew{exec, wire::OutputStream::out, "late"});
  CHECK(scene.grown == "a");
  CHECK(scene.ended == Outcome{Exited{3}});
}

TEST_CASE("a command that nobody waits for any more is ended") {
  Scene scene;
  const auto exec = scene.exec();
  scene.sent.clear();
  scene.calls.drop_exec(exec);
  CHECK(scene.sent == std::vector<wire::PeerToKeeper>{wire::to_keeper::ExecSignal{exec, 0}});
  scene.calls.drop_exec(exec);
  CHECK(scene.sent.size() == 1);
}

TEST_CASE("commands are lost with the keeper") {
  Scene scene;
  scene.exec();
  scene.calls.keeper_lost([](const Fence&) { return true; });
  REQUIRE(scene.ended.has_value());
  CHECK(std::holds_alternative<Lost>(*scene.ended));
}

TEST_CASE("who gives input last is told how much was taken") {
  Scene scene;
  std::vector<std::optional<std::uint64_t>> first;
  std::vector<std::optional<std::uint64_t>> second;
  scene.calls.input({attempt, 0, "ab", false}, [&](auto offset) { first.push_back(offset); });
  scene.calls.input({attempt, 2, "cd", true}, [&](auto offset) { second.push_back(offset); });
  scene.calls.take(wire::from_keeper::InputTaken{attempt, 4});
  // Another attempt may want it anew.
  scene.calls.take(
      wire::from_keeper::Ended{JobId{1}, TaskId{0}, {attempt, Instant{1}, Exited{0}, Instant{3}}});
  scene.calls.take(wire::from_keeper::InputTaken{attempt, 9});
  CHECK(first.empty());
  CHECK(second == std::vector<std::optional<std::uint64_t>>{4, std::nullopt});
}

}  // TEST_SUITE("keeper calls")
