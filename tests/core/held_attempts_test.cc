#include "gpl/core/held_attempts.h"

#include <doctest/doctest.h>

#include <string>

TEST_SUITE("held attempts") {

using namespace gpl;

namespace {

constexpr Fence first{0, AttemptId{1}};
constexpr Fence second{0, AttemptId{2}};
constexpr Moment start{1'000'000};
constexpr Instant noon{5'000'000};

JobDescription leased(Duration lease) {
  JobDescription job;
  job.on_loss = OnLoss::retry;
  job.lease = lease;
  return job;
}

/// A keeper's attempts, whose peer said a moment ago that the state was current.
struct Scene {
  HeldAttempts held{KeepingTimes{}};
  Moment now = start;

  Scene() { held.current(now, now); }
  void run(const Fence& fence, const JobDescription& job) {
    held.add(fence, job);
    held.started(fence, noon);
  }
  EndedAttempt ended(const Fence& fence, Outcome outcome) {
    return held.ended({now, noon + seconds(9)}, fence, std::move(outcome));
  }
};

}  // namespace

TEST_CASE("nothing begins before a peer has said that the state was current, nor long after") {
  HeldAttempts held{KeepingTimes{}};
  CHECK_FALSE(held.may_begin(start, first));
  held.current(start, start);
  CHECK(held.may_begin(start + milliseconds(9'999), first));
  CHECK_FALSE(held.may_begin(start + seconds(10), first));
  held.current(start + seconds(4), start + seconds(4));
  held.current(start + seconds(5), start + seconds(1));  // came late
  CHECK(held.may_begin(start + milliseconds(13'999), first));
}

TEST_CASE("attempts that were placed together begin one after the other") {
  Scene scene;
  const Fence next{first.epoch, first.attempt, TaskId{first.task.value + 1}};
  const Fence other{first.epoch, AttemptId{first.attempt.value + 1}, first.task};
  for (const Fence& fence : {next, first, other}) scene.held.add(fence, {});
  CHECK(scene.held.may_begin(scene.now, first));
  CHECK_FALSE(scene.held.may_begin(scene.now, next));
  CHECK(scene.held.may_begin(scene.now, other));
  scene.held.started(first, noon);
  CHECK_FALSE(scene.held.may_begin(scene.now, next));
  static_cast<void>(scene.ended(first, Exited{0}));
  CHECK(scene.held.may_begin(scene.now, next));
  // Told late, or again.
  scene.held.begins(next);
  scene.held.add(first, {});
  CHECK_FALSE(scene.held.may_begin(scene.now, first));
}

TEST_CASE("an attempt that ends by itself ends as it does") {
  Scene scene;
  scene.run(first, {});
  CHECK(scene.ended(first, Exited{3}) ==
        EndedAttempt{first, noon, Exited{3}, noon + seconds(9), false});
}

TEST_CASE("what was told to end was cancelled, however the command took it") {
  Scene scene;
  scene.run(first, {});
  CHECK(scene.held.end(first));
  CHECK_FALSE(scene.held.end(first));
  CHECK(scene.ended(first, Exited{0}).outcome == Outcome{Cancelled{0}});
}

TEST_CASE("an attempt with a lease is ended so that nothing is left of it when that is over") {
  Scene scene;
  scene.run(first, leased(seconds(60)));
  scene.run(second, {});
  CHECK(scene.held.wake_at() == start + seconds(45));
  CHECK(scene.held.end_leases(start + milliseconds(44'999)).empty());
  CHECK(scene.held.end_leases(start + seconds(45)) ==
        std::vector<EndProcesses>{{first, seconds(10)}});
  CHECK(scene.held.end_leases(start + seconds(46)).empty());
  scene.now = start + seconds(50);
  const EndedAttempt ended = scene.ended(first, Signalled{15, false});
  CHECK(std::holds_alternative<Lost>(ended.outcome));
  CHECK_FALSE(ended.outlived_lease);
}

TEST_CASE("a long grace period does not outlast the lease") {
  Scene scene;
  JobDescription job = leased(seconds(60));
  SUBCASE("the default") {}
  SUBCASE("that of --grace") { job.spec.stop->emplace().grace = seconds(600); }
  scene.run(first, job);
  CHECK(scene.held.end(first));
  CHECK(scene.held.wake_at() == start + seconds(45));
  CHECK(scene.held.end_leases(start + seconds(45)) ==
        std::vector<EndProcesses>{{first, seconds(10)}});
  CHECK(scene.held.end_leases(start + seconds(46)).empty());
}

TEST_CASE("a lease is counted from the last word of the peer, and is never short") {
  Scene scene;
  scene.run(first, leased(seconds(1)));
  scene.held.current(start + seconds(21), start + seconds(20));
  CHECK(scene.held.end_leases(start + milliseconds(34'999)).empty());
  CHECK(scene.held.end_leases(start + seconds(35)).size() == 1);
}

TEST_CASE("a keeper that slept ends it at once, and tells that it outlived its lease") {
  Scene scene;
  scene.run(first, leased(seconds(60)));
  CHECK(scene.held.end_leases(start + seconds(70)) ==
        std::vector<EndProcesses>{{first, milliseconds(0)}});
  scene.held.current(start + seconds(70), start + seconds(69));  // does not undo it
  scene.now = start + seconds(71);
  CHECK(scene.ended(first, Signalled{9, false}).outlived_lease);
}

TEST_CASE("what is being ended when its lease is over outlived it, also when the peer is back") {
  Scene scene;
  scene.run(first, leased(seconds(60)));
  CHECK(scene.held.end_leases(start + seconds(58)).size() == 1);
  scene.held.current(start + seconds(61), start + seconds(60));
  scene.now = start + seconds(62);
  CHECK(scene.ended(first, Signalled{9, false}).outlived_lease);
}

TEST_CASE("what has not begun has no lease to lose: it waits for a word of its peer") {
  Scene scene;
  scene.held.add(first, leased(seconds(60)));
  CHECK_FALSE(scene.held.wake_at());
  CHECK(scene.held.end_leases(start + seconds(500)).empty());
  scene.now = start + seconds(500);
  CHECK_FALSE(scene.ended(first, Cancelled{}).outlived_lease);
}

TEST_CASE("without a word of a peer an attempt of an earlier keeper may have outlived its lease") {
  HeldAttempts held{KeepingTimes{}};
  held.inherit(first, leased(seconds(60)), noon);
  CHECK(held.end_leases(start).empty());  // its guard ends it
  SUBCASE("") {}
  SUBCASE("also when one comes meanwhile") { held.current(start, start); }
  CHECK(held.ended({start, noon}, first, Lost{"killed"}).outlived_lease);
}

namespace {

constexpr Fence array_task(std::uint64_t number) { return {0, AttemptId{1}, TaskId{number}}; }

/// The tasks from 10 on of an array.
struct ArrayScene : Scene {
  explicit ArrayScene(OnLoss on_loss = OnLoss::wait) {
    JobDescription array;
    array.shape = Array{{TaskId{0}, TaskId{99}}, std::nullopt};
    array.on_loss = on_loss;
    for (std::uint64_t number = 10; number < 20; ++number) held.add(array_task(number), array);
  }
  void sync(Duration time) { held.marked(held.next_marks(), time); }
  void complete(std::uint64_t number, Duration time) {
    REQUIRE(held.may_begin(now, array_task(number)));
    held.started(array_task(number), noon);
    static_cast<void>(held.ended({now, noon + time}, array_task(number), Exited{0}));
  }
};

}  // namespace

TEST_CASE("the mark of an array admits only the task whose turn it is") {
  ArrayScene scene;
  for (std::uint64_t number = 10; number < 13; ++number) {
    const Fence task = array_task(number);
    CHECK(scene.held.awaiting_marks() == std::vector{task});
    CHECK_FALSE(scene.held.may_begin(scene.now, task));
    CHECK(scene.held.next_marks() == std::vector{array_task(number + 1)});
    scene.sync({});
    CHECK(scene.held.next_marks().empty());
    CHECK_FALSE(scene.held.may_begin(scene.now, array_task(number + 1), &task));
    scene.complete(number, {});
  }
}

TEST_CASE("the mark runs ahead only while tasks are shorter than two syncs") {
  ArrayScene scene;
  scene.sync(milliseconds(10));
  scene.complete(10, milliseconds(19));
  CHECK(scene.held.next_marks() == std::vector{array_task(13)});
  scene.sync(milliseconds(10));
  scene.complete(11, milliseconds(19));
  scene.complete(12, milliseconds(19));
  CHECK(scene.held.next_marks() == std::vector{array_task(17)});
  scene.sync(milliseconds(10));
  for (std::uint64_t number = 13; number < 17; ++number) scene.complete(number, milliseconds(20));
  CHECK(scene.held.next_marks() == std::vector{array_task(18)});
}

TEST_CASE("one slow sync does not make the mark run ahead") {
  ArrayScene scene;
  scene.sync({});
  scene.sync(seconds(1));
  scene.complete(10, milliseconds(1));
  CHECK(scene.held.next_marks() == std::vector{array_task(12)});
}

TEST_CASE("the mark runs ahead if lost tasks are repeated anyway") {
  ArrayScene scene(OnLoss::restart);
  scene.sync({});
  scene.complete(10, seconds(1));
  CHECK(scene.held.next_marks() == std::vector{array_task(13)});
}

TEST_CASE(
    "no mark is made for a single job or an earlier keeper's task, nor below what has begun") {
  Scene scene;
  JobDescription array;
  array.shape = Array{{TaskId{0}, TaskId{99}}, std::nullopt};
  scene.held.add(first, {});
  scene.held.inherit({0, second.attempt, TaskId{20}}, array, noon);
  CHECK(scene.held.awaiting_marks().empty());
  CHECK(scene.held.next_marks().empty());
  scene.held.add({0, second.attempt, TaskId{5}}, array);
  CHECK(scene.held.next_marks() == std::vector{Fence{0, second.attempt, TaskId{21}}});
}

}  // TEST_SUITE("held attempts")
