#include <doctest/doctest.h>

#include <filesystem>
#include <fstream>
#include <string>

#include "keeper_scene.h"

TEST_SUITE("keeper copies") {

using namespace gpl;
using namespace gpl::wire;

/// A keeper whose peer makes a folder with the files `in` and `sub/more` for whoever asks.
struct CopiesScene : KeeperScene {
  CopiesScene() {
    start_keeper();
    connect();
  }

  const std::string tree = std::string(32, 't');
  std::size_t answered = 0;

  AttemptOrder task(std::uint64_t number, const std::string& script) const {
    AttemptOrder order = order_of(7, script);
    order.fence.task = TaskId{number};
    order.description.tree = tree;
    return order;
  }
  static Fence fence_of_task(std::uint64_t number) { return {1, AttemptId{7}, TaskId{number}}; }

  void answer(const Fence& asked, bool can_be_shared) {
    const std::string path = attempt::AttemptFolder::staged_path_of(state() + "/attempts", asked);
    auto folder = attempt::AttemptFolder::make(path);
    REQUIRE(folder.ok());
    std::ofstream(path + "/work/in") << "brought";
    std::filesystem::create_directory(path + "/work/sub");
    std::ofstream(path + "/work/sub/more") << "more";
    REQUIRE(folder.value().write_staged(tree).ok());
    send(to_keeper::Staged{asked, "", can_be_shared});
  }
  /// Answers all that is asked until the task has ended.
  std::string run_until(std::uint64_t number, bool can_be_shared = true) {
    const bool told = until([&] {
      std::size_t asked = 0;
      for (std::size_t i = 0; i < said.size(); ++i)
        if (const auto* needs = std::get_if<from_keeper::NeedsFiles>(&said[i]);
            needs != nullptr && ++asked > answered) {
          ++answered;
          answer(Fence(needs->attempt), can_be_shared);
        }
      return ended.contains(fence_of_task(number));
    });
    CHECK(told);
    return told ? std::string(name_of(ended.at(fence_of_task(number)).outcome)) : "";
  }
  std::string output_of(std::uint64_t number) const { return output(fence_of_task(number)); }
};

TEST_CASE("an attempt runs in what was staged for it") {
  CopiesScene scene;
  scene.order(scene.task(0, "cat in sub/more"));
  CHECK(scene.run_until(0) == "exited");
  CHECK(scene.output_of(0) == "broughtmore");
  CHECK(scene.answered == 1);
}

TEST_CASE("tasks that leave their files as they were have two copies, however many they are") {
  CopiesScene scene;
  for (std::uint64_t task = 0; task < 20; ++task) scene.order(scene.task(task, "cat in sub/more"));
  CHECK(scene.run_until(19) == "exited");
  for (std::uint64_t task = 0; task < 20; ++task) CHECK(scene.output_of(task) == "broughtmore");
  CHECK(scene.answered == 2);
}

TEST_CASE("who changed its files in any way keeps them, and the others see nothing of it") {
  for (const std::string change :
       {"echo x >>in", "touch sub/more", "chmod 600 in", "rm in", "echo x >sub/new", "mkdir new",
        "mv in in2; mv in2 in", "ln in /tmp/$$ && echo linked >/tmp/$$; rm /tmp/$$",
        "cp in c && mv c in"}) {
    CAPTURE(change);
    CopiesScene scene;
    for (std::uint64_t task = 0; task < 4; ++task)
      scene.order(scene.task(task, "find . -type f | sort | xargs cat; find . | wc -l; " + change));
    for (std::uint64_t task = 0; task < 4; ++task) {
      CHECK(scene.run_until(task) == "exited");
      CHECK(scene.output_of(task) == "broughtmore4\n");
    }
    CHECK(scene.answered == 4);
  }
}

TEST_CASE("large files are nobody else's") {
  CopiesScene scene;
  for (std::uint64_t task = 0; task < 3; ++task) scene.order(scene.task(task, "cat in"));
  CHECK(scene.run_until(2, false) == "exited");
  CHECK(scene.answered == 3);
}

TEST_CASE("what was made is taken out, and the copy is the next one's") {
  CopiesScene scene;
  scene.order(scene.task(0, "cat in; echo 1 >made"));
  CHECK(scene.run_until(0) == "exited");
  std::filesystem::remove(scene.state() + "/attempts/1.7.0/work/made");
  scene.send(to_keeper::TakeCopy{CopiesScene::fence_of_task(0), scene.tree});
  scene.order(scene.task(1, "cat in sub/more; ls"));
  CHECK(scene.run_until(1) == "exited");
  CHECK(scene.output_of(1) == "broughtmorein\nsub\n");
  CHECK(scene.answered == 1);
}

TEST_CASE(
    "a copy that an earlier keeper has left is nobody's: a power failure may have emptied it") {
  CopiesScene scene;
  scene.order(scene.task(0, "cat in; echo 1 >made"));
  CHECK(scene.run_until(0) == "exited");
  scene.kill_keeper();
  std::filesystem::remove(scene.state() + "/attempts/1.7.0/work/made");
  std::filesystem::resize_file(scene.state() + "/attempts/1.7.0/work/in", 0);
  scene.start_keeper();
  scene.connect();
  scene.answered = 0;
  scene.send(to_keeper::TakeCopy{CopiesScene::fence_of_task(0), scene.tree});
  scene.order(scene.task(1, "cat in sub/more"));
  CHECK(scene.run_until(1) == "exited");
  CHECK(scene.output_of(1) == "broughtmore");
}

TEST_CASE("files that cannot be had are the attempt's end, with the reason") {
  CopiesScene scene;
  scene.order(scene.task(0, "cat in"));
  REQUIRE(scene.until([&] { return scene.count<from_keeper::NeedsFiles>() == 1; }));
  scene.send(to_keeper::Staged{CopiesScene::fence_of_task(0), "no such tree", false});
  REQUIRE(scene.until([&] { return scene.ended.contains(CopiesScene::fence_of_task(0)); }));
  const Outcome outcome = scene.ended.at(CopiesScene::fence_of_task(0)).outcome;
  REQUIRE(std::holds_alternative<FailedToStart>(outcome));
  CHECK(std::get<FailedToStart>(outcome).message == "no such tree");
}

TEST_CASE("a peer that comes later is asked again, and one that awaits its files can be ended") {
  CopiesScene scene;
  scene.order(scene.task(0, "cat in"));
  REQUIRE(scene.until([&] { return scene.count<from_keeper::NeedsFiles>() == 1; }));
  scene.disconnect();
  scene.connect();
  REQUIRE(scene.until([&] { return scene.count<from_keeper::NeedsFiles>() == 1; }));
  scene.send(to_keeper::End{CopiesScene::fence_of_task(0)});
  REQUIRE(scene.until([&] { return scene.ended.contains(CopiesScene::fence_of_task(0)); }));
  CHECK(name_of(scene.ended.at(CopiesScene::fence_of_task(0)).outcome) == "cancelled");
}

}  // TEST_SUITE("keeper copies")
