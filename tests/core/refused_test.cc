#include <doctest/doctest.h>

#include "gpl/core/explain.h"
#include "scheduler_scene.h"

/// What a peer could not begin, for a reason that lies in it.
TEST_SUITE("refused") {

using namespace gpl;
using namespace gpl::scheduler_test;
using Refusal = TasksEnd::Refusal;

namespace {

struct Refusing : Scene {
  using Scene::Scene;
  void refuse(JobId job, Refusal how) {
    const Fence fence = first_attempt(state, state.placed_of(job).front());
    command::Report report = report_of(fence, FailedToStart{28, 125, "no space"}, now());
    report.ends.front().refusal = how;
    apply(report);
  }
};

}  // namespace

TEST_CASE("a job that one peer cannot begin is placed on another, and has lost no try") {
  for (const Refusal how : {Refusal::not_now, Refusal::cannot}) {
    Refusing scene({machine(4), machine(4)});
    const JobId job = scene.submit(for_cpus(1));
    scene.pass();
    const Names first = scene.where(job);
    scene.refuse(job, how);
    CHECK(scene.state.find_job(job)->waiting_count == 1);
    scene.pass();
    REQUIRE(scene.where(job).size() == 1);
    CHECK(scene.where(job) != first);
  }
}

TEST_CASE("a job whose program one peer lacks waits for another that has paused it") {
  Refusing scene({machine(4), machine(4)});
  const JobId job = scene.submit(for_cpus(1));
  scene.pass();
  const Fence fence = first_attempt(scene.state, scene.state.placed_of(job).front());
  command::Report report =
      report_of(fence, FailedToStart{2, 127, "absent", false, true}, scene.now());
  report.ends.front().refusal = Refusal::cannot;
  scene.apply(report);
  scene.pass();
  const Names other = scene.where(job);
  scene.refuse(job, Refusal::not_now);
  scene.pass();
  CHECK(scene.waits(job));
  scene.now_ms += 1000;
  scene.pass();
  CHECK(scene.where(job) == other);
}

TEST_CASE("what the only peer cannot begin now waits, says so, and is tried again there") {
  Refusing scene({machine(4)});
  const JobId job = scene.submit(for_cpus(1));
  scene.pass();
  scene.refuse(job, Refusal::not_now);
  const Scheduler::Pass pass = scene.pass();
  CHECK(scene.waits(job));
  CHECK(pass.again_at == scene.now() + seconds(1));
  CHECK(explain_job(scene.state, job, scene.now()).explanation.headline ==
        "waiting: lab1 could not start it (no space). Retrying in 1s");
  // Others that ask for no more are not kept from it.
  const JobId other = scene.submit(for_cpus(1));
  scene.pass();
  CHECK(scene.where(other) == Names{"lab1"});
  scene.now_ms += 30'000;
  scene.pass();
  CHECK(scene.where(job) == Names{"lab1"});
}

TEST_CASE("the pause after a refusal starts short, doubles, and has a cause") {
  Refusing scene({machine(4)});
  const JobId job = scene.submit(for_cpus(1));
  for (const std::int64_t pause : {1, 2, 4, 8, 16, 30, 30}) {
    scene.pass();
    scene.refuse(job, Refusal::not_now);
    CHECK(scene.pass().again_at == scene.now() + seconds(pause));
    CHECK(explain_job(scene.state, job, scene.now()).explanation.headline ==
          "waiting: lab1 could not start it (no space). Retrying in " + std::to_string(pause) +
              "s");
    scene.now_ms += pause * 1000;
  }
}

TEST_CASE("what no peer can begin fails as the last one said") {
  Refusing scene({machine(4), machine(4)});
  const JobId job = scene.submit(for_cpus(1));
  scene.pass();
  scene.refuse(job, Refusal::cannot);
  scene.pass();
  scene.refuse(job, Refusal::cannot);
  REQUIRE(scene.state.find_job(job)->has_ended());
  CHECK(scene.state.ended(job).front().outcome == Outcome{FailedToStart{28, 125, "no space"}});
}

}  // TEST_SUITE("refused")
