#include "gpl/core/service.h"

#include <doctest/doctest.h>

#include <cstdint>
#include <vector>

#include "gpl/core/worker.h"
#include "scheduler_scene.h"
#include "state_checks.h"

TEST_SUITE("service") {

using namespace gpl;
using namespace gpl::scheduler_test;

namespace {

JobDescription llm(std::uint32_t replicas = 1, int gpus = 1) {
  return test::as_service(for_cards(gpus), "llm", replicas);
}

JobDescription llm_user() {
  JobDescription job = for_cpus(1);
  job.services->push_back({"llm"});
  return job;
}

/// Each peer has one GPU. Every scheduler pass is followed by a snapshot round trip.
struct Services : Scene {
  explicit Services(std::size_t count = 1) : Scene(std::vector(count, machine(4, {8}))) {}
  void schedule() {
    pass();
    test::check_all(state);
    const auto parts = test::parts_of(state.freeze());
    CHECK(test::parts_of(ClusterState::restore(parts).value().freeze()) == parts);
  }
  JobId queue(const JobDescription& job) {
    const JobId id = submit(job);
    schedule();
    return id;
  }
  JobId serve(const JobDescription& job = llm()) {
    const JobId id = queue(job);
    set(id, Readiness::ready);
    return id;
  }
  void set(JobId job, Readiness readiness) {
    for (const AttemptId id : state.placed_of(job))
      apply(command::SetReadiness{first_attempt(state, id), readiness, now()});
    schedule();
  }
  void stop(JobId job, const Outcome& outcome = Cancelled{}) {
    apply(report_of(attempt(job), outcome, now()));
    schedule();
  }
  Fence attempt(JobId job) const { return first_attempt(state, state.placed_of(job).at(0)); }
  const ReplicaState& replica(JobId job, std::size_t index = 0) const {
    return *state.find_placed(state.placed_of(job).at(index))->replica;
  }
  const ServiceState& service(JobId job) const { return state.find_job(job)->service_state(); }
  bool has_ended(JobId job) const { return state.find_job(job)->has_ended(); }
};

}  // namespace

TEST_CASE_FIXTURE(Services, "a crashing replica backs off, and keeps its GPU for five restarts") {
  const JobId job = serve();
  const JobId rival = queue(with_priority(9, for_cards(1)));
  for (const int delay : {0, 1, 2, 4, 8}) {
    stop(job, Exited{1});
    CHECK(replica(job).start_delay == seconds(delay));
  }
  SUBCASE("the next failure releases the GPU") {
    stop(job, Exited{1});
    CHECK(!waits(rival));
    CHECK(state.ready_at(job) == now() + seconds(16));
  }
  SUBCASE("a stable run resets the back-off") {
    set(job, Readiness::ready);
    now_ms += 30'000;
    stop(job, Exited{1});
    CHECK(replica(job).start_delay == seconds(0));
  }
}

TEST_CASE_FIXTURE(Services, "an update without a spare GPU takes over that of the old version") {
  const JobId old = serve();
  const JobId rival = queue(with_priority(9, for_cards(1)));
  const JobId update = queue(llm());
  CHECK(replica(old).is_draining);
  CHECK(waits(update));
  stop(old);
  REQUIRE(!waits(update));
  SUBCASE("it becomes ready") {
    set(update, Readiness::ready);
    CHECK(has_ended(old));
  }
  SUBCASE("it fails and is rolled back") {
    stop(update, Exited{3});
    CHECK(state.outcome_of(update, TaskId{0}) == Outcome{Exited{3}});
    CHECK(!replica(old).is_draining);
  }
  SUBCASE("it is superseded") {
    const JobId newest = queue(llm());
    CHECK(service(update).replaced_by == newest);
    CHECK(service(newest).replaces == old);
    stop(update);
    stop(old);
    set(newest, Readiness::ready);
    CHECK(state.services().size() == 1);
  }
  CHECK(waits(rival));
}

TEST_CASE_FIXTURE(Services, "an update resumes when its only peer returns") {
  const JobId old = serve();
  const JobId update = queue(llm());
  apply(command::PeerDown{PeerId{1}, now()});
  report(PeerId{1}, machine(4, {8}));
  schedule();
  set(update, Readiness::ready);
  CHECK(has_ended(old));
}

TEST_CASE("an update completes when the peer of its last unready replica is removed") {
  Services scene(2);
  const JobId old = scene.serve();
  const JobId update = scene.serve(llm(2));
  scene.stop(old);
  scene.apply(command::PeerForgotten{PeerId{1}, scene.now()});
  CHECK(scene.service(old).replaced_by == update);
}

TEST_CASE("a job that waits for a borrowed GPU does not stall the update") {
  Services scene(2);
  const JobId old = scene.serve(llm(2));
  JobDescription small = llm(3, 0);
  small.requirement.cpus = 2;
  const JobId filler = scene.queue(array_of(2, for_cpus(2)));
  const JobId update = scene.queue(small);
  scene.stop(old);
  scene.queue(with_priority(9, for_cards(1)));
  scene.end(filler);
  scene.end(filler);
  for (int step = 0; step < 3; ++step) scene.set(update, Readiness::ready);
  CHECK(scene.service(old).replaced_by == update);
}

TEST_CASE("resources that an update does not need stay reserved for a rollback") {
  Services scene(0);
  scene.add(machine(4, {8, 8}));
  JobDescription large = llm(1, 2);
  large.requirement.cpus = 3;
  const JobId old = scene.serve(large);
  const JobId update = scene.queue(llm());
  scene.stop(old);
  const JobId rival = scene.queue(for_cards(1));
  CHECK(scene.waits(rival));
  CHECK(scene.waits(scene.queue(for_cpus(2))));
  SUBCASE("the update fails") {
    scene.stop(update, Exited{1});
    CHECK(!scene.waits(old));
  }
  SUBCASE("the update succeeds") {
    scene.set(update, Readiness::ready);
    CHECK(!scene.waits(rival));
  }
}

TEST_CASE("a rolling update drains an old replica only after a new one is ready") {
  Services scene(3);
  const JobId old = scene.serve(llm(2));
  const JobId update = scene.queue(llm(2));
  scene.schedule();
  CHECK(!scene.replica(old).is_draining);
  scene.set(update, Readiness::ready);
  CHECK(scene.replica(old).is_draining);
  scene.stop(old);
  CHECK(!scene.replica(old).is_draining);
  scene.set(update, Readiness::ready);
  scene.stop(old);
  CHECK(scene.has_ended(old));
  CHECK(scene.where(update).size() == 2);
}

TEST_CASE_FIXTURE(Services, "an idle service runs again when it is needed") {
  const JobId job = serve();
  set(job, Readiness::unused);
  CHECK(replica(job).is_draining);
  SUBCASE("a connection arrives before the replica stops") { set(job, Readiness::ready); }
  SUBCASE("it is resized first") {
    apply(command::Modify{job, {{}, {}, {}, std::optional(2U)}, now()});
    CHECK(state.off_the_queue(1) == std::vector{job});
    set(job, Readiness::ready);
  }
  SUBCASE("it is woken before the replica stops") {
    apply(command::Wake{job, now()});
    stop(job);
  }
  SUBCASE("a job uses it") {
    stop(job);
    CHECK(waits(job));
    SUBCASE("without an update") {}
    SUBCASE("while an update waits for capacity") { queue(llm(1, 2)); }
    const JobId user = queue(llm_user());
    CHECK(waits(user));
    set(job, Readiness::ready);
    CHECK(!waits(user));
  }
  CHECK(!service(job).is_idle);
  CHECK(!replica(job).is_draining);
}

TEST_CASE_FIXTURE(Services, "the tasks of a job leave room for their idle service") {
  const JobId job = serve();
  JobDescription tasks = array_of(10, llm_user());
  tasks.held = true;
  const JobId user = queue(tasks);
  set(job, Readiness::unused);
  stop(job);
  apply(command::Release{user, now()});
  schedule();
  schedule();
  CHECK(where(user).size() == 3);
  const JobId other = queue(for_cpus(1));
  REQUIRE(!waits(other));
  end(other);
  apply(command::Wake{job, now()});
  schedule();
  CHECK(!waits(job));
}

TEST_CASE_FIXTURE(Services, "an update completes with the replicas that fit") {
  const JobId old = serve(llm(1, 0));
  const JobId update = serve(llm(2));
  REQUIRE(replica(old).is_draining);
  stop(old);
  CHECK(service(old).replaced_by == update);
}

TEST_CASE_FIXTURE(Services, "a hold does not prevent a rollback") {
  const JobId old = serve();
  apply(command::Hold{old, now()});
  const JobId update = queue(llm());
  stop(old);
  stop(update, Exited{1});
  CHECK(!waits(old));
}

TEST_CASE("a second update keeps the version that has a ready replica") {
  Services scene(2);
  const JobId old = scene.serve(llm(2));
  const JobId update = scene.queue(llm(2));
  scene.stop(old);
  scene.set(update, Readiness::ready);
  scene.stop(old);
  const JobId newest = scene.queue(llm());
  CHECK(scene.service(newest).replaces == update);
  CHECK(!scene.replica(update).is_draining);
}

TEST_CASE("a replica that is cancelled on an unreachable peer is replaced") {
  Services scene(2);
  const JobId job = scene.serve();
  scene.apply(command::PeerDown{PeerId{1}, scene.now()});
  scene.apply(command::Cancel{job, TaskRange{}, scene.now()});
  scene.schedule();
  CHECK(scene.where(job) == Names{"lab2"});
}

TEST_CASE_FIXTURE(Services, "a worker lets the connections of a draining replica finish") {
  const JobId job = serve();
  Worker worker({}, PeerId{1}, 1);
  worker.keeper_listed("life");
  worker.has(Moment{now_ms}, attempt(job), now());
  worker.set_in_use(Moment{now_ms}, attempt(job), true);
  const auto stops_after = [&](std::int64_t ms) {
    now_ms += ms;
    worker.renewed({{1, Moment{now_ms}}, {}, 0, 0});
    worker.look({{Moment{now_ms}, now()}, state, 0});
    return !worker.take_output().end.empty();
  };
  SUBCASE("an update waits for 30 s") {
    queue(llm());
    CHECK(!stops_after(0));
    CHECK(!stops_after(29'999));
  }
  SUBCASE("an idle service waits until they close") {
    set(job, Readiness::unused);
    CHECK(!stops_after(0));
    CHECK(!stops_after(60'000));
    CHECK(worker.set_in_use(Moment{now_ms}, attempt(job), false));
  }
  CHECK(stops_after(1));
}

TEST_CASE_FIXTURE(Services, "only the owner can update or use a service") {
  const auto refusal = [&](const JobDescription& job) {
    return state.apply(command::Submit{{1, 1}, {}, job, {}, now()}).refused.value().code;
  };
  CHECK(refusal(llm_user()) == Code::not_found);
  JobDescription foreign = llm();
  std::get<Service>(foreign.shape).options->emplace().owner.client = "ana";
  const JobId job = serve(foreign);
  CHECK(refusal(llm()) == Code::denied);
  CHECK(refusal(llm_user()) == Code::denied);
  apply(command::Cancel{job, {}, now()});
  CHECK(service(queue(llm())).replaces == JobId{});
}

TEST_CASE_FIXTURE(Services, "a replica on an unreachable peer moves after 10 s, if there is room") {
  const JobId job = serve();
  apply(command::PeerDown{PeerId{1}, now()});
  SUBCASE("the room comes first") {
    add(machine(4, {8}));
    CHECK(pass().again_at == now() + seconds(10));
    now_ms += 10'000;
  }
  SUBCASE("the room comes later") {
    now_ms += 60'000;
    schedule();
    add(machine(4, {8}));
  }
  CHECK(where(job) == Names{"lab1"});
  schedule();
  CHECK(where(job) == Names{"lab2"});
}

TEST_CASE_FIXTURE(Services, "a queued job does not reserve a peer whose GPU a service holds") {
  serve();
  JobDescription large = for_cards(1);
  large.requirement.cpus = 3;
  CHECK(waits(queue(large)));
  CHECK(!waits(queue(for_cpus(3))));
}

}  // TEST_SUITE("service")
