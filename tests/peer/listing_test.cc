#include "peer/clients/status/listing.h"

#include <doctest/doctest.h>

#include <string>
#include <utility>
#include <vector>

#include "core/state_fixture.h"
#include "gpl/wire/codec.h"
#include "wire/same.h"

TEST_SUITE("listing") {

using namespace gpl::test;  // the words of the fixture
using gpl::Exited;
using gpl::Instant;
using gpl::JobDescription;
using gpl::JobId;
using gpl::Submitter;
using gpl::wire::JobQuery;
using gpl::wire::JobSummary;
using Which = gpl::wire::JobQuery::Which;

namespace {

const Submitter ana{"", lab1, 1000};
const Submitter bob{"", lab2, 1001};
constexpr Instant later{100'000};

JobId add_of(Cluster& cluster, const Submitter& submitter, JobDescription job = one_task()) {
  gpl::command::Submit submit = cluster.submit(std::move(job));
  submit.submitter = submitter;
  return *cluster.fine(submit).job;
}
JobDescription with_priority(std::int32_t priority) {
  JobDescription job = one_task();
  job.priority = priority;
  return job;
}
JobDescription held_job() {
  JobDescription job = one_task();
  job.held = true;
  return job;
}

JobSummary summary_of(const Cluster& cluster, JobId job) {
  return gpl::peer::summarise(cluster.state, job, {}, later);
}
std::vector<JobId> selected(const Cluster& cluster, const JobQuery& query,
                            const Submitter& asker = ana) {
  gpl::peer::Selection selection(cluster.state, {query}, asker);
  while (selection.step(cluster.state)) {
  }
  return {selection.found().begin(), selection.found().end()};
}
gpl::wire::ClusterStatus status_of(const Cluster& cluster) {
  return gpl::peer::cluster_status(cluster.state, {}, later);
}
std::vector<std::uint64_t> ids_of(const std::vector<JobSummary>& jobs) {
  std::vector<std::uint64_t> ids;
  for (const JobSummary& job : jobs) ids.push_back(job.id.value);
  return ids;
}
void close(Cluster& cluster, gpl::PeerId peer, const std::string& why) {
  gpl::command::PeerUp up = cluster.up(peer);
  up.offer.closed = why;
  cluster.fine(up);
}

}  // namespace

TEST_CASE("a range selects the jobs that there are, of anyone") {
  Cluster cluster;
  for (int i = 0; i < 3; ++i) add_of(cluster, i == 1 ? bob : ana);
  CHECK(selected(cluster, {Which::range, job1, job3, false}) == std::vector{job1, job2, job3});
  CHECK(selected(cluster, {Which::range, job2, JobId{99}, false}) == std::vector{job2, job3});
  CHECK(selected(cluster, {Which::range, JobId{0}, job1, false}) == std::vector{job1});
  CHECK(selected(cluster, {Which::range, JobId{4}, JobId{99}, false}).empty());
  CHECK(selected(cluster, {Which::range, job3, job1, false}).empty());
}

TEST_CASE("all and the last one are the asker's own, unless everyone's are meant") {
  Cluster cluster;
  add_of(cluster, ana);
  add_of(cluster, ana);
  add_of(cluster, bob);
  CHECK(selected(cluster, {Which::all, {}, {}, false}) == std::vector{job1, job2});
  CHECK(selected(cluster, {Which::all, {}, {}, true}) == std::vector{job1, job2, job3});
  CHECK(selected(cluster, {Which::last, {}, {}, false}) == std::vector{job2});
  CHECK(selected(cluster, {Which::last, {}, {}, true}) == std::vector{job3});
  CHECK(selected(cluster, {Which::last, {}, {}, false}, {"key", {}, 0}).empty());
}

TEST_CASE("a filter selects the newest jobs that meet all its conditions") {
  Cluster cluster;
  for (const char* name : {"Train-a", "train-b", "score"}) {
    JobDescription job = one_task();
    job.spec.name = name;
    add_of(cluster, ana, job);
  }
  cluster.fine(gpl::command::Cancel{job2, {}, later});
  const auto found = [&](const gpl::wire::JobFilter& filter) {
    gpl::peer::Selection selection(cluster.state, {{Which::all, {}, {}, true}}, ana);
    selection.narrow(filter, [](const gpl::JobRecord&) { return "ana@lab1"; });
    REQUIRE_FALSE(selection.step(cluster.state));
    return selection.found();
  };
  using Wanted = gpl::wire::JobFilter::State;
  CHECK(found({.text = "TRAIN ana"}) == std::set{job1, job2});
  CHECK(found({.text = "train", .limit = 1}) == std::set{job2});
  CHECK(found({.text = "3"}) == std::set{job3});
  CHECK(found({.state = Wanted::waiting, .user = "ana"}) == std::set{job1, job3});
  CHECK(found({.state = Wanted::cancelled}) == std::set{job2});
  CHECK(found({.state = Wanted::failed}).empty());
  CHECK(found({.user = "an"}).empty());
}

TEST_CASE("a search finds a directory only for those who may read the job") {
  Cluster cluster;
  JobDescription job = one_task();
  job.spec.folder = "/home/ana/Résumé";
  add_of(cluster, ana, job);
  const auto finds = [&](const gpl::Submitter& client, bool reads_all) {
    gpl::peer::Selection selection(cluster.state, {{Which::all, {}, {}, true}}, client);
    selection.narrow({.text = "RÉSUMÉ"}, [](const gpl::JobRecord&) { return "ana"; }, reads_all);
    REQUIRE_FALSE(selection.step(cluster.state));
    return !selection.found().empty();
  };
  CHECK(finds(ana, false));
  CHECK(finds({"key", {}, 0}, true));
  CHECK_FALSE(finds({"key", {}, 0}, false));
}

TEST_CASE("many jobs are selected in steps, and the last one in one") {
  Cluster cluster;
  for (std::size_t i = 0; i < 2 * gpl::jobs_a_step; ++i) add_of(cluster, ana);
  gpl::peer::Selection all(cluster.state, {{Which::all, {}, {}, false}}, ana);
  CHECK(all.step(cluster.state));
  CHECK(all.found().size() == gpl::jobs_a_step);
  const JobId meanwhile = add_of(cluster, ana);
  while (all.step(cluster.state)) {
  }
  CHECK(all.found().size() == 2 * gpl::jobs_a_step);
  gpl::peer::Selection last(cluster.state, {{Which::last, {}, {}, false}}, ana);
  CHECK_FALSE(last.step(cluster.state));
  CHECK(last.found() == std::set{meanwhile});
}

TEST_CASE("what was submitted and has ended in the last minute is counted") {
  Cluster cluster;
  for (std::int64_t second = 10; second < 100; second += 10) {
    gpl::command::Submit submit = cluster.submit(one_task());
    submit.at = Instant{second * 1000};
    const JobId job = *cluster.fine(submit).job;
    if (second < 70) cluster.fine(gpl::command::Cancel{job, {}, Instant{second * 1000 + 15'000}});
  }
  cluster.fine(gpl::command::Prune{{job1}, later});
  CHECK(status_of(cluster).submitted_lately == 5);
  CHECK(status_of(cluster).ended_lately == 4);
}

TEST_CASE("active jobs are those that have not ended") {
  Cluster cluster;
  cluster.end(add_of(cluster, ana), Exited{0});
  add_of(cluster, ana);
  add_of(cluster, bob);
  CHECK(selected(cluster, {Which::active, {}, {}, false}) == std::vector{job2});
  CHECK(selected(cluster, {Which::active, {}, {}, true}) == std::vector{job2, job3});
}

TEST_CASE("the cluster's status lists what runs, then the queue, then what is held") {
  Cluster cluster;
  cluster.add(one_task());
  cluster.add(held_job());
  cluster.add(with_priority(5));
  cluster.run(cluster.add(one_task()));
  cluster.add(array_of(2));
  cluster.run(JobId{5}, task(0));
  cluster.add(after(with_priority(9), {{job1, gpl::After::ok}}));
  cluster.add(one_task());
  const auto status = status_of(cluster);
  CHECK(ids_of(status.active) == std::vector<std::uint64_t>{4, 5, 3, 1, 7, 6, 2});
  std::vector<std::uint64_t> positions;
  for (const JobSummary& job : status.active) positions.push_back(job.position);
  // Job 5 has a task in the queue: job 7 is behind it.
  CHECK(positions == std::vector<std::uint64_t>{0, 0, 1, 2, 4, 0, 0});
  CHECK(status.more_active == 0);
  CHECK(status.ended.empty());
  for (JobSummary job : status.active) {
    job.position = 0;  // that is told of all at once
    CHECK(job == summary_of(cluster, job.id));
  }
}

TEST_CASE("of many active jobs the first are listed, and how many more there are") {
  Cluster cluster;
  for (int i = 0; i < 250; ++i) cluster.add(one_task());
  cluster.add(held_job());
  cluster.run(JobId{250});
  const auto status = status_of(cluster);
  REQUIRE(status.active.size() == 200);
  CHECK(status.active[0].id == JobId{250});
  CHECK(status.active[1].id == JobId{1});
  CHECK(status.active[199].id == JobId{199});
  CHECK(status.active[199].position == 199);
  CHECK(status.more_active == 51);
}

TEST_CASE("the most recent ends are listed, newest first") {
  Cluster cluster;
  for (int i = 0; i < 13; ++i) cluster.add(one_task());
  for (const std::uint64_t id : {5u, 1u, 2u, 3u, 4u, 6u, 12u, 8u, 9u, 10u, 11u, 7u})
    cluster.end(JobId{id}, Exited{0});
  const auto status = status_of(cluster);
  CHECK(ids_of(status.ended) == std::vector<std::uint64_t>{7, 11, 10, 9, 8, 12, 6, 4, 3, 2});
  CHECK(ids_of(status.active) == std::vector<std::uint64_t>{13});
}

TEST_CASE("peers are told by name, with their state and what they lend") {
  Cluster cluster;
  gpl::command::PeerUp third = cluster.up(gpl::PeerId{5});
  third.offer = offer_named("lab3");
  third.offer.closed = "draining";
  cluster.fine(third);
  cluster.fine(gpl::command::PeerDown{lab1, cluster.now()});
  close(cluster, lab2, "available from 20:00 to 08:00");
  auto status = status_of(cluster);
  REQUIRE(status.peers.size() == 3);
  CHECK(status.peers[0].view.name == "lab1");
  CHECK(status.peers[0].state == gpl::wire::PeerState::unreachable);
  CHECK(status.peers[0].view.unreachable_since);
  CHECK(status.peers[1].id == lab2);
  CHECK(status.peers[1].state == gpl::wire::PeerState::up);
  CHECK(status.peers[1].view.closed == "available from 20:00 to 08:00");
  CHECK(status.peers[1].cpus_lent == 8);
  CHECK(status.peers[1].memory_lent_bytes == 100);
  CHECK(status.peers[1].up_at == cluster.state.find_peer(lab2)->up_at);
  CHECK(status.peers[2].view.name == "lab3");
  CHECK(status.peers[2].state == gpl::wire::PeerState::drained);
}

TEST_CASE("a peer is draining as long as something runs there") {
  Cluster cluster;
  cluster.add(one_task());
  cluster.run(job1, task(0), claims({card(1)}), lab2);
  close(cluster, lab2, "draining");
  const auto status = status_of(cluster);
  CHECK(status.peers[1].state == gpl::wire::PeerState::draining);
  REQUIRE(status.peers[1].view.holds.size() == 1);
  CHECK(status.peers[1].view.holds[0].holder == "job 1");
}

TEST_CASE("a status goes over the wire") {
  Cluster cluster;
  cluster.add(one_task());
  auto status = status_of(cluster);
  status.more_active = 77;
  const auto decoded = gpl::wire::decode<gpl::wire::PeerMessage>(
      gpl::wire::encode(gpl::wire::PeerMessage{3, status}));
  REQUIRE(decoded.ok());
  const auto* read = std::get_if<gpl::wire::ClusterStatus>(&decoded.value().body);
  REQUIRE(read != nullptr);
  CHECK(read->more_active == 77);
  CHECK(read->active == status.active);
  CHECK(read->peers.size() == 2);
}

}  // TEST_SUITE("listing")
