#include "gpl/client/job_words.h"

#include <doctest/doctest.h>

#include <csignal>

#include "gpl/core/requirement.h"

TEST_SUITE("job words") {

using namespace gpl;
using namespace gpl::client;

namespace {

wire::JobSummary in_state(JobState state) {
  wire::JobSummary job;
  job.id = JobId{12};
  job.status.state = state;
  return job;
}

}  // namespace

TEST_CASE("how a job ended is told whole") {
  CHECK(outcome_words(Exited{3}) == "exited with code 3");
  CHECK(outcome_words(Signalled{SIGKILL, false}) == "killed by signal 9 (SIGKILL)");
  CHECK(outcome_words(Signalled{SIGSEGV, true}) == "killed by signal 11 (SIGSEGV), core dumped");
  CHECK(outcome_words(TimedOut{0}) == "time limit reached");
  CHECK(outcome_words(Cancelled{0}) == "cancelled");
  CHECK(outcome_words(Cancelled{SIGTERM}) == "cancelled (by signal 15 (SIGTERM))");
  CHECK(outcome_words(Lost{"its keeper died"}) == "lost: its keeper died");
  CHECK(outcome_words(FailedToStart{2, 127, "x: not\nfound"}) ==
        "failed to start: x: not\\u000afound");
}

TEST_CASE("a job that ignored SIGTERM is told by the signal that ended it") {
  CHECK(outcome_words(Cancelled{SIGKILL}) ==
        "cancelled (killed by signal 9 (SIGKILL), because it was still running at the end of its "
        "grace period)");
  CHECK(outcome_words(TimedOut{SIGKILL}) ==
        "time limit reached (killed by signal 9 (SIGKILL), because it was still running at the end "
        "of its grace period)");
}

TEST_CASE("a signal without a name is told by number") {
  CHECK(signal_words(15) == "signal 15 (SIGTERM)");
  CHECK(signal_words(40) == "signal 40");
  CHECK(outcome_in_short(Signalled{40, false}) == "failed (signal 40)");
}

TEST_CASE("a state says its place in the queue, and how far several tasks are") {
  wire::JobSummary queued = in_state(JobState::queued);
  CHECK(state_words(queued) == "queued");
  queued.position = 2;
  CHECK(state_words(queued) == "queued (#2)");
  queued.tasks = 10;
  queued.succeeded = 7;
  CHECK(state_words(queued) == "queued (7/10 ended)");  // the others wait for their next try
  wire::JobSummary running = in_state(JobState::running);
  CHECK(state_words(running) == "running");
  running.tasks = 100;
  running.succeeded = 35;
  running.failed = 2;
  CHECK(state_words(running) == "running (37/100 ended)");
}

TEST_CASE("the state of an ended job is its outcome") {
  wire::JobSummary ended = in_state(JobState::ended);
  ended.outcome = Exited{3};
  CHECK(state_words(ended) == "failed (3)");
  ended.tasks = 100;
  ended.failed = 2;
  CHECK(state_words(ended) == "failed (3)");
  ended.outcome = Signalled{SIGKILL, false};
  ended.tasks = ended.failed = 1;
  CHECK(state_words(ended) == "failed (SIGKILL)");
  ended.outcome = Exited{0};
  CHECK(state_words(ended) == "succeeded");
}

TEST_CASE("what a job asks for is one line") {
  CHECK(requirement_words({}) == "");
  RequirementText text;
  text.gpus = "2";
  text.gpu = "cuda";
  text.gpu_memory = "16Gi";
  text.cpus = "4";
  text.memory = "8Gi";
  text.frameworks = {"torch>=2.1"};
  text.on = "lab2";
  text.labels = {"disk=fast"};
  const Result<Requirement> asked = parse_requirement(text);
  REQUIRE(asked.ok());
  CHECK(requirement_words(asked.value()) ==
        "2 cuda GPUs, 16.0 GiB each, 4 CPUs, 8.0 GiB memory, torch >=2.1, on lab2, disk=fast");
}

TEST_CASE("kept files are named with their date and the way to them") {
  wire::JobSummary job = in_state(JobState::ended);
  CHECK(kept_words(job) == "");
  job.kept_files = 1;
  CHECK(kept_words(job) == "1 output file kept. Fetch with 'gpl get 12'");
  job.kept_files = 2;
  job.kept_until = Instant{1'796'644'800'000};  // noon of 2026-12-07, UTC
  CHECK(kept_words(job) == "2 output files kept at least until " +
                               local_time(*job.kept_until, Shown::date) +
                               ". Fetch with 'gpl get 12'");
  CHECK(local_time(*job.kept_until, Shown::date).size() == 10);
  CHECK(local_time(*job.kept_until).size() == 16);
}

}  // TEST_SUITE("job words")
