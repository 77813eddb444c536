#include "gpl/core/fair_share.h"

#include <doctest/doctest.h>

#include "gpl/core/explain.h"
#include "gpl/migrate/replay_rules.h"
#include "scheduler_scene.h"

namespace gpl::scheduler_test::fair_share {
namespace {

JobDescription by(const std::string& person, JobDescription job) {
  job.submitted_by = person + "@laptop";
  return job;
}
JobDescription preemptible(JobDescription job) {
  job.preemptible = true;
  return job;
}
JobDescription on_nodes(std::uint32_t nodes, JobDescription job, std::uint32_t more = 0) {
  job.shape = Gang{nodes, "", more};
  return job;
}
JobDescription served(JobDescription job) {
  job.spec.name = "llm";
  job.spec.port->emplace();
  job.shape.emplace<Service>().options->emplace();
  return job;
}

struct Lab : Scene {
  explicit Lab(const std::vector<PeerOffer>& offers) : Scene(offers) {}
  void set(const std::string& person, const QuotaSettings& settings) {
    apply(command::SetQuota{{person, settings}, now()});
  }
  void wait_minutes(int count) {
    for (int i = 0; i < count; ++i) {
      now_ms += 60'000;
      apply(command::UsageTick{seconds(60), now()});
    }
  }
  JobId queue(JobDescription job) {
    const JobId id = submit(std::move(job));
    pass();
    return id;
  }
  void stop(JobId job, const Outcome& outcome = Cancelled{15}) {
    apply(report_of(first_attempt(state, state.placed_of(job).front()), outcome, now()));
  }
  std::size_t running(JobId job) const { return state.placed_of(job).size(); }
  bool is_preempted(JobId job) const {
    return *state.find_placed(state.placed_of(job).back())->is_preempted;
  }
  Account account(const std::string& person) const {
    return state.accounts().account_of(person, now());
  }
  JobReason reason(JobId job) const { return why_it_waits(state, job, now()).reason; }
};

TEST_CASE("a job counts for its member, or else its login name, or else the common account") {
  Submitter member;
  member.person = std::string("eve");
  const JobDescription job = by("ana", for_cpus(1));
  CHECK((person_of(member, job) == "eve"));
  CHECK((person_of({}, job) == "ana"));
  CHECK(person_of({}, for_cpus(1)).empty());
}

TEST_CASE("a newcomer gets the next slot ahead of an array of a million with a higher priority") {
  for (const JobDescription& task : {for_cpus(2), for_cards(1)}) {
    Lab lab({machine(4, {8, 8})});
    const JobId array = lab.queue(by("ana", with_priority(9, array_of(1'000'000, task))));
    const JobId second = lab.queue(by("ana", task));
    const JobId newcomer = lab.queue(by("bob", task));
    CHECK(queue_order(lab.state, lab.now(), 9) == std::vector{newcomer, array, second});
    CHECK(lab.reason(second) == JobReason::fair_share);
    lab.end(array);
    CHECK(place_at_submit(lab.state, with_priority(99, task), lab.now(), {}, {}, "ana").empty());
    lab.pass();
    CHECK(lab.running(newcomer) == 1);
  }
}

TEST_CASE("free slots are divided by share, also across short passes") {
  Lab lab({machine(12)});
  lab.set("bob", {.share = 2});
  const JobId ana = lab.submit(by("ana", array_of(100, for_cpus(1))));
  const JobId bob = lab.submit(by("bob", array_of(100, for_cpus(1))));
  for (int pass = 0; pass < 30; ++pass) lab.pass(1);
  CHECK(lab.running(ana) == 4);
  CHECK(lab.running(bob) == 8);
}

TEST_CASE("a slot that is freed during a long round goes to the first person") {
  Lab lab({machine(8, {8}), machine(8, {8})});
  const JobId array = lab.queue(by("ana", array_of(2, for_cards(1))));
  for (int job = 0; job < 3000; ++job) lab.submit(by("ana", for_cards(1)));
  const JobId newcomer = lab.submit(by("bob", for_cards(1)));
  REQUIRE_FALSE(lab.pass().complete);
  lab.end(array);
  lab.pass();
  CHECK(lab.running(newcomer) == 1);
}

TEST_CASE("a gang keeps its reservation when others come first, and each overtakes it once") {
  Lab lab({machine(2), machine(2)});
  const JobId own = lab.queue(by("ana", array_of(3, for_cpus(1))));
  lab.wait_minutes(60);
  const JobId gang = lab.queue(by("ana", on_nodes(2, for_cpus(2))));
  const JobId array = lab.queue(by("bob", array_of(1000, for_cpus(1))));
  REQUIRE(lab.running(array) == 1);
  for (const JobId job : {array, own, own, own}) {
    lab.end(job);
    lab.pass();
  }
  CHECK(lab.running(gang) == 2);
}

TEST_CASE("usage includes running work and halves in seven days") {
  Lab lab({machine(4, {8, 8})});
  const JobId job = lab.queue(by("ana", for_cards(2)));
  lab.wait_minutes(30);
  CHECK(lab.account("ana").gpu_ms == 3'600'000);
  lab.end(job);
  const auto before = static_cast<double>(lab.account("ana").decayed_cost);
  lab.apply(command::UsageTick{command::UsageTick::max_elapsed, lab.now()});
  CHECK(static_cast<double>(lab.account("ana").decayed_cost) ==
        doctest::Approx(before / 2).epsilon(0.001));
  CHECK(lab.account("ana").cpu_ms == 1'800'000);
}

TEST_CASE("a wrong clock neither charges nor erases usage") {
  Lab lab({machine(4)});
  const JobId job = lab.queue(by("ana", for_cpus(1)));
  lab.wait_minutes(1);
  lab.apply(command::Hold{job, Instant{std::numeric_limits<std::int64_t>::max()}});
  lab.apply(command::Release{job, Instant{std::numeric_limits<std::int64_t>::min()}});
  lab.wait_minutes(1);
  CHECK(lab.account("ana").decayed_cost == 120'000);
  lab.now_ms += 1'000'000'000'000;  // the leader's clock jumps
  lab.wait_minutes(2);
  CHECK(lab.account("ana").decayed_cost == 180'000);
}

TEST_CASE("accounts are stored only from level 3 on") {
  Scene scene;
  scene.state = ClusterState(migrate::rules_of_level);
  scene.add(machine(4));
  scene.end(scene.run_on_cpus(1, PeerId{1}));
  CHECK(scene.state.accounts().freeze().empty());
}

TEST_CASE("the state machine refuses invalid quotas, and so does a snapshot") {
  Lab lab({});
  for (const QuotaChange& change :
       {QuotaChange{"ana", {.share = 0}}, QuotaChange{"ana", {.share = no_cap}},
        QuotaChange{"ana", {.gpus = 1'000'001}}, QuotaChange{"", {.gpus = 1}},
        QuotaChange{std::string(129, 'a'), {.gpus = 1}}})
    CHECK(lab.state.apply(command::SetQuota{change, lab.now()}).refused);
  CHECK_FALSE(Accounts().restore({{}, {}, {Account{"ana", {.share = 0}}}}).ok());
}

TEST_CASE("a cap holds in a pass, at submission and in the state machine") {
  Lab lab({machine(8)});
  lab.set("ana", {.cpus = 2});
  const JobDescription array = by("ana", array_of(9, for_cpus(1)));
  CHECK(place_at_submit(lab.state, array, lab.now(), {}, {}, "ana").size() == 2);
  const JobId job = lab.queue(array);
  CHECK(lab.running(job) == 2);
  CHECK(lab.reason(job) == JobReason::quota);
  CHECK(lab.state.apply(command::Place{job, {{{5}, {5}}, PeerId{1}, {1, 0, {}, ""}}, lab.now()})
            .refused);
  CHECK(lab.running(lab.queue(by("bob", for_cpus(6)))) == 1);
}

TEST_CASE("a cap counts all nodes of a gang") {
  Lab lab({machine(2), machine(2), machine(2)});
  lab.set("ana", {.cpus = 2});
  const JobDescription too_large = by("ana", on_nodes(3, for_cpus(1)));
  CHECK_FALSE(check_fits_quota(lab.state, {}, too_large).ok());
  CHECK(lab.waits(lab.queue(too_large)));
  CHECK(lab.running(lab.queue(by("ana", on_nodes(1, for_cpus(1), 2)))) == 2);
}

TEST_CASE("small jobs do not starve an earlier job within their owner's cap") {
  Lab lab({machine(8, {8, 8, 8, 8})});
  lab.set("ana", {.gpus = 2});
  const JobId first = lab.queue(by("ana", for_cards(1)));
  const JobId large = lab.queue(by("ana", for_cards(2)));
  const JobId small = lab.queue(by("ana", for_cards(1)));
  CHECK(lab.waits(small));
  CHECK(lab.reason(small) == JobReason::quota);
  CHECK_FALSE(lab.waits(lab.queue(by("ana", for_cpus(1)))));
  lab.end(first);
  lab.pass();
  CHECK_FALSE(lab.waits(large));
}

TEST_CASE("a service at its owner's cap is updated in place, whoever updates it") {
  Lab lab({machine(8, {8, 8})});
  lab.set("ana", {.gpus = 1});
  const JobId old = lab.queue(by("ana", served(for_cards(1))));
  lab.apply(command::SetReadiness{first_attempt(lab.state, lab.state.placed_of(old).front()),
                                  Readiness::ready, lab.now()});
  const JobId update = lab.queue(by("root", served(for_cards(1))));
  CHECK(lab.waits(update));
  lab.stop(old);
  CHECK(lab.running(update) == 1);
  CHECK(lab.state.accounts().use_of("ana").regular.gpus == 1);
}

TEST_CASE("only the newest preemptible job that is in the way stops, and it keeps its retries") {
  Lab lab({machine(4, {8, 8})});
  lab.set("ana", {.gpus = 0});
  JobDescription training = by("ana", preemptible(for_cards(1)));
  training.retries = 1;
  const JobId older = lab.queue(training);
  const JobId newer = lab.queue(training);
  const JobId unrelated = lab.queue(by("ana", preemptible(for_cpus(2))));
  lab.start(newer);
  const JobId regular = lab.queue(by("bob", for_cards(1)));
  CHECK(lab.pass().preemptions.empty());
  CHECK(lab.is_preempted(newer));
  CHECK_FALSE(lab.is_preempted(older));
  CHECK_FALSE(lab.is_preempted(unrelated));
  lab.stop(newer);
  lab.wait_minutes(1);
  lab.pass();
  REQUIRE(lab.running(regular) == 1);
  lab.end(regular);
  lab.pass();
  CHECK(lab.state.try_of(newer, {}) == 2);
  lab.stop(newer, Exited{1});
  CHECK_FALSE(lab.state.find_job(newer)->has_ended());
}

TEST_CASE("nothing is preempted for a job that could not start anyway") {
  Lab lab({machine(2)});
  lab.set("eve", {.cpus = 1});
  lab.queue(by("eve", for_cpus(1)));
  const JobId job = lab.queue(by("ana", preemptible(for_cpus(1))));
  lab.queue(by("eve", for_cpus(1)));
  lab.queue(by("bob", preemptible(for_cpus(1))));
  lab.queue(by("bob", for_cpus(2)));
  CHECK_FALSE(lab.is_preempted(job));
}

TEST_CASE("an array preempts no more than its limit and its owner's cap allow") {
  Lab lab({machine(8)});
  lab.set("bob", {.cpus = 3});
  lab.queue(by("ana", preemptible(array_of(99, for_cpus(1)))));
  lab.submit(by("bob", array_of(99, for_cpus(1))));
  JobDescription limited = by("eve", array_of(99, for_cpus(1)));
  std::get<Array>(limited.shape).limit = 2;
  lab.submit(limited);
  CHECK(lab.pass().preemptions.size() == 5);
  CHECK(lab.pass().preemptions.empty());
}

TEST_CASE("a preempted gang is queued again even if a node fails first") {
  Lab lab({machine(1), machine(1)});
  const JobId gang = lab.queue(by("ana", preemptible(on_nodes(2, for_cpus(1)))));
  lab.queue(by("bob", for_cpus(1)));
  CHECK(lab.is_preempted(gang));
  lab.stop(gang, Exited{1});
  lab.stop(gang);
  CHECK(lab.state.find_job(gang)->waiting_count == 2);
}

TEST_CASE("a job that is cancelled while it is being preempted ends") {
  Lab lab({machine(1)});
  const JobId job = lab.queue(by("ana", preemptible(for_cpus(1))));
  lab.queue(by("bob", for_cpus(1)));
  lab.apply(command::Cancel{job, std::nullopt, lab.now()});
  lab.stop(job);
  CHECK(lab.state.find_job(job)->has_ended());
}

}  // namespace
}  // namespace gpl::scheduler_test::fair_share
