#include "gpl/core/worker.h"

#include <doctest/doctest.h>

#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "state_fixture.h"

TEST_SUITE("worker") {

using namespace gpl;
using namespace gpl::test;

namespace {

constexpr std::uint64_t asker = 77;
constexpr const char* life = "boot ns";

template <class T>
std::vector<T> all_of(const std::vector<Command>& commands) {
  std::vector<T> found;
  for (const Command& command : commands)
    if (const auto* one = std::get_if<T>(&command)) found.push_back(*one);
  return found;
}

/// lab1's worker, and the cluster's state as it is applied there.
struct Scene {
  Cluster cluster;
  Worker worker{WorkerOptions{}, lab1, asker};
  std::int64_t now_ms = 1'000'000;
  std::uint64_t applied = 10;
  WorkerOutput out;

  Moment now() const { return Moment{now_ms}; }
  void look() {
    worker.look({{now(), cluster.now()}, cluster.state, applied});
    out = worker.take_output();
  }
  void renew() { worker.renewed({{asker, now()}, {}, applied, cluster.state.epoch()}); }
  /// Its keeper is there and has nothing, what is lent is known, and the state is current.
  void begin() {
    worker.keeper_listed(life);
    worker.offers(offer_named("lab1"));
    renew();
    settle();
  }
  /// What it reports is applied, until there is nothing more.
  void settle() {
    if (out.report.empty()) look();
    while (!out.report.empty()) {
      for (const Command& command : out.report) cluster.fine(command);
      ++applied;
      worker.reported(now(), true);
      look();
    }
  }
  std::vector<Fence> started() const {
    std::vector<Fence> fences;
    for (const TasksOrder& order : out.start)
      for (const Fence& attempt : order.attempts()) fences.push_back(attempt);
    return fences;
  }
};

}  // namespace

TEST_CASE("a worker asks at once, then every two seconds, and more often without an answer") {
  Scene scene;
  scene.look();
  CHECK(scene.out.ask == Renew{asker, scene.now()});
  CHECK(scene.worker.wake_at() == scene.now() + milliseconds(250));
  scene.now_ms += 250;
  scene.look();
  CHECK(scene.out.ask);
  CHECK(scene.worker.wake_at() == scene.now() + milliseconds(500));
  scene.renew();
  scene.look();
  CHECK_FALSE(scene.out.ask);
  CHECK(scene.worker.wake_at() == scene.now() + seconds(2));
}

TEST_CASE("a worker that hands back its tasks reports interrupted ones as cancelled") {
  Scene scene;
  scene.begin();
  JobDescription description = one_task();
  description.retries = 9;
  const Instant signal{100'000};
  HandBack how{signal, std::nullopt};
  EndedAttempt ended{{}, Instant{10'000}, Exited{0}, signal};
  Outcome reported = Cancelled{};
  std::uint32_t attempt = 1;
  SUBCASE("it exited with 0 on the engine's signal") {}
  SUBCASE("the engine's signal came just as the worker's time ran out") {
    how.signalled_at.reset();
    ended.outcome = Exited{143};
  }
  SUBCASE("it ended before the signal") {
    ended.at = Instant{98'000};
    reported = Exited{0};
  }
  SUBCASE("a short task succeeded") {
    ended.started_at = Instant{99'990};
    reported = Exited{0};
  }
  SUBCASE("it is interactive") {
    description.retries = 0;
    description.spec.pass_stdin = true;
    reported = TimedOut{};
  }
  SUBCASE("it is too long for any allocation") {
    how.too_long = seconds(50);
    attempt = HandBack::max_attempts;
    reported = TimedOut{};
  }
  const JobId job = scene.cluster.add(description);
  while (--attempt > 0) scene.cluster.end(job, Exited{1});
  ended.fence = scene.cluster.run(job);
  scene.worker.ended(ended);
  scene.worker.hand_back(how);
  scene.look();
  REQUIRE(scene.out.report.size() == 2);
  CHECK(std::holds_alternative<command::Preempt>(scene.out.report.front()));
  CHECK(std::get<command::Report>(scene.out.report.back()).ends.front().outcome == reported);
}

TEST_CASE("nothing is touched before the state is current, and the keeper is known") {
  Scene scene;
  const JobId job = scene.cluster.add(one_task());
  scene.cluster.run(job);
  scene.worker.offers(offer_named("lab1"));
  const auto is_idle = [&] {
    scene.look();
    return scene.out.start.empty() && scene.out.report.empty() && !scene.out.current;
  };
  CHECK(is_idle());
  scene.worker.keeper_listed(life);
  CHECK(is_idle());
  SUBCASE("an answer names an entry that is not applied here") {
    scene.worker.renewed({{asker, scene.now()}, {}, scene.applied + 1, 0});
    CHECK(is_idle());
    ++scene.applied;
    CHECK_FALSE(is_idle());
  }
  SUBCASE("an answer is for an earlier process, whose clock was another") {
    scene.worker.renewed({{asker + 1, scene.now()}, {}, 0, 0});
    CHECK(is_idle());
  }
  SUBCASE("an answer is of a leader that was replaced long ago") {
    scene.worker.renewed({{asker, scene.now()}, seconds(10), 0, 0});
    CHECK(is_idle());
  }
  SUBCASE("an answer is of an epoch that is over") {
    scene.cluster.fine(command::SetEpoch{1, scene.cluster.now()});
    scene.worker.renewed({{asker, scene.now()}, {}, 0, 0});
    CHECK(is_idle());
  }
}

TEST_CASE("a peer tells that it is there, with what it lends") {
  Scene scene;
  scene.worker.keeper_listed(life);
  scene.renew();
  scene.look();
  CHECK(scene.out.report.empty());  // not known yet
  scene.worker.offers(offer_named("lab1"));
  scene.look();
  const auto up = all_of<command::PeerUp>(scene.out.report);
  REQUIRE(up.size() == 1);
  CHECK(up[0].life == life);
  CHECK(up[0].was == scene.cluster.state.find_peer(lab1)->life);
  scene.settle();
  CHECK(scene.out.report.empty());
}

TEST_CASE("one report is under way at a time, and the next takes what came meanwhile") {
  Scene scene;
  scene.begin();
  const Fence one = scene.cluster.run(scene.cluster.add(one_task()));
  const Fence other = scene.cluster.run(scene.cluster.add(one_task()));
  scene.look();
  scene.worker.ended({one, Instant{5}, Exited{0}, Instant{6}});
  scene.look();
  CHECK(all_of<command::Report>(scene.out.report).size() == 1);
  scene.worker.ended({other, Instant{5}, Exited{0}, Instant{6}});
  scene.look();
  CHECK(scene.out.report.empty());
  scene.worker.reported(scene.now(), false);  // lost: again, and after a while
  scene.look();
  CHECK(scene.out.report.empty());
  scene.now_ms += 1000;
  scene.look();
  CHECK(all_of<command::Report>(scene.out.report).size() == 2);
}

TEST_CASE("what is placed here is started once, and its outcome told until the state has it") {
  Scene scene;
  scene.begin();
  const JobId job = scene.cluster.add(one_task());
  const Fence attempt = scene.cluster.run(job);
  scene.look();
  CHECK(scene.started() == std::vector{attempt});
  scene.look();
  CHECK(scene.out.start.empty());
  scene.worker.has(scene.now(), attempt, Instant{5});
  scene.look();
  CHECK(scene.out.report.empty());  // of most short ones it is only told that they ended
  scene.now_ms += 2;
  scene.look();
  CHECK(all_of<command::Start>(scene.out.report).size() == 1);
  scene.settle();
  scene.worker.ended({attempt, Instant{5}, Exited{3}, Instant{6}});
  scene.settle();
  CHECK(scene.cluster.outcome(job) == Outcome{Exited{3}});
  CHECK(scene.out.forget == std::vector{attempt});
  scene.look();
  CHECK(scene.out.forget.empty());
}

TEST_CASE("of tasks that were placed together the keeper has some ahead, in order") {
  Scene scene;
  scene.begin();
  const auto attempts = scene.cluster.run(scene.cluster.add(array_of(640)), tasks(0, 639));
  scene.look();
  CHECK(scene.started() == std::vector(attempts.begin(), attempts.begin() + 256));
  CHECK(scene.out.start.size() == 1);
  for (std::size_t i = 0; i < 127; ++i)
    scene.worker.ended({attempts[i], Instant{5}, Exited{0}, Instant{6}});
  scene.look();
  CHECK(scene.started().empty());
  scene.worker.ended({attempts[127], Instant{5}, Exited{0}, Instant{6}});
  scene.look();
  CHECK(scene.started() == std::vector(attempts.begin() + 256, attempts.begin() + 384));
}

TEST_CASE("what the system refused before it began may begin later, other reasons stay") {
  using Refusal = TasksEnd::Refusal;
  for (const auto& [errno_value, refusal] :
       {std::pair(5, Refusal::not_now), {0, Refusal::cannot}}) {
    Scene scene;
    scene.begin();
    const Fence attempt = scene.cluster.run(scene.cluster.add(one_task()));
    scene.look();
    scene.worker.ended({attempt, std::nullopt, FailedToStart{errno_value, 125, "no"}, Instant{6}});
    scene.look();
    const auto reports = all_of<command::Report>(scene.out.report);
    REQUIRE(reports.size() == 1);
    CHECK(reports.front().ends.front().refusal == refusal);
  }
}

TEST_CASE("what was cancelled before it came to the keeper never ran") {
  Scene scene;
  scene.begin();
  const JobId job = scene.cluster.add(one_task());
  scene.cluster.run(job);
  scene.cluster.fine(scene.cluster.cancel(job));
  scene.look();
  CHECK(scene.out.start.empty());
  scene.settle();
  CHECK(scene.cluster.outcome(job) == Outcome{Cancelled{0}});
}

TEST_CASE("what runs and was cancelled, or is not in the state any more, is ended once") {
  Scene scene;
  scene.begin();
  const JobId job = scene.cluster.add(one_task());
  const Fence attempt = scene.cluster.run(job);
  scene.look();
  scene.cluster.fine(scene.cluster.cancel(job));
  scene.worker.has(scene.now(), Fence{0, AttemptId{99}, task0}, Instant{5});
  scene.look();
  CHECK(scene.out.end == std::vector{attempt, Fence{0, AttemptId{99}, task0}});
  scene.look();
  CHECK(scene.out.end.empty());
}

TEST_CASE("a keeper that was started anew is told to start what it does not know") {
  Scene scene;
  scene.begin();
  const Fence attempt = scene.cluster.run(scene.cluster.add(one_task()));
  scene.look();
  scene.worker.keeper_lost();
  scene.look();
  CHECK(scene.out.start.empty());
  scene.worker.keeper_listed(life);
  scene.look();
  CHECK(scene.started() == std::vector{attempt});
  CHECK(scene.out.current);
}

TEST_CASE(
    "after a restart of the machine what may have begun is lost, what is placed later is not") {
  Scene scene;
  scene.begin();
  const JobId before = scene.cluster.add(one_task());
  scene.cluster.run(before);
  scene.worker = Worker({}, lab1, asker);
  scene.worker.keeper_listed("boot 2 ns");
  scene.worker.offers(offer_named("lab1"));
  scene.renew();
  scene.look();
  CHECK(scene.out.start.empty());
  REQUIRE(scene.out.report.size() == 2);
  CHECK(std::holds_alternative<command::PeerUp>(scene.out.report.back()));
  const Fence later = scene.cluster.run(scene.cluster.add(one_task()));
  for (const Command& command : scene.out.report) scene.cluster.fine(command);
  scene.worker.reported(scene.now(), true);
  scene.look();
  CHECK(std::holds_alternative<Lost>(scene.cluster.outcome(before)));
  CHECK(scene.started() == std::vector{later});
}

TEST_CASE("a peer comes back once what was given up there has ended, or cannot be killed") {
  Scene scene;
  scene.begin();
  scene.cluster.fine(command::PeerDown{lab1, scene.cluster.now()});
  scene.worker.has(scene.now(), Fence{0, AttemptId{99}, task0}, Instant{5});
  scene.look();
  CHECK(scene.out.report.empty());
  SUBCASE("it ends") {
    scene.worker.ended({Fence{0, AttemptId{99}, task0}, Instant{5}, Cancelled{15}, Instant{6}});
    scene.look();
  }
  SUBCASE("it does not") {
    scene.now_ms += 15'000;
    scene.renew();
    scene.look();
  }
  CHECK(all_of<command::PeerUp>(scene.out.report).size() == 1);
}

TEST_CASE("a peer that leaves does not come back by itself") {
  Scene scene;
  scene.begin();
  scene.worker.leaves(true);
  scene.cluster.fine(command::PeerForgotten{lab1, scene.cluster.now()});
  scene.look();
  CHECK(scene.out.report.empty());
  scene.worker.leaves(false);
  scene.look();
  CHECK(all_of<command::PeerUp>(scene.out.report).size() == 1);
}

TEST_CASE("an outcome that cannot be, and long words, are put into a form that the state takes") {
  Scene scene;
  scene.begin();
  const JobId job = scene.cluster.add(one_task());
  const Fence attempt = scene.cluster.run(job);
  scene.worker.ended({attempt, Instant{5}, Exited{7000}, Instant{6}});
  scene.settle();
  CHECK(std::holds_alternative<Lost>(scene.cluster.outcome(job)));
}

TEST_CASE("a peer that has joined anew begins nothing that was placed on it before") {
  Scene scene;
  scene.begin();
  scene.cluster.fine(scene.cluster.submit(one_task(), {{task(0), lab1, cpus(1)}}));
  scene.cluster.fine(command::SetEpoch{5, scene.cluster.now()});
  scene.cluster.fine(scene.cluster.submit(one_task(), {{task(0), lab1, cpus(1)}}));
  scene.worker.joined_anew(5);
  scene.look();
  CHECK(scene.started().empty());  // not before it has heard of that epoch's leader
  scene.renew();
  scene.look();
  CHECK(scene.started() == std::vector{Fence{5, AttemptId{2}, TaskId{0}}});
  const auto reports = all_of<command::Report>(scene.out.report);
  REQUIRE(reports.size() == 1);
  CHECK(std::holds_alternative<Lost>(reports.front().ends.front().outcome));
}

TEST_CASE(
    "what waits behind a slow task is asked back until the keeper says that it has not begun") {
  Scene scene;
  scene.begin();
  scene.cluster.fine(scene.cluster.submit(array_of(3), {{tasks(0, 2), lab1, cpus(1)}}));
  scene.look();
  const std::vector<Fence> all = scene.started();
  REQUIRE(all.size() == 3);
  CHECK(scene.out.end_waiting.empty());
  for (const std::int64_t later_ms : {6000, 250}) {
    scene.now_ms += later_ms;
    scene.look();
    CHECK(scene.out.end_waiting == std::vector{all[1], all[2]});
    CHECK(scene.out.report.empty());
  }
  scene.worker.ended({all[2], std::nullopt, Cancelled{}, scene.cluster.now()});
  scene.settle();
  CHECK(scene.cluster.job(job1).waiting_count == 1);
  CHECK(scene.cluster.job(job1).ended_count == 0);
}

TEST_CASE("after a restart of the machine tasks below their mark are lost, and the rest goes on") {
  Scene scene;
  scene.begin();
  const JobId job = scene.cluster.add(array_of(10));
  const auto attempts = scene.cluster.run(job, tasks(0, 9));
  scene.worker = Worker({}, lab1, asker);
  scene.worker.ended({attempts[0], Instant{5}, Exited{0}, Instant{6}});
  scene.worker.keeper_listed("boot 2 ns", {attempts[3]});
  scene.worker.offers(offer_named("lab1"));
  scene.renew();
  scene.look();
  CHECK(scene.out.start.empty());  // only the life in the state begins anything
  scene.settle();
  CHECK(scene.cluster.job(job).ended_count == 3);
  CHECK(scene.cluster.job(job).failed_count == 2);
  CHECK(scene.started() == std::vector(attempts.begin() + 3, attempts.end()));
}

TEST_CASE("an end that left something is reported after it is saved, and holds up no other") {
  Scene scene;
  scene.begin();
  const JobId job = scene.cluster.add(array_of(2));
  const std::vector<Fence> fences = scene.cluster.run(job, tasks(0, 1));
  scene.look();
  scene.worker.ended({fences[0], Instant{1}, Exited{0}, Instant{2}}, true);
  scene.worker.ended({fences[1], Instant{2}, Exited{0}, Instant{3}});
  scene.now_ms += 7000;  // longer than tasks wait before they are given back
  scene.renew();
  scene.settle();
  CHECK(scene.cluster.state.outcome_of(job, TaskId{1}));
  CHECK_FALSE(scene.cluster.state.outcome_of(job, task0));
  CHECK(scene.out.start.empty());
  CHECK(scene.out.save.empty());

  scene.worker.saved(fences[0], {true, true});
  scene.settle();
  CHECK(scene.cluster.outcome(job) == Outcome{Exited{0}});
  CHECK(scene.cluster.state.stored(job).at(0).results == TaskResults{true, true});
}

TEST_CASE("a failure to start that no peer can avoid ends the task although another is free") {
  Scene scene;
  scene.begin();
  const Fence fence = scene.cluster.run(scene.cluster.add(one_task()));
  const Outcome failure = FailedToStart{0, 125, "no such input"};
  scene.worker.ended({fence, std::nullopt, failure, Instant{2}});
  scene.worker.fails_everywhere(fence);
  scene.settle();
  CHECK(scene.cluster.outcome(job1) == failure);
}

TEST_CASE("a new incarnation is reported after the ends that are being saved") {
  Scene scene;
  const Fence fence = scene.cluster.run(one_task());
  scene.worker.ended({fence, Instant{1}, Exited{0}, Instant{2}}, true);
  scene.begin();
  CHECK(scene.cluster.state.find_peer(lab1)->life != life);

  scene.worker.saved(fence, {true, true});
  scene.look();
  REQUIRE(scene.out.report.size() == 2);
  CHECK(std::get<command::Report>(scene.out.report[0]).ends.at(0).results->has_files);
  CHECK(std::holds_alternative<command::PeerUp>(scene.out.report[1]));
}

TEST_CASE("with --on-loss restart, only a changed boot ID proves that an unrecorded task is gone") {
  for (const std::string next_life : {"boot other-ns", "unknown ns", "other-boot ns"}) {
    CAPTURE(next_life);
    Scene scene;
    scene.begin();
    JobDescription description = one_task();
    description.on_loss = OnLoss::restart;
    const JobId job = scene.cluster.add(description);
    scene.cluster.fine(scene.cluster.start(scene.cluster.run(job)));
    scene.worker.keeper_lost();
    scene.worker.keeper_listed(next_life);
    scene.settle();
    const bool has_rebooted = next_life == "other-boot ns";
    CHECK(scene.cluster.state.find_job(job)->waiting_count == (has_rebooted ? 1 : 0));
    CHECK(scene.cluster.state.find_job(job)->has_ended() == !has_rebooted);
  }
}

TEST_CASE("an unstarted task is given back once the cluster knows that its card is unfit") {
  Scene scene;
  scene.begin();
  JobDescription description = one_task();
  PeerOffer offer = offer_named("lab1");
  Accelerator& first = offer.accelerators[0];
  SUBCASE("it is faulty") {
    first.usable = false;
    first.outage = DeviceOutage::faulty;
  }
  SUBCASE("it is drained") { first.drained = true; }
  SUBCASE("it has been filled") { *first.outside_bytes = card_bytes - 1; }
  SUBCASE("it lacks the job's --gpu-memory") {
    description.requirement.gpus = 1;
    description.requirement.gpu_memory_bytes = card_bytes - 1;
    *first.outside_bytes = 2;
  }
  const JobId job = scene.cluster.add(description);
  scene.cluster.run(job, task(0), claims({card(0)}));
  scene.worker.offers(offer);
  scene.look();
  CHECK(scene.started().empty());
  CHECK(all_of<command::Report>(scene.out.report).empty());
  scene.settle();
  CHECK(scene.cluster.job(job).waiting_count == 1);
  CHECK(scene.cluster.state.try_of(job, task0) == 1);
}

TEST_CASE("a task starts on a card that was already busy when it was assigned") {
  Scene scene;
  scene.begin();
  PeerOffer offer = offer_named("lab1");
  *offer.accelerators[0].outside_bytes = card_bytes - 1;
  scene.worker.offers(offer);
  scene.settle();
  const std::vector<Fence> attempts =
      scene.cluster.run(scene.cluster.add(one_task()), task(0), claims({card(0)}));
  scene.look();
  CHECK(scene.started() == attempts);
}

}  // TEST_SUITE("worker")
