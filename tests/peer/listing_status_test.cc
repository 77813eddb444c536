// The typed fields of a job summary.
#include <doctest/doctest.h>

#include <string>

#include "core/state_fixture.h"
#include "gpl/wire/client_message.h"
#include "peer/clients/status/listing.h"

namespace gpl::test::listing_status {

TEST_SUITE("listing status") {
namespace {

wire::JobSummary listed(Cluster& cluster, JobId job) {
  return gpl::peer::summarise(cluster.state, job, {}, cluster.now());
}

JobStatus typed_status(Cluster& cluster, JobId job) { return listed(cluster, job).status; }

}  // namespace

TEST_CASE("a job without a reason goes from starting to running to ended") {
  Cluster cluster;
  const Fence attempt = cluster.run(cluster.add(one_task()));
  CHECK(typed_status(cluster, job1) == JobStatus{JobState::starting});
  cluster.fine(cluster.start(attempt));
  CHECK(typed_status(cluster, job1) == JobStatus{JobState::running});
  cluster.fine(cluster.report(attempt, Exited{3}));
  CHECK(typed_status(cluster, job1) == JobStatus{JobState::ended});
}

TEST_CASE("held and blocked jobs have their own states and reasons") {
  Cluster cluster;
  JobDescription held = one_task();
  held.held = true;
  cluster.add(held);
  cluster.add(after(one_task(), {{job1, After::ok}}));
  CHECK(typed_status(cluster, job1) == JobStatus{JobState::held, JobReason::held});
  CHECK(typed_status(cluster, job2) == JobStatus{JobState::blocked, JobReason::dependency});
}

TEST_CASE("a queued job waits for resources unless its peers are unreachable") {
  Cluster cluster;
  cluster.add(one_task());
  JobDescription pinned = one_task();
  pinned.requirement.on = "lab2";
  cluster.add(pinned);
  const JobStatus unavailable{JobState::queued, JobReason::peer_unavailable};
  cluster.fine(command::PeerDown{lab2, cluster.now()});
  CHECK(typed_status(cluster, job1) == JobStatus{JobState::queued, JobReason::resources});
  CHECK(typed_status(cluster, job2) == unavailable);
  cluster.fine(command::PeerDown{lab1, cluster.now()});
  CHECK(typed_status(cluster, job1) == unavailable);
}

TEST_CASE("a failed job waits for its retry delay") {
  Cluster cluster;
  JobDescription job = one_task();
  job.retries = 3;
  cluster.end(cluster.add(job), Exited{1});
  CHECK(typed_status(cluster, job1) == JobStatus{JobState::queued, JobReason::retry_delay});
}

TEST_CASE("a job on an unreachable peer reports lost contact") {
  Cluster cluster;
  cluster.run(one_task());
  cluster.fine(command::PeerDown{lab1, cluster.now()});
  const JobStatus expected{JobState::running, JobReason::lost_contact};
  CHECK(typed_status(cluster, job1) == expected);
  CHECK(listed(cluster, job1).why == "lost contact with lab1 0s ago");
}

TEST_CASE("an array stopped by --max-failures reports that") {
  Cluster cluster;
  JobDescription job = array_of(3);
  job.max_failures = 1;
  cluster.end(cluster.add(job), Exited{1});
  const JobStatus expected{JobState::ended, JobReason::max_failures};
  CHECK(typed_status(cluster, job1) == expected);
  CHECK(listed(cluster, job1).why == "stopped by --max-failures");
}

TEST_CASE("the checkpoint state is reported") {
  Cluster cluster;
  JobDescription job = one_task();
  job.checkpoint.emplace().folder = "ckpt";
  const Fence attempt = cluster.run(job);
  CHECK(typed_status(cluster, job1).checkpoint == CheckpointState::not_saved);
  cluster.fine(command::Checkpoint{attempt, std::string(32, 'c'), job.tree, {lab1}, cluster.now()});
  CHECK(typed_status(cluster, job1).checkpoint == CheckpointState::saved);
  CHECK(listed(cluster, job1).checkpoint == "saved 0s ago, on lab1");
}

TEST_CASE("an array keeps its start time between two tasks") {
  Cluster cluster;
  cluster.add(array_of(2));
  CHECK_FALSE(listed(cluster, job1).started_at.has_value());
  const Fence first = cluster.run(job1);
  const command::Start start = cluster.start(first);
  cluster.fine(start);
  cluster.fine(cluster.report(first, Exited{0}));
  const wire::JobSummary between = listed(cluster, job1);
  CHECK(between.status.state == JobState::queued);
  CHECK(between.started_at == start.at);
}

TEST_CASE("the user field is set only for a job submitted with a client key") {
  Cluster cluster;
  JobDescription job = one_task();
  job.submitted_by = std::string("ana@laptop");
  cluster.add(job);
  command::Submit remote = cluster.submit(job);
  remote.submitter.client = "key7";
  cluster.fine(remote);
  const wire::JobSummary of_account = listed(cluster, job1);
  const wire::JobSummary of_key = listed(cluster, job2);
  CHECK(of_account.user->empty());
  CHECK(*of_key.user == "ana@laptop");
  CHECK(of_key.submitter_name == "key7");
}

}  // TEST_SUITE("listing status")

}  // namespace gpl::test::listing_status
