#include "gpl/core/job.h"

#include <doctest/doctest.h>

#include <limits>
#include <string>

#include "state_fixture.h"

TEST_SUITE("job description") {

using namespace gpl;
using namespace gpl::test;

namespace {

std::string why_not(const JobDescription& job) {
  const Status status = validate(job);
  if (status.ok()) return "";
  CHECK(status.error().code == Code::invalid);
  return status.error().message;
}

std::string why_not(JobShape shape) {
  JobDescription job = one_task();
  job.shape = std::move(shape);
  return why_not(job);
}

}  // namespace

TEST_CASE("a description of sane fields is valid") {
  JobDescription job = one_task();
  CHECK(why_not(job) == "");
  job.tree = std::string(32, 'x');
  job.on_loss = OnLoss::retry;
  job.after = {{job1, After::any}};
  CHECK(why_not(job) == "");
}

TEST_CASE("an array from sbatch has no index that reaches into the next job's IDs") {
  JobDescription job = one_task();
  job.tree = std::string(32, 'x');
  BatchScript batch;
  batch.output = "out";
  batch.directory = ".";
  batch.is_in_place = true;
  job.spec.batch = Boxed<BatchScript>(batch);
  job.shape = parse_array("1000000").value();
  CHECK(why_not(job) == "--array: the highest index is 999999");
}

TEST_CASE("what a job's spec or requirement refuses, its description does") {
  JobDescription job;
  CHECK(why_not(job) == "no command to run");
  job = one_task();
  job.requirement.cpus = 0;
  CHECK(why_not(job) == "--cpus must be at least 1");
}

TEST_CASE("an array has at least one task and at most ten million, with numbers below 2^63") {
  CHECK(why_not(Array{task(0), 1}) == "");
  CHECK(why_not(Array{tasks(5, most_tasks + 4), std::nullopt}) == "");
  CHECK(why_not(Array{tasks(last_task, last_task), std::nullopt}) == "");
  CHECK(why_not(Array{tasks(1, 0), std::nullopt}) ==
        "array: the last task (0) is lower than the first (1)");
  CHECK(why_not(Array{tasks(0, most_tasks), std::nullopt}) ==
        "array: 10000001 tasks exceed the limit of 10000000. Give each task more of the work");
  CHECK(why_not(Array{tasks(0, std::numeric_limits<std::uint64_t>::max()), std::nullopt}) ==
        "array: task numbers must be at most 9223372036854775807");
}

TEST_CASE("an array that may run nothing at a time is refused") {
  CHECK(why_not(Array{tasks(0, 3), 0}) ==
        "array: the limit on concurrent tasks must be at least 1");
}

TEST_CASE("a gang without nodes and a service without replicas are refused") {
  CHECK(why_not(Gang{0, ""}) == "nodes: must be at least 1");
  CHECK(why_not(Service{0}) == "replicas: must be between 1 and 256");
}

TEST_CASE("a lease must be some time, and is judged only where there is one") {
  JobDescription job = one_task();
  job.lease = Duration{};
  CHECK(why_not(job) == "");
  job.on_loss = OnLoss::retry;
  CHECK(why_not(job) == "lease: must be greater than zero and at most 1d");
  job.lease = milliseconds(longest_duration.count_ms + 1);
  CHECK(why_not(job) == "lease: must be greater than zero and at most 1d");
}

TEST_CASE("a time limit that no clock holds is refused") {
  JobDescription job = one_task();
  job.spec.time_limit = milliseconds(longest_duration.count_ms + 1);
  CHECK(why_not(job) == "time limit: must be at most 36500d");
}

TEST_CASE("a tree is named by 32 bytes") {
  JobDescription job = one_task();
  job.tree = "x";
  CHECK(why_not(job) == "tree: the ID has 1 bytes, not 32");
}

TEST_CASE("a job depends on at most 1024 others") {
  JobDescription job = one_task();
  job.after.resize(1024, {job1, After::ok});
  CHECK(why_not(job) == "");
  job.after.push_back({job1, After::ok});
  CHECK(why_not(job) == "after: 1025 dependencies exceed the limit of 1024");
}

TEST_CASE("the tasks of a shape") {
  CHECK(tasks_of(Single{}) == task(0));
  CHECK(tasks_of(Array{tasks(3, 9), std::nullopt}) == tasks(3, 9));
  CHECK(tasks_of(Gang{4, "torchrun", 2}) == tasks(0, 5));
  CHECK(tasks_of(Service{3}) == tasks(0, 2));
}

TEST_CASE("an array has the numbers that its lists, ranges and steps name, each once") {
  const auto range = [](std::uint64_t first, std::uint64_t last) {
    return TaskRange{{first}, {last}};
  };
  const Result<Array> array = parse_array("20,0-9:4,3-5,4%2");
  REQUIRE(array.ok());
  CHECK(array.value() == Array{range(0, 20), 2, {range(1, 2), range(6, 7), range(9, 19)}});
  CHECK(count_tasks(array.value()) == 6);
  CHECK(tasks_among(array.value(), range(2, 8)) == std::vector{range(3, 5), range(8, 8)});
  CHECK(tasks_among(array.value(), range(9, 19)).empty());
  CHECK(tasks_among(array.value(), range(19, 99)) == std::vector{range(20, 20)});
  JobDescription job;
  job.shape = array.value();
  CHECK_FALSE(narrow_to(job, {range(6, 7)}).ok());
  REQUIRE(narrow_to(job, {range(5, 99), range(0, 0), range(8, 8)}).ok());
  CHECK(std::get<Array>(job.shape) ==
        Array{range(0, 20), 2, {range(1, 4), range(6, 7), range(9, 19)}});
}

TEST_CASE("gaps of an array lie between its tasks, in order") {
  const auto is_valid = [](std::vector<TaskRange> gaps) {
    JobDescription job;
    job.spec.command = {"true"};
    job.spec.folder = "/";
    job.shape = Array{{{1}, {9}}, std::nullopt, std::move(gaps)};
    return validate(job).ok();
  };
  CHECK(is_valid({{{2}, {3}}, {{5}, {8}}}));
  CHECK_FALSE(is_valid({{{1}, {3}}}));
  CHECK_FALSE(is_valid({{{2}, {9}}}));
  CHECK_FALSE(is_valid({{{2}, {3}}, {{4}, {5}}}));
  CHECK_FALSE(is_valid({{{5}, {6}}, {{2}, {3}}}));
  CHECK_FALSE(is_valid({{{5}, {4}}}));
}

}  // TEST_SUITE("job description")
