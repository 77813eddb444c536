#include "gpl/client/job_choice.h"

#include <doctest/doctest.h>
#include <fcntl.h>

#include "fake_peer.h"
#include "gpl/client/job_log.h"
#include "gpl/client/job_output.h"

TEST_SUITE("job wait") {

using gpl::JobId;
using gpl::Outcome;
using gpl::client::Voice;
using gpl::wire::OutputStream;
namespace wire = gpl::wire;

namespace {

const Voice silent(true);

std::vector<gpl::client::ChosenJob> jobs(std::initializer_list<std::uint64_t> ids) {
  std::vector<gpl::client::ChosenJob> chosen;
  for (const std::uint64_t id : ids) {
    chosen.emplace_back();
    chosen.back().job.id = JobId{id};
  }
  return chosen;
}

}  // namespace

TEST_CASE("a wait gives every outcome, and the failing job of lowest number decides") {
  const TemporaryFolder folder;
  FakePeer peer(folder / "sock", [](FakePeer& self, const wire::ClientMessage& message) {
    self.say(message.question, wire::JobEnded{JobId{3}, {}, gpl::Exited{5}});
    self.say(message.question, wire::JobEnded{JobId{1}, {}, gpl::Exited{0}});
    self.say(message.question, wire::JobEnded{JobId{2}, {}, gpl::Signalled{9}});
    self.say(message.question, wire::Done{});
  });
  const auto session = connect(folder / "sock", silent);
  const auto ends = gpl::client::wait_for(*session, jobs({1, 2, 3}), std::nullopt);
  REQUIRE(ends.ok());
  CHECK(ends.value()[2].outcome == Outcome(gpl::Exited{5}));
  CHECK(gpl::client::exit_status(ends.value()) == 137);
}

TEST_CASE("a wait with a limit gives what had ended by then") {
  const TemporaryFolder folder;
  FakePeer peer(folder / "sock", [](FakePeer& self, const wire::ClientMessage& message) {
    self.say(message.question, wire::JobEnded{JobId{1}, {}, gpl::Exited{0}});
  });
  const auto session = connect(folder / "sock", silent);
  const auto ends = gpl::client::wait_for(*session, jobs({1, 2}), gpl::milliseconds(50));
  REQUIRE(ends.ok());
  CHECK(ends.value()[0].outcome);
  CHECK_FALSE(ends.value()[1].outcome);
}

TEST_CASE("tasks of a job are waited for by a question of their own") {
  const TemporaryFolder folder;
  FakePeer peer(folder / "sock", [](FakePeer& self, const wire::ClientMessage& message) {
    const auto* asked = std::get_if<wire::WaitFor>(&message.body);
    if (asked == nullptr) return;
    const int code = asked->tasks ? static_cast<int>(asked->tasks->first.value) : 0;
    self.say(message.question, wire::JobEnded{asked->jobs.front(), {}, gpl::Exited{code}});
  });
  const auto session = connect(folder / "sock", silent);
  auto chosen = jobs({4, 4, 5});
  chosen[0].tasks = gpl::TaskRange{{7}, {7}};
  chosen[1].tasks = gpl::TaskRange{{8}, {9}};
  const auto ends = gpl::client::wait_for(*session, chosen, std::nullopt);
  REQUIRE(ends.ok());
  CHECK(ends.value()[0].outcome == Outcome(gpl::Exited{7}));
  CHECK(ends.value()[1].outcome == Outcome(gpl::Exited{8}));
  CHECK(ends.value()[2].outcome == Outcome(gpl::Exited{0}));
}

TEST_CASE("logs write what there is of one stream, and attach nobody") {
  const TemporaryFolder folder;
  FakePeer peer(folder / "sock", [](FakePeer& self, const wire::ClientMessage& message) {
    if (!std::holds_alternative<wire::Follow>(message.body)) return;
    const auto at = [](OutputStream stream) {
      return wire::Position{gpl::TaskId{0}, gpl::AttemptId{1}, stream, 0};
    };
    self.say(message.question, wire::Output{at(OutputStream::out), "out", 0});
    self.say(message.question, wire::Output{at(OutputStream::err), "err", 0});
    self.say(message.question, wire::Done{});
  });
  const auto session = connect(folder / "sock", silent);
  const gpl::posix::Fd out(::open((folder / "out").c_str(), O_RDWR | O_CREAT, 0600));
  gpl::client::LogWish wish;
  wish.job = JobId{4};
  wish.only = OutputStream::out;
  wish.targets = {out.get(), out.get(), false};
  const auto code = gpl::client::read_logs(*session, {wish}, silent);
  REQUIRE(code.ok());
  CHECK(code.value() == 0);
  CHECK(folder.read("out") == "out");
  const auto follows = peer.asked_of<wire::Follow>();
  REQUIRE(follows.size() == 1);
  CHECK_FALSE(follows.front().live);
  CHECK_FALSE(follows.front().attached);
}

}  // TEST_SUITE("job wait")
