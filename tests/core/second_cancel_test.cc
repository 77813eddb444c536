#include <doctest/doctest.h>

#include "gpl/core/eviction.h"
#include "scheduler_scene.h"

namespace gpl::scheduler_test::second_cancel {
namespace {

struct StoppingLab : Scene {
  StoppingLab() : Scene({machine(4), machine(4)}) {}

  JobId queue(JobShape shape = Single{}) {
    JobDescription job = for_cpus(1);
    job.shape = std::move(shape);
    const JobId id = submit(std::move(job));
    pass();
    return id;
  }
  void cancel(JobId job, std::optional<TaskRange> among = {}, bool kills = true) {
    apply(command::Cancel{job, among, now(), {}, kills});
    restore_snapshot();
  }
  std::vector<TaskRange> killed(JobId job) const {
    std::vector<TaskRange> all;
    for (const AttemptId id : state.placed_of(job))
      for (const TaskRange& range : *state.find_placed(id)->killed) all.push_back(range);
    return all;
  }
};

TEST_SUITE("stopping") {
TEST_CASE_FIXTURE(StoppingLab, "only a second cancellation that asks for it kills") {
  const JobId job = queue();
  cancel(job);
  cancel(job, {}, false);
  CHECK(killed(job).empty());
  cancel(job);
  CHECK(killed(job).size() == 1);
}

TEST_CASE_FIXTURE(StoppingLab, "a second cancellation kills only the tasks of the first") {
  const JobId job = queue(Array{{{0}, {2}}, {}});
  const TaskRange second{{1}, {1}};
  cancel(job, second);
  cancel(job);
  CHECK(killed(job) == std::vector{second});
}

TEST_CASE_FIXTURE(StoppingLab,
                  "a node that stops for another's failure survives one cancellation") {
  const JobId job = queue(Gang{2, ""});
  apply(report_of(first_attempt(state, state.placed_of(job).front()), Exited{1}, now()));
  cancel(job);
  CHECK(killed(job).empty());
  cancel(job);
  CHECK(killed(job).size() == 1);
}

TEST_CASE_FIXTURE(StoppingLab, "a node's silence is recorded and withdrawn") {
  const AttemptId node = state.placed_of(queue(Gang{2, ""})).front();
  for (const bool is_silent : {true, false}) {
    apply(command::SetSilence{state.find_placed(node)->name, is_silent, now()});
    restore_snapshot();
    CHECK(*state.find_placed(node)->is_silent == is_silent);
  }
}

TEST_CASE("maintenance allows for the longest grace period, except in earlier entries") {
  JobDescription job = for_cpus(1);
  CHECK(stop_time_of(job) == seconds(30));
  job.checkpoint.emplace();
  CHECK(stop_time_of(job) == seconds(300));
  ReplayRules earlier;
  earlier.has_short_grace = true;
  CHECK(stop_time_of(job, earlier) == seconds(10));
  job.spec.stop->emplace().grace = seconds(5);
  CHECK(stop_time_of(job) == seconds(5));
}
}  // TEST_SUITE("stopping")

}  // namespace
}  // namespace gpl::scheduler_test::second_cancel
