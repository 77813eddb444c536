#include "gpl/core/environment_builds.h"

#include <doctest/doctest.h>

#include "gpl/core/explain.h"
#include "gpl/core/locked_environment.h"
#include "scheduler_scene.h"

namespace gpl::scheduler_test::environment_builds {
namespace {

JobDescription locked(JobDescription job) {
  *job.requirement.locked = LockedEnvironment{"uv.lock", std::string(locked_key_digits, 'a')};
  return job;
}

struct Lab : Scene {
  explicit Lab(const std::vector<PeerOffer>& offers) : Scene(offers) {}
  const JobRecord& record(JobId job) const { return *state.find_job(job); }
  std::size_t assigned(JobId job) {
    pass();
    return state.placed_of(job).size();
  }
  /// Assigns the job, and has its workers report that they lack the environment.
  EnvironmentBuild request_build(JobId job) {
    REQUIRE(assigned(job) > 0);
    while (!waits(job)) refuse(job, {16, 125, "", true});
    return record(job).builds->back();
  }
  void refuse(JobId job, const FailedToStart& failed) {
    command::Report report =
        report_of(first_attempt(state, state.placed_of(job).front()), failed, now());
    report.ends.front().refusal =
        failed.errno_value != 0 ? TasksEnd::Refusal::not_now : TasksEnd::Refusal::cannot;
    apply(report);
    restore_snapshot();
  }
  void stop(JobId job, const Outcome& outcome) {
    apply(report_of(first_attempt(state, state.placed_of(job).front()), outcome, now()));
    restore_snapshot();
  }
};

TEST_CASE("jobs wait for one build without a GPU, and spend no attempt") {
  Lab lab({machine(4, {8})});
  const JobId array = lab.submit(locked(array_of(100, for_cards(1))));
  const EnvironmentBuild build = lab.request_build(array);
  CHECK(lab.request_build(lab.submit(locked(for_cards(1)))).job == build.job);
  CHECK(why_it_waits(lab.state, array, lab.now()).reason == JobReason::environment);
  const JobId other = lab.submit(for_cards(1));
  REQUIRE(lab.assigned(other) == 1);
  lab.stop(other, Exited{0});
  CHECK(lab.assigned(array) == 0);
  lab.stop(build.job, Exited{0});
  CHECK(lab.assigned(array) == 1);
  CHECK(lab.state.try_of(array, TaskId{0}) == 1);
}

TEST_CASE("a job without a lock file also ends if its only suitable machine keeps refusing it") {
  Lab lab({machine(4, {8}), machine(4)});
  const JobId job = lab.submit(for_cards(1));
  for (int refusals = 0; refusals < 5 && lab.assigned(job) > 0; ++refusals)
    lab.refuse(job, {0, 125, "cannot find the container runtime"});
  CHECK(lab.record(job).ended_at.has_value());
}

TEST_CASE("a build takes a card only when the last task of a batch has left it") {
  Lab lab({machine(4, {8})});
  const JobId job = lab.submit(locked(array_of(2, for_cards(1))));
  REQUIRE(lab.assigned(job) == 1);
  const PlacedTasks first = *lab.state.find_placed(lab.state.placed_of(job).front());
  lab.refuse(job, {2, 127, "absent", false, true});
  lab.apply(
      command::Place{job,
                     {tasks_of(lab.record(job).description->shape), first.peer, first.allocation},
                     lab.now()});
  for (const std::size_t builds : {0U, 1U}) {
    lab.refuse(job, {16, 125, "", true, false, true});
    REQUIRE(lab.record(job).builds->size() == builds);
  }
  const JobId build = lab.record(job).builds->front().job;
  CHECK(lab.state.find_placed(lab.state.placed_of(build).front())->allocation.devices ==
        first.allocation.devices);
}

TEST_CASE("a single task moves to another machine only if its build is lost") {
  Lab lab({machine(4), machine(4)});
  const JobId job = lab.submit(locked(for_cpus(1)));
  const EnvironmentBuild build = lab.request_build(job);
  CHECK(lab.assigned(job) == 0);
  lab.apply(command::PeerDown{build.peer, lab.now()});
  CHECK(lab.request_build(job).peer != build.peer);
}

TEST_CASE("an environment that keeps vanishing is built three times") {
  Lab lab({machine(4)});
  const JobId job = lab.submit(locked(for_cpus(1)));
  for (int count = 1; count <= 3; ++count) {
    const EnvironmentBuild build = lab.request_build(job);
    lab.stop(build.job, Exited{0});
    CHECK(build_failure(lab.state, lab.record(job), build.peer).has_value() == (count == 3));
  }
}

TEST_CASE("a retry repeats a failed build, but the tasks of an array do not") {
  for (JobDescription description : {for_cpus(1), array_of(9, for_cpus(1))}) {
    Lab lab({machine(1)});
    description.retries = 1;
    const JobId job = lab.submit(locked(description));
    const EnvironmentBuild build = lab.request_build(job);
    lab.stop(build.job, Exited{1});
    CHECK(build_failure(lab.state, lab.record(job), build.peer).has_value());
    REQUIRE(lab.assigned(job) == 1);
    lab.stop(job, FailedToStart{0, 125, "cannot build"});
    CHECK(build_failure(lab.state, lab.record(job), build.peer).has_value() ==
          is_spread(description));
  }
}

TEST_CASE("a build that cannot start yet is repeated after each pause, without a limit") {
  const FailedToStart full{28, 125, "the disk is full"};
  for (const JobDescription& description : {for_cpus(1), array_of(9, for_cpus(1))}) {
    Lab lab({machine(1)});
    const JobId job = lab.submit(locked(description));
    for (int round = 0; round < 5; ++round) {
      const EnvironmentBuild build = lab.request_build(job);
      lab.refuse(build.job, full);
      CHECK(build_failure(lab.state, lab.record(job), build.peer).has_value());
      REQUIRE(lab.assigned(job) == 1);
      lab.refuse(job, full);
      CHECK_FALSE(build_failure(lab.state, lab.record(job), build.peer).has_value());
      lab.now_ms += 31'000;
    }
  }
}

TEST_CASE("an array does not return to a machine that refused it while another one builds") {
  Lab lab({machine(1), machine(1)});
  const JobId job = lab.submit(locked(array_of(9, for_cpus(1))));
  REQUIRE(lab.assigned(job) == 2);
  lab.refuse(job, {0, 125, "no such directory"});
  lab.request_build(job);
  CHECK(lab.assigned(job) == 0);
}

TEST_CASE("a shared build outlives the job that requested it") {
  Lab lab({machine(4), machine(1)});
  const JobId first = lab.submit(locked(for_cpus(2)));
  const EnvironmentBuild build = lab.request_build(first);
  const JobId second = lab.submit(locked(for_cpus(2)));
  REQUIRE(lab.request_build(second).job == build.job);
  lab.apply(command::Cancel{first, {}, lab.now()});
  lab.apply(command::Prune{{first}, lab.now()});
  lab.restore_snapshot();
  CHECK(awaits_builds(lab.state, lab.record(second)));
  bool is_final = false;
  SUBCASE("it succeeds") { lab.stop(build.job, Exited{0}); }
  SUBCASE("it lacks that job's secrets") { lab.refuse(build.job, {0, 125, "no secrets"}); }
  SUBCASE("its worker is removed") { lab.apply(command::PeerForgotten{build.peer, lab.now()}); }
  SUBCASE("it is cancelled") {
    lab.apply(command::Cancel{build.job, {}, lab.now()});
    lab.stop(build.job, Cancelled{});
    is_final = true;
  }
  lab.restore_snapshot();
  CHECK_FALSE(awaits_builds(lab.state, lab.record(second)));
  CHECK(build_failure(lab.state, lab.record(second), build.peer).has_value() == is_final);
}

}  // namespace
}  // namespace gpl::scheduler_test::environment_builds
