#include "peer/execution/keeper_link.h"

#include <doctest/doctest.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "../temporary_folder.h"
#include "fake_keeper.h"
#include "run_until.h"

TEST_SUITE("keeper link") {

using namespace gpl;
using namespace gpl::peer;
using gpl::peer::test::FakeKeeper;

namespace {

struct Scene {
  TemporaryFolder state;
  std::unique_ptr<posix::Loop> loop = make_loop();
  std::vector<bool> changes;
  std::vector<wire::KeeperToPeer> messages;
  std::vector<std::string> notes;
  std::optional<KeeperLink> link;

  explicit Scene(const std::string& program = "/bin/false") {
    link.emplace(*loop, state.path(), program,
                 KeeperLink::Told{
                     [this](wire::KeeperToPeer message) { messages.push_back(std::move(message)); },
                     [this](bool connected) { changes.push_back(connected); },
                     [this](const std::string& note) { notes.push_back(note); }});
  }
  template <class Condition>
  void until(Condition holds) {
    run_until(*loop, holds);
  }
};

const wire::to_keeper::Signal word{{1, {4}}, 15};

/// A link to a keeper of this build, and to an earlier one that runs the first of two tasks.
struct UpgradedScene : Scene {
  const Fence running{1, {4}, {0}};
  const Fence waiting{1, {4}, {1}};
  std::optional<FakeKeeper> earlier{std::in_place, *loop, state.path()};
  FakeKeeper own{*loop, state.path(), 1};

  UpgradedScene() {
    std::filesystem::create_directory(state / "attempts");
    state.write("attempts/exits", "");
    state.write("attempts/exits.1", "");
    earlier->hello.version = "0.0.1";
    earlier->greeted = [this] {
      earlier->say(wire::from_keeper::Running{running, JobId{1}, running.task, Instant{1}});
      earlier->say(wire::from_keeper::Running{waiting, JobId{1}, waiting.task, std::nullopt});
      earlier->say(wire::from_keeper::Listed{{{1, {4}, {6}}}});
    };
    own.greeted = [this] { own.say(wire::from_keeper::Listed{}); };
    own.message = [this](const wire::PeerToKeeper& message) {
      if (!std::holds_alternative<wire::to_keeper::Recover>(message)) return;
      own.say(own.hello);
      own.say(wire::from_keeper::Listed{{{1, {4}, {2}}}});
    };
    link->start();
    until([&] { return messages.size() == 3; });
  }

  /// Returns once both keepers have all that was sent to them.
  void send(const wire::PeerToKeeper& message) {
    using Barrier = wire::to_keeper::DropRecords;
    const std::size_t before = own.heard<Barrier>().size();
    link->send(message);
    link->send(Barrier{});
    until([&] {
      return own.heard<Barrier>().size() > before && earlier->heard<Barrier>().size() > before;
    });
  }
  void start(const Fence& fence, AttemptId slot = {}) {
    wire::to_keeper::Start request;
    request.order.fence = fence;
    request.order.job = JobId{1};
    request.order.slot = slot;
    send(request);
  }
};

}  // namespace

TEST_CASE("a keeper that runs is found, greeted, and talked with") {
  Scene scene;
  FakeKeeper keeper(*scene.loop, scene.state.path());
  CHECK_FALSE(scene.link->connected());
  scene.link->send(word);  // nobody is there: dropped
  scene.link->start();
  scene.until([&] { return scene.link->connected() && keeper.connected(); });
  CHECK(scene.changes == std::vector<bool>{true});
  REQUIRE(scene.link->hello().has_value());
  CHECK(scene.link->hello()->instance == keeper.hello.instance);

  keeper.say(wire::from_keeper::Listed{});
  scene.until([&] { return !scene.messages.empty(); });
  CHECK(scene.messages ==
        std::vector<wire::KeeperToPeer>{wire::KeeperToPeer{wire::from_keeper::Listed{}}});
  scene.link->send(word);
  scene.until([&] { return !keeper.heard<wire::to_keeper::Signal>().empty(); });
  CHECK(keeper.heard<wire::to_keeper::Signal>() == std::vector{word});
  CHECK(scene.notes.empty());
  CHECK_FALSE(std::filesystem::exists(scene.state / "keeper.log"));  // none was started
}

TEST_CASE("a keeper that is lost is found again") {
  Scene scene;
  FakeKeeper keeper(*scene.loop, scene.state.path());
  scene.link->start();
  scene.until([&] { return scene.link->connected(); });
  keeper.hang_up();
  scene.until([&] { return scene.changes.size() == 3; });
  CHECK(scene.changes == std::vector<bool>{true, false, true});
  CHECK(keeper.connections() == 2);
  REQUIRE(scene.notes.size() == 1);
  CHECK(scene.notes[0].starts_with("lost the connection to the keeper"));
}

TEST_CASE("when nobody answers the program is started as a keeper, and then connected") {
  TemporaryFolder place;
  const std::string program =
      place.write("program", "#!/bin/sh\necho \"$@\" > \"$2/words\"\n", 0755);
  Scene scene(program);
  scene.link->start();
  scene.until([&] { return !scene.state.read("words").empty(); });
  CHECK(scene.state.read("words") == "keeper " + scene.state.path() + "\n");
  FakeKeeper keeper(*scene.loop, scene.state.path());
  scene.until([&] { return scene.link->connected(); });
  CHECK(keeper.connections() == 1);
}

TEST_CASE("a socket that a dead keeper left does not hide that there is none") {
  TemporaryFolder place;
  const std::string program = place.write("program", "#!/bin/sh\n: > \"$2/began\"\n", 0755);
  Scene scene(program);
  {
    const int left = ::socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    sockaddr_un address = {};
    address.sun_family = AF_UNIX;
    const std::string path = scene.state / "keeper.sock";
    std::copy(path.begin(), path.end(), address.sun_path);
    REQUIRE(::bind(left, reinterpret_cast<const sockaddr*>(&address), sizeof address) == 0);
    ::close(left);
  }
  scene.link->start();
  scene.until([&] { return std::filesystem::exists(scene.state / "began"); });
  CHECK_FALSE(scene.link->connected());
}

TEST_CASE("a program that cannot be started is tried again, and the peer goes on") {
  Scene scene("/nonexistent/gpl");
  scene.link->start();
  scene.until([&] { return !scene.notes.empty(); });
  CHECK(scene.notes[0].starts_with("the keeper is not responding"));
  FakeKeeper keeper(*scene.loop, scene.state.path());
  scene.until([&] { return scene.link->connected(); });
}

TEST_CASE("a keeper of an unknown protocol is left alone, and its words are not taken") {
  Scene scene;
  FakeKeeper keeper(*scene.loop, scene.state.path());
  keeper.hello.oldest_protocol = keeper.hello.newest_protocol = wire::keeper_protocol + 1;
  keeper.hello.version = "99.0";
  keeper.greeted = [&] { keeper.say(wire::from_keeper::Listed{}); };
  scene.link->start();
  scene.until([&] { return keeper.connections() == 3; });
  CHECK(scene.messages.empty());
  CHECK(scene.changes.empty());
  CHECK_FALSE(scene.link->connected());
  REQUIRE(scene.notes.size() == 1);  // said once, however often it is tried
  CHECK(scene.notes[0].find("99.0") != std::string::npos);
}

TEST_CASE("a keeper that takes the place of one of an unknown protocol is taken") {
  Scene scene;
  FakeKeeper keeper(*scene.loop, scene.state.path());
  keeper.hello.oldest_protocol = keeper.hello.newest_protocol = wire::keeper_protocol + 1;
  scene.link->start();
  scene.until([&] { return !scene.notes.empty(); });
  keeper.hello.oldest_protocol = keeper.hello.newest_protocol = wire::keeper_protocol;
  scene.until([&] { return scene.link->connected(); });
  CHECK(scene.changes == std::vector<bool>{true});
}

TEST_CASE("what is no message ends the connection, not the peer") {
  Scene scene;
  FakeKeeper keeper(*scene.loop, scene.state.path());
  scene.link->start();
  scene.until([&] { return scene.link->connected() && keeper.connected(); });
  keeper.say_bytes("\x7f nonsense");
  scene.until([&] { return scene.changes.size() == 3; });
  CHECK(scene.changes == std::vector<bool>{true, false, true});
  CHECK(scene.notes.front().starts_with("cannot decode a message from the keeper"));
}

TEST_CASE("a keeper that was retired is not looked for again") {
  Scene scene;
  {
    FakeKeeper keeper(*scene.loop, scene.state.path());
    scene.link->start();
    scene.until([&] { return scene.link->connected() && keeper.connected(); });
    scene.link->retire();
    scene.until([&] { return !keeper.heard<wire::to_keeper::Retire>().empty(); });
  }
  scene.until([&] { return scene.changes.size() == 2; });
  run_ready(*scene.loop);
  CHECK_FALSE(scene.loop->run_one(milliseconds(50)));  // nothing is tried any more
  CHECK(scene.notes.empty());
  CHECK_FALSE(std::filesystem::exists(scene.state / "keeper.log"));
}

TEST_CASE("an earlier keeper is retired, and its attempts are listed with the new keeper's") {
  UpgradedScene scene;
  CHECK(scene.changes == std::vector<bool>{true});
  CHECK(scene.link->hello()->version == GPL_VERSION);
  CHECK(scene.link->outdated() == RetiringKeeper{"0.0.1"});
  CHECK(std::get<wire::from_keeper::Listed>(scene.messages.back()).marks.back().task == TaskId{6});
  CHECK(scene.own.heard<wire::to_keeper::Recover>() ==
        std::vector{wire::to_keeper::Recover{{}, {scene.running, scene.waiting}}});
  scene.send(wire::to_keeper::Watch{});
  CHECK(scene.earlier->heard<wire::to_keeper::Retire>().size() == 1);
  CHECK(scene.own.heard<wire::to_keeper::Retire>().empty());
  CHECK(scene.earlier->heard<wire::to_keeper::End>() ==
        std::vector{wire::to_keeper::End{scene.waiting, true}});
}

TEST_CASE("an earlier keeper gets leases, shutdowns and its attempts' messages, but no new work") {
  namespace to = wire::to_keeper;
  UpgradedScene scene;
  for (const wire::PeerToKeeper& message : std::vector<wire::PeerToKeeper>{
           word, to::Current{}, to::ShutDown{}, to::OfferChanged{}, to::Staged{scene.waiting, ""}})
    scene.send(message);
  scene.start({1, {5}});
  for (const FakeKeeper* keeper : {&*scene.earlier, &scene.own}) {
    const std::size_t if_own = keeper == &scene.own ? 1 : 0;
    CHECK(keeper->heard<to::Current>().size() == 1);
    CHECK(keeper->heard<to::ShutDown>().size() == 1);
    CHECK(keeper->heard<to::Signal>().size() == 1 - if_own);
    CHECK(keeper->heard<to::Start>().size() == if_own);
    CHECK(keeper->heard<to::Staged>().size() == if_own);
    CHECK(keeper->heard<to::OfferChanged>().size() == if_own);
  }
}

TEST_CASE("a task that would run beside an earlier keeper's in its assignment or slot is revoked") {
  using wire::to_keeper::End;
  UpgradedScene scene;
  scene.start({1, {4}, {2}});
  scene.start({1, {5}}, AttemptId{3});
  CHECK(scene.own.heard<End>() ==
        std::vector{End{{1, {4}, {2}}, true, {}, JobId{1}}, End{{1, {5}}, true, {}, JobId{1}}});
  scene.start({1, {7}}, AttemptId{6});
  CHECK(scene.own.heard<wire::to_keeper::Start>().size() == 1);
}

TEST_CASE("the new keeper takes over from one that has exited, on the same connection") {
  UpgradedScene scene;
  scene.earlier.reset();
  scene.until([&] { return scene.changes.size() == 3; });
  CHECK(scene.own.heard<wire::to_keeper::Recover>().back() == wire::to_keeper::Recover{{0}, {}});
  CHECK(scene.own.connections() == 1);
  CHECK_FALSE(scene.link->outdated());
  CHECK(scene.notes.empty());
}

}  // TEST_SUITE("keeper link")
