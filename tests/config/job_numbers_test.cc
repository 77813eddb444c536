#include "gpl/config/job_numbers.h"

#include <doctest/doctest.h>

#include <filesystem>
#include <fstream>

#include "../temporary_folder.h"

TEST_SUITE("job numbers") {

using namespace gpl;

TEST_CASE("a queue skips the numbers that others have taken") {
  const TemporaryFolder state;
  config::JobNumbers queue(state.path());
  CHECK(queue.reserve_for_queue(JobId{1}).value() <= JobId{1});
  CHECK(config::JobNumbers(state.path()).take().value() == JobId{2});
  CHECK(queue.reserve_for_queue(JobId{2}).value() == JobId{3});
  CHECK(queue.reserve_for_queue(JobId{4}).value() == JobId{3});
  std::ofstream(state / "jobs/last") << "damaged";
  CHECK(queue.reserve_for_queue(JobId{9}).value() == JobId{9});
  CHECK(queue.take().value() == JobId{10});
}

TEST_CASE("only numbered runs and named scratch directories are imported") {
  const TemporaryFolder state;
  for (const char* path : {"jobs/named", "jobs/.drafts/3", "scratch/.new"})
    std::filesystem::create_directories(state / path);
  CHECK_FALSE(config::has_jobs_to_import(state.path()));
  for (const char* path : {"jobs/10", "jobs/9", "scratch/abcdef"})
    std::filesystem::create_directories(state / path);
  CHECK(config::list_jobs_to_import(state.path()) ==
        std::vector<std::string>{state / "jobs/9", state / "jobs/10", state / "scratch/abcdef"});
}

}  // TEST_SUITE("job numbers")
