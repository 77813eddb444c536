#include "gpl/core/explain.h"
#include "gpl/core/job_selector.h"
#include "gpl/core/prng.h"
#include "scheduler_scene.h"

TEST_SUITE("gang arrays") {

using namespace gpl;
using namespace gpl::scheduler_test;

namespace {

JobDescription pairs_of_nodes(std::uint64_t tasks, std::optional<std::uint64_t> limit = {}) {
  JobDescription job = array_of(tasks, for_cpus(1));
  std::get<Array>(job.shape).limit = limit;
  set_gang(job.shape, Gang{2, ""});
  return job;
}

struct GangArrayScene : Scene {
  JobId job;

  explicit GangArrayScene(const JobDescription& asked)
      : Scene({machine(2), machine(2), machine(2)}) {
    job = submit(asked);
    pass();
  }
  const JobRecord& record() const { return *state.find_job(job); }
  const PlacedTasks* node(std::uint64_t task, std::uint32_t number) const {
    for (const AttemptId id : state.placed_of(job))
      if (has_task(state.find_placed(id)->tasks, id_of_node({task}, number)))
        return state.find_placed(id);
    return nullptr;
  }
  Fence attempt(std::uint64_t task, std::uint32_t number) const {
    REQUIRE(node(task, number) != nullptr);
    return first_attempt(state, node(task, number)->name.attempt);
  }
  void end_node(std::uint64_t task, std::uint32_t number, const Outcome& outcome,
                TasksEnd::Refusal refusal = {}) {
    command::Report ended = report_of(attempt(task, number), outcome, now());
    ended.ends.front().refusal = refusal;
    apply(ended);
    restore_snapshot();
  }
  void pass_later() {
    now_ms += 60'000;
    pass();
  }
};

}  // namespace

TEST_CASE("the limit of an array counts gangs, until their last node has ended") {
  GangArrayScene scene(pairs_of_nodes(3, 2));
  CHECK(scene.state.placed_of(scene.job).size() == 4);
  scene.end_node(0, 0, Exited{0});
  CHECK(scene.record().under_way_count == 2);
  CHECK(scene.pass().gangs.empty());
  scene.end_node(0, 1, Exited{0});
  CHECK(scene.record().ended_count == 1);
  CHECK(scene.state.stored(scene.job).size() == 2);
  CHECK(scene.pass().gangs.size() == 1);
}

TEST_CASE("a failed node stops and retries only its own task") {
  JobDescription asked = pairs_of_nodes(2);
  asked.retries = 1;
  GangArrayScene scene(asked);
  for (const int code : {3, 7}) {
    scene.end_node(1, 1, Exited{code});
    CHECK(!scene.node(1, 0)->cancelled.empty());
    CHECK(scene.node(0, 0)->cancelled.empty());
    scene.end_node(1, 0, Cancelled{15});
    scene.pass_later();
  }
  CHECK(scene.state.outcome_of(scene.job, {1}) == Outcome{Exited{7}});
  CHECK(scene.state.try_of(scene.job, id_of_node({1}, 1)) == 2);
  CHECK(scene.state.try_of(scene.job, {0}) == 1);
}

TEST_CASE("a node that stops after another has failed is not explained as cancelled") {
  GangArrayScene scene(pairs_of_nodes(1));
  const auto headline = [&] {
    return explain_job(scene.state, scene.job, scene.now()).explanation.headline;
  };
  scene.end_node(0, 1, Exited{3});
  CHECK(headline().ends_with(", stopping because another node failed"));
  scene.apply(command::Cancel{scene.job, TaskRange{}, scene.now()});
  CHECK(headline().ends_with(", being cancelled"));
}

TEST_CASE("a cancelled gang is not retried, even if its node 0 has already failed") {
  JobDescription asked = pairs_of_nodes(2);
  asked.retries = 1;
  GangArrayScene scene(asked);
  scene.end_node(0, 0, Exited{1});
  scene.apply(command::Cancel{scene.job, TaskRange{}, scene.now()});
  scene.end_node(0, 1, Cancelled{});
  CHECK(scene.state.outcome_of(scene.job, {0}) == Outcome{Cancelled{}});
  CHECK(scene.node(1, 1)->cancelled.empty());
}

TEST_CASE("preemption stops one gang of an array, which uses no retry") {
  JobDescription asked = pairs_of_nodes(2);
  asked.preemptible = true;
  GangArrayScene scene(asked);
  scene.apply(command::Preempt{scene.node(0, 1)->name, scene.now()});
  CHECK(!*scene.node(1, 0)->is_preempted);
  scene.end_node(0, 0, Exited{1});
  scene.end_node(0, 1, Cancelled{15});
  scene.pass_later();
  CHECK(scene.node(0, 1) != nullptr);
}

TEST_CASE("the failure limit counts gangs, and stops all nodes of the others") {
  JobDescription asked = pairs_of_nodes(9, 2);
  asked.max_failures = 2;
  GangArrayScene scene(asked);
  for (const std::uint64_t task : {0U, 1U}) {
    CHECK(!scene.record().failed_too_often);
    for (const std::uint32_t node : {0U, 1U}) scene.end_node(task, node, Exited{1});
    scene.pass_later();
  }
  CHECK(!scene.node(2, 1)->cancelled.empty());
  CHECK(scene.record().waiting_count == 0);
}

TEST_CASE("with the policy fail, a lost node ends the array even after its partner has failed") {
  JobDescription asked = pairs_of_nodes(3, 1);
  asked.on_loss = OnLoss::fail;
  GangArrayScene scene(asked);
  scene.end_node(0, 0, Exited{1});
  scene.end_node(0, 1, Lost{""});
  CHECK(scene.record().has_ended());
}

TEST_CASE("gangs that one peer refuses together all move to other peers") {
  GangArrayScene scene(pairs_of_nodes(3));
  const PeerId refuser = scene.node(0, 0)->peer;
  REQUIRE(scene.state.placed_on(refuser).size() == 2);
  for (const AttemptId id : scene.state.placed_on(refuser)) {
    const TaskId node = first_attempt(scene.state, id).task;
    scene.end_node(array_task_of(node).value, node_number_of(node), FailedToStart{},
                   TasksEnd::Refusal::cannot);
    scene.end_node(array_task_of(node).value, 1 - node_number_of(node), Cancelled{});
  }
  scene.pass_later();
  CHECK(scene.record().ended_count == 0);
  CHECK(scene.state.placed_on(refuser).empty());
}

TEST_CASE("a node without a checkpoint resumes from node 0 of its own task") {
  JobDescription asked = pairs_of_nodes(2);
  asked.checkpoint = CheckpointWish{"ck"};
  GangArrayScene scene(asked);
  const ContentId saved(32, 'x');
  scene.apply(command::Checkpoint{scene.attempt(1, 0), saved, "", {PeerId{1}}, scene.now()});
  CHECK(scene.record().tree_of(id_of_node({1}, 1)) == saved);
  CHECK(scene.record().tree_of(id_of_node({0}, 1)).empty());
}

TEST_CASE("an array of gangs ends and passes the audit, however its nodes end") {
  const std::vector<Outcome> outcomes = {
      Exited{0},  Exited{0},      Exited{0}, Exited{1},
      TimedOut{}, Lost{"", true}, Lost{""},  Cancelled{0, RequeueRequest::requeue}};
  for (std::uint64_t seed = 0; seed < 40; ++seed) {
    CAPTURE(seed);
    Prng dice(seed);
    JobDescription asked = pairs_of_nodes(6);
    set_gang(asked.shape, Gang{1, "", 2});
    asked.retries = 1;
    asked.on_loss = static_cast<OnLoss>(seed % 4);
    GangArrayScene scene(asked);
    while (!scene.record().has_ended()) {
      const std::vector<AttemptId> nodes = scene.state.placed_of(scene.job);
      REQUIRE(!nodes.empty());
      const TaskId id = first_attempt(scene.state, nodes[dice.below(nodes.size())]).task;
      if (dice.one_in(12)) scene.apply(command::Cancel{scene.job, TaskRange{id, id}, scene.now()});
      scene.end_node(array_task_of(id).value, node_number_of(id),
                     outcomes[dice.below(outcomes.size())]);
      scene.pass_later();
    }
    scene.apply(command::Prune{{scene.job}, scene.now()});
    scene.restore_snapshot();
  }
}

TEST_CASE("JOB.TASK.NODE selects a node that the array has") {
  const auto selected = [](const char* text) {
    return tasks_among(pairs_of_nodes(4).shape, *parse_job_selector(text).value().ranges[0].tasks);
  };
  CHECK(format_task_id(selected("5.3.1").at(0).first) == "3.1");
  CHECK(selected("5.3.2").empty());
  CHECK(selected("5.4.1").empty());
  CHECK(!parse_job_selector("5.3.256").ok());
}
}  // TEST_SUITE("gang arrays")
