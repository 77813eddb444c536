#include "peer/execution/job_ages.h"

#include "core/state_fixture.h"
#include "peer/execution/history_scan.h"
#include "temporary_folder.h"

using namespace gpl;
using namespace gpl::test;
using peer::JobAges;

namespace {

constexpr std::int64_t ages_day_ms = 86'400'000;

struct AgesScene {
  TemporaryFolder folder;
  Cluster cluster;
  std::optional<JobAges> ages;
  std::vector<PeerId> short_of_space;

  AgesScene() {
    std::filesystem::create_directory(folder / "peer");
    ages.emplace(folder.path());
  }
  /// Submitted and ended at this date.
  JobId ended(Instant at, const JobDescription& description = one_task()) {
    command::Submit submit = cluster.submit(description);
    const JobId job = *cluster.fine(submit).job;
    cluster.fine(command::Cancel{job, std::nullopt, at});
    REQUIRE(cluster.state.find_job(job)->has_ended());
    return job;
  }
  void limit_age_to_week() {
    cluster.fine(command::SetHistoryLimits{HistoryLimits().age, {}, cluster.now(), true});
  }
  void look(std::int64_t uptime_ms, const std::vector<JobId>& kept = {}) {
    REQUIRE(ages->look(cluster.state.freeze(), kept, {"boot", Instant{uptime_ms}}).ok());
  }
  std::size_t prune(const std::vector<JobId>& kept = {}) {
    peer::HistoryScan scan;
    for (bool has_more = true; has_more;) {
      auto step = scan.next(cluster.state, *ages, [](JobId) { return false; }, short_of_space);
      has_more = step.has_more;
      std::erase_if(step.jobs, [&](JobId job) { return std::ranges::count(kept, job) > 0; });
      if (!step.jobs.empty()) cluster.fine(command::Prune{std::move(step.jobs), cluster.now()});
    }
    return cluster.state.job_count();
  }
};

}  // namespace

TEST_CASE("by default, an old job stays until a disk with its data is short of space") {
  AgesScene scene;
  const JobId old = scene.ended(Instant{5});
  scene.look(0);
  scene.ended(Instant{6});
  scene.look(400 * ages_day_ms);
  CHECK(scene.prune() == 2);
  scene.short_of_space = {PeerId{999}};
  CHECK(scene.prune() == 2);
  scene.short_of_space = {scene.cluster.state.find_job(old)->submitter.peer};
  CHECK(scene.prune() == 1);
  CHECK(scene.cluster.state.find_job(old) == nullptr);
}

TEST_CASE("a job is forgotten when its age in uptime has passed, whatever the dates say") {
  AgesScene scene;
  scene.limit_age_to_week();
  scene.ended(Instant{5});                   // by a clock that is decades behind
  scene.ended(Instant{1000 * ages_day_ms});  // by one that is ahead
  scene.look(0);
  scene.look(7 * ages_day_ms - 1);
  CHECK(scene.prune() == 2);
  scene.look(7 * ages_day_ms);
  CHECK(scene.prune() == 0);
}

TEST_CASE(
    "of very many jobs the latest are remembered, but for those that run or have files here") {
  AgesScene scene;
  const JobId runs = *scene.cluster.fine(scene.cluster.submit(one_task())).job;
  const JobId has_files = scene.ended(Instant{5});
  const JobId oldest = scene.ended(Instant{5});
  for (std::size_t i = 0; i < HistoryLimits().jobs; ++i) scene.ended(Instant{5});
  scene.look(0);
  CHECK(scene.prune({has_files}) == HistoryLimits().jobs + 2);
  CHECK(scene.cluster.state.find_job(runs) != nullptr);
  CHECK(scene.cluster.state.find_job(has_files) != nullptr);
  CHECK(scene.cluster.state.find_job(oldest) == nullptr);
  CHECK(scene.prune({has_files}) == HistoryLimits().jobs + 2);
}

TEST_CASE("a long queue makes nobody forget what has ended") {
  AgesScene scene;
  scene.ended(Instant{5});
  for (std::size_t i = 0; i < HistoryLimits().jobs; ++i) scene.cluster.add(one_task());
  CHECK(scene.prune() == HistoryLimits().jobs + 1);
}

TEST_CASE("a long job that has just ended is the latest, whatever its number and its date") {
  AgesScene scene;
  const JobId longest = scene.cluster.add(one_task());
  const JobId oldest = scene.ended(Instant{5});
  for (std::size_t i = 1; i < HistoryLimits().jobs; ++i) scene.ended(Instant{5});
  scene.cluster.fine(command::Cancel{longest, std::nullopt, Instant{1}});
  CHECK(scene.prune() == HistoryLimits().jobs);
  CHECK(scene.cluster.state.find_job(longest) != nullptr);
  CHECK(scene.cluster.state.find_job(oldest) == nullptr);
}

TEST_CASE("the cluster's history limit replaces the week") {
  AgesScene scene;
  scene.ended(Instant{5});
  scene.look(0);
  scene.cluster.fine(
      command::SetHistoryLimits{milliseconds(30 * ages_day_ms), {}, scene.cluster.now()});
  scene.look(30 * ages_day_ms - 1);
  CHECK(scene.prune() == 1);
  scene.look(30 * ages_day_ms);
  CHECK(scene.prune() == 0);
}

TEST_CASE("what has just ended stays, also when it was dated before what is old") {
  AgesScene scene;
  scene.limit_age_to_week();
  scene.ended(Instant{1000 * ages_day_ms});
  scene.look(0);
  const JobId fresh = scene.ended(Instant{5});
  scene.look(7 * ages_day_ms);
  CHECK_FALSE(scene.ages->is_old(fresh));
  CHECK(scene.prune() == 1);
  scene.look(14 * ages_day_ms);
  CHECK(scene.prune() == 0);
}

TEST_CASE("ages outlive the process, and those of forgotten jobs whose files are here the job") {
  AgesScene scene;
  scene.limit_age_to_week();
  const JobId first = scene.ended(Instant{5});
  const JobId second = scene.ended(Instant{6});
  scene.look(0, {second});
  scene.ages.emplace(scene.folder.path());
  scene.look(7 * ages_day_ms, {second});
  CHECK(scene.ages->is_old(first));
  CHECK(scene.prune({second}) == 1);
  CHECK(scene.prune() == 0);
  scene.look(7 * ages_day_ms, {second});
  CHECK_FALSE(scene.ages->is_old(first));
  CHECK(scene.ages->is_old(second));
}

TEST_CASE("calls push only calls out of the history, and other jobs push out both") {
  AgesScene scene;
  scene.cluster.fine(command::SetHistoryLimits{{}, 1000, scene.cluster.now()});
  JobDescription call = one_task();
  call.spec.calls = "";
  const JobId oldest = scene.ended(Instant{5});
  for (int i = 0; i < 2500; ++i) scene.ended(Instant{5}, call);
  CHECK(scene.prune() == 1001);
  CHECK(scene.cluster.state.find_job(oldest) != nullptr);
  for (int i = 0; i < 1000; ++i) scene.ended(Instant{5});
  CHECK(scene.prune() == 1000);
  CHECK(scene.cluster.state.find_job(oldest) == nullptr);
}
