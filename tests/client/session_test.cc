#include "gpl/client/session.h"

#include <doctest/doctest.h>

#include "fake_peer.h"

TEST_SUITE("session") {

using gpl::Code;
using gpl::JobId;
using gpl::client::Session;
using gpl::client::Voice;
namespace wire = gpl::wire;

namespace {

const Voice silent(true);

void done(FakePeer& peer, const wire::ClientMessage& message) {
  peer.say(message.question, wire::Done{});
}

}  // namespace

TEST_CASE("a question is answered under its number") {
  const TemporaryFolder folder;
  FakePeer peer(folder / "sock", [](FakePeer& self, const wire::ClientMessage& message) {
    self.say(message.question + 7, wire::Submitted{JobId{99}});  // nobody asked this
    self.say(message.question, wire::Submitted{JobId{12}});
  });
  const auto session = connect(folder / "sock", silent);
  const auto answer = session->ask_for<wire::Submitted>(wire::RerunJob{{}, JobId{3}});
  REQUIRE(answer.ok());
  CHECK(answer.value().job == JobId{12});
}

TEST_CASE("a refusal is an error with its words, the nearest miss and the way out") {
  const TemporaryFolder folder;
  FakePeer peer(folder / "sock", [](FakePeer& self, const wire::ClientMessage& message) {
    wire::Refused refused;
    refused.message = "no peer can run this: rocm: none on lab1";
    refused.explanation.emplace();
    refused.explanation->nearest = "lab2 fits if jax >=0.4.30";
    self.say(message.question, refused);
  });
  const auto session = connect(folder / "sock", silent);
  const auto answer = session->ask_for<wire::Submitted>(wire::RerunJob{{}, JobId{3}});
  REQUIRE_FALSE(answer.ok());
  CHECK(answer.error() ==
        gpl::Error{
            Code::unsupported,
            "no peer can run this: rocm: none on lab1\nclosest match: lab2 fits if jax >=0.4.30\n"
            "to queue the job until a suitable machine joins, pass --allow-pending"});
}

TEST_CASE("an answer of another kind is an error, not a wait without end") {
  const TemporaryFolder folder;
  FakePeer peer(folder / "sock", done);
  const auto session = connect(folder / "sock", silent);
  CHECK(session->ask_for<wire::Submitted>(wire::AskHealth{}).error().code == Code::io);
}

TEST_CASE("where nobody listens it is told at once") {
  const TemporaryFolder folder;
  const auto session = Session::connect(place_of(folder / "sock"), silent);
  REQUIRE_FALSE(session.ok());
  CHECK(session.error().code == Code::not_found);
}

TEST_CASE("of several sockets the first that answers is taken") {
  const TemporaryFolder folder;
  FakePeer peer(folder / "two", done);
  gpl::client::PeerPlace place = place_of(folder / "one");
  place.sockets.push_back(folder / "two");
  const auto session = Session::connect(place, silent);
  REQUIRE(session.ok());
  CHECK(session.value()->do_it(wire::AskHealth{}).ok());
}

TEST_CASE("a peer that refuses the caller is denied with its words") {
  const TemporaryFolder folder;
  wire::Refused refused;
  refused.message = "you are not in the group gpl";
  FakePeer peer(folder / "sock", done, refused);
  const auto session = Session::connect(place_of(folder / "sock"), silent);
  REQUIRE_FALSE(session.ok());
  CHECK(session.error() == gpl::Error{Code::denied, "you are not in the group gpl"});
}

TEST_CASE("a peer of another protocol is named with its version") {
  const TemporaryFolder folder;
  FakePeer peer(folder / "sock", done, wire::Hello{7, 9, "9.1"});
  const auto session = Session::connect(place_of(folder / "sock"), silent);
  REQUIRE_FALSE(session.ok());
  CHECK(session.error().code == Code::unsupported);
  CHECK(session.error().message == "the peer runs gpl 9.1, but this command is gpl " GPL_VERSION
                                   ". Install gpl 9.1 here");
}

TEST_CASE("an older peer is refused with the upgrade command, and none is started in its place") {
  const TemporaryFolder folder;
  const FakePeer peer(folder / "sock", done, wire::Hello{1, 5, "0.4.0"});
  auto place = place_of(folder / "sock");
  std::string command = "'gpl init --upgrade'";
  SUBCASE("a cluster") {}
  SUBCASE("a private queue") {
    command = "Run 'gpl worker restart'";
    place.start_peer = []() -> gpl::Result<bool> { return gpl::Error{Code::io, "started"}; };
  }
  const auto session = Session::connect(place, silent);
  REQUIRE_FALSE(session.ok());
  CHECK(session.error().code == Code::unsupported);
  CHECK(session.error().message.contains("runs gpl 0.4.0, but this command is gpl " GPL_VERSION));
  CHECK(session.error().message.contains(command));
}

TEST_CASE("what is not answered when the connection is lost is asked again") {
  const TemporaryFolder folder;
  FakePeer peer(folder / "sock", [](FakePeer& self, const wire::ClientMessage& message) {
    if (self.connections() == 1) return self.hang_up();
    self.say(message.question, wire::Submitted{JobId{4}});
  });
  const auto session = connect(folder / "sock", silent);
  const wire::RerunJob question{{1, 2}, JobId{3}};
  const auto answer = session->ask_for<wire::Submitted>(question);
  REQUIRE(answer.ok());
  CHECK(session->connection() == 2);
  CHECK(peer.asked_of<wire::RerunJob>() ==
        std::vector<wire::RerunJob>{question, {{1, 2}, JobId{3}, true}});
}

TEST_CASE("after a reconnect a question may go on from where it was") {
  const TemporaryFolder folder;
  FakePeer peer(folder / "sock", [](FakePeer& self, const wire::ClientMessage& message) {
    if (self.connections() > 1) return self.say(message.question, wire::Done{});
    self.say(message.question, wire::JobEnded{JobId{1}, {}, gpl::Exited{0}});
    self.hang_up();
  });
  const auto session = connect(folder / "sock", silent);
  std::vector<JobId> ended;
  bool over = false;
  const auto asked = session->ask(
      wire::WaitFor{{JobId{1}, JobId{2}}},
      [&](wire::Answer&& answer) {
        if (const auto* job = std::get_if<wire::JobEnded>(&answer)) ended.push_back(job->job);
        over = std::holds_alternative<wire::Done>(answer);
      },
      [] { return wire::Question(wire::WaitFor{{JobId{2}}}); });
  REQUIRE(session->run_until([&] { return over; }).ok());
  CHECK(ended == std::vector<JobId>{JobId{1}});
  CHECK(peer.asked_of<wire::WaitFor>() ==
        std::vector<wire::WaitFor>{{{JobId{1}, JobId{2}}}, {{JobId{2}}}});
}

TEST_CASE("what was answered is not asked again, nor what was forgotten") {
  const TemporaryFolder folder;
  FakePeer peer(folder / "sock", [](FakePeer& self, const wire::ClientMessage& message) {
    if (std::holds_alternative<wire::HoldJob>(message.body)) return;
    self.say(message.question, wire::Done{});
    const bool first_release =
        self.connections() == 1 && std::holds_alternative<wire::ReleaseJob>(message.body);
    if (first_release) self.hang_up();
  });
  const auto session = connect(folder / "sock", silent);
  CHECK(session->do_it(wire::CancelJob{JobId{1}, {}}).ok());
  {
    const auto dropped =
        session->ask(wire::HoldJob{JobId{2}}, [](wire::Answer&&) { CHECK(false); });
  }
  CHECK(session->do_it(wire::ReleaseJob{JobId{3}}).ok());
  REQUIRE(session->run_until([&] { return session->connection() == 2; }).ok());
  CHECK(session->do_it(wire::ReleaseJob{JobId{4}}).ok());
  CHECK(peer.asked().size() == 4);
}

TEST_CASE("what told is told may ask and forget within") {
  const TemporaryFolder folder;
  FakePeer peer(folder / "sock", done);
  const auto session = connect(folder / "sock", silent);
  bool over = false;
  gpl::client::Asked second;
  const auto first = session->ask(wire::AskHealth{}, [&](wire::Answer&&) {
    second = session->ask(wire::AskHealth{}, [&](wire::Answer&&) { over = true; });
  });
  CHECK(session->run_until([&] { return over; }).ok());
}

TEST_CASE("a question larger than a frame is refused here") {
  const TemporaryFolder folder;
  FakePeer peer(folder / "sock", done);
  const auto session = connect(folder / "sock", silent);
  wire::SubmitJob question;
  question.job.spec.command = {std::string(wire::frame_limit_bytes, 'x')};
  const auto answer = session->ask_for<wire::Submitted>(question);
  REQUIRE_FALSE(answer.ok());
  CHECK(answer.error().message.find("request too large") != std::string::npos);
}

TEST_CASE("a peer that is gone for good ends the wait with the job's name") {
  const TemporaryFolder folder;
  auto peer = std::make_unique<FakePeer>(
      folder / "sock", [](FakePeer& self, const wire::ClientMessage&) { self.hang_up(); });
  gpl::client::PeerPlace place = place_of(folder / "sock");
  place.patience_again = gpl::milliseconds(60);
  auto session = Session::connect(place, silent);
  REQUIRE(session.ok());
  session.value()->set_job(JobId{12});
  peer.reset();
  const auto answer = session.value()->do_it(wire::AskHealth{});
  REQUIRE_FALSE(answer.ok());
  CHECK(answer.error().code == Code::unreachable);
  CHECK(answer.error().message.find("gpl attach 12") != std::string::npos);
}

TEST_CASE("what the peer puts off is asked again, a submit as one that was asked before") {
  const TemporaryFolder folder;
  int times = 0;
  FakePeer peer(folder / "sock", [&](FakePeer& self, const wire::ClientMessage& message) {
    if (++times < 4) return self.say(message.question, wire::Again{"its log is closed"});
    self.say(message.question, wire::Submitted{JobId{4}});
  });
  const auto session = connect(folder / "sock", silent);
  wire::SubmitJob first;
  first.request = {1, 2};
  wire::SubmitJob again = first;
  again.again = true;
  const auto answer = session->ask_for<wire::Submitted>(first);
  REQUIRE(answer.ok());
  CHECK(answer.value().job == JobId{4});
  CHECK(peer.asked_of<wire::SubmitJob>() ==
        std::vector<wire::SubmitJob>{first, again, again, again});
}

TEST_CASE("a command inside a job is not begun twice because the peer does not know what it did") {
  const TemporaryFolder folder;
  FakePeer peer(folder / "sock", [](FakePeer& self, const wire::ClientMessage& message) {
    self.say(message.question, wire::Again{"it is confused"});
  });
  const auto session = connect(folder / "sock", silent);
  const auto answer = session->ask_for<wire::ExecEnded>(wire::ExecInTask{JobId{1}, {}, {"true"}});
  REQUIRE_FALSE(answer.ok());
  CHECK(answer.error().message.find("it is confused") != std::string::npos);
  CHECK(peer.asked().size() == 1);
}

TEST_CASE("a peer that hangs is taken for lost, one that is only slow with its answer is not") {
  const TemporaryFolder folder;
  int looks = 0;
  FakePeer peer(folder / "sock", [&](FakePeer& self, const wire::ClientMessage& message) {
    if (self.connections() == 1) return;  // it hangs
    if (!std::holds_alternative<wire::ListJobs>(message.body)) return;
    self.say(message.question, wire::JobList{});
    if (++looks == 8) self.say(1, wire::Done{});
  });
  gpl::client::PeerPlace place = place_of(folder / "sock");
  place.listen_every = gpl::milliseconds(10);
  const auto session = Session::connect(place, silent);
  REQUIRE(session.ok());
  CHECK(session.value()->do_it(wire::HoldJob{JobId{1}}).ok());
  CHECK(session.value()->connection() == 2);
}

}  // TEST_SUITE("session")
