#include <doctest/doctest.h>

#include "gpl/core/explain.h"
#include "scheduler_scene.h"

TEST_SUITE("nested calls") {

using namespace gpl;

namespace nested_calls_test {

using namespace gpl::scheduler_test;

struct CallScene : Scene {
  explicit CallScene(const std::vector<PeerOffer>& offers) {
    for (PeerOffer offer : offers) {
      add(std::move(offer));
    }
  }
  JobId call(JobDescription job, JobId parent = {}, TaskId task = {}) {
    job.spec.calls.emplace();
    job.parent = parent;
    job.parent_task = task;
    const JobId id = submit(std::move(job));
    pass();
    return id;
  }
  JobId await(JobId job, bool is_awaited = true) {
    JobChange change;
    change.is_awaited->emplace(is_awaited);
    apply(command::Modify{job, change, now()});
    return job;
  }
  bool must_fail(JobId job) const {
    return *explain_job(state, job, now()).explanation.is_deadlocked;
  }
};

TEST_CASE("calls borrow the CPUs of their callers at any depth, and other jobs do not") {
  CallScene scene({machine(1)});
  JobId caller = scene.call(for_cpus(1));
  const JobId other = scene.call(for_cpus(1));
  for (int depth = 0; depth < 5; ++depth) {
    caller = scene.call(for_cpus(1), caller);
    CHECK(!scene.waits(caller));
    scene.restore_snapshot();
  }
  CHECK(scene.waits(other));
}

TEST_CASE("callers pool their CPUs, and each CPU has one borrower") {
  CallScene scene({machine(2)});
  const JobId callers = scene.call(array_of(4, for_cpus(1)));
  const JobId first = scene.await(scene.call(for_cpus(2), callers, TaskId{0}));
  CHECK(scene.waits(first));
  CHECK(!scene.must_fail(first));
  const JobId second = scene.call(for_cpus(2), callers, TaskId{1});
  CHECK(!scene.waits(first));
  CHECK(scene.waits(second));
}

TEST_CASE("a call borrows on the machine of another caller") {
  CallScene scene({machine(1), machine(1, {16})});
  const JobId far = scene.call(for_cpus(1));
  const JobId near = scene.call(for_cpus(1));
  const JobId gpu = scene.call(for_cards(1), far);
  JobDescription on_first = for_cpus(1);
  on_first.requirement.on = "lab1";
  CHECK(scene.where(scene.call(on_first, near)) == Names{"lab1"});
  CHECK(scene.where(gpu) == Names{"lab2"});
}

TEST_CASE("a call overtakes a job that waits for its caller to end") {
  CallScene scene({machine(2)});
  const JobId caller = scene.call(for_cpus(1));
  scene.call(for_cpus(2));
  CHECK(!scene.waits(scene.call(for_cpus(1), caller)));
}

TEST_CASE("borrowers do not keep a released CPU from the queue") {
  CallScene scene({machine(3)});
  const JobId caller = scene.call(for_cpus(2));
  const JobId running = scene.call(for_cpus(1));
  const JobId queued = scene.call(for_cpus(1));
  const JobId calls = scene.call(array_of(100, for_cpus(1)), caller);
  CHECK(scene.where(calls).size() == 2);
  for (const JobId ended : {running, calls, calls}) {
    scene.end(ended);
    scene.pass();
  }
  CHECK(!scene.waits(queued));
}

TEST_CASE("a call for the GPU of an ancestor fails only while all of its callers wait") {
  CallScene scene({machine(4, {16})});
  const JobId middle = scene.call(for_cpus(1), scene.call(for_cards(1)));
  const JobId inner = scene.await(scene.call(for_cards(1), middle));
  CHECK(!scene.must_fail(inner));
  scene.await(middle);
  scene.restore_snapshot();
  CHECK(scene.must_fail(inner));
  CHECK(!scene.must_fail(middle));
  SUBCASE("the wait ends") { scene.await(inner, false); }
  SUBCASE("an unreachable machine has a GPU") {
    scene.apply(command::PeerDown{scene.add(machine(1, {16})), scene.now()});
  }
  CHECK(!scene.must_fail(inner));
}

TEST_CASE("one of the callers that block each other fails, and no bystander") {
  CallScene scene({machine(4, {16}), machine(4, {16})});
  const JobId callers = scene.call(array_of(2, for_cards(1)));
  const JobId first = scene.await(scene.call(for_cards(1), callers, TaskId{0}));
  CHECK(!scene.must_fail(first));
  const JobId second = scene.await(scene.call(for_cards(1), callers, TaskId{1}));
  const JobId bystander = scene.await(scene.call(for_cards(1), scene.call(for_cpus(1))));
  CHECK(!scene.must_fail(first));
  CHECK(scene.must_fail(second));
  CHECK(!scene.must_fail(bystander));
}

TEST_CASE("memory and quotas are not lent") {
  CallScene scene({machine(4)});
  JobDescription job = for_cpus(1);
  SUBCASE("memory") { job.requirement.memory_bytes = 40 * gib; }
  SUBCASE("quota") {
    QuotaChange change;
    change.settings.cpus = 1;
    scene.apply(command::SetQuota{change, scene.now()});
  }
  CHECK(scene.must_fail(scene.await(scene.call(job, scene.call(job)))));
}

}  // namespace nested_calls_test
}  // TEST_SUITE("nested calls")
