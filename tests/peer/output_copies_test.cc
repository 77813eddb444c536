// Second copies of output: how they are recorded, deleted and read.
#include <doctest/doctest.h>

#include <cstdint>
#include <string>
#include <vector>

#include "peer/results/output_copies.h"
#include "peer/results/replicator.h"
#include "peer/results/result_eviction.h"
#include "session_scene.h"

TEST_SUITE("output copies") {

using namespace gpl;
using gpl::peer::test::SessionScene;

namespace {

struct CopyScene : SessionScene {
  const ClusterState& state() const { return *cluster->replicated().state(); }
  JobId submit_array(std::uint64_t last) {
    JobDescription job;
    job.spec.command = {"true"};
    Array array;
    array.tasks = {TaskId{0}, TaskId{last}};
    job.shape = array;
    job.retries = 1;
    return *apply(command::Submit{{9, ++requests}, {"", self, 0}, job, {}, Instant{1}}).job;
  }
  /// Runs task 0, which writes output.
  Fence run_on(JobId job, PeerId worker, int exit_code = 0) {
    const Fence fence = place(job, worker);
    command::Report report = report_of(fence, Exited{exit_code}, Instant{3});
    report.ends[0].results = TaskResults{.has_output = true};
    apply(report);
    return fence;
  }
  void record_copy(JobId job, const Fence& fence, PeerId holder) {
    apply(command::Copied{job,
                          fence.placing(),
                          {{fence.task, fence.task}},
                          command::Copied::What::output,
                          holder,
                          false,
                          Instant{4}});
  }
  void send_output(PeerId peer, std::uint32_t request, const Fence& fence, std::uint64_t offset,
                   const std::string& data) {
    wire::Output output{{fence.task, fence.attempt, wire::OutputStream::out, offset}, data};
    output.ends_attempt = data.empty();
    at(peer).say(request, output);
  }
};

wire::Follow logs_of(JobId job) { return {job, {}, {}, false}; }

}  // namespace

TEST_CASE("output continues from the copy where the worker broke off") {
  CopyScene scene;
  scene.link(CopyScene::lab2);
  scene.link(CopyScene::lab3);
  const JobId job = scene.submit_array(1);
  const Fence fence = scene.run_on(job, CopyScene::lab2);
  scene.record_copy(job, fence, CopyScene::lab3);
  const auto client = scene.connect();
  const std::uint32_t request = client->ask(logs_of(job));
  scene.send_output(CopyScene::lab2, scene.asked<wire::Follow>(CopyScene::lab2).first, fence, 0,
                    "abc");
  scene.until([&] { return client->output(request) == "abc"; });
  CHECK(scene.times_asked<wire::Follow>(CopyScene::lab3) == 0);
  scene.unlink(CopyScene::lab2);
  scene.at(CopyScene::lab2).hang_up();

  const auto [number, rest] = scene.asked<wire::Follow>(CopyScene::lab3);
  CHECK(*rest.ran_on == CopyScene::lab2);
  REQUIRE(rest.from.size() == 1);
  CHECK(rest.from[0].offset == 3);
  scene.send_output(CopyScene::lab3, number, fence, 3, "def");
  scene.send_output(CopyScene::lab3, number, fence, 6, "");
  scene.at(CopyScene::lab3).say(number, wire::Done{});
  client->await<wire::Done>(request);
  CHECK(client->output(request) == "abcdef");
  CHECK(client->told<wire::Output>(request).size() == 2);
}

TEST_CASE("only the last attempt of a task is required") {
  CopyScene scene;
  scene.link(CopyScene::lab3);
  const JobId job = scene.submit_array(1);
  scene.run_on(job, CopyScene::lab2, 1);
  const Fence second = scene.run_on(job, CopyScene::lab3);
  const auto client = scene.connect();
  const std::uint32_t request = client->ask(logs_of(job));
  const std::uint32_t number = scene.asked<wire::Follow>(CopyScene::lab3).first;
  scene.send_output(CopyScene::lab3, number, second, 0, "again");
  SUBCASE("it is confirmed") {
    scene.send_output(CopyScene::lab3, number, second, 5, "");
    scene.at(CopyScene::lab3).say(number, wire::Done{});
    client->await<wire::Done>(request);
  }
  SUBCASE("it is not confirmed") {
    scene.at(CopyScene::lab3).say(number, wire::Done{});
    CHECK(client->await<wire::Refused>(request).message ==
          "the output of task 0 of job 1 is no longer stored: it was deleted from lab3");
  }
}

TEST_CASE(
    "a copy is recorded, and is dropped under disk pressure only if its worker is connected") {
  CopyScene scene;
  scene.link(CopyScene::lab2);
  peer::ClusterEvents events;
  peer::LocalAttempts attempts([](JobId) {});
  peer::Mirrors mirrors({scene.local.loop, scene.storage->pool(), scene.cluster->far(), attempts,
                         CopyScene::self, scene.folder / "copies", std::uint64_t{1} << 20U, 1,
                         [](PeerId) { return "lab2"; }, [](PeerId) { return true; },
                         [](JobId) { return false; }, [&] { return &scene.state(); },
                         [](const std::string& note) { FAIL(note); }});
  peer::DiskSpace space{900, 1000};
  bool is_linked = true;
  const auto links = [&](PeerId) { return is_linked; };
  peer::OutputCopies output(
      {CopyScene::self, scene.local.loop, scene.cluster->far(), mirrors, attempts, links,
       [](const Fence&) { return false; },
       [&](std::uint64_t bytes, bool) { return space.has_room_for_copy(bytes); },
       [](const std::string& note) { FAIL(note); }},
      events);
  peer::FileCopies& files = scene.execution.file_copies();
  const peer::Replicator replicator(
      {scene.local, scene.cluster->replicated(), output, files, files, links}, events);
  peer::ResultEviction eviction({scene.local.loop, scene.results.store(),
                                 [&] { return &scene.state(); }, links, [&] { return space; },
                                 &mirrors, [](const peer::MirrorSubject&) { return false; }});
  const JobId job = scene.submit();
  const Fence fence = scene.run_on(job, CopyScene::lab2);
  const auto holder = [&] { return scene.state().stored(job).at(0).output_copy; };

  events.job_ended.publish(job);
  // The worker has no record of it, so the attempt is requested by itself.
  scene.at(CopyScene::lab2)
      .say(scene.asked<wire::FollowAttempt>(CopyScene::lab2).first, wire::AttemptOver{});
  const std::uint32_t number = scene.asked<wire::FollowAttempt>(CopyScene::lab2, 2).first;
  scene.send_output(CopyScene::lab2, number, fence, 0, "hello");
  scene.at(CopyScene::lab2).say(number, wire::AttemptOver{Exited{0}, {}});
  scene.until([&] { return holder() == CopyScene::self; });

  space.free_bytes = 10;
  is_linked = false;
  eviction.check([](JobId) { return Duration(); });
  CHECK(mirrors.has(fence));
  is_linked = true;
  eviction.check([](JobId) { return Duration(); });
  scene.until([&] { return holder() == PeerId{}; });
  CHECK_FALSE(mirrors.has(fence));
}

}  // TEST_SUITE("output copies")
