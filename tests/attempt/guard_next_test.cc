#include <doctest/doctest.h>
#include <fcntl.h>
#include <sys/file.h>
#include <unistd.h>

#include <chrono>
#include <csignal>
#include <memory>
#include <string>
#include <thread>
#include <vector>

#include "../temporary_folder.h"
#include "attempt.h"
#include "gpl/posix/clock.h"
#include "gpl/posix/file.h"

TEST_SUITE("guard next") {

using namespace gpl::attempt;
using gpl::posix::Fd;

/// Two attempts of one guard, the second of which is given while the first one runs.
struct Two {
  Two() { family.keep_guards(); }
  ~Two() {
    first.reset();
    next.reset();
    family.end_idle(now() + gpl::seconds(10));
    CHECK(eventually(no_guard_is_left));
  }

  static gpl::Moment now() { return {gpl::posix::boot_clock().since_epoch_ms}; }

  Launch launch(const std::string& script) {
    Launch made;
    made.command = {shell(script), {"PATH=/usr/bin:/bin"}, "/"};
    made.stdio = {null.get(), pipe.write.get(), pipe.write.get()};
    made.mark = "begun\n";
    made.mark_to = marks.write.get();
    return made;
  }

  static std::string read(const Fd& from) {
    char bytes[256];
    ::fcntl(from.get(), F_SETFL, O_NONBLOCK);
    const ssize_t got = ::read(from.get(), bytes, sizeof bytes);
    return got > 0 ? std::string(bytes, static_cast<std::size_t>(got)) : "";
  }

  static bool is_over(Runner& runner, std::string& told) {
    for (const RunnerEvent& event : runner.take_events()) {
      if (std::holds_alternative<SpawnFailed>(event)) told += "failed";
      if (std::holds_alternative<GuardLost>(event)) told += "lost";
      if (std::holds_alternative<LeaseExpired>(event)) told += "expired ";
      if (std::holds_alternative<AllGone>(event)) told += "gone";
      if (const auto* ended = std::get_if<FirstProcessEnded>(&event))
        told += WIFEXITED(ended->wait_status)
                    ? std::to_string(WEXITSTATUS(ended->wait_status)) + " "
                    : "killed ";
    }
    return told.ends_with("failed") || told.ends_with("lost") || told.ends_with("gone");
  }
  static std::string run_to_end(Runner& runner) {
    std::string told;
    CHECK(eventually([&] { return is_over(runner, told); }));
    return told;
  }

  /// A shell command that blocks until open_gate() is called.
  std::string wait_for_gate() const {
    return "until [ -e " + directory / "gate" + " ]; do sleep 0.01; done";
  }
  void open_gate() const { directory.write("gate", ""); }

  TemporaryFolder directory;
  GuardFamily family;
  gpl::posix::Pipe pipe = std::move(gpl::posix::make_pipe()).value();
  gpl::posix::Pipe marks = std::move(gpl::posix::make_pipe()).value();
  Fd null{::open("/dev/null", O_RDWR | O_CLOEXEC)};
  std::unique_ptr<Runner> first = std::make_unique<GuardRunner>(family);
  std::unique_ptr<Runner> next;
};

TEST_CASE("the next attempt begins when the first is over, whatever its parent does meanwhile") {
  Two two;
  REQUIRE(two.first->start(two.launch(two.wait_for_gate() + "; echo one; exit 3")).ok());
  two.next = two.first->start_next(two.launch("echo two; exit 4"), Two::now() + gpl::seconds(20));
  REQUIRE(two.next);
  CHECK(two.next->turn() == Runner::Turn::awaited);
  CHECK(two.first->start_next(two.launch("true"), Two::now() + gpl::seconds(20)) == nullptr);
  two.open_gate();
  std::string written;
  CHECK(eventually([&] { return (written += Two::read(two.pipe.read)) == "one\ntwo\n"; }));
  CHECK(Two::read(two.marks.read) == "begun\nbegun\n");
  CHECK(Two::run_to_end(*two.first) == "3 gone");
  CHECK(two.next->turn() == Runner::Turn::come);
  CHECK(Two::run_to_end(*two.next) == "4 gone");
}

TEST_CASE("one whose time is over before its turn is given back, and its locks with it") {
  Two two;
  const Fd locked(::open(two.directory.path().c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  REQUIRE(two.first->start(two.launch(two.wait_for_gate())).ok());
  const gpl::Moment deadline = Two::now() + gpl::milliseconds(200);
  {
    const Fd lock(::open(two.directory.path().c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
    REQUIRE(::flock(lock.get(), LOCK_SH | LOCK_NB) == 0);
    Launch launch = two.launch("echo never");
    launch.locks = {lock.get()};
    two.next = two.first->start_next(launch, deadline);
  }
  REQUIRE(two.next);
  const bool held = ::flock(locked.get(), LOCK_EX | LOCK_NB) != 0;
  CHECK((held || Two::now() >= deadline));
  CHECK(eventually([&] { return ::flock(locked.get(), LOCK_EX | LOCK_NB) == 0; }));
  std::string told;
  CHECK_FALSE(Two::is_over(*two.first, told));
  CHECK(two.next->turn() == Runner::Turn::missed);
  two.open_gate();
  CHECK(Two::run_to_end(*two.first) == "0 gone");
  CHECK(Two::read(two.pipe.read).empty());
  CHECK(Two::read(two.marks.read) == "begun\n");
}

TEST_CASE("one whose time is over just as its turn comes runs whole, or not at all") {
  for (int round = 0; round < 300; ++round) {
    Two two;
    REQUIRE(two.first->start(two.launch("exit 3")).ok());
    two.next = two.first->start_next(two.launch("echo two; exit 4"),
                                     Two::now() + gpl::milliseconds(1 + round % 4));
    REQUIRE(two.next);
    CHECK(Two::run_to_end(*two.first) == "3 gone");
    REQUIRE(two.next->turn() != Runner::Turn::awaited);
    const bool begins = two.next->turn() == Runner::Turn::come;
    if (begins) CHECK(Two::run_to_end(*two.next) == "4 gone");
    CHECK(Two::read(two.pipe.read) == (begins ? "two\n" : ""));
  }
}

TEST_CASE("an order for the first that comes late does not touch the next") {
  Two two;
  REQUIRE(two.first->start(two.launch("exit 0")).ok());
  two.next = two.first->start_next(two.launch("echo two; sleep 0.2; exit 4"),
                                   Two::now() + gpl::seconds(20));
  REQUIRE(two.next);
  CHECK(eventually([&] { return Two::read(two.pipe.read) == "two\n"; }));
  two.first->signal(SIGKILL);
  two.first->end(0);
  CHECK(Two::run_to_end(*two.first) == "0 gone");
  CHECK(Two::run_to_end(*two.next) == "4 gone");
}

TEST_CASE("behind one that must be killed the next is given back") {
  Two two;
  REQUIRE(two.first->start(two.launch("trap '' TERM; echo up; while :; do sleep 0.01; done")).ok());
  CHECK(eventually([&] { return Two::read(two.pipe.read) == "up\n"; }));
  two.next = two.first->start_next(two.launch("echo never"), Two::now() + gpl::seconds(20));
  REQUIRE(two.next);
  two.first->end(0);
  CHECK(Two::run_to_end(*two.first) == "killed gone");
  CHECK(two.next->turn() == Runner::Turn::missed);
  CHECK(Two::read(two.pipe.read).empty());
}

TEST_CASE("a mark that cannot be written is a command that does not start") {
  Two two;
  const Fd full(::open("/dev/full", O_WRONLY | O_CLOEXEC));
  Launch launch = two.launch("echo never");
  launch.mark_to = full.get();
  REQUIRE(two.first->start(launch).ok());
  CHECK(Two::run_to_end(*two.first) == "failed");
  CHECK(Two::read(two.pipe.read).empty());
}

TEST_CASE("a guard ends its attempt at the end of the lease, whatever its parent does meanwhile") {
  Two two;
  Launch launch = two.launch("trap '' TERM; echo ready; " + two.wait_for_gate());
  launch.lease = {(Two::now() + gpl::seconds(600)).since_boot_ms, 10'000};
  REQUIRE(two.first->start(launch).ok());
  CHECK(eventually([&] { return !Two::read(two.pipe.read).empty(); }));
  two.first->renew({(Two::now() + gpl::milliseconds(100)).since_boot_ms, 10'000});
  CHECK(Two::run_to_end(*two.first) == "expired killed gone");
}

TEST_CASE("a command whose lease is over does not start") {
  Two two;
  Launch launch = two.launch("echo never");
  launch.lease = {Two::now().since_boot_ms, 0};
  REQUIRE(two.first->start(launch).ok());
  CHECK(Two::run_to_end(*two.first) == "expired failed");
  CHECK(Two::read(two.marks.read).empty());
}

}  // TEST_SUITE("guard next")
