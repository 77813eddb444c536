#include "gpl/jobspec/job_request.h"

#include <doctest/doctest.h>

#include <filesystem>

#include "../temporary_folder.h"

TEST_SUITE("job request") {

using namespace gpl;
using jobspec::JobRequest;

namespace {

using Words = std::vector<std::string>;

Result<JobRequest> read(Words words) {
  words.insert(words.end(), {"--", "true"});
  const auto options =
      cli::parse_options(jobspec::run_options, words, cli::OptionPlace::before_words);
  REQUIRE(options.ok());
  return jobspec::read_job_request("run", jobspec::run_options, options.value());
}

JobRequest asked(const Words& words) {
  Result<JobRequest> request = read(words);
  REQUIRE_MESSAGE(request.ok(), (request.ok() ? "" : request.error().message));
  return std::move(request).value();
}

bool is_refused(const Words& words) {
  const Result<JobRequest> request = read(words);
  return !request.ok() && request.error().code == Code::invalid;
}

}  // namespace

TEST_CASE("a dependency waits for a good end unless it says how") {
  const JobDescription job =
      asked({"--after", "12", "--after", "12:any", "--after", "12:fail"}).job;
  CHECK(job.after == std::vector<Dependency>{{JobId{12}, After::ok},
                                             {JobId{12}, After::any},
                                             {JobId{12}, After::fail}});
  for (const char* text : {"0", "12.3", "12:", "12:never", "-1", "1-2"}) {
    CAPTURE(text);
    CHECK(is_refused({std::string("--after=") + text}));
  }
}

TEST_CASE("numbers are whole and in their limits") {
  CHECK(asked({"--retries", "3"}).job.retries == 3);
  CHECK(is_refused({"--retries=-1"}));
  CHECK(is_refused({"--retries=4294967296"}));
  CHECK(asked({"--priority=-5"}).job.priority == -5);
  CHECK(is_refused({"--priority=1.5"}));
}

TEST_CASE("on-loss is one of four words") {
  CHECK(asked({"--on-loss", "retry"}).job.on_loss == OnLoss::retry);
  CHECK(read({"--on-loss", "Retry"}).error().message ==
        "run: --on-loss: 'Retry' is not a valid policy: expected wait, restart, retry or fail (see "
        "'gpl run "
        "--help')");
}

TEST_CASE("the command line counts for more than the file, and lists are of both") {
  const TemporaryFolder folder;
  const std::string file = folder.write("job.toml",
                                        "command = ['make']\nretries = 1\npriority = 4\n"
                                        "secret = ['A']\nframework = ['numpy']\ncpus = 2\n");
  const auto options = cli::parse_options(
      jobspec::run_options,
      {"--retries", "2", file, "--secret", "B", "--framework", "torch", "--cpus=3"},
      cli::OptionPlace::before_words);
  REQUIRE(options.ok());
  const auto both = jobspec::read_job_request("run", jobspec::run_options, options.value());
  REQUIRE(both.ok());
  const JobDescription& job = both.value().job;
  CHECK(job.spec.command == Words{"make"});
  CHECK(job.retries == 2);
  CHECK(job.priority == 4);
  CHECK(job.spec.secrets == Words{"A", "B"});
  CHECK(job.requirement.frameworks.size() == 2);
  CHECK(job.requirement.cpus == 3);
}

TEST_CASE("who asks for help behind a job file does not get the job run") {
  cli::ParsedOptions options;
  options.rest = {"job.toml", "--help"};
  const auto read = jobspec::read_job_request("run", jobspec::run_options, options);
  REQUIRE_FALSE(read.ok());
  CHECK(read.error().code == Code::invalid);
}

TEST_CASE("a job is a plain run unless it has an option that concerns queueing") {
  CHECK(is_plain_run(asked({"--secret", "TOKEN", "--data", "set", "--retries", "0"})));
  CHECK_FALSE(is_plain_run(asked({"--data", "12:model.pt"})));
  CHECK_FALSE(is_plain_run(asked({"--retries", "1"})));
  CHECK_FALSE(is_plain_run(asked({"--preemptible"})));
  CHECK_FALSE(is_plain_run(asked({"--on-loss", "wait"})));
}

TEST_CASE("what is submitted has the spec, what it needs and the terms, and is valid") {
  ::setenv("GPL_TEST_TOKEN", "secret", 1);
  const JobRequest request =
      asked({"--on-loss", "retry", "--retries", "2", "--secret", "GPL_TEST_TOKEN"});
  const auto submission = submission_of(request, {"/config", "/state", false}, "/here");
  ::unsetenv("GPL_TEST_TOKEN");
  REQUIRE(submission.ok());
  const JobDescription& job = submission.value().job;
  CHECK(job.on_loss == OnLoss::retry);
  CHECK(job.retries == 2);
  CHECK(job.spec.folder == "/here");
  CHECK(job.spec.secrets == Words{"GPL_TEST_TOKEN"});
  REQUIRE(submission.value().secrets.size() == 1);
  CHECK(submission.value().secrets.front().value == "secret");
  CHECK(validate(job).ok());
  CHECK_FALSE(submission_of(request, {"/config", "/state", false}, "/here").ok());
}

}  // TEST_SUITE("job request")
