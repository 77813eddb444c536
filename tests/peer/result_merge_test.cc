#include "peer/results/result_merge.h"

#include <doctest/doctest.h>

#include "gpl/migrate/replay_rules.h"

#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "gpl/core/cluster_state.h"

TEST_SUITE("result merge") {

using namespace gpl;
using namespace gpl::peer;

namespace {

struct MergeScene {
  using Cause = wire::MissingFiles::Cause;
  static constexpr PeerId home{1};
  static constexpr PeerId worker{2};
  static constexpr PeerId spare{3};
  ClusterState state;
  JobId job;

  explicit MergeScene(JobShape shape = gpl::Single{}, OnLoss on_loss = OnLoss::wait,
                      bool records_results = true, bool has_checkpoint = false)
      : state(records_results ? nullptr : migrate::rules_of_level) {
    for (const PeerId peer : {home, worker, spare}) {
      PeerOffer offer;
      offer.name = name_of(peer);
      offer.host.cpus = 8;
      apply(command::PeerUp{peer, "life", "", offer, Instant{1}});
    }
    JobDescription description;
    description.spec.command = {"true"};
    description.shape = std::move(shape);
    description.on_loss = on_loss;
    if (has_checkpoint) description.checkpoint.emplace().folder = "ckpt";
    job = *apply(command::Submit{{1, 1}, {"", home, 0}, description, {}, Instant{1}}).job;
  }

  static std::string name_of(PeerId peer) { return "lab" + std::to_string(peer.value); }
  Applied apply(const Command& command) {
    Applied applied = state.apply(command);
    REQUIRE_FALSE(applied.refused.has_value());
    return applied;
  }
  PlacingName place(TaskRange tasks, PeerId peer) {
    const command::Placing placing{tasks, peer, Allocation{1, 0, {}, ""}};
    return {0, apply(command::Place{job, placing, Instant{100'000}}).placed.at(0)};
  }
  PlacingName run(TaskRange tasks, PeerId peer) {
    const PlacingName placing = place(tasks, peer);
    TasksEnd end{tasks, Exited{0}};
    end.results = TaskResults{false, true, true};
    apply(command::Report{placing, {end}, Instant{100'000}, seconds(1), Instant{101'000}});
    return placing;
  }
  void remove(PeerId peer) {
    apply(command::PeerDown{peer, Instant{4}});
    apply(command::PeerForgotten{peer, Instant{5}});
  }
  static wire::ResultFile file(PlacingName placing, std::uint64_t task, const std::string& path,
                               std::vector<PeerId> holders) {
    wire::ResultFile made{TaskId{task}, path};
    made.attempt = {placing.epoch, placing.attempt, TaskId{task}};
    made.stored = std::optional(wire::StoredFile{"hash", std::move(holders)});
    return made;
  }
  wire::Results merge(const ResultListings& listings, std::optional<TaskRange> tasks = {}) const {
    return merge_results({state, *state.find_job(job), tasks, false, name_of}, listings).results;
  }
};

constexpr TaskRange task_range(std::uint64_t first, std::uint64_t last) {
  return {TaskId{first}, TaskId{last}};
}

}  // namespace

TEST_CASE("a file that two peers hold is listed once, with both") {
  MergeScene scene;
  const PlacingName placing = scene.run(task_range(0, 0), MergeScene::worker);
  ResultListings listings;
  for (const PeerId peer : {MergeScene::home, MergeScene::worker})
    listings[peer].files = {MergeScene::file(placing, 0, "model.pt", {peer})};
  const wire::Results results = scene.merge(listings);
  REQUIRE(results.files.size() == 1);
  CHECK(results.files[0].stored->value().holders.size() == 2);
  CHECK(results.missing->empty());
}

TEST_CASE("tasks whose files are missing are named with the cause") {
  MergeScene scene(Array{task_range(0, 5), std::nullopt});
  const PlacingName here = scene.run(task_range(0, 1), MergeScene::home);
  scene.run(task_range(2, 5), MergeScene::worker);
  ResultListings listings;
  listings[MergeScene::home].files = {MergeScene::file(here, 0, "a", {MergeScene::home}),
                                      MergeScene::file(here, 1, "b", {MergeScene::home})};
  auto cause = MergeScene::Cause::unreachable;
  SUBCASE("the worker does not respond") {}
  SUBCASE("the worker has left") {
    scene.remove(MergeScene::worker);
    cause = MergeScene::Cause::lost;
  }
  SUBCASE("the worker no longer has them") {
    listings[MergeScene::worker];
    cause = MergeScene::Cause::deleted;
  }
  const wire::Results results = scene.merge(listings);
  CHECK(results.files.size() == 2);
  REQUIRE(results.missing->size() == 1);
  CHECK(results.missing->front().cause == cause);
  CHECK(results.missing->front().tasks == std::vector{task_range(2, 5)});
  CHECK(results.lacking.find("tasks 2-5 of job 1") != std::string::npos);
  CHECK(results.lacking.find("lab2") != std::string::npos);
  CHECK(scene.merge(listings, task_range(0, 1)).missing->empty());
}

TEST_CASE("a second copy names the files that only the lost worker had") {
  MergeScene scene;
  const PlacingName placing = scene.run(task_range(0, 0), MergeScene::worker);
  scene.remove(MergeScene::worker);
  ResultListings listings;
  listings[MergeScene::home].files = {MergeScene::file(placing, 0, "log.txt", {}),
                                      MergeScene::file(placing, 0, "model.pt", {MergeScene::home})};
  const wire::Results results = scene.merge(listings);
  REQUIRE(results.files.size() == 2);
  CHECK(results.files[0].stored->value().unavailable ==
        "is lost with lab2, which left the cluster");
  CHECK(results.files[1].stored->value().unavailable.empty());
  CHECK(results.lacking.empty());
  REQUIRE(results.missing->size() == 1);
  CHECK(results.missing->front().cause == MergeScene::Cause::lost);
}

TEST_CASE("a task that was retried elsewhere misses nothing from the lost peer") {
  MergeScene scene(gpl::Single{}, OnLoss::retry);
  scene.place(task_range(0, 0), MergeScene::worker);
  scene.remove(MergeScene::worker);
  const PlacingName second = scene.run(task_range(0, 0), MergeScene::spare);
  ResultListings listings;
  listings[MergeScene::spare].files = {MergeScene::file(second, 0, "a", {MergeScene::spare})};
  CHECK(scene.merge(listings).missing->empty());
}

TEST_CASE("the declared files of an earlier attempt are missed if the job may have resumed") {
  bool has_checkpoint = false;
  SUBCASE("it started from scratch") {}
  SUBCASE("it has a checkpoint") { has_checkpoint = true; }
  MergeScene scene(gpl::Single{}, OnLoss::retry, true, has_checkpoint);
  const PlacingName first = scene.place(task_range(0, 0), MergeScene::worker);
  TasksEnd interrupted{task_range(0, 0), Lost{"restarted"}};
  interrupted.began = true;
  interrupted.results = TaskResults{false, true, true};
  scene.apply(command::Report{first, {interrupted}, Instant{1}, seconds(1), Instant{2}});
  const PlacingName second = scene.run(task_range(0, 0), MergeScene::spare);
  ResultListings listings;
  listings[MergeScene::spare].files = {MergeScene::file(second, 0, "out/2", {MergeScene::spare})};
  CHECK((scene.merge(listings).lacking.find("are on lab2") != std::string::npos) == has_checkpoint);
  listings[MergeScene::home].files = {MergeScene::file(first, 0, "out/1", {MergeScene::home})};
  CHECK(scene.merge(listings).lacking.empty());
  CHECK(scene.merge(listings).files.size() == 2);
}

TEST_CASE("the unverified files of an attempt do not count once a retry has succeeded") {
  MergeScene scene(gpl::Single{}, OnLoss::retry);
  const PlacingName first = scene.place(task_range(0, 0), MergeScene::worker);
  scene.remove(MergeScene::worker);
  ResultListings listings;
  wire::Results& listing = listings[MergeScene::spare];
  listing.files = {MergeScene::file(first, 0, "torn", {MergeScene::spare})};
  listing.missing->push_back(
      {{task_range(0, 0)}, MergeScene::Cause::unverified, "restarted", listing.files[0].attempt});
  CHECK(scene.merge(listings).lacking == "job 1: restarted");
  const PlacingName second = scene.run(task_range(0, 0), MergeScene::spare);
  listing.files.push_back(MergeScene::file(second, 0, "whole", {MergeScene::spare}));
  const wire::Results results = scene.merge(listings);
  CHECK(results.lacking.empty());
  REQUIRE(results.files.size() == 1);
  CHECK(results.files[0].path == "whole");
}

TEST_CASE("a task that ended after its worker listed its files is not reported as deleted") {
  MergeScene scene;
  scene.run(task_range(0, 0), MergeScene::worker);
  const ResultQuery query{scene.state,         *scene.state.find_job(scene.job), {}, true,
                          MergeScene::name_of, std::vector<TaskRange>()};
  CHECK(merge_results(query, {{MergeScene::worker, {}}}).results.missing->empty());
}

TEST_CASE("the files of an earlier attempt do not stand in for those of the last one") {
  MergeScene scene;
  const PlacingName placing = scene.run(task_range(0, 0), MergeScene::worker);
  ResultListings listings;
  listings[MergeScene::spare].files = {
      MergeScene::file({0, AttemptId{placing.attempt.value - 1}}, 0, "a", {MergeScene::spare})};
  CHECK(scene.merge(listings).missing->size() == 1);
}

TEST_CASE("a job of an earlier release misses nothing if its worker was only renamed") {
  MergeScene scene(gpl::Single{}, OnLoss::wait, false);
  const PlacingName placing = scene.place(task_range(0, 0), MergeScene::worker);
  const TasksEnd end{task_range(0, 0), Exited{0}};
  scene.apply(command::Report{placing, {end}, Instant{100'000}, seconds(1), Instant{101'000}});
  PeerOffer offer;
  offer.name = "renamed";
  scene.apply(command::PeerUp{MergeScene::worker, "life", "life", offer, Instant{102'000}});
  ResultListings listings;
  listings[MergeScene::home];
  CHECK(scene.merge(listings).lacking.find("lost with lab2") != std::string::npos);
  listings[MergeScene::worker].files = {MergeScene::file(placing, 0, "a", {MergeScene::worker})};
  CHECK(scene.merge(listings).lacking.empty());
  listings[MergeScene::worker].files[0].stored->value().is_from_checkpoint = true;
  CHECK(scene.merge(listings).lacking.find("lost with lab2") != std::string::npos);
}

}  // TEST_SUITE("result merge")
