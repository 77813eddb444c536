#include <doctest/doctest.h>

#include "gpl/core/worker.h"
#include "scheduler_scene.h"

TEST_SUITE("early release") {

using namespace gpl;
using namespace gpl::scheduler_test;

namespace {

/// One machine with one card, and its worker.
struct SavingScene : Scene {
  Worker worker{{}, PeerId{1}, 1};
  std::size_t starts = 0;

  SavingScene() {
    add(machine(1, {24}));
    worker.keeper_listed("life");
    worker.offers(state.find_peer(PeerId{1})->offer);
  }

  void advance(std::int64_t ms) {
    for (const std::int64_t step : {std::int64_t{0}, ms}) {
      now_ms += step;
      worker.renewed({{1, Moment{now_ms}}, {}, 0, state.epoch()});
      worker.look({{Moment{now_ms}, now()}, state, 0});
      const WorkerOutput output = worker.take_output();
      starts += output.start.size();
      for (const Command& command : output.report) apply(command);
      worker.reported(Moment{now_ms}, true);
      pass();
    }
  }

  /// The job's process exits, and leaves files that are not durable yet.
  Fence exit_unsaved(JobId job, int code = 0) {
    advance(0);
    REQUIRE(!waits(job));
    const Fence fence = first_attempt(state, state.placed_of(job).front());
    worker.ended({fence, now(), Exited{code}, now()}, true);
    advance(50);
    return fence;
  }
};

}  // namespace

TEST_CASE("the card is free before the outcome, for at most two unsaved attempts") {
  SavingScene scene;
  for (int job = 0; job < 4; ++job) scene.submit(for_cards(1));
  const Fence first = scene.exit_unsaved(JobId{1});
  scene.exit_unsaved(JobId{2});
  scene.exit_unsaved(JobId{3});
  scene.restore_snapshot();
  CHECK(scene.waits(JobId{4}));
  CHECK(scene.state.accounts().use_of("").regular.gpus == 1);
  CHECK(!scene.state.find_job(JobId{1})->has_ended());

  scene.worker.saved(first);
  scene.advance(50);
  scene.advance(50);
  CHECK(scene.state.outcome_of(JobId{1}, {}) == Outcome{Exited{0}});
  CHECK(scene.state.find_job(JobId{1})->setups->at(0).gpus.size() == 1);
  CHECK(!scene.waits(JobId{4}));
}

TEST_CASE("a card on which a task has failed gets no other before the outcome") {
  for (const int code : {0, 1}) {
    SavingScene scene;
    const JobId job = scene.submit(array_of(3, for_cards(1)));
    scene.exit_unsaved(job, code);
    scene.advance(2000);
    CHECK(scene.where(job).size() == (code == 0 ? 2 : 1));
  }
}

TEST_CASE("a slow save does not cost the next stage its turn") {
  SavingScene scene;
  JobDescription stage = for_cards(1);
  stage.after.push_back({scene.submit(for_cards(1))});
  const JobId next = scene.submit(stage);
  scene.submit(for_cards(1));
  const Fence first = scene.exit_unsaved(JobId{1});
  scene.advance(60'000);
  scene.worker.saved(first);
  scene.advance(0);
  CHECK(!scene.waits(next));
}

TEST_CASE("an attempt without resources is lost, not started again, if its keeper forgets it") {
  SavingScene scene;
  const JobId job = scene.submit(for_cards(1));
  scene.exit_unsaved(job);
  scene.worker.keeper_lost();
  scene.worker.keeper_listed("life");
  scene.advance(0);
  CHECK(scene.starts == 1);
  CHECK(std::holds_alternative<Lost>(scene.state.outcome_of(job, {}).value()));
}

}  // TEST_SUITE("early release")
