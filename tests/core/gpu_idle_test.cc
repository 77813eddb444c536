#include "gpl/core/gpu_idle.h"

#include <doctest/doctest.h>

#include "gpl/core/locked_environment.h"
#include "scheduler_scene.h"

namespace gpl::scheduler_test::gpu_idle {
namespace {

using Stage = GpuIdleness::Stage;
constexpr Duration limit = seconds(100);
constexpr int until_stopped_s = 180;

JobDescription limited(JobDescription job, Duration time = limit) {
  *job.gpu_idle_limit = time;
  return job;
}
JobDescription on_two_nodes(JobDescription job) {
  job.shape = Gang{2, ""};
  return job;
}

/// Each machine has a watch. All cards are idle unless a test changes `loads`.
struct Lab : Scene {
  explicit Lab(const std::vector<PeerOffer>& offers, std::optional<Duration> worker_limit = {})
      : Scene(offers) {
    for (const PeerId peer : state.peers()) {
      watches.emplace_back(peer, worker_limit);
      loads.push_back({{"cuda:0", 0}, {"cuda:1", 2}});
    }
  }
  JobId queue(JobDescription job) {
    const JobId id = submit(std::move(job));
    pass();
    start(id);
    return id;
  }
  void wait(int time_s) {
    for (int passed_s = 0; passed_s < time_s; passed_s += 2) {
      now_ms += 2000;
      for (std::size_t i = 0; i < watches.size(); ++i) {
        const auto actions = watches[i].step(state, {Moment{now_ms}, now()}, loads[i]);
        warnings += actions.warnings.size();
        for (const command::SetGpuIdleness& change : actions.reports) apply(change);
      }
    }
  }
  const PlacedTasks& placed(JobId job) const {
    return *state.find_placed(state.placed_of(job).front());
  }
  Stage stage(JobId job) const { return placed(job).idleness->stage; }
  void finish(JobId job, const Outcome& outcome = Cancelled{}) {
    apply(report_of(first_attempt(state, state.placed_of(job).front()), outcome, now()));
  }
  bool has_timed_out(JobId job) const {
    return state.outcome_of(job, {}) == Outcome{TimedOut{0, limit}};
  }

