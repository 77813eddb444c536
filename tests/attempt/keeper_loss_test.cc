// What is left of attempts when their keeper, or a guard, is killed.
#include <doctest/doctest.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <csignal>
#include <filesystem>
#include <fstream>
#include <string>
#include <vector>

#include "gpl/attempt/attempt_folder.h"
#include "keeper_scene.h"

TEST_SUITE("keeper loss") {

using namespace gpl;
namespace from = gpl::wire::from_keeper;

namespace {

const std::string daemonise =
    "(setsid sh -c 'trap \"\" TERM; (while :; do sleep 0.1; done) & wait' </dev/null >/dev/null "
    "2>&1 &); ";

std::vector<pid_t> guards_of(pid_t keeper) {
  std::ifstream file("/proc/" + std::to_string(keeper) + "/task/" + std::to_string(keeper) +
                     "/children");
  std::vector<pid_t> guards;
  for (pid_t pid = 0; file >> pid;) {
    if (proc_file(pid, "comm") == "gpl-guard\n") guards.push_back(pid);
  }
  return guards;
}

}  // namespace

TEST_CASE("a killed keeper's attempts end, daemons too, and the next keeper tells of the loss") {
  KeeperScene scene;
  scene.start_keeper();
  scene.connect();
  scene.start(1, "echo begun; " + daemonise + "sleep 1000");
  REQUIRE(scene.runs(1));
  REQUIRE(eventually([&] { return scene.output(1) == "begun\n"; }));
  scene.start(2, "echo over; exit 6");
  CHECK(scene.outcome(2) == Outcome{Exited{6}});
  CHECK(eventually([&] { return processes_with(scene.mark).size() >= 4; }));
  scene.kill_keeper();
  CHECK(eventually([&] { return processes_with(scene.mark).empty(); }));
  scene.ended.clear();
  scene.start_keeper();
  scene.connect();
  CHECK(scene.outcome(1) == Outcome{Lost{"its keeper was killed"}});
  CHECK(scene.outcome(2) == Outcome{Exited{6}});
  CHECK(scene.output(1) == "begun\n");
  CHECK(scene.count<from::Listed>() == 1);
  CHECK(scene.count<from::Ended>() == 2);
  CHECK(scene.find<from::Ended>(scene.fence(1))->job == JobId{1});
  CHECK(scene.ended[scene.fence(1)].started_at);
}

TEST_CASE("a new keeper waits until the guards of the one before have ended their attempts") {
  KeeperScene scene;
  scene.start_keeper();
  scene.connect();
  scene.start(1, "trap '' TERM; while :; do sleep 0.1; done");
  REQUIRE(scene.runs(1));
  scene.kill_keeper();
  scene.start_keeper();
  scene.connect();
  CHECK(std::holds_alternative<Lost>(scene.outcome(1)));
  CHECK(processes_with(scene.mark).empty());
}

TEST_CASE("a keeper that cannot read what the one before began does not take it for nothing") {
  KeeperScene scene;
  const std::string order = scene.attempt_path(1) + "/order";
  REQUIRE(posix::make_folders(scene.attempt_path(1), 0700).ok());
  REQUIRE(::symlink("order", order.c_str()) == 0);  // ELOOP, for root too
  scene.start_keeper();
  CHECK(scene.keeper_exit() == 1);
  CHECK(std::filesystem::is_symlink(order));
}

TEST_CASE("an outcome outlives two keepers, and is not told again once it was acknowledged") {
  KeeperScene scene;
  scene.start_keeper();
  scene.connect();
  scene.start(1, "exit 9");
  CHECK(scene.outcome(1) == Outcome{Exited{9}});
  for (int i = 0; i < 2; ++i) {
    scene.kill_keeper();
    scene.start_keeper();
    scene.ended.clear();
    scene.connect();
    CHECK(scene.outcome(1) == Outcome{Exited{9}});
  }
  scene.forget(1);
  REQUIRE(scene.until([&] { return scene.acknowledged(1); }));
  scene.kill_keeper();
  scene.start_keeper();
  scene.ended.clear();
  scene.connect();
  CHECK(scene.until([&] { return scene.find<from::Ended>(scene.fence(1)) != nullptr; }));
  CHECK(scene.ended.empty());
}

TEST_CASE("of two attempts, a killed guard ends its own, daemons too, and the other goes on") {
  KeeperScene scene;
  scene.start_keeper();
  scene.connect();
  scene.start(1, daemonise + "echo up; sleep 1000");
  REQUIRE(scene.runs(1));
  REQUIRE(eventually([&] { return scene.output(1) == "up\n"; }));
  const std::vector<pid_t> first = guards_of(scene.keeper());
  REQUIRE(first.size() == 1);
  scene.start(2, daemonise + "echo up; while [ ! -e go ]; do sleep 0.05; done; exit 8");
  REQUIRE(scene.runs(2));
  REQUIRE(eventually([&] { return scene.output(2) == "up\n"; }));
  const std::size_t both = processes_with(scene.mark).size();
  REQUIRE(::kill(first.front(), SIGKILL) == 0);
  const Outcome lost = scene.outcome(1);
  REQUIRE(std::holds_alternative<Lost>(lost));
  CHECK(std::get<Lost>(lost).why == "its guard process was killed");
  const std::size_t left = processes_with(scene.mark).size();
  CHECK(left < both);
  CHECK(left >= 3);  // the other's shell and its daemons
  std::ofstream(scene.work_path(2) + "/go");
  CHECK(scene.outcome(2) == Outcome{Exited{8}});
  CHECK(processes_with(scene.mark).empty());
}

TEST_CASE("when all guards are killed at once, nothing of their attempts is left") {
  KeeperScene scene;
  scene.start_keeper();
  scene.connect();
  for (std::uint64_t i = 1; i <= 4; ++i) scene.start(i, daemonise + "sleep 1000");
  for (std::uint64_t i = 1; i <= 4; ++i) REQUIRE(scene.runs(i));
  for (const pid_t guard : guards_of(scene.keeper())) ::kill(guard, SIGKILL);
  for (std::uint64_t i = 1; i <= 4; ++i) {
    CHECK(std::holds_alternative<Lost>(scene.outcome(i)));
  }
  CHECK(processes_with(scene.mark).empty());
}

TEST_CASE("an attempt whose lease runs out is ended, with nobody there to say so") {
  KeeperScene scene;
  scene.options.times.silence = seconds(1);
  scene.start_keeper();
  scene.connect();
  auto order = scene.order_of(1, "sleep 1000");
  order.description.on_loss = OnLoss::retry;
  order.description.lease = seconds(30);
  scene.order(order);
  REQUIRE(scene.runs(1));
  scene.disconnect();
  CHECK(eventually([&] { return processes_with(scene.mark).empty(); }, std::chrono::seconds(32)));
  scene.connect();
  CHECK(std::holds_alternative<Lost>(scene.outcome(1)));
}

TEST_CASE("an attempt that had not begun when its keeper was killed is not lost: nobody knows it") {
  KeeperScene scene;
  scene.start_keeper();
  scene.connect();
  scene.send(wire::to_keeper::Start{scene.order_of(1, "echo begun"), {}, false});  // not current
  REQUIRE(eventually([&] { return ::access(scene.attempt_path(1).c_str(), F_OK) == 0; }));
  scene.kill_keeper();
  scene.start_keeper();
  scene.connect();
  CHECK(scene.count<from::Ended>() == 0);
  CHECK(scene.count<from::Running>() == 0);
  scene.start(1, "echo begun");
  CHECK(scene.outcome(1) == Outcome{Exited{0}});
  CHECK(scene.output(1) == "begun\n");
}

TEST_CASE("after a restart of the machine what was made ready behind the mark is not lost") {
  KeeperScene scene;
  scene.start_keeper();
  scene.connect();
  AttemptOrder order = scene.order_of(1, "sleep 1000");
  order.description.shape = Array{{TaskId{0}, TaskId{5}}, std::nullopt};
  scene.order(order, {TaskId{1}, TaskId{2}, TaskId{3}, TaskId{4}, TaskId{5}});
  REQUIRE(scene.runs(1));
  REQUIRE(::access((scene.state() + "/attempts/1.1.5/order").c_str(), F_OK) == 0);
  scene.kill_keeper();
  std::ofstream(scene.state() + "/keeper.lock") << "another-boot pid:[1] 1";
  scene.start_keeper();
  scene.connect();
  CHECK(std::get<from::Listed>(*std::ranges::find_if(scene.said, [](const auto& said) {
          return std::holds_alternative<from::Listed>(said);
        })).marks == std::vector{Fence{1, AttemptId{1}, TaskId{1}}});
  CHECK(scene.outcome(1) == Outcome{Lost{"its machine was restarted"}});
  CHECK(scene.count<from::Running>() <= 1);
  CHECK(scene.ended.size() == 1);
}

TEST_CASE("a task whose mark cannot be written does not begin, and may elsewhere") {
  KeeperScene scene;
  scene.start_keeper([] { ::signal(SIGXFSZ, SIG_IGN); });
  scene.connect();
  const rlimit nothing{0, 0};
  REQUIRE(::prlimit(scene.keeper(), RLIMIT_FSIZE, &nothing, nullptr) == 0);
  AttemptOrder order = scene.order_of(1, "true");
  order.description.shape = Array{{TaskId{0}, TaskId{5}}, std::nullopt};
  scene.order(order);
  const Outcome outcome = scene.outcome(1);
  REQUIRE(std::holds_alternative<FailedToStart>(outcome));
  CHECK(std::get<FailedToStart>(outcome).errno_value != 0);
  CHECK(std::get<FailedToStart>(outcome).message.starts_with("exits: "));
}

TEST_CASE("without a peer, the keeper syncs the attempts that no peer has acknowledged") {
  KeeperScene scene;
  const auto is_synced = [&](std::uint64_t number) {
    return attempt::AttemptFolder::open(scene.attempt_path(number)).value().is_synced();
  };
  scene.start_keeper();
  scene.connect();
  const std::string gate = scene.state() + "/gate";
  scene.start(1, "echo acknowledged > result");
  scene.start(2, "echo unacknowledged > result");
  scene.start(3, "until [ -e " + gate + " ]; do sleep 0.01; done; echo later > result");
  REQUIRE(scene.outcome(1) == Outcome{Exited{0}});
  REQUIRE(scene.outcome(2) == Outcome{Exited{0}});
  REQUIRE(scene.runs(3));
  scene.forget(1);
  REQUIRE(eventually([&] { return scene.acknowledged(1); }));
  CHECK_FALSE(is_synced(2));
  scene.disconnect();
  CHECK(eventually([&] { return is_synced(2); }, std::chrono::seconds(60)));
  CHECK_FALSE(is_synced(3));
  std::ofstream(gate) << "open";
  CHECK(eventually([&] { return is_synced(3); }, std::chrono::seconds(60)));
  CHECK_FALSE(is_synced(1));
}

TEST_CASE("a keeper that is terminated syncs its attempts before it exits") {
  KeeperScene scene;
  scene.start_keeper();
  scene.connect();
  scene.start(1, "echo half > result; echo ready; sleep 1000");
  REQUIRE(eventually([&] { return scene.output(1) == "ready\n"; }));
  ::kill(scene.keeper(), SIGTERM);
  REQUIRE(scene.keeper_exit() == 0);
  CHECK(attempt::AttemptFolder::open(scene.attempt_path(1)).value().is_synced());
}

}  // TEST_SUITE("keeper loss")
