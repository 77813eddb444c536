#include "gpl/core/pool.h"

#include "gpl/core/ephemeral_life.h"
#include "gpl/core/explain.h"
#include "gpl/core/pool_controller.h"
#include "gpl/core/worker_role.h"
#include "scheduler_scene.h"

namespace gpl::scheduler_test::pools {
namespace {

using Numbers = std::vector<std::uint64_t>;

std::string ticket_hash(std::uint64_t number) { return hex(number) + hex(0); }

JobDescription gang_of(std::uint32_t nodes) {
  JobDescription job = for_cards(1);
  job.shape = Gang{nodes, ""};
  return job;
}

/// A coordinator that drives pool 1: up to 4 workers of 4 CPUs and 2 GPUs, for an hour each.
struct Site : Scene {
  explicit Site(std::uint32_t min = 0) {
    add(machine(0));
    add_pool(1, "gpu", 2, min);
  }
  void add_pool(std::uint64_t id, const std::string& name, std::uint32_t gpus,
                std::uint32_t min = 0) {
    PoolDefinition pool;
    pool.name = name;
    pool.min_workers = min;
    pool.max_workers = 4;
    pool.time_limit = seconds(3600);
    apply(
        command::ChangePool{id, pool_change::Add{pool, {4, std::nullopt, gpus}, PeerId{1}}, now()});
  }
  const PoolRecord& pool() const { return *state.find_pool(1); }
  PoolPlan plan(std::uint64_t id = 1) const { return plan_pools(state, now())[id]; }
  void change(PoolChange how) { apply(command::ChangePool{1, std::move(how), now()}); }
  std::uint64_t request() {
    const std::uint64_t number = pool().next_number;
    change(pool_change::Request{number, {ticket_hash(number)}});
    return number;
  }
  command::ChangeRoster redeem(std::uint64_t number) {
    const PublicKey key = ticket_hash(number);
    return {{1, ++requests},
            "",
            key,
            roster_change::Redeem{key, key, "node", PeerId{peers + 1}, true},
            now()};
  }
  PeerId join(PeerOffer offer = machine(4, {24, 24})) {
    apply(redeem(request()));
    *offer.ephemeral = EphemeralOffer{now() + seconds(3300), seconds(3300)};
    return add(std::move(offer));
  }
  Explanation explained(const JobDescription& job) const {
    return explain_new(state, job.requirement, true, now(), least_peers(job.shape),
                       job.spec.time_limit);
  }
};

}  // namespace

TEST_CASE("a pool requests as many allocations as the queued tasks fill") {
  Site site;
  CHECK(site.plan().to_request == 0);
  site.submit(array_of(5, for_cards(1)));
  CHECK(site.plan().to_request == 3);
  site.request();
  CHECK(site.plan().to_request == 2);
  site.submit(array_of(1000, for_cpus(1)));
  CHECK(site.plan().to_request == 3);
}

TEST_CASE("a pool requests nothing for a job that could not start there") {
  Site site;
  JobDescription job = for_cards(1);
  Verdict verdict = Verdict::never;
  SUBCASE("GPUs") { job = for_cards(3); }
  SUBCASE("CPUs") { job = for_cpus(5); }
  SUBCASE("time") { job.spec.time_limit = seconds(3500); }
  SUBCASE("nodes") { job = gang_of(5); }
  SUBCASE("--on") { job.requirement.on = "lab1"; }
  SUBCASE("another pool") { job.requirement.labels = {{"pool", "other"}}; }
  SUBCASE("the GPUs of the last worker were too small") {
    site.join();
    site.change(pool_change::Finish{1, true, "over", ""});
    job.requirement.gpu_memory_bytes = 40 * gib;
  }
  SUBCASE("held") {
    job.held = true;
    verdict = Verdict::waiting;
  }
  SUBCASE("a permanent worker is free") {
    site.add(machine(4, {24}));
    verdict = Verdict::fits;
  }
  CHECK(site.explained(job).verdict == verdict);
  site.submit(job);
  CHECK(site.plan().to_request == 0);
}

TEST_CASE("a new pool requests a worker for each exclusive task, and none for a node list") {
  Site site;
  JobDescription job = array_of(3, for_cpus(1));
  job.requirement.is_exclusive = true;
  site.submit(job);
  job.requirement.hosts->emplace().allowed = {"lab1"};
  site.submit(job);
  CHECK(site.plan().to_request == 3);
}

TEST_CASE("a pool respects the limit of an array and the caps of its owner") {
  Site site;
  JobDescription job = array_of(100, for_cards(2));
  SUBCASE("limit") { std::get<Array>(job.shape).limit = 2; }
  SUBCASE("cap") {
    site.apply(command::SetQuota{{std::nullopt, {std::nullopt, 4}, false}, site.now()});
  }
  site.submit(job);
  CHECK(site.plan().to_request == 2);
}

TEST_CASE("a gang gets all its allocations at once, and its first worker waits for the others") {
  Site site;
  CHECK(site.explained(gang_of(4)).verdict == Verdict::waiting);
  const JobId job = site.submit(gang_of(3));
  CHECK(site.plan().to_request == 3);
  const PeerId first = site.join();
  site.request();
  site.request();
  CHECK(site.plan().to_keep == std::set{first});
  CHECK(site.plan().to_request == 0);
  site.apply(command::Cancel{job, std::nullopt, site.now()});
  CHECK(site.plan().to_keep.empty());
  CHECK(site.plan().to_release == Numbers{2, 3});
}

TEST_CASE("an idle worker stays for a queued task whose assignment it has not seen yet") {
  Site site;
  site.submit(for_cpus(1));
  const PeerId worker = site.join();
  CHECK(site.plan().to_keep == std::set{worker});
}

TEST_CASE("only one pool grows for a task, and one without GPUs is preferred") {
  Site site;
  site.add_pool(2, "plain", 0);
  site.submit(for_cpus(1));
  CHECK(site.plan(1).to_request == 0);
  CHECK(site.plan(2).to_request == 1);
}

TEST_CASE("--min keeps workers, but one near its end makes way for a longer job") {
  Site site(4);
  CHECK(site.plan().to_request == 4);
  for (int i = 0; i < 4; ++i) site.join();
  CHECK(site.plan().to_keep.size() == 4);
  site.now_ms += 3'000'000;
  const JobId job = site.submit(with_limit(seconds(600), for_cpus(1)));
  site.pass();
  CHECK(site.waits(job));
  CHECK(site.plan().to_release == Numbers{1});
}

TEST_CASE("the explanation of a queued job has the engine's reason") {
  Site site;
  const JobId job = site.submit(for_cards(1));
  site.change(pool_change::Observe{site.request(), "88213", "pending (Resources)"});
  CHECK(explain_job(site.state, job, site.now()).explanation.headline ==
        "waiting: pool gpu: allocation 88213 is pending (Resources)");
  CHECK(why_it_waits(site.state, job, site.now()).reason == JobReason::pool);
}

TEST_CASE("only an end that the engine confirms decides the tasks of a worker") {
  Site site;
  const PeerId worker = site.join();
  JobDescription restarting = for_cpus(1);
  restarting.on_loss = OnLoss::restart;
  const JobId again = site.run(restarting, worker, {1, 0, {}, ""});
  const JobId plain = site.run_on_cpus(1, worker);
  SUBCASE("confirmed") {
    site.change(pool_change::Finish{1, true, "over (TIMEOUT)", ""});
    CHECK(std::holds_alternative<Lost>(site.state.outcome_of(plain, {}).value()));
    CHECK(site.state.find_job(again)->waiting_count == 1);
    CHECK(site.state.roster().is_revoked(worker));
  }
  SUBCASE("not confirmed") {
    site.change(pool_change::Finish{1, false, "over (NODE_FAIL)", ""});
    site.apply(command::PeerDown{worker, site.now()});
    CHECK(site.state.placed_on(worker).size() == 2);
    CHECK_FALSE(
        is_ephemeral_worker_gone(site.state, worker, seconds(3000), site.now() + seconds(3000)));
    CHECK(is_ephemeral_worker_gone(site.state, worker, seconds(4000), site.now() + seconds(4000)));
  }
}

TEST_CASE("a departing worker hands back its assignments and gets no more") {
  Site site;
  const PeerId worker = site.join();
  const JobId job = site.run_on_cpus(1, worker);
  const Fence attempt = first_attempt(site.state, site.state.placed_of(job).front());
  const command::Preempt hand_back{attempt.placing(), site.now()};
  CHECK(check_worker_command(site.state, worker, hand_back).ok());
  CHECK_FALSE(check_worker_command(site.state, site.join(), hand_back).ok());
  PeerOffer offer = site.state.find_peer(worker)->offer;
  offer.closed = leaving_word;
  site.report(worker, offer);
  site.apply(hand_back);

  const FrozenState frozen = site.state.freeze();
  std::vector<StatePart> parts;
  for (std::size_t i = 0; i < frozen.part_count(); ++i) parts.push_back(frozen.part(i));
  const Result<ClusterState> restored = ClusterState::restore(parts);
  REQUIRE(restored.ok());
  CHECK(*restored.value().find_pool(1) == site.pool());

  site.apply(report_of(attempt, Cancelled{15}, site.now()));
  CHECK(site.state.find_job(job)->waiting_count == 1);
  CHECK(site.state.apply(command::Place{job, {{}, worker, {1, 0, {}, ""}}, site.now()}).refused);
}

TEST_CASE("three rounds of failed starts pause a pool") {
  Site site;
  for (const std::uint64_t number : {site.request(), site.request()})
    site.change(pool_change::Finish{number, true, "over", "no such file"});
  CHECK(site.pool().failures == 1);
  site.join(machine(4));
  CHECK(site.pool().last_error.find("found 0 usable GPUs") != std::string::npos);
  CHECK_FALSE(site.pool().sample.has_value());
  site.change(pool_change::Finish{site.request(), true, "over", "no such file"});
  CHECK(site.pool().is_paused);
  site.change(pool_change::SetPaused{false});
  CHECK(site.pool().failures == 0);
}

TEST_CASE("a worker without disk space is a failed start") {
  Site site;
  PeerOffer offer = machine(4, {24, 24});
  offer.closed = "out of disk space";
  site.join(offer);
  CHECK(site.pool().failures == 1);
  CHECK(site.pool().allocations.front().is_released);
}

TEST_CASE("a pool without a sample has new Python environments uploaded, and serves queued jobs") {
  Site site;
  JobDescription job = for_cpus(1);
  job.requirement.python.emplace().environment.root = "/shared/env";
  CHECK(site.explained(job).peers.back().fit.reasons.at(0).code == ReasonCode::environment_stayed);
  site.submit(job);
  CHECK(site.plan().to_request == 1);
}

TEST_CASE("a pool grows for a job that a free permanent worker will not take") {
  Site site;
  const PeerId permanent = site.add(machine(8));
  SUBCASE("it is reserved") {
    site.run_on_cpus(4, permanent);
    site.submit(for_cpus(8));
    site.submit(for_cpus(1));
  }
  SUBCASE("it refuses the job") {
    const JobId job = site.submit(for_cpus(1));
    site.pass();
    command::Report report = report_of(first_attempt(site.state, site.state.placed_of(job).front()),
                                       FailedToStart{28, 125, "full"}, site.now());
    report.ends.front().refusal = TasksEnd::Refusal::not_now;
    site.apply(report);
  }
  CHECK(site.plan().to_request == 1);
}

TEST_CASE("a gang is requeued even if another node reports its failure before the hand-back") {
  Site site;
  site.join();
  site.join();
  const JobId job = site.submit(gang_of(2));
  site.pass();
  const Fence leaving = first_attempt(site.state, site.state.placed_of(job).at(0));
  const Fence other = first_attempt(site.state, site.state.placed_of(job).at(1));
  site.apply(report_of(other, Exited{1}, site.now()));
  site.apply(command::Preempt{leaving.placing(), site.now()});
  site.apply(report_of(leaving, Cancelled{15}, site.now()));
  CHECK(site.state.find_job(job)->waiting_count == 2);
}

TEST_CASE("the ticket of a released allocation is void") {
  Site site;
  site.change(pool_change::ReleaseAllocation{site.request()});
  CHECK(site.state.apply(site.redeem(1)).refused);
}

TEST_CASE("a new controller adopts an allocation instead of submitting it again") {
  Site site;
  site.submit(for_cpus(1));
  site.request();
  PoolController controller([] { return PoolTicket{ticket_hash(99), "secret"}; });
  const Moment now{1000};
  const auto next = [&] {
    return controller.next(
        site.state, site.pool(), [&] { return site.plan(); }, now);
  };
  REQUIRE(next().kind == PoolStep::Kind::poll);
  controller.polled(
      now, std::vector<EngineAllocation>{{1, "77", EngineAllocation::Phase::pending, "pending"}});
  const PoolStep record = next();
  for (const PoolChange& change : record.changes) site.change(change);
  CHECK(site.pool().allocations.front().engine_id == "77");
  CHECK(next().kind == PoolStep::Kind::none);
}

}  // namespace gpl::scheduler_test::pools
