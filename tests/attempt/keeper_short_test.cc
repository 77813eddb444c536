// What makes short attempts quick: less is asked, told, written, made and removed.
#include <doctest/doctest.h>
#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <csignal>
#include <filesystem>
#include <fstream>
#include <string>
#include <vector>

#include "keeper_scene.h"

TEST_SUITE("keeper short") {

using namespace gpl;
namespace to = gpl::wire::to_keeper;
namespace from = gpl::wire::from_keeper;

TEST_CASE("how much an attempt has written is told with its end, unasked") {
  KeeperScene scene;
  scene.start_keeper();
  scene.connect();
  scene.start(1, "head -c 20000 /dev/zero; echo three >&2");
  CHECK(scene.outcome(1) == Outcome{Exited{0}});
  REQUIRE(scene.until([&] { return scene.find<from::Grew>(scene.fence(1)) != nullptr; }));
  CHECK(*scene.find<from::Grew>(scene.fence(1)) == from::Grew{scene.fence(1), 20000, 6, true});
}

TEST_CASE("attempts that end together are all kept and told") {
  KeeperScene scene;
  scene.start_keeper();
  scene.connect();
  constexpr std::uint64_t count = 20;
  for (std::uint64_t i = 1; i <= count; ++i)
    scene.start(i, "while [ ! -e ../../go ]; do sleep 0.01; done; exit " + std::to_string(i));
  for (std::uint64_t i = 1; i <= count; ++i) REQUIRE(scene.runs(i));
  std::ofstream(scene.state() + "/attempts/go");
  for (std::uint64_t i = 1; i <= count; ++i) {
    CHECK(scene.outcome(i) == Outcome{Exited{static_cast<int>(i)}});
    CHECK(scene.kept(i).has_value());
  }
}

TEST_CASE("a folder that was left as new serves the next attempt, a temporary folder does not") {
  KeeperScene scene;
  scene.start_keeper();
  scene.connect();
  // An attempt whose output is a record gives up its folder at once.
  const std::string too_much = "; head -c 20000 /dev/zero >&2";
  scene.start(1, "echo $TMPDIR" + too_much);
  CHECK(scene.outcome(1) == Outcome{Exited{0}});
  const std::string temp = scene.output(1);
  CHECK(eventually([&] { return ::access(temp.substr(0, temp.size() - 1).c_str(), F_OK) != 0; }));
  struct stat first;
  REQUIRE(::stat(scene.attempt_path(1).c_str(), &first) == 0);
  // Its guard, which has the folder locked, ends a moment after it has told all.
  REQUIRE(eventually([&] {
    const posix::Fd folder(::open(scene.attempt_path(1).c_str(), O_RDONLY | O_CLOEXEC));
    return ::flock(folder.get(), LOCK_EX | LOCK_NB) == 0;
  }));
  scene.send(to::Discard{scene.fence(1)});
  REQUIRE(eventually([&] { return ::access(scene.attempt_path(1).c_str(), F_OK) != 0; }));
  scene.start(2, "ls -A; ls -A $TMPDIR; echo $TMPDIR" + too_much);
  CHECK(scene.outcome(2) == Outcome{Exited{0}});
  struct stat second;
  REQUIRE(::stat(scene.attempt_path(2).c_str(), &second) == 0);
  CHECK(second.st_ino == first.st_ino);
  CHECK(scene.output(2) != temp);
  CHECK(scene.output(2).find('\n') == scene.output(2).size() - 1);
}

TEST_CASE("a guard that has handed back the next task serves another attempt in the same turn") {
  KeeperScene scene;
  TemporaryFolder outside;
  scene.start_keeper();
  scene.connect();
  const std::string stop = "kill -STOP $PPID; echo $PPID >" + outside.path() + "/guard";
  scene.order(scene.order_of(2, "test $GPL_TASK_ID = 1 || { " + stop + "; }"), {TaskId{1}});
  REQUIRE(eventually([&] { return outside.read("guard").ends_with('\n'); }));
  const pid_t guard = std::stoi(outside.read("guard"));
  ::kill(scene.keeper(), SIGSTOP);
  const std::int64_t stopped_ms = posix::boot_clock().since_epoch_ms;
  REQUIRE(eventually([&] { return posix::boot_clock().since_epoch_ms > stopped_ms + 60; }));
  ::kill(guard, SIGCONT);
  const std::string own = "/proc/" + std::to_string(guard);
  REQUIRE(eventually([&] {  // it has told all, and waits
    const auto said = [&](const std::string& file) {
      return posix::read_file_at(AT_FDCWD, own + file, 4096).value();
    };
    return said("/task/" + std::to_string(guard) + "/children").empty() &&
           said("/stat").find(") S ") != std::string::npos;
  }));
  scene.start(1, "exit 3");
  ::kill(scene.keeper(), SIGCONT);
  CHECK(scene.outcome(1, std::chrono::seconds(10)) == Outcome{Exited{3}});
  CHECK(scene.until([&] { return scene.ended.size() == 3; }));
}

namespace {

std::vector<TaskId> tasks_from_one(std::uint64_t last) {
  std::vector<TaskId> tasks;
  for (std::uint64_t task = 1; task <= last; ++task) tasks.push_back(TaskId{task});
  return tasks;
}
Fence task_of_first(std::uint64_t task) { return {1, AttemptId{1}, TaskId{task}}; }

}  // namespace

TEST_CASE("tasks that are ordered together run once and in order, in a few folders") {
  KeeperScene scene;
  TemporaryFolder outside;
  scene.start_keeper();
  scene.connect();
  const AttemptOrder order = scene.order_of(
      1, "echo $GPL_TASK_ID >>" + outside.path() + "/runs; exit $((GPL_TASK_ID % 3))");
  scene.order(order, tasks_from_one(199));
  scene.order(order, tasks_from_one(199));
  REQUIRE(scene.until([&] { return scene.ended.size() == 200; }));
  std::string all;
  for (std::uint64_t task = 0; task < 200; ++task) {
    all += std::to_string(task) + "\n";
    CHECK(scene.ended.at(task_of_first(task)).outcome ==
          Outcome{Exited{static_cast<int>(task % 3)}});
  }
  CHECK(outside.read("runs") == all);
  CHECK(std::distance(std::filesystem::directory_iterator(scene.state() + "/attempts"), {}) < 16);
}

TEST_CASE("a task whose turn is far is ended without a folder, and dropped when the peer goes") {
  KeeperScene scene;
  scene.start_keeper();
  scene.connect();
  scene.order(scene.order_of(1, "exec sleep 100"), tasks_from_one(20));
  REQUIRE(scene.runs(1));
  scene.send(to::End{task_of_first(10)});
  REQUIRE(scene.until([&] { return scene.ended.contains(task_of_first(10)); }));
  CHECK(scene.ended.at(task_of_first(10)).outcome == Outcome{Cancelled{}});
  CHECK(scene.find<from::Ended>(task_of_first(10))->left_nothing);
  CHECK(scene.find<from::Ended>(task_of_first(10))->job == JobId{1});
  scene.connect();
  CHECK(scene.count<from::Running>() == 10);
  for (std::uint64_t task = 0; task < 10; ++task) scene.send(to::End{task_of_first(task)});
  REQUIRE(scene.until([&] { return scene.ended.size() == 11; }));
  scene.send(to::Retire{});
  CHECK(scene.keeper_exit() == 0);
}

}  // TEST_SUITE("keeper short")
