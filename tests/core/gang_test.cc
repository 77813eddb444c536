#include <cstdlib>
#include <map>

#include "gpl/core/prng.h"
#include "scheduler_scene.h"

TEST_SUITE("gangs") {

using namespace gpl;
using namespace gpl::scheduler_test;

namespace {

JobDescription gang_of(std::uint32_t nodes, int cpus = 1, std::uint32_t more = 0) {
  JobDescription job = for_cpus(cpus);
  job.shape = Gang{nodes, "", more};
  return job;
}

void end_next(Scene& scene, JobId job, const Outcome& outcome) {
  scene.apply(report_of(first_attempt(scene.state, scene.state.placed_of(job).front()), outcome,
                        scene.now()));
}

/// Singles come for ever, faster than they end: a peer is never empty by chance.
void flood(std::uint64_t seed) {
  Prng dice(seed);
  const auto peers = static_cast<std::uint32_t>(dice.between(2, 4));
  Scene scene(std::vector<PeerOffer>(peers, machine(3)));
  constexpr std::uint64_t longest = 4;
  std::map<AttemptId, std::uint64_t> ends;
  std::vector<JobId> gangs;
  const auto has_ended = [&](JobId job) { return scene.state.find_job(job)->has_ended(); };
  for (std::uint64_t second = 0;
       gangs.size() < 3 || !std::all_of(gangs.begin(), gangs.end(), has_ended); ++second) {
    // What is in front of each ends, then the gang itself.
    REQUIRE(second < 3 * 5 * longest);
    if (second > 0 && gangs.size() < 3)
      gangs.push_back(scene.submit(gang_of(static_cast<std::uint32_t>(dice.between(2, peers)),
                                           static_cast<int>(dice.between(2, 3)))));
    while (scene.state.placeable().size() < 3 + 2 * peers) {
      const JobDescription single =
          dice.one_in(2) ? for_cpus(1)
                         : with_limit(seconds(static_cast<std::int64_t>(dice.between(1, longest))),
                                      for_cpus(1));
      scene.submit(single, place_at_submit(scene.state, single, scene.now()));
    }
    if (dice.one_in(10)) scene.scheduler.restart();
    for (bool complete = false; !complete;) complete = scene.pass(dice.between(1, 80)).complete;
    for (const PeerId peer : scene.state.peers())
      for (const AttemptId id : scene.state.placed_on(peer)) {
        const auto limit =
            scene.state.find_job(scene.state.find_placed(id)->job)->description->spec.time_limit;
        if (ends.try_emplace(id, second + dice.below(limit ? static_cast<std::uint64_t>(
                                                                 limit->count_ms / 1000)
                                                           : longest))
                .second)
          scene.apply(command::Start{first_attempt(scene.state, id), scene.now()});
        if (ends[id] == second)
          scene.apply(report_of(first_attempt(scene.state, id), Exited{0}, scene.now()));
      }
    scene.now_ms += 1000;
  }
}

}  // namespace

TEST_CASE("a gang is placed on all of its nodes or on none, and on more where it may") {
  Scene scene({machine(1), machine(1), machine(1)});
  scene.run_on_cpus(1, PeerId{2});
  const JobId three = scene.submit(gang_of(3));
  const JobId some = scene.submit(gang_of(1, 1, 3));
  scene.pass();
  CHECK((scene.waits(three) && scene.waits(some)));
  const Allocation one{1, 0, {}, ""};
  for (const std::uint64_t last : {1U, 2U})
    CHECK(scene.state
              .apply(command::PlaceGang{
                  three, {{PeerId{1}, one}, {PeerId{3}, one}, {PeerId{last}, one}}, scene.now()})
              .refused);
  CHECK(scene.state.apply(command::Place{three, {{}, PeerId{1}, one}, scene.now()}).refused);
  scene.apply(command::Cancel{three, {}, scene.now()});
  scene.pass();
  CHECK(scene.where(some) == Names{"lab1", "lab3"});
  scene.end(some);
  CHECK(scene.pass().gangs.empty());
  scene.end(some);
  CHECK(scene.state.outcome_of(some, TaskId{3}) == Outcome{Exited{0}});
}

TEST_CASE("the first failure stops the others, and the gang is tried again as a whole") {
  Scene scene({machine(2), machine(2)});
  JobDescription asked = gang_of(2);
  asked.retries = 1;
  const JobId job = scene.submit(asked);
  for (const int code : {3, 7}) {
    scene.now_ms += 1000;
    REQUIRE(scene.pass().gangs.size() == 1);
    end_next(scene, job, Exited{code});
    CHECK(!scene.state.find_placed(scene.state.placed_of(job).front())->cancelled.empty());
    CHECK(scene.pass().gangs.empty());
    end_next(scene, job, Cancelled{15});
  }
  CHECK(scene.state.outcome_of(job, TaskId{1}) == Outcome{Exited{7}});
}

TEST_CASE("a lost node is the cause, though another has failed for it sooner") {
  for (const OnLoss way : {OnLoss::wait, OnLoss::retry, OnLoss::fail}) {
    Scene scene({machine(1), machine(1)});
    JobDescription asked = gang_of(2);
    asked.on_loss = way;
    const JobId job = scene.submit(asked);
    scene.pass();
    end_next(scene, job, Exited{1});
    scene.apply(command::PeerDown{PeerId{2}, scene.now()});
    CHECK(scene.state.find_job(job)->has_ended() == (way == OnLoss::fail));
    scene.apply(command::PeerForgotten{PeerId{2}, scene.now()});
    scene.add(machine(1));
    scene.now_ms += 1000;
    scene.pass();
    if (way == OnLoss::retry)
      CHECK(scene.where(job) == Names{"lab1", "lab3"});
    else
      CHECK(std::holds_alternative<Lost>(scene.state.outcome_of(job, TaskId{0}).value()));
  }
}

TEST_CASE("a gang that a peer has refused waits for busy ones, which are kept for it") {
  for (const auto refusal : {TasksEnd::Refusal::cannot, TasksEnd::Refusal::not_now}) {
    Scene scene({machine(1), machine(1), machine(1)});
    const JobId busy = scene.run_on_cpus(1, PeerId{3});
    const JobId job = scene.submit(gang_of(2));
    scene.pass();
    command::Report report =
        report_of(first_attempt(scene.state, scene.state.placed_of(job).front()), FailedToStart{},
                  scene.now());
    report.ends.front().refusal = refusal;
    scene.apply(report);
    end_next(scene, job, Cancelled{});
    scene.now_ms += 500;  // within the pause after a refusal
    scene.submit(array_of(5, for_cpus(1)));
    scene.pass();
    scene.end(busy);
    scene.pass();
    CHECK(scene.where(job) == Names{"lab2", "lab3"});
  }
}

TEST_CASE("gangs are starved neither by singles nor by each other") {
  const char* asked = std::getenv("GPL_TEST_GANG_SEEDS");
  for (std::uint64_t seed = asked != nullptr ? std::stoull(asked) : 100; seed > 0; --seed) {
    CAPTURE(seed);
    flood(seed);
  }
}

}  // TEST_SUITE("gangs")
