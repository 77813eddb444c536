#include <doctest/doctest.h>

#include <set>
#include <utility>
#include <variant>
#include <vector>

#include "gpl/core/copies.h"
#include "state_checks.h"
#include "state_fixture.h"

TEST_SUITE("stored tasks") {

using namespace gpl;
using namespace gpl::test;

namespace {

constexpr PeerId lab3{13};
constexpr TaskResults only_output{true, false};
constexpr TaskResults output_and_files{true, true};
using What = command::Copied::What;
using Rows = std::vector<StoredTasks>;

/// Three peers at level 3.
struct StoringCluster : Cluster {
  StoringCluster() : Cluster(3) { fine(up(lab3)); }
  PlacingName assign(JobId id, TaskRange range, PeerId on) {
    return run(id, range, {}, on).front().placing();
  }
  void finish(PlacingName placing, TaskRange range, int code, TaskResults results) {
    fine(
        command::Report{placing, {{range, Exited{code}, false, {}, true, results}}, {}, {}, now()});
  }
  command::Copied copied(PlacingName placing, TaskRange range, What what, PeerId holder,
                         bool dropped = false) {
    return {job1, placing, {range}, what, holder, dropped, now()};
  }
};

}  // namespace

TEST_CASE("ended tasks name their worker and results, and equal neighbours merge") {
  StoringCluster cluster;
  cluster.add(array_of(10));
  const PlacingName placing = cluster.assign(job1, tasks(0, 5), lab2);
  cluster.finish(placing, tasks(0, 1), 0, only_output);
  cluster.finish(placing, tasks(2, 3), 1, only_output);
  cluster.finish(placing, task(4), 0, {});
  cluster.fine(cluster.cancel(job1, tasks(6, 9)));
  CHECK(cluster.state.stored(job1) ==
        Rows{{job1, tasks(0, 3), placing, lab2, only_output}, {job1, task(4), placing, lab2, {}}});
  CHECK(cluster.state.stored(job1, tasks(1, 2)) ==
        Rows{{job1, tasks(1, 2), placing, lab2, only_output}});
  check_all(cluster.state);
}

TEST_CASE("a retried task has a row once it has ended, for its last attempt that started") {
  StoringCluster cluster;
  JobDescription job = one_task();
  job.retries = 1;
  cluster.add(job);
  const PlacingName first = cluster.assign(job1, task(0), lab2);
  cluster.finish(first, task(0), 1, output_and_files);
  CHECK(cluster.state.stored(job1).empty());
  SUBCASE("it runs again") {
    const PlacingName second = cluster.assign(job1, task(0), lab1);
    cluster.finish(second, task(0), 0, only_output);
    CHECK(cluster.state.stored(job1) == Rows{{job1, task(0), second, lab1, only_output}});
    CHECK(*cluster.job(job1).attempt_peers ==
          std::vector<JobWorker>{{lab1, "lab1"}, {lab2, "lab2"}});
  }
  SUBCASE("it is cancelled first") {
    cluster.fine(cluster.cancel(job1));
    CHECK(cluster.state.stored(job1) == Rows{{job1, task(0), first, lab2, output_and_files}});
  }
}

TEST_CASE("a task that never started has no row, and its peer is not recorded") {
  StoringCluster cluster;
  cluster.add(one_task());
  cluster.end(job1, FailedToStart{2, 127, "not found"});
  CHECK(cluster.state.stored(job1).empty());
  CHECK(cluster.job(job1).attempt_peers->empty());
}

TEST_CASE("a task that is lost with its peer keeps the peer's ID and name") {
  StoringCluster cluster;
  cluster.add(one_task());
  const PlacingName placing = cluster.assign(job1, task(0), lab2);
  cluster.fine(command::PeerForgotten{lab2, cluster.now()});
  CHECK(cluster.state.stored(job1) == Rows{{job1, task(0), placing, lab2, {}}});
  CHECK(*cluster.job(job1).attempt_peers == std::vector<JobWorker>{{lab2, "lab2"}});
  check_all(cluster.state);
}

TEST_CASE("a gang has rows only for the nodes of its last attempt") {
  StoringCluster cluster;
  JobDescription job = one_task();
  job.shape = Gang{1, "", 1};
  job.retries = 1;
  cluster.add(job);
  const auto first =
      cluster.fine(command::PlaceGang{job1, {{lab1, {}}, {lab2, {}}}, cluster.now()}).placed;
  cluster.finish({0, first[1]}, task(1), 0, output_and_files);
  cluster.finish({0, first[0]}, task(0), 1, output_and_files);
  const auto second = cluster.fine(command::PlaceGang{job1, {{lab3, {}}}, cluster.now()}).placed;
  cluster.finish({0, second[0]}, task(0), 0, only_output);
  CHECK(cluster.state.stored(job1) == Rows{{job1, task(0), {0, second[0]}, lab3, only_output}});
  CHECK(cluster.job(job1).attempt_peers->size() == 3);
}

TEST_CASE("a job that was submitted below level 3 gets no rows") {
  Cluster cluster(1);
  const Fence fence = cluster.run(one_task());
  cluster.cut();
  cluster.fine(cluster.report(fence, Exited{0}));
  CHECK(Records(cluster.state).stored.empty());
  CHECK(cluster.job(job1).attempt_peers->empty());
  CHECK_FALSE(count_copies(cluster.state, cluster.job(job1)));
}

TEST_CASE("copies are recorded, replaced, dropped, counted and pruned") {
  StoringCluster cluster;
  cluster.add(array_of(6));
  const PlacingName one = cluster.assign(job1, tasks(0, 3), lab2);
  const PlacingName other = cluster.assign(job1, tasks(4, 5), lab2);
  cluster.finish(one, tasks(0, 3), 0, output_and_files);
  cluster.finish(other, tasks(4, 5), 0, only_output);
  const auto counts = [&] { return count_copies(cluster.state, cluster.job(job1)); };
  CHECK(counts() == CopyCounts{1, 1, output_and_files});

  cluster.fine(cluster.copied(one, tasks(0, last_task), What::files, lab1));
  cluster.idle(cluster.copied(one, tasks(0, 3), What::files, lab1));
  cluster.idle(cluster.copied(one, tasks(4, 5), What::output, lab1));
  cluster.idle(cluster.copied(one, tasks(0, 3), What::files, lab3, true));
  CHECK(counts() == CopyCounts{1, 1, output_and_files});
  cluster.fine(cluster.copied(one, tasks(0, 3), What::all_files, lab1));
  CHECK(counts() == CopyCounts{1, 2, output_and_files});
  cluster.fine(cluster.copied(one, tasks(0, 3), What::files, lab1, true));
  cluster.fine(cluster.copied(one, tasks(0, 3), What::files, lab1));
  cluster.fine(cluster.copied(one, task(2), What::files, lab3));
  cluster.fine(cluster.copied(one, tasks(2, 3), What::files, lab1, true));
  CHECK(cluster.state.stored(job1) ==
        Rows{{job1, tasks(0, 1), one, lab2, output_and_files, {}, lab1},
             {job1, task(2), one, lab2, output_and_files, {}, lab3},
             {job1, task(3), one, lab2, output_and_files},
             {job1, tasks(4, 5), other, lab2, only_output}});

  cluster.state = ClusterState::restore(cluster.parts(), migrate::rules_of_level).value();
  cluster.fine(cluster.copied(one, tasks(2, 3), What::files, lab1));
  CHECK(cluster.state.stored(job1).size() == 2);
  cluster.fine(cluster.copied(one, tasks(0, 3), What::all_files, lab1));
  cluster.fine(command::PeerForgotten{lab2, cluster.now()});
  CHECK(counts() == CopyCounts{0, 1, output_and_files});
  cluster.fine(command::Prune{{job1}, cluster.now()});
  CHECK(Records(cluster.state).stored.empty());
}

TEST_CASE("an invalid copy record is refused") {
  StoringCluster cluster;
  CHECK(cluster.refused(cluster.copied({}, task(0), What::output, lab1)).code == Code::not_found);
  cluster.add(one_task());
  const PlacingName placing = cluster.assign(job1, task(0), lab2);
  cluster.finish(placing, task(0), 0, only_output);
  const auto refusal = [&](TaskRange range, PeerId holder) {
    return cluster.refused(cluster.copied(placing, range, What::output, holder)).code;
  };
  CHECK(refusal(task(0), PeerId{99}) == Code::not_found);
  CHECK(refusal(task(0), lab2) == Code::invalid);
  CHECK(refusal(tasks(1, 0), lab1) == Code::invalid);
  command::Copied large = cluster.copied(placing, task(0), What::output, lab1);
  large.tasks.resize(command::Copied::max_ranges + 1);
  CHECK(cluster.refused(large).code == Code::too_large);
}

TEST_CASE("a snapshot whose stored tasks name a peer that never ran the job is refused") {
  StoringCluster cluster;
  cluster.add(one_task());
  cluster.end(job1, Exited{0});
  std::vector<StatePart> parts = cluster.parts();
  for (StatePart& part : parts)
    if (auto* stored = std::get_if<StoredPart>(&part)) stored->tasks.front().worker = lab3;
  CHECK_FALSE(ClusterState::restore(std::move(parts)).ok());
}

TEST_CASE("the second copy goes to the home peer, or else to a peer that the job ID selects") {
  StoringCluster cluster;
  for (int i = 0; i < 20; ++i) cluster.add(one_task());
  const auto holders = [&](PeerId worker) {
    std::set<PeerId> all;
    cluster.state.for_each_job([&](const JobRecord& job) {
      all.insert(copy_holder(cluster.state, job, worker).value_or(PeerId{}));
    });
    return all;
  };
  CHECK(holders(lab2) == std::set{lab1});
  CHECK(holders(lab1) == std::set{lab2, lab3});
  cluster.fine(command::PeerDown{lab1, cluster.now()});
  CHECK(holders(lab2) == std::set{lab3});
  command::PeerUp draining = cluster.up(lab3);
  draining.offer.closed = draining_word;
  cluster.fine(draining);
  CHECK(holders(lab2) == std::set{PeerId{}});
}

TEST_CASE("a job has dependents until they have ended") {
  Cluster cluster;
  cluster.add(one_task());
  CHECK_FALSE(cluster.state.has_dependents(job1));
  cluster.add(after(one_task(), {{job1}}));
  cluster.end(job1, Exited{0});
  CHECK(cluster.state.has_dependents(job1));
  cluster.end(job2, Exited{0});
  CHECK_FALSE(cluster.state.has_dependents(job1));
}

TEST_CASE("inputs and the umask are validated") {
  JobDescription job = after(one_task(), {{job1}});
  job.spec.inputs = std::vector<JobInput>{{job1, "out/a", "a"}};
  job.spec.umask = std::optional(0777U);
  REQUIRE(validate(job).ok());
  CHECK(validate(abridged(job)).ok());

  SUBCASE("no dependency") { job.after.clear(); }
  SUBCASE("a path outside") { job.spec.inputs->front().path = "../a"; }
  SUBCASE("an absolute name") { job.spec.inputs->front().name = "/a"; }
  SUBCASE("too many") { job.spec.inputs->resize(JobInput::max_count + 1, {job1, "a", "a"}); }
  SUBCASE("no staging") { job.spec.staging = StagingMode::none; }
  SUBCASE("a umask above 0777") { job.spec.umask = std::optional(01000U); }
  CHECK_FALSE(validate(job).ok());
}

}  // TEST_SUITE("stored tasks")