  std::vector<GpuIdleWatch> watches;
  std::vector<GpuIdleWatch::Loads> loads;
  std::size_t warnings = 0;
};

TEST_CASE("an idle job runs until another waits, and then gets a minute's notice") {
  Lab lab({machine(4, {8})});
  const JobId job = lab.queue(limited(for_cards(1)));
  lab.wait(100);
  CHECK(lab.stage(job) == Stage::active);
  lab.wait(1000);
  CHECK(lab.stage(job) == Stage::idle);
  lab.queue(for_cards(1));
  lab.wait(60);
  CHECK(lab.stage(job) == Stage::warned);
  lab.wait(2);
  CHECK(lab.stage(job) == Stage::stopping);
  CHECK(lab.warnings == 2);
  lab.restore_snapshot();
  lab.finish(job);
  CHECK(lab.has_timed_out(job));
}

TEST_CASE("load on one card, unknown load, a suspend and a restart each start the count again") {
  Lab lab({machine(4, {8, 8})});
  const JobId job = lab.queue(limited(for_cards(2)));
  lab.queue(for_cards(1));
  lab.wait(150);
  REQUIRE(lab.stage(job) == Stage::warned);
  SUBCASE("load") { lab.loads[0]["cuda:1"] = 3; }
  SUBCASE("unknown") { lab.loads[0].erase("cuda:1"); }
  SUBCASE("suspend") { lab.now_ms += 3'600'000; }
  SUBCASE("restart") { lab.watches[0] = GpuIdleWatch(lab.state.peers()[0], {}); }
  lab.wait(2);
  lab.loads[0]["cuda:1"] = 0;
  lab.wait(90);
  CHECK(lab.stage(job) == Stage::active);
  lab.wait(90);
  CHECK(lab.stage(job) == Stage::stopping);
}

TEST_CASE("a waiter that leaves cancels the notice, and a stop that was already proposed") {
  Lab lab({machine(4, {8})});
  const JobId job = lab.queue(limited(for_cards(1)));
  const JobId waiter = lab.queue(for_cards(1));
  lab.wait(150);
  lab.apply(command::Hold{waiter, lab.now()});
  const command::SetGpuIdleness late{lab.placed(job).name, {Stage::stopping, limit, waiter}, {}};
  CHECK(lab.state.apply(late).refused.has_value());
  lab.wait(100);
  lab.apply(command::Release{waiter, lab.now()});
  lab.wait(58);
  CHECK(lab.stage(job) == Stage::warned);
}

TEST_CASE("nothing is stopped for a job that would not get the GPUs") {
  Lab lab({machine(4, {8, 8})});
  const JobId job = lab.queue(limited(for_cards(1)));
  JobDescription other = for_cards(2);
  SUBCASE("it also needs a card without a limit") { lab.queue(for_cards(1)); }
  SUBCASE("it is preemptible") { other.preemptible = true; }
  SUBCASE("it depends on the idle job") { other.after = {{job}}; }
  SUBCASE("it lacks only CPUs") {
    other.requirement.gpus = 1;
    other.requirement.cpus = 4;
  }
  SUBCASE("its quota is too small") {
    other.submitted_by = std::string("bob");
    QuotaSettings settings;
    settings.gpus = 1;
    lab.submit(other);
    lab.apply(command::SetQuota{{"bob", settings}, lab.now()});
    other = for_cpus(4);
  }
  lab.queue(other);
  lab.wait(until_stopped_s);
  CHECK(lab.stage(job) == Stage::idle);
}

TEST_CASE("only as many jobs stop as the waiting ones need, across machines") {
  Lab lab({machine(4, {8, 8}), machine(4, {8, 8})}, limit);
  std::vector<JobId> jobs(4);
  for (JobId& job : jobs) job = lab.queue(for_cards(1));
  JobDescription waiter = for_cards(1);
  int expected = 2;
  SUBCASE("one card") { expected = 1; }
  SUBCASE("two cards") { waiter = for_cards(2); }
  SUBCASE("two nodes") { waiter = on_two_nodes(waiter); }
  SUBCASE("two tasks") { waiter = array_of(2, waiter); }
  const JobId id = lab.queue(waiter);
  lab.wait(1000);
  std::erase_if(jobs, [&](JobId job) { return lab.stage(job) != Stage::stopping; });
  CHECK(std::ssize(jobs) == expected);
  for (const JobId job : jobs) lab.finish(job);
  lab.pass();
  CHECK(lab.state.find_job(id)->waiting_count == 0);
}

TEST_CASE("a gang stops only when all of its nodes are idle, and has one outcome") {
  Lab lab({machine(4, {8}), machine(4, {8})});
  const JobId gang = lab.queue(limited(on_two_nodes(for_cards(1))));
  lab.queue(for_cards(1));
  lab.loads[1]["cuda:0"] = 90;
  lab.wait(1000);
  CHECK(lab.warnings == 0);
  lab.loads[1]["cuda:0"] = 0;
  lab.wait(until_stopped_s);
  CHECK(lab.warnings == 1);
  lab.finish(gang, Exited{1});
  lab.finish(gang);
  CHECK(lab.has_timed_out(gang));
}

TEST_CASE("a job cannot raise the worker's limit, and its retry leaves the card to the waiter") {
  Lab lab({machine(4, {8})}, limit);
  JobDescription retried = limited(for_cards(1), seconds(9999));
  retried.retries = 1;
  const JobId job = lab.queue(retried);
  const JobId waiter = lab.queue(for_cards(1));
  lab.wait(until_stopped_s);
  lab.finish(job);
  lab.wait(4);
  lab.pass();
  CHECK(lab.state.try_of(job, {}) == 2);
  CHECK(lab.state.placed_of(waiter).size() == 1);
}

TEST_CASE("the sharers of a card stop together for a job that needs all of it") {
  Lab lab({machine(4, {8})}, limit);
  JobDescription sharer = for_cards(1);
  sharer.requirement.gpu_share = true;
  sharer.requirement.gpu_memory_bytes = gib;
  const std::vector<JobId> jobs = {lab.queue(sharer), lab.queue(sharer)};
  lab.queue(for_cards(1));
  lab.wait(until_stopped_s);
  for (const JobId job : jobs) CHECK(lab.stage(job) == Stage::stopping);
}

TEST_CASE("a service is exempt, and so is an array whose own next task would get the card") {
  Lab lab({machine(4, {8})}, limit);
  JobDescription holder = for_cards(1);
  SUBCASE("array") { holder = array_of(3, holder); }
  SUBCASE("service") {
    holder.spec.name = "llm";
    holder.spec.port->emplace();
    holder.shape.emplace<Service>().options->emplace();
  }
  const JobId job = lab.queue(holder);
  lab.queue(for_cards(1));
  lab.wait(until_stopped_s);
  CHECK(lab.stage(job) < Stage::warned);
}

TEST_CASE("nothing is stopped for a job that waits for its build on another machine") {
  Lab lab({machine(4, {8}), machine(4, {8})}, limit);
  const JobId job = lab.queue(for_cards(1));
  JobDescription other = for_cards(1);
  *other.requirement.locked = LockedEnvironment{"uv.lock", std::string(locked_key_digits, 'a')};
  lab.finish(lab.queue(other), FailedToStart{16, 125, "", true});
  lab.wait(until_stopped_s);
  CHECK(lab.stage(job) == Stage::idle);
}

TEST_CASE("a job that ends in another way while it stops for idleness keeps that outcome") {
  Lab lab({machine(4, {8})}, limit);
  const JobId job = lab.queue(for_cards(1));
  lab.queue(for_cards(1));
  lab.wait(until_stopped_s);
  const PlacedTasks placed = lab.placed(job);
  lab.apply(command::SetGpuIdleness{placed.name, {}, lab.now()});
  REQUIRE(lab.stage(job) == Stage::stopping);
  SUBCASE("it exits") { lab.finish(job, Exited{0}); }
  SUBCASE("its worker is removed") { lab.apply(command::PeerForgotten{placed.peer, lab.now()}); }
  SUBCASE("it is cancelled") {
    lab.apply(command::Cancel{job, {}, lab.now()});
    lab.restore_snapshot();
    lab.finish(job);
  }
  lab.apply(command::SetGpuIdleness{placed.name, *placed.idleness, lab.now()});
  lab.restore_snapshot();
  CHECK(lab.state.find_job(job)->has_ended());
  CHECK_FALSE(lab.has_timed_out(job));
}

}  // namespace
}  // namespace gpl::scheduler_test::gpu_idle
