#include "gpl/core/likely_jobs.h"

#include "state_fixture.h"

TEST_SUITE("likely_jobs") {

using namespace gpl;

namespace {

/// lab1 and then lab2 have started a GPU job.
struct BusyGpuScene : test::Cluster {
  BusyGpuScene() {
    for (const PeerId peer : {test::lab1, test::lab2})
      run(add_gpu_job(), test::task(0), test::claims({test::card(0)}), peer);
  }
  JobId add_gpu_job(JobDescription description = test::one_task()) {
    description.requirement.gpus = 1;
    return add(std::move(description));
  }
  std::vector<JobId> next_on(PeerId peer) { return likely_next_jobs(state, peer, now()); }
};

}  // namespace

TEST_CASE_FIXTURE(BusyGpuScene, "busy peers expect different jobs from the front of the queue") {
  for (int i = 0; i < 20; ++i) add_gpu_job();
  CHECK(next_on(test::lab1) == std::vector{JobId{3}, JobId{5}});
  CHECK(next_on(test::lab2) == std::vector{JobId{4}, JobId{6}});
}

TEST_CASE_FIXTURE(BusyGpuScene, "a peer expects no CPU job, held job or job for another peer") {
  JobDescription description = test::one_task();
  add(description);
  description.requirement.on = "lab2";
  const JobId bound = add_gpu_job(description);
  description.held = true;
  add_gpu_job(description);
  CHECK(next_on(test::lab1).empty());
  CHECK(next_on(test::lab2) == std::vector{bound});
}

TEST_CASE_FIXTURE(BusyGpuScene, "all peers expect a gang and a large array, and nothing behind") {
  JobDescription gang = test::one_task();
  gang.shape = Gang{2, ""};
  const std::vector expected{add_gpu_job(gang), add_gpu_job(test::array_of(100))};
  add_gpu_job();
  CHECK(next_on(test::lab1) == expected);
  CHECK(next_on(test::lab2) == expected);
}

}  // TEST_SUITE("likely_jobs")
