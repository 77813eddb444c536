// A real keeper in a process of its own, driven over its socket.
#include "gpl/attempt/keeper.h"

#include <doctest/doctest.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <csignal>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <map>
#include <sstream>
#include <string>
#include <utility>
#include <vector>

#include "gpl/attempt/attempt_folder.h"
#include "keeper_scene.h"

TEST_SUITE("keeper") {

using namespace gpl;
using namespace gpl::wire;
namespace to = gpl::wire::to_keeper;
namespace from = gpl::wire::from_keeper;

TEST_CASE("a keeper runs an attempt, keeps what it wrote, and tells how it ended") {
  KeeperScene scene;
  scene.start_keeper();
  scene.connect();
  scene.start(1, "echo out; echo err >&2; exit 3");
  CHECK(scene.outcome(1) == Outcome{Exited{3}});
  CHECK(scene.output(1) == "out\n");
  CHECK(scene.output(1, "stderr") == "err\n");
  CHECK(scene.ended[scene.fence(1)].started_at);
  const auto* ended = scene.find<from::Ended>(scene.fence(1));
  REQUIRE(ended != nullptr);
  CHECK(ended->job == JobId{1});
  CHECK(scene.count<from::Running>() == 1);
  CHECK(scene.count<from::Ended>() == 1);
}

TEST_CASE("an attempt has a temporary folder of its own, which goes with it") {
  KeeperScene scene;
  scene.start_keeper();
  scene.connect();
  scene.start(1, "touch $TMPDIR/x; echo $TMPDIR; pwd");
  CHECK(scene.outcome(1) == Outcome{Exited{0}});
  const std::string output = scene.output(1);
  const std::string temp = output.substr(0, output.find('\n'));
  CHECK(temp.find("/gpl-") != std::string::npos);
  CHECK(eventually([&] { return ::access(temp.c_str(), F_OK) != 0; }));
  CHECK(output == temp + "\n" + scene.attempt_path(1) + "/work\n");
}

TEST_CASE("a command that is not there, or a folder, ends as one that never started") {
  KeeperScene scene;
  scene.start_keeper();
  scene.connect();
  auto order = scene.order_of(1, "");
  order.description.spec.command = {"no-such-command"};
  scene.order(order);
  const Outcome missing = scene.outcome(1);
  REQUIRE(std::holds_alternative<FailedToStart>(missing));
  CHECK(std::get<FailedToStart>(missing).exit == 127);
  order = scene.order_of(2, "true");
  order.description.spec.staging = StagingMode::none;
  order.description.spec.folder = "/no/such/folder";
  scene.order(order);
  const Outcome nowhere = scene.outcome(2);
  REQUIRE(std::holds_alternative<FailedToStart>(nowhere));
  CHECK(std::get<FailedToStart>(nowhere).exit == 125);
  CHECK(std::get<FailedToStart>(nowhere).message.find("/no/such/folder") != std::string::npos);
}

TEST_CASE("secrets are in the environment, and nowhere on disk") {
  KeeperScene scene;
  scene.secrets = {{"TOKEN", "hush-hush"}};
  scene.start_keeper();
  scene.connect();
  scene.start(1, "printf %s $TOKEN | tr a-z b-za");
  CHECK(scene.outcome(1) == Outcome{Exited{0}});
  CHECK(scene.output(1) == "ivti-ivti");
  for (const auto& each : std::filesystem::recursive_directory_iterator(scene.state())) {
    if (!each.is_regular_file()) continue;
    std::ifstream file(each.path(), std::ios::binary);
    const std::string bytes{std::istreambuf_iterator<char>(file), {}};
    CHECK(bytes.find("hush-hush") == std::string::npos);
  }
}

TEST_CASE("a peer that comes back finds what runs and what has ended meanwhile") {
  KeeperScene scene;
  scene.start_keeper();
  scene.connect();
  scene.start(1, "for i in 1 2 3 4 5 6; do echo $i; sleep 0.1; done; exit 7");
  scene.start(2, "sleep 1000");
  REQUIRE(scene.runs(1));
  REQUIRE(scene.runs(2));
  const std::string instance = scene.keeper_hello.instance;
  scene.disconnect();
  REQUIRE(eventually([&] { return scene.kept(1).has_value(); }));
  scene.ended.clear();
  scene.connect();
  CHECK(scene.keeper_hello.instance == instance);
  CHECK(scene.outcome(1) == Outcome{Exited{7}});
  CHECK(scene.output(1) == "1\n2\n3\n4\n5\n6\n");
  CHECK(scene.count<from::Listed>() == 1);
  CHECK(scene.runs(2));
  CHECK(scene.find<from::Running>(scene.fence(2))->started_at);
  scene.forget(1);
  REQUIRE(eventually([&] { return scene.acknowledged(1); }));
  scene.ended.clear();
  scene.connect();
  CHECK(scene.until([&] { return scene.find<from::Ended>(scene.fence(1)) != nullptr; }));
  CHECK(scene.ended.empty());
  scene.send(to::Discard{scene.fence(1)});
  CHECK(eventually([&] { return ::access(scene.attempt_path(1).c_str(), F_OK) != 0; }));
  scene.connect();
  CHECK(scene.runs(2));
  CHECK(scene.find<from::Ended>(scene.fence(1)) == nullptr);
}

TEST_CASE("an attempt begins only while its peer says that the state is current") {
  KeeperScene scene;
  scene.start_keeper();
  scene.connect();
  scene.send(to::Start{scene.order_of(1, "echo done"), {}, false});
  CHECK(std::holds_alternative<Lost>(scene.outcome(1, std::chrono::seconds(1))));
  scene.say_current();
  CHECK(scene.outcome(1) == Outcome{Exited{0}});
}

TEST_CASE("an attempt that is ordered again runs once") {
  KeeperScene scene;
  scene.start_keeper();
  scene.connect();
  const std::string script = "echo ran >> " + scene.state() + "/runs";
  scene.start(1, script);
  scene.start(1, script);
  CHECK(scene.outcome(1) == Outcome{Exited{0}});
  scene.start(1, script);
  scene.start(2, "true");
  CHECK(scene.outcome(2) == Outcome{Exited{0}});
  CHECK(posix::read_file_at(AT_FDCWD, scene.state() + "/runs", 100).value() == "ran\n");
}

TEST_CASE("a job that ignores SIGTERM is cancelled by SIGKILL, grandchildren too") {
  KeeperScene scene;
  scene.start_keeper();
  scene.connect();
  scene.start(1,
              "trap '' TERM; sh -c 'sleep 1000 & sleep 1000' & echo up; while :; do sleep 1; done");
  REQUIRE(scene.runs(1));
  REQUIRE(eventually([&] { return scene.output(1) == "up\n"; }));
  scene.end(1);
  CHECK(scene.outcome(1) == Outcome{Cancelled{9}});
  CHECK(processes_with(scene.mark).empty());
}

TEST_CASE("the time limit ends an attempt, and is told apart") {
  KeeperScene scene;
  scene.start_keeper();
  scene.connect();
  auto order = scene.order_of(1, "sleep 1000");
  order.description.spec.time_limit = milliseconds(200);
  scene.order(order);
  CHECK(scene.outcome(1) == Outcome{TimedOut{15}});
}

TEST_CASE("a signal reaches the job") {
  KeeperScene scene;
  scene.start_keeper();
  scene.connect();
  scene.start(1, "trap 'echo got; exit 5' USR1; echo up; while :; do sleep 0.02; done");
  REQUIRE(scene.runs(1));
  REQUIRE(eventually([&] { return scene.output(1) == "up\n"; }));
  scene.send(to::Signal{scene.fence(1), SIGUSR1});
  CHECK(scene.outcome(1) == Outcome{Exited{5}});
  CHECK(scene.output(1) == "up\ngot\n");
}

TEST_CASE("a watched attempt's growth is told, and its end") {
  KeeperScene scene;
  scene.start_keeper();
  scene.connect();
  scene.start(1, "echo one; read line; echo two >&2");
  auto order = scene.order_of(2, "echo one; read line; head -c 20000 /dev/zero >&2; echo $line");
  order.description.spec.pass_stdin = true;
  scene.order(order);
  REQUIRE(scene.runs(2));
  scene.send(to::Watch{scene.fence(2), true});
  REQUIRE(scene.until([&] {
    const auto* grew = scene.find<from::Grew>(scene.fence(2));
    return grew != nullptr && grew->out_bytes == 4;
  }));
  CHECK_FALSE(scene.find<from::Grew>(scene.fence(2))->ended);
  scene.send(to::Input{scene.fence(2), 0, "li", false});
  scene.send(to::Input{scene.fence(2), 0, "line\n", true});  // told twice in part
  CHECK(scene.outcome(2) == Outcome{Exited{0}});
  REQUIRE(scene.until([&] { return scene.find<from::Grew>(scene.fence(2))->ended; }));
  const from::Grew last = *scene.find<from::Grew>(scene.fence(2));
  CHECK(last.out_bytes == 9);
  CHECK(last.err_bytes == 20000);
  CHECK(scene.output(2) == "one\nline\n");
  REQUIRE(scene.find<from::InputTaken>(scene.fence(2)) != nullptr);
  CHECK(scene.find<from::InputTaken>(scene.fence(2))->offset == 5);
}

TEST_CASE("much input arrives whole") {
  KeeperScene scene;
  scene.start_keeper();
  scene.connect();
  auto order = scene.order_of(1, "cat");
  order.description.spec.pass_stdin = true;
  scene.order(order);
  std::string all;
  for (int i = 0; i < 20; ++i) {
    const std::string part(50'000, static_cast<char>('a' + i));
    scene.send(to::Input{scene.fence(1), all.size(), part, i == 19});
    all += part;
  }
  CHECK(scene.outcome(1) == Outcome{Exited{0}});
  CHECK((scene.output(1) == all));
}

TEST_CASE("input that a job leaves behind at its exit does not count as taken") {
  KeeperScene scene;
  scene.start_keeper();
  scene.connect();
  auto order = scene.order_of(1, "head -c 1; exit 1");
  order.description.spec.pass_stdin = true;
  scene.order(order);
  REQUIRE(scene.runs(1));
  const std::string input(3'000'000, 'a');
  scene.send(to::Input{scene.fence(1), 0, input, false});
  CHECK(scene.outcome(1) == Outcome{Exited{1}});
  const auto* taken = scene.find<from::InputTaken>(scene.fence(1));
  REQUIRE(taken != nullptr);
  CHECK(taken->offset == 1);
}

TEST_CASE("input that was meant for an earlier attempt is asked for from the beginning") {
  KeeperScene scene;
  scene.start_keeper();
  scene.connect();
  auto order = scene.order_of(1, "cat");
  order.description.spec.pass_stdin = true;
  scene.order(order);
  REQUIRE(scene.runs(1));
  scene.send(to::Input{scene.fence(1), 5, "", true});
  REQUIRE(scene.until([&] {
    const auto* taken = scene.find<from::InputTaken>(scene.fence(1));
    return taken != nullptr && taken->offset == 0;
  }));
  scene.send(to::Input{scene.fence(1), 0, "line\n", true});
  CHECK(scene.outcome(1) == Outcome{Exited{0}});
  CHECK(scene.output(1) == "line\n");
}

TEST_CASE("a job fails if it reads beyond input that was cut off") {
  KeeperScene scene;
  scene.options.input_patience = milliseconds(300);
  scene.followed = true;
  scene.start_keeper();
  scene.connect();
  auto order = scene.order_of(1, "cat; echo end");
  order.description.spec.pass_stdin = true;
  scene.order(order);
  REQUIRE(scene.runs(1));
  scene.send(to::Input{scene.fence(1), 0, "line\n", false});
  scene.send(to::Follow{scene.fence(1), false, 0, 0});
  scene.send(to::Follow{scene.fence(1), true, 0, 0});  // it has come back
  CHECK_FALSE(
      scene.until([&] { return scene.ended.contains(scene.fence(1)); }, std::chrono::seconds(1)));
  scene.send(to::Follow{scene.fence(1), false, 0, 0});
  CHECK(scene.outcome(1) == Outcome{Exited{125}});
  CHECK_FALSE(scene.output(1).contains("end"));
}

TEST_CASE("a job that loses no input succeeds without its client") {
  KeeperScene scene;
  scene.options.input_patience = milliseconds(100);
  scene.followed = true;
  scene.start_keeper();
  scene.connect();
  for (const auto& [number, script, input] :
       {std::tuple(1U, "read line; sleep 0.4", "line\n"), std::tuple(2U, "cat", "")}) {
    auto order = scene.order_of(number, script);
    order.description.spec.offers_stdin = true;
    scene.order(order);
    REQUIRE(scene.runs(number));
    scene.send(to::Input{scene.fence(number), 0, input, false});
    scene.send(to::Follow{scene.fence(number), false, 0, 0});
    CHECK(scene.outcome(number) == Outcome{Exited{0}});
  }
}

TEST_CASE("a command runs within an attempt, and ends with it") {
  KeeperScene scene;
  scene.start_keeper();
  scene.connect();
  scene.start(1, "sleep 1000");
  REQUIRE(scene.runs(1));
  scene.send(to::Exec{scene.fence(1), 1, {"/bin/sh", "-c", "pwd; echo $GPL_JOB_ID >&2; exit 4"}});
  scene.send(to::Exec{scene.fence(1),
                      2,
                      {"/bin/sh", "-c", "trap '' TERM; sleep 1000 & echo up; wait; sleep 1000"}});
  scene.send(to::Exec{scene.fence(9), 3, {"true"}});
  std::string out;
  std::string err;
  std::map<std::uint64_t, Outcome> ended;
  const auto gather = [&] {
    for (const auto& each : std::exchange(scene.said, {})) {
      if (const auto* grew = std::get_if<from::ExecGrew>(&each); grew != nullptr) {
        (grew->stream == OutputStream::out ? out : err) += std::to_string(grew->exec) + grew->data;
      }
      if (const auto* end = std::get_if<from::ExecEnded>(&each)) ended[end->exec] = end->outcome;
    }
  };
  CHECK(scene.until([&] {
    gather();
    return ended.size() == 2 && out.find("up") != std::string::npos;
  }));
  CHECK(ended[1] == Outcome{Exited{4}});
  CHECK(std::holds_alternative<FailedToStart>(ended[3]));
  CHECK(out.find("1" + scene.attempt_path(1) + "/work\n") != std::string::npos);
  CHECK(err == "11\n");
  scene.end(1);
  CHECK(scene.until([&] {
    gather();
    return ended.size() == 3 && scene.ended.contains(scene.fence(1));
  }));
  CHECK(ended[2] == Outcome{Signalled{9}});
  CHECK(processes_with(scene.mark).empty());
}

TEST_CASE("no more of a command's output is on its way than its window") {
  KeeperScene scene;
  scene.start_keeper();
  scene.connect();
  scene.start(1, "sleep 1000");
  REQUIRE(scene.runs(1));
  scene.send(to::Exec{scene.fence(1), 1, {"/bin/sh", "-c", "head -c 9000000 /dev/zero"}});
  std::uint64_t bytes = 0;
  bool ended = false;
  const auto gather = [&] {
    for (const auto& each : std::exchange(scene.said, {})) {
      if (const auto* grew = std::get_if<from::ExecGrew>(&each)) bytes += grew->data.size();
      ended = ended || std::holds_alternative<from::ExecEnded>(each);
    }
  };
  CHECK(scene.until([&] {
    gather();
    return bytes == to::exec_window_bytes;
  }));
  scene.start(2, "true");  // goes its way through the same loop
  CHECK(scene.until([&] { return scene.ended.contains(scene.fence(2)); }));
  gather();
  CHECK(bytes == to::exec_window_bytes);
  std::uint64_t taken = 0;
  CHECK(scene.until([&] {
    gather();
    if (bytes > taken) scene.send(to::ExecTaken{1, bytes - std::exchange(taken, bytes)});
    return ended;
  }));
  CHECK(bytes == 9'000'000);
}

TEST_CASE("when its peer hangs up, its commands within attempts are ended") {
  KeeperScene scene;
  scene.start_keeper();
  scene.connect();
  scene.start(1, "exec sleep 1000");
  REQUIRE(scene.runs(1));
  scene.send(to::Exec{scene.fence(1), 1, {"/bin/sh", "-c", "sleep 1000; true"}});
  CHECK(eventually([&] { return processes_with(scene.mark).size() > 1; }));
  scene.disconnect();
  CHECK(eventually([&] { return processes_with(scene.mark).size() == 1; }));
}

TEST_CASE("a keeper is retired when no attempt is live, and leaves no socket") {
  KeeperScene scene;
  scene.start_keeper();
  scene.connect();
  scene.start(1, "sleep 0.2");
  REQUIRE(scene.runs(1));
  scene.send(to::Retire{});
  CHECK(scene.outcome(1) == Outcome{Exited{0}});
  CHECK(scene.keeper_exit() == 0);
  CHECK(::access((scene.state() + "/keeper.sock").c_str(), F_OK) != 0);
}

TEST_CASE(
    "a keeper whose peer is gone ends when its last attempt has, and the next one knows all") {
  KeeperScene scene;
  scene.options.peer_comes_back = milliseconds(10);
  scene.start_keeper();
  scene.connect();
  scene.start(1, "echo done; while [ ! -e go ]; do sleep 0.02; done; exit 3");
  REQUIRE(scene.runs(1));
  scene.disconnect();
  CHECK_FALSE(scene.kept(1));
  REQUIRE(std::ofstream(scene.work_path(1) + "/go").good());
  CHECK(scene.keeper_exit() == 0);
  CHECK(scene.kept(1));
  scene.start_keeper();
  scene.connect();
  CHECK(scene.outcome(1) == Outcome{Exited{3}});
  CHECK(scene.output(1) == "done\n");
}

TEST_CASE("a keeper to which no peer comes ends") {
  KeeperScene scene;
  scene.options.peer_comes = milliseconds(10);
  scene.start_keeper();
  CHECK(scene.keeper_exit() == 0);
}

TEST_CASE("SIGTERM ends a keeper's attempts, and then itself; INT and HUP do nothing") {
  KeeperScene scene;
  scene.start_keeper();
  scene.connect();
  scene.start(1, "trap 'exit 0' TERM; while :; do sleep 0.02; done");
  REQUIRE(scene.runs(1));
  ::kill(scene.keeper(), SIGINT);
  ::kill(scene.keeper(), SIGHUP);
  scene.start(2, "echo lives");
  CHECK(scene.outcome(2) == Outcome{Exited{0}});
  ::kill(scene.keeper(), SIGTERM);
  CHECK(std::holds_alternative<Lost>(scene.outcome(1)));
  CHECK(scene.keeper_exit() == 0);
}

TEST_CASE("what has not begun holds no keeper that nobody needs, and is ordered anew") {
  for (const bool told_to_end : {false, true}) {
    CAPTURE(told_to_end);
    KeeperScene scene;
    scene.options.peer_comes_back = milliseconds(10);
    scene.start_keeper();
    scene.connect();
    scene.send(to::Start{scene.order_of(1, "echo begun"), {}, false});  // not current
    REQUIRE(eventually([&] { return ::access(scene.attempt_path(1).c_str(), F_OK) == 0; }));
    if (told_to_end) ::kill(scene.keeper(), SIGTERM);
    if (!told_to_end) scene.disconnect();
    CHECK(scene.keeper_exit() == 0);
    CHECK(::access(scene.attempt_path(1).c_str(), F_OK) != 0);
    scene.start_keeper();
    scene.connect();
    CHECK(scene.ended.empty());
    scene.start(1, "echo begun");
    CHECK(scene.outcome(1) == Outcome{Exited{0}});
  }
}

TEST_CASE("a state folder has one keeper") {
  KeeperScene scene;
  scene.start_keeper();
  scene.connect();
  const pid_t second = ::fork();
  if (second == 0) {
    const Status status = gpl::attempt::run_keeper(scene.options);
    ::_exit(status.ok() ? 0 : status.error().code == Code::busy ? 42 : 1);
  }
  int status = 0;
  REQUIRE(::waitpid(second, &status, 0) == second);
  CHECK(WEXITSTATUS(status) == 42);
  scene.connect();
}

TEST_CASE("its socket is its user's alone, and of a long state folder in /tmp") {
  TemporaryFolder folder;
  KeeperScene scene(folder / std::string(100, 'x'));
  scene.start_keeper();
  scene.connect();
  const auto path = gpl::config::socket_path(scene.state(), "keeper.sock");
  REQUIRE(path.ok());
  CHECK(path.value().starts_with("/tmp/gpl-" + std::to_string(::geteuid()) + "/"));
  struct stat status;
  REQUIRE(::stat(path.value().c_str(), &status) == 0);
  CHECK((status.st_mode & 0777U) == 0600);
  scene.send(to::Retire{});
  CHECK(scene.keeper_exit() == 0);
}

TEST_CASE("hostile bytes end their connection and nothing else") {
  KeeperScene scene;
  scene.start_keeper();
  scene.connect();
  scene.start(1, "sleep 0.5; echo fine");
  REQUIRE(scene.runs(1));
  const std::string bad[] = {std::string("\xff\xff\xff\x7f", 4), std::string("\0\0\0\0", 4),
                             std::string("\3\0\0\0abc", 7), std::string("\1\0\0\0\xc1", 5)};
  for (const std::string& bytes : bad) {
    scene.connect_raw();
    scene.send_bytes(bytes);
    CHECK(scene.hung_up());
  }
  scene.connect_raw();  // says nothing
  scene.connect();
  CHECK(scene.outcome(1) == Outcome{Exited{0}});
  scene.send_bytes(std::string("\xff\xff\xff\x7f", 4));
  CHECK(scene.hung_up());
  scene.connect();
  CHECK(scene.find<from::Ended>(scene.fence(1)) != nullptr);
}

TEST_CASE("a peer of another protocol is told which one is spoken here") {
  KeeperScene scene;
  scene.start_keeper();
  scene.connect();
  scene.connect_raw();
  scene.send(KeeperHello{keeper_protocol + 1, keeper_protocol + 3, "later", ""});
  CHECK(scene.hung_up());
  CHECK(scene.keeper_hello.newest_protocol == keeper_protocol);
  scene.connect();
}

TEST_CASE("a newer connection takes an older one's place") {
  KeeperScene scene;
  scene.start_keeper();
  scene.connect();
  scene.connect();
  scene.start(1, "true");
  CHECK(scene.outcome(1) == Outcome{Exited{0}});
}

TEST_CASE("no child stays a zombie") {
  KeeperScene scene;
  scene.start_keeper();
  scene.connect();
  for (std::uint64_t i = 1; i <= 20; ++i)
    scene.start(i, "(setsid sh -c 'exit 0' &) ; sh -c true &");
  for (std::uint64_t i = 1; i <= 20; ++i) CHECK(scene.outcome(i) == Outcome{Exited{0}});
  CHECK(eventually([&] {
    std::istringstream children(
        proc_file(scene.keeper(), "task/" + std::to_string(scene.keeper()) + "/children"));
    for (pid_t pid = 0; children >> pid;)
      if (!is_alive(pid) || proc_file(pid, "comm") != "gpl-sync\n") return false;
    return true;
  }));
}

}  // TEST_SUITE("keeper")
