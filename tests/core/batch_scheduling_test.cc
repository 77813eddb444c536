#include <doctest/doctest.h>

#include "gpl/core/fair_share.h"
#include "scheduler_scene.h"

namespace gpl::scheduler_test {
namespace {

struct BatchSite : Scene {
  BatchSite() : Scene({machine(4), machine(8)}) {}

  static JobDescription script(JobShape shape = Single{}, bool is_exclusive = false) {
    JobDescription job = for_cpus(1);
    job.spec.batch->emplace().requeue = RequeuePolicy::allowed;
    job.tree = ContentId(32, 't');
    job.shape = std::move(shape);
    job.requirement.is_exclusive = is_exclusive;
    return job;
  }
  JobId queue(JobDescription job) {
    const JobId id = submit(std::move(job));
    pass();
    return id;
  }
  void finish(JobId job, const Outcome& outcome) {
    apply(report_of(first_attempt(state, state.placed_of(job).front()), outcome, now()));
    restore_snapshot();
  }
  void requeue(JobId job, std::optional<TaskRange> among = {}) {
    apply(command::Requeue{job, among, false, now()});
    restore_snapshot();
  }
  void pass_later() {
    now_ms += 60'000;
    pass();
  }
};

TEST_SUITE("batch scheduling") {
TEST_CASE_FIXTURE(BatchSite, "a requeued job runs again however it ends, and keeps its retry") {
  JobDescription description = script();
  description.retries = 1;
  const JobId job = queue(description);
  for (const Outcome& outcome : std::vector<Outcome>{Exited{0}, Exited{1}, TimedOut{9}}) {
    requeue(job);
    finish(job, outcome);
    pass_later();
  }
  finish(job, Exited{1});
  CHECK(state.try_of(job, {}) == 5);
  CHECK(state.apply(command::Requeue{job, {}, false, now()}).refused);
}

TEST_CASE_FIXTURE(BatchSite, "a cancellation or a loss overrides a requeue") {
  const JobId job = queue(script(Array{{{0}, {2}}, {}}));
  requeue(job);
  apply(command::Cancel{job, TaskRange{{0}, {0}}, now()});
  finish(job, Cancelled{15, RequeueRequest::requeue_and_hold});
  finish(job, Lost{"gone"});
  finish(job, Exited{0});
  CHECK(state.outcome_of(job, {0}) == Outcome{Cancelled{15}});
  CHECK(state.outcome_of(job, {1}) == Outcome{Lost{"gone"}});
  CHECK(state.find_job(job)->waiting_count == 1);
  CHECK(!state.find_job(job)->held);
}

TEST_CASE_FIXTURE(BatchSite, "one node's request requeues a gang whose other node timed out") {
  const JobId job = queue(script(Gang{2, ""}));
  const Outcome request = Cancelled{0, RequeueRequest::requeue};
  for (const bool is_first : {true, false}) {
    finish(job, is_first ? request : TimedOut{});
    finish(job, is_first ? TimedOut{} : request);
    pass_later();
  }
  CHECK(state.try_of(job, {}) == 3);
}

TEST_CASE_FIXTURE(BatchSite, "a begin time survives a snapshot and ends with its job") {
  JobDescription description = script();
  const Instant begin = now() + seconds(86400);
  *(*description.spec.batch)->begin = begin;
  const JobId job = queue(description);
  apply(command::Cancel{queue(description), {}, now()});
  restore_snapshot();
  apply(command::BeginJobs{1, now()});
  pass_later();
  CHECK(waits(job));
  apply(command::BeginJobs{1, begin});
  pass();
  CHECK(!waits(job));
  CHECK(!state.next_begin_time());
}

TEST_CASE_FIXTURE(BatchSite, "an exclusive job is not starved, and keeps a machine that grows") {
  const JobId first = queue(for_cpus(3));
  queue(for_cpus(8));
  const JobId whole = queue(script(Single{}, true));
  const JobId small = queue(for_cpus(1));
  CHECK(waits(small));
  end(first);
  pass();
  REQUIRE(!waits(whole));
  report(state.find_placed(state.placed_of(whole).front())->peer, machine(6));
  pass();
  CHECK(waits(small));
}

TEST_CASE_FIXTURE(BatchSite, "all CPUs of an exclusive job count against its quota") {
  QuotaChange change;
  change.settings.cpus = 7;
  apply(command::SetQuota{change, now()});
  const JobId job = queue(script(Array{{{0}, {2}}, {}}, true));
  REQUIRE(state.placed_of(job).size() == 1);
  CHECK(state.find_placed(state.placed_of(job).front())->allocation.cpus == 4);
  CHECK(!format_quota_wait(state, *state.find_job(job)).empty());
  CHECK(!check_fits_quota(state, {}, script(Gang{2, ""}, true)).ok());
}
}  // TEST_SUITE("batch scheduling")

}  // namespace
}  // namespace gpl::scheduler_test
