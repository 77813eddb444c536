#include "peer/execution/preparation/preparation.h"

#include <doctest/doctest.h>

#include "session_scene.h"

TEST_SUITE("preparation") {

using namespace gpl;
using namespace gpl::peer;
using gpl::peer::test::SessionScene;

namespace {

TasksOrder order_of(const Fence& attempt, JobId job, JobDescription description) {
  return {{attempt, job, {}, std::move(description)}};
}

JobDescription with_a_secret() {
  JobDescription description;
  description.spec.command = {"true"};
  description.spec.secrets = {"TOKEN"};
  return description;
}

JobId submit_at_lab2(SessionScene& scene, const JobDescription& description) {
  const command::Submit submit{{9, 99}, {"", SessionScene::lab2, 0}, description, {}, Instant{1}};
  return *scene.apply(submit).job;
}

}  // namespace

TEST_CASE("an attempt that needs nothing is started in the same turn") {
  SessionScene scene;
  Preparation& preparation = scene.execution.preparation();
  const JobId job = scene.submit();
  const Fence attempt = scene.place(job, SessionScene::self);
  preparation.begin(order_of(attempt, job, {}));
  CHECK_FALSE(preparation.stop(attempt));  // it is with the keeper
  scene.until([&] { return !scene.keeper->heard<wire::to_keeper::Start>().empty(); });
  CHECK(scene.keeper->heard<wire::to_keeper::Start>().front().order.fence == attempt);
}

TEST_CASE("secrets that nobody has now are looked for again after a while") {
  SessionScene scene;
  scene.link(SessionScene::lab2);
  gpl::peer::test::FarPeer& home = scene.at(SessionScene::lab2);
  std::int64_t looks = 0;
  home.answers = [&](std::uint32_t question, const wire::Question& asked) {
    CHECK(std::holds_alternative<wire::AskSecrets>(asked));
    ++looks;
    home.say(question, wire::Refused{125, "they are gone", {}});
  };
  const JobDescription description = with_a_secret();
  const JobId job = submit_at_lab2(scene, description);
  const Fence attempt = scene.place(job, SessionScene::self);
  Preparation& preparation = scene.execution.preparation();
  preparation.begin(order_of(attempt, job, description));
  const Moment began = scene.loop->now();
  scene.asked<wire::AskSecrets>(SessionScene::lab2);
  while (scene.loop->now() < began + milliseconds(200)) scene.loop->run_one(milliseconds(20));
  CHECK(looks <= 1 + (scene.loop->now() - began).count_ms / 2000);
  CHECK(scene.keeper->heard<wire::to_keeper::Start>().empty());
  CHECK(preparation.stop(attempt));
}

TEST_CASE("of tasks that are prepared together only those are started that are still wanted") {
  SessionScene scene;
  scene.link(SessionScene::lab2);
  gpl::peer::test::FarPeer& home = scene.at(SessionScene::lab2);
  std::vector<std::uint32_t> questions;
  home.answers = [&](std::uint32_t question, const wire::Question&) {
    questions.push_back(question);
  };
  const JobDescription description = with_a_secret();
  const JobId job = submit_at_lab2(scene, description);
  const Fence first = scene.place(job, SessionScene::self);
  const auto task = [&](std::uint64_t number) {
    return Fence{first.epoch, first.attempt, TaskId{number}};
  };
  Preparation& preparation = scene.execution.preparation();
  preparation.begin({{task(0), job, {}, description}, {TaskId{1}}});
  preparation.keeper_lost();
  preparation.begin({{task(2), job, {}, description}, {TaskId{3}, TaskId{4}, TaskId{5}}});
  CHECK_FALSE(preparation.stop(task(1)));
  CHECK(preparation.stop(task(2)));
  CHECK(preparation.stop(task(4)));
  scene.until([&] { return questions.size() == 2; });
  for (const std::uint32_t question : questions)
    home.say(question, wire::SecretsAre{{{"TOKEN", "xyzzy"}}});
  scene.until([&] { return !scene.keeper->heard<wire::to_keeper::Start>().empty(); });
  const std::vector<wire::to_keeper::Start> starts = scene.keeper->heard<wire::to_keeper::Start>();
  REQUIRE(starts.size() == 1);
  CHECK(starts.front().order.fence == task(3));
  CHECK(starts.front().others == std::vector{TaskId{5}});
}

}  // TEST_SUITE("preparation")
