// What a client asks and another peer has to answer.
#include <doctest/doctest.h>

#include <atomic>
#include <memory>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "scene_parts.h"
#include "session_scene.h"

TEST_SUITE("client routing") {

using namespace gpl;
using gpl::peer::test::SessionScene;
using gpl::peer::test::TestClient;
using wire::OutputStream;

namespace {

constexpr PeerId self = SessionScene::self;
constexpr PeerId lab2 = SessionScene::lab2;
constexpr PeerId lab3 = SessionScene::lab3;

wire::Follow follow_of(JobId job) {
  wire::Follow follow;
  follow.job = job;
  return follow;
}
/// As a peer passes it on.
wire::Follow relayed_follow_of(JobId job) {
  wire::Follow follow = follow_of(job);
  follow.confirms = true;
  return follow;
}
void end_with_results(SessionScene& scene, const Fence& attempt) {
  scene.apply(command::Start{attempt, Instant{2}});
  command::Report report = report_of(attempt, Exited{0}, Instant{3});
  report.ends.front().results = TaskResults{.has_output = true, .has_files = true};
  scene.apply(report);
}
wire::Position at(std::uint64_t offset) {
  return {TaskId{0}, AttemptId{1}, OutputStream::out, offset};
}

}  // namespace

TEST_CASE("output is asked of the peer that took the job, wherever it runs, and handed on") {
  SessionScene scene;
  scene.link(lab2);
  scene.link(lab3);
  const JobId job = scene.submit(lab2);
  scene.place(job, lab3);
  const auto client = scene.connect();
  const std::uint32_t question = client->ask(follow_of(job));
  const auto [number, asked] = scene.asked<wire::Follow>(lab2);
  CHECK(asked == relayed_follow_of(job));
  scene.at(lab2).say(number, wire::Output{at(0), "hello", 0});
  scene.until([&] { return client->output(question) == "hello"; });
  client->say(0, wire::Taken{question, 5});
  CHECK(scene.asked<wire::Taken>(lab2).second == wire::Taken{number, 5});
  scene.at(lab2).say(number, wire::JobEnded{job, std::nullopt, Exited{0}});
  CHECK(client->await<wire::JobEnded>(question) == wire::JobEnded{job, std::nullopt, Exited{0}});
  CHECK(scene.times_asked<wire::Follow>(lab3) == 0);
}

TEST_CASE("output of a job that this peer took is told here, as it is known here") {
  SessionScene scene;
  scene.link(lab2);
  const JobId job = scene.submit(self);
  const Fence fence = scene.place(job, self);
  scene.run_here(job, fence, "here");
  const auto client = scene.connect();
  const std::uint32_t question = client->ask(follow_of(job));
  scene.until([&] { return client->output(question) == "here"; });
  CHECK(scene.times_asked<wire::Follow>(lab2) == 0);
}

TEST_CASE("while the peer that took the job is away its output is asked where it runs") {
  SessionScene scene;
  scene.link(lab3);
  const JobId job = scene.submit(lab2);
  scene.place(job, lab3);
  const auto client = scene.connect();
  client->ask(follow_of(job));
  CHECK(scene.asked<wire::Follow>(lab3).second == relayed_follow_of(job));
}

TEST_CASE("a follow that nobody can answer yet waits, and is asked when somebody can") {
  SessionScene scene;
  const JobId job = scene.submit(lab2);
  const auto client = scene.connect();
  const std::uint32_t question = client->ask(follow_of(job));
  client->ask_for<wire::ClusterStatus>(wire::AskCluster{});
  CHECK(client->count(question) == 0);
  scene.refusal_of(*client, wire::Follow{follow_of(JobId{99})});
  scene.link(lab2);
  CHECK(scene.asked<wire::Follow>(lab2).second == relayed_follow_of(job));
  CHECK(client->count(question) == 0);
}

TEST_CASE("output that breaks off goes on from another peer, without gap or repetition") {
  SessionScene scene;
  scene.link(lab2);
  scene.link(lab3);
  const JobId job = scene.submit(lab2);
  scene.place(job, lab3);
  const auto client = scene.connect();
  const std::uint32_t question = client->ask(follow_of(job));
  const auto [number, asked] = scene.asked<wire::Follow>(lab2);
  scene.at(lab2).say(number, wire::Output{at(0), "abc", 0});
  scene.until([&] { return client->output(question) == "abc"; });
  scene.unlink(lab2);
  scene.at(lab2).hang_up();
  const auto [again, rest] = scene.asked<wire::Follow>(lab3);
  CHECK(rest.from == std::vector{at(3)});
  scene.at(lab3).say(again, wire::Output{at(3), "def", 0});
  scene.at(lab3).say(again, wire::JobEnded{job, std::nullopt, Exited{0}});
  client->await<wire::JobEnded>(question);
  CHECK(client->output(question) == "abcdef");
  CHECK(client->told<wire::Refused>(question).empty());
}

TEST_CASE("signals, input and commands go to the peer where the task runs") {
  SessionScene scene;
  scene.link(lab2);
  const JobId job = scene.submit(self);
  scene.place(job, lab2);
  const auto client = scene.connect();
  const std::uint32_t signal = client->ask(wire::SignalTask{job, TaskId{0}, 15});
  const auto [number, asked] = scene.asked<wire::SignalTask>(lab2);
  CHECK(asked == wire::SignalTask{job, TaskId{0}, 15});
  scene.at(lab2).say(number, wire::Done{});
  client->await<wire::Done>(signal);

  const std::uint32_t input = client->ask(wire::SendInput{job, 0, "one", false});
  const std::uint32_t sent = scene.asked<wire::SendInput>(lab2).first;
  client->say(input, wire::SendInput{job, 3, "two", true});
  CHECK(scene.asked<wire::SendInput>(lab2, 2) ==
        std::pair{sent, wire::SendInput{job, 3, "two", true}});
  scene.at(lab2).say(sent, wire::InputTaken{6});
  CHECK(client->await<wire::InputTaken>(input) == wire::InputTaken{6});

  const std::uint32_t exec = client->ask(wire::ExecInTask{job, {}, {"true"}});
  const std::uint32_t begun = scene.asked<wire::ExecInTask>(lab2).first;
  client->say(0, wire::SignalExec{exec, 2});
  CHECK(scene.asked<wire::SignalExec>(lab2).second == wire::SignalExec{begun, 2});
  scene.at(lab2).say(begun, wire::ExecEnded{Exited{4}});
  CHECK(client->await<wire::ExecEnded>(exec).outcome == Outcome{Exited{4}});
  CHECK(scene.keeper->heard<wire::to_keeper::Signal>().empty());
}

TEST_CASE("a signal to a task on a peer that is away is refused, and the peer named") {
  SessionScene scene;
  const JobId job = scene.submit(self);
  scene.place(job, lab2);
  scene.at(lab2).reachable = false;
  const auto client = scene.connect();
  CHECK(scene.refusal_of(*client, wire::SignalTask{job, TaskId{0}, 15}).message.find("lab2") !=
        std::string::npos);
}

TEST_CASE("what another peer asks is answered for this one alone, and asked of no third one") {
  SessionScene scene;
  scene.link(lab3);
  const JobId job = scene.submit(lab3);
  scene.place(job, lab3);
  const auto client = scene.connect(SessionScene::other_peer());
  client->ask(follow_of(job));
  CHECK(scene.refusal_of(*client, wire::SignalTask{job, TaskId{0}, 15}).message ==
        "job 1 is not running");
  CHECK(scene.refusal_of(*client, wire::ExecInTask{job, {}, {"true"}}).exit_code == 125);
  const std::uint32_t results = client->ask(wire::AskResults{job, {}});
  const ClusterState& state = *scene.cluster->replicated().state();
  scene.end(first_attempt(state, state.placed_of(job)[0]), Exited{0});
  CHECK(client->await<wire::Results>(results).files.empty());
  CHECK(scene.at(lab3).heard.empty());
}

TEST_CASE("what a job made elsewhere is told, fetched and forgotten where it is") {
  SessionScene scene;
  scene.link(lab2);
  const JobId job = scene.submit(self);
  const Fence fence = scene.place(job, lab2);
  end_with_results(scene, fence);
  const auto client = scene.connect();
  const std::uint32_t question = client->ask(wire::AskResults{job, {}});
  wire::ResultFile file;
  file.path = "model.bin";
  file.size_bytes = 7;
  file.attempt = fence;
  scene.at(lab2).say(scene.asked<wire::AskResults>(lab2).first,
                     wire::Results{{file}, Instant{1000}});
  CHECK(client->await<wire::Results>(question) == wire::Results{{file}, Instant{1000}});

  const wire::FetchFile fetch{job, TaskId{0}, "model.bin", 0, 100};
  const std::uint32_t piece = client->ask(fetch);
  const auto [fetched, what] = scene.asked<wire::FetchFile>(lab2);
  CHECK(what == fetch);
  scene.at(lab2).say(fetched, wire::FilePiece{"weights", true});
  CHECK(client->await<wire::FilePiece>(piece) == wire::FilePiece{"weights", true});

  const std::uint32_t forget = client->ask(wire::ForgetFiles{job, TaskId{0}, {"model.bin"}});
  const auto [forgotten, which] = scene.asked<wire::ForgetFiles>(lab2);
  CHECK(which.paths == std::vector<std::string>{"model.bin"});
  scene.at(lab2).say(forgotten, wire::Done{});
  client->await<wire::Done>(forget);
}

TEST_CASE("the cluster's status tells what the consensus knows, and where each peer is reached") {
  SessionScene scene;
  scene.link(lab2);
  const auto status = scene.connect()->ask_for<wire::ClusterStatus>(wire::AskCluster{});
  CHECK(status.cluster == "7f3a");
  CHECK(status.leader == "lab1");
  CHECK(status.voters == 1);
  CHECK(status.can_lose == 0);
  CHECK_FALSE(status.unprotected);
  REQUIRE(status.peers.size() == 3);
  CHECK(status.peers[0].part == "leader");
  CHECK_FALSE(status.peers[0].address.empty());
  CHECK(status.peers[2].part.empty());
  CHECK(status.peers[2].address.empty());
}

TEST_CASE("what another peer knows of a job is told with what is known here") {
  SessionScene scene;
  scene.link(lab2);
  const JobId job = scene.submit(self);
  end_with_results(scene, scene.place(job, lab2));
  const auto client = scene.connect();
  const std::uint32_t question =
      client->ask(wire::ListJobs{{{wire::JobQuery::Which::range, job, job, true}}, true});
  wire::JobNotes notes;
  notes.kept_files = 2;
  scene.at(lab2).say(scene.asked<wire::AskJobNotes>(lab2).first, notes);
  const auto list = client->await<wire::JobList>(question);
  REQUIRE(list.jobs.size() == 1);
  CHECK(list.jobs[0].kept_files == 2);
  CHECK(list.jobs[0].where == std::vector<std::string>{"lab2"});
}

TEST_CASE("of a file that two attempts made the later one's is told and fetched") {
  SessionScene scene;
  scene.link(lab2);
  scene.link(lab3);
  JobDescription retried;
  retried.spec.command = {"true"};
  retried.on_loss = OnLoss::retry;
  const JobId job =
      *scene.apply(command::Submit{{9, 99}, {"", self, 0}, retried, {}, Instant{1}}).job;
  const Fence first = scene.place(job, lab2);
  scene.end(first, Lost{});
  const Fence second = scene.place(job, lab3);
  end_with_results(scene, second);
  const auto client = scene.connect();
  const std::uint32_t question = client->ask(wire::AskResults{job, {}});
  wire::ResultFile file;
  file.path = "out.txt";
  file.attempt = second;
  const std::uint32_t of_later = scene.asked<wire::AskResults>(lab3).first;
  const std::uint32_t of_earlier = scene.asked<wire::AskResults>(lab2).first;
  scene.at(lab3).say(of_later, wire::Results{{file}, {}});
  wire::ResultFile old = file;
  old.attempt = first;
  scene.at(lab2).say(of_earlier, wire::Results{{old}, {}});
  CHECK(client->await<wire::Results>(question).files == std::vector{file});
  client->ask(wire::FetchFile{job, TaskId{0}, "out.txt", 0, 100});
  scene.asked<wire::FetchFile>(lab3);
  CHECK(scene.times_asked<wire::FetchFile>(lab2) == 0);
}

TEST_CASE("a tree that another connection brought in is pinned for the one that names it") {
  SessionScene scene;
  const ContentId tree = put_tree(scene.storage->store(), {{tree_file("empty", "")}}, {});
  const auto pins = [&] {
    bool settled = false;
    scene.storage->pins().then([&] { settled = true; });
    scene.until([&] { return settled; });
    return scene.storage->store().pins().value();
  };
  auto client = scene.connect();
  wire::SubmitJob asked;
  asked.request = {9, 99};
  asked.job.spec.command = {"true"};
  asked.job.tree = tree;
  client->await<wire::Submitted>(client->ask(asked));
  CHECK(pins().size() == 1);
  client.reset();
  scene.until([&] { return scene.sessions.empty(); });
  CHECK(pins().empty());
}

TEST_CASE("a submit whose tree is here does not wait for lengthy work") {
  std::atomic<bool> may_end = false;  // outlives the pool's threads
  SessionScene scene;
  struct Ends {
    std::atomic<bool>& may;
    ~Ends() {
      may = true;
      may.notify_all();
    }
  } const ends{may_end};
  for (int i = 0; i < 4; ++i)
    scene.storage->pool().submit([&may_end] { may_end.wait(false); }, peer::Pool::Length::lengthy);
  wire::SubmitJob asked;
  asked.request = {9, 99};
  asked.job.spec.command = {"true"};
  asked.job.tree = put_tree(scene.storage->store(), {{tree_file("empty", "")}}, {});
  const auto client = scene.connect();
  client->await<wire::Submitted>(client->ask(asked));
}

TEST_CASE("a submit whose tree is not here is refused at once, whatever others have") {
  SessionScene scene;
  scene.link(lab2);
  const auto client = scene.connect();
  wire::SubmitJob asked;
  asked.request = {9, 99};
  asked.job.spec.command = {"true"};
  asked.job.tree = id_of("never brought in");
  CHECK(scene.refusal_of(*client, asked).message ==
        "the job's input files are no longer stored. Submit the job again");
  CHECK(scene.at(lab2).heard.empty());
}

TEST_CASE("a file is fetched where it is, also when others of the job are here") {
  SessionScene scene;
  scene.link(lab2);
  const JobId job = scene.submit(lab3);
  wire::ResultFile here;
  here.path = "here.txt";
  scene.results.store().add({job,
                             Fence{1, AttemptId{77}},
                             PeerId{},
                             {here},
                             {peer::FilePresence::stored},
                             {},
                             Instant{1}});
  const auto client = scene.connect();
  const wire::FetchFile fetch{job, TaskId{0}, "there.txt", 0, 100};
  const std::uint32_t question = client->ask(fetch);
  const auto [number, asked] = scene.asked<wire::FetchFile>(lab2);
  CHECK(asked == fetch);
  scene.at(lab2).say(number, wire::FilePiece{"x", true});
  CHECK(client->await<wire::FilePiece>(question) == wire::FilePiece{"x", true});
  // That one is looked for here, where the test has put none.
  scene.refusal_of(*client, wire::FetchFile{job, TaskId{0}, "here.txt", 0, 100});
  CHECK(scene.times_asked<wire::FetchFile>(lab2) == 1);
}

TEST_CASE("results that a peer cannot tell now are reported as missing") {
  SessionScene scene;
  const JobId job = scene.submit(self);
  const Fence fence = scene.place(job, lab2);
  end_with_results(scene, fence);
  scene.at(lab2).reachable = false;
  const auto client = scene.connect();
  CHECK(client->ask_for<wire::Results>(wire::AskResults{job, {}}).lacking.find("lab2") !=
        std::string::npos);
}

TEST_CASE("what a job made is asked of who ran it, also when no copy here tells who that was") {
  SessionScene scene;
  scene.link(lab2);
  const JobId job = scene.submit(self);
  end_with_results(scene, scene.place(job, lab2));
  const auto client = scene.connect();
  const std::uint32_t question = client->ask(wire::AskResults{job, {}});
  wire::ResultFile file;
  file.path = "model.bin";
  scene.at(lab2).say(scene.asked<wire::AskResults>(lab2).first, wire::Results{{file}, {}});
  CHECK(client->await<wire::Results>(question).files.size() == 1);
}

TEST_CASE("of a job that ran nobody knows where, results are not said to be none") {
  SessionScene scene;
  const JobId job = scene.submit(self);
  end_with_results(scene, scene.place(job, lab2));
  const auto client = scene.connect();
  const std::string message = client->ask_for<wire::Results>(wire::AskResults{job, {}}).lacking;
  CHECK(message.find("lab2") != std::string::npos);
  CHECK(message.find("is unreachable") != std::string::npos);
  // Nor is its output, to who looks at what there is.
  wire::Follow look = follow_of(job);
  look.live = false;
  CHECK(scene.refusal_of(*client, look).message.find("lab2") != std::string::npos);
}

TEST_CASE("a question that another peer puts off is put off, for the client to ask again") {
  SessionScene scene;
  scene.link(lab2);
  const JobId job = scene.submit(self);
  scene.place(job, lab2);
  const auto client = scene.connect();
  const std::uint32_t signal = client->ask(wire::SignalTask{job, TaskId{0}, 15});
  scene.at(lab2).say(scene.asked<wire::SignalTask>(lab2).first, wire::Again{"its keeper starts"});
  CHECK(client->await<wire::Again>(signal).why.find("its keeper starts") != std::string::npos);
}

TEST_CASE("another peer is drained and resumed by its name or its id, and does it itself") {
  SessionScene scene;
  scene.link(lab2);
  const auto client = scene.connect();
  const std::uint32_t drain = client->ask(wire::DrainPeer{"lab2", true});
  const auto [number, asked] = scene.asked<wire::DrainPeer>(lab2);
  CHECK(asked.by->find('@') != std::string::npos);
  CHECK(asked == wire::DrainPeer{"", true, {}, {}, {}, asked.by});
  scene.at(lab2).say(number, wire::Done{});
  client->await<wire::Done>(drain);
  client->ask(wire::ResumePeer{"000000000000000c"});
  CHECK(scene.asked<wire::ResumePeer>(lab2).second == wire::ResumePeer{""});
  CHECK_FALSE(scene.execution.lender().is_draining());
  CHECK(scene.refusal_of(*client, wire::DrainPeer{"lab9", true}).message.find("lab9") !=
        std::string::npos);
}

TEST_CASE("of two peers with one name it must be said which, by the ids that are told") {
  SessionScene scene;
  PeerOffer offer;
  offer.name = "lab2";
  scene.apply(command::PeerUp{PeerId{14}, "life", "", offer, Instant{1}});
  const auto client = scene.connect();
  const std::string message = scene.refusal_of(*client, wire::ResumePeer{"lab2"}).message;
  CHECK(message.find("000000000000000c or 000000000000000e") != std::string::npos);
}

TEST_CASE("a worker discards its original only if an attached client has received the copy") {
  SessionScene scene;
  const JobId job = scene.submit(lab2);
  const Fence fence = scene.place(job, self);
  scene.run_here(job, fence, "out");
  const auto client = scene.connect(SessionScene::other_peer());
  const std::uint32_t question =
      client->ask(wire::FollowAttempt{fence, job, TaskId{0}, 0, 0, false});
  scene.until([&] { return client->output(question) == "out"; });
  scene.end_here(job, fence, Exited{3}, "out");
  CHECK(client->await<wire::AttemptOver>(question).outcome == Outcome{Exited{3}});
  client->ask_for<wire::ClusterStatus>(wire::AskCluster{});
  CHECK(scene.storage->attempts().find(fence) != nullptr);

  client->ask(wire::FollowAttempt{fence, job, TaskId{0}, 0, 0, true, true});
  scene.until([&] { return !scene.keeper->heard<wire::to_keeper::Discard>().empty(); });
  CHECK(scene.keeper->heard<wire::to_keeper::Discard>()[0].attempt == fence);
}

TEST_CASE("another peer with attached clients that is gone without a word may come back") {
  SessionScene scene;
  const JobId job = scene.submit(lab2);
  const Fence fence = scene.place(job, self);
  scene.run_here(job, fence, "out");
  auto client = scene.connect(SessionScene::other_peer());
  const std::uint32_t attached =
      client->ask(wire::FollowAttempt{fence, job, TaskId{0}, 0, 0, true});
  client->ask(wire::FollowAttempt{fence, job, TaskId{0}, 0, 0, false});
  scene.until([&] { return client->output(attached) == "out"; });
  client.reset();
  scene.until([&] { return scene.sessions.empty(); });
  CHECK(scene.execution.watch().is_attached(job));
  scene.router.lingering().clear();
  CHECK_FALSE(scene.execution.watch().is_attached(job));
}

TEST_CASE("another peer that was told all is not waited for") {
  SessionScene scene;
  const JobId job = scene.submit(lab2);
  const Fence fence = scene.place(job, self);
  scene.run_here(job, fence, "out");
  scene.end_here(job, fence, Exited{0}, "out");
  auto client = scene.connect(SessionScene::other_peer());
  client->await<wire::AttemptOver>(
      client->ask(wire::FollowAttempt{fence, job, TaskId{0}, 0, 0, true}));
  client.reset();
  scene.until([&] { return scene.sessions.empty(); });
  CHECK_FALSE(scene.execution.watch().is_attached(job));
}

TEST_CASE("who loses interest in an attempt just as it is over harms nobody") {
  SessionScene scene;
  const JobId job = scene.submit(lab2);
  const Fence fence = scene.place(job, self);
  scene.run_here(job, fence, "out");
  scene.end_here(job, fence, Exited{0}, "out");
  const auto client = scene.connect(SessionScene::other_peer());
  client->await<wire::Hello>(0);
  // Both come in one turn.
  client->say(5, wire::FollowAttempt{fence, job, TaskId{0}, 0, 0, false});
  client->say(0, wire::SignalExec{5, 0});
  client->ask_for<wire::ClusterStatus>(wire::AskCluster{});
  CHECK(client->told<wire::AttemptOver>(5).size() == 1);
}

TEST_CASE("a question elsewhere keeps its number to itself") {
  SessionScene scene;
  scene.link(lab2);
  const JobId job = scene.submit(lab2);
  scene.place(job, lab2);
  const auto client = scene.connect();
  client->say(60, follow_of(job));
  const std::uint32_t number = scene.asked<wire::Follow>(lab2).first;
  client->say(60, wire::SignalTask{job, TaskId{0}, 2});
  client->say(60, wire::FetchFile{job, TaskId{0}, "x", 0, 1});
  client->say(60, wire::WaitFor{{job}});
  scene.until([&] { return client->count(60) == 3; });
  CHECK(client->told<wire::Refused>(60).size() == 3);
  scene.at(lab2).say(number, wire::Output{at(0), "once", 0});
  scene.until([&] { return client->output(60) == "once"; });
  CHECK(scene.times_asked<wire::SignalTask>(lab2) == 0);
}

TEST_CASE("a job that is submitted starts at once, on a peer that has a link") {
  SessionScene scene;
  scene.peer_up(self, 8, gpl::peer::life_of(scene.keeper->hello.instance));
  scene.peer_up(lab2, 16);
  scene.peer_up(lab3, 16);
  scene.link(lab3);
  const auto client = scene.connect();
  wire::SubmitJob asked;
  asked.request = {3, 4};
  asked.job.spec.command = {"true"};
  asked.job.requirement.cpus = 12;
  const JobId job = client->ask_for<wire::Submitted>(asked).job;
  const ClusterState& state = *scene.cluster->replicated().state();
  REQUIRE(state.placed_of(job).size() == 1);
  CHECK(state.find_placed(state.placed_of(job)[0])->peer == lab3);
}

TEST_CASE("a submit is acknowledged once a second peer has its secrets, the first that can") {
  SessionScene scene;
  scene.link(lab2);
  scene.link(lab3);
  const auto client = scene.connect();
  wire::SubmitJob submit;
  submit.request = {3, 4};
  submit.job.spec.command = {"true"};
  submit.job.spec.secrets = {"TOKEN"};
  submit.secrets = {{"TOKEN", "v"}};
  const std::uint32_t question = client->ask(submit);
  const auto [refused, asked] = scene.asked<wire::KeepCopy>(lab2);
  CHECK(asked == wire::KeepCopy{{3, 4}, self, {}, submit.secrets});
  scene.at(lab2).say(refused, wire::Refused{125, "its disk is full", {}});
  const std::uint32_t kept = scene.asked<wire::KeepCopy>(lab3).first;
  client->ask_for<wire::ClusterStatus>(wire::AskCluster{});
  CHECK(client->count(question) == 0);
  scene.at(lab3).say(kept, wire::Done{});
  client->await<wire::Submitted>(question);
}

TEST_CASE("another peer has secrets kept here, and asks for them") {
  SessionScene scene;
  const auto client = scene.connect(SessionScene::other_peer());
  const std::vector<wire::Secret> secrets = {{"TOKEN", "v"}};
  CHECK(scene.refusal_of(*client, wire::AskSecrets{{3, 4}}).exit_code == 125);
  client->await<wire::Done>(client->ask(wire::KeepCopy{{3, 4}, lab2, {}, secrets}));
  CHECK(client->ask_for<wire::SecretsAre>(wire::AskSecrets{{3, 4}}).secrets == secrets);
}

TEST_CASE("another peer has a tree kept here, which is fetched from it") {
  SessionScene scene;
  const artifact::Manifest manifest{{tree_file("empty", "")}};
  const ContentId tree = id_of(encoded(manifest));
  const auto client = scene.connect(SessionScene::other_peer());
  const std::uint32_t question = client->ask(wire::KeepCopy{{3, 4}, lab2, {tree}, {}});
  scene.at(lab2).say(scene.asked<wire::FetchManifest>(lab2).first,
                     wire::TreePiece{encoded(manifest), true});
  client->await<wire::Done>(question);
  CHECK(scene.storage->store().is_whole(*artifact::Digest::from_bytes(tree)).value());
}

TEST_CASE("clients may go at any moment, whatever other peers are asked for them") {
  SessionScene scene;
  scene.link(lab2);
  const JobId job = scene.submit(lab2);
  const Fence fence = scene.place(job, lab2);
  auto client = scene.connect();
  client->ask(follow_of(job));
  client->ask(wire::SignalTask{job, TaskId{0}, 2});
  client->ask(wire::ExecInTask{job, {}, {"true"}});
  client->ask(wire::AskResults{job, {}});
  client->ask(wire::FetchFile{job, TaskId{0}, "x", 0, 1});
  scene.asked<wire::ExecInTask>(lab2);
  client.reset();
  scene.until([&] { return scene.sessions.empty(); });
  // A follow and a command are told to be of no interest any more.
  scene.until([&] { return scene.times_asked<wire::SignalExec>(lab2) == 2; });
  for (const auto& asked : scene.at(lab2).heard) scene.at(lab2).say(asked.question, wire::Done{});
  scene.end(fence, Exited{0});
  scene.connect()->ask_for<wire::ClusterStatus>(wire::AskCluster{});
}

}  // TEST_SUITE("client routing")
