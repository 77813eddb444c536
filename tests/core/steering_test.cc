#include <doctest/doctest.h>

#include <cstdint>
#include <initializer_list>
#include <string>
#include <vector>

#include "gpl/core/explain.h"
#include "scheduler_scene.h"
#include "state_checks.h"
#include "state_fixture.h"

TEST_SUITE("steering") {

using namespace gpl;
using namespace gpl::scheduler_test;

namespace {

using Indexes = std::vector<int>;

PeerOffer with_outside_use(std::initializer_list<std::uint64_t> used_gib,
                           BusyGpus when_busy = BusyGpus::automatic) {
  PeerOffer offer = machine(8, std::vector<std::uint64_t>(used_gib.size(), 24));
  auto card = offer.accelerators.begin();
  for (const std::uint64_t used : used_gib) {
    card->uuid = "GPU-" + card->id;
    *card->outside_bytes = used * gib;
    card++->when_busy = when_busy;
  }
  return offer;
}

/// Cards 0 and 2 share an NVLink, and so do 1 and 3.
PeerOffer with_two_pairs() {
  PeerOffer offer = with_outside_use({0, 0, 0, 0});
  for (Accelerator& card : offer.accelerators) {
    card.links->assign(4, 1);
    (*card.links)[static_cast<std::size_t>(card.index)] = 0;
    (*card.links)[static_cast<std::size_t>(card.index + 2) % 4] = 9;
  }
  return offer;
}

struct LiveScene : Scene {
  explicit LiveScene(const std::vector<PeerOffer>& offers) {
    for (const PeerOffer& offer : offers) add(offer);
  }
  JobId queue(const JobDescription& job) {
    const JobId id = submit(job, place_at_submit(state, job, now()));
    pass();
    return id;
  }
  void fail(JobId job, std::size_t assignment = 0) {
    apply(report_of(first_attempt(state, state.placed_of(job).at(assignment)), Exited{1}, now()));
    now_ms += 500;
    pass();
    test::check_all(state);
  }
  Indexes cards(JobId job) const {
    Indexes indexes;
    if (waits(job)) return indexes;
    for (const DeviceClaim& claim : claims(job)) indexes.push_back(claim.device.index);
    return indexes;
  }
  std::string headline(JobId job) const {
    return explain_job(state, job, now()).explanation.headline;
  }
};

}  // namespace

TEST_CASE("a job gets the least used card") {
  LiveScene scene({with_outside_use({23, 6, 0})});
  CHECK(scene.cards(scene.queue(for_cards(1))) == Indexes{2});
  CHECK(scene.cards(scene.queue(for_cards(1))) == Indexes{1});
}

TEST_CASE("a job waits for a held card on another machine instead of taking a busy one") {
  LiveScene scene({with_outside_use({23}), with_outside_use({0})});
  const JobId first = scene.queue(for_cards(1));
  const JobId second = scene.queue(for_cards(1));
  CHECK(scene.where(first) == Names{"lab2"});
  CHECK(scene.waits(second));
  CHECK(scene.headline(second).starts_with("waiting: lab2 can run it when job 1 ends"));
  scene.end(first);
  scene.pass();
  CHECK(scene.where(second) == Names{"lab2"});
}

TEST_CASE("a job takes a busy card if no other will become free") {
  LiveScene scene({with_outside_use({23, 0})});
  SUBCASE("it needs both") { CHECK(scene.cards(scene.queue(for_cards(2))) == Indexes{0, 1}); }
  SUBCASE("a service holds the other") {
    CHECK(scene.cards(scene.queue(test::as_service(for_cards(1), "llm", 1))) == Indexes{1});
    CHECK(scene.cards(scene.queue(for_cards(1))) == Indexes{0});
  }
}

TEST_CASE("a job that waits for a queued GPU job does not count as one that will end") {
  LiveScene scene({with_outside_use({23, 0, 0})});
  const auto child_of = [](JobId parent, JobDescription job) {
    job.parent = parent;
    return job;
  };
  const JobId first = scene.queue(for_cards(1));
  const JobId second = scene.queue(for_cards(1));
  const JobId child = scene.queue(child_of(first, for_cards(1)));
  REQUIRE(scene.waits(child));
  SUBCASE("it has a queued child") { scene.queue(child_of(second, for_cards(1))); }
  SUBCASE("it has a queued grandchild") {
    scene.queue(child_of(scene.queue(child_of(second, for_cpus(1))), for_cards(1)));
  }
  SUBCASE("its child depends on a queued job") {
    JobDescription dependent = child_of(second, for_cpus(1));
    dependent.after.push_back({scene.queue(for_cards(1)), After::ok});
    scene.queue(dependent);
  }
  SUBCASE("a child that needs no GPU does not count") {
    scene.queue(child_of(second, array_of(100, for_cpus(7))));
    CHECK(scene.waits(child));
    scene.queue(child_of(second, for_cards(1)));
  }
  SUBCASE("a successor is queued only once it is released") {
    JobDescription successor = child_of(second, for_cards(1));
    successor.held = true;
    const JobId held = scene.queue(successor);
    CHECK(scene.waits(child));
    scene.apply(command::Release{held, scene.now()});
    scene.pass();
  }
  CHECK(scene.cards(child) == Indexes{0});
  test::check_all(scene.state);
}

TEST_CASE("a service takes a busy card if its own user holds the other") {
  LiveScene scene({with_outside_use({23, 0})});
  const JobId service = scene.queue(test::as_service(for_cards(1), "llm", 1));
  const Fence replica = first_attempt(scene.state, scene.state.placed_of(service).at(0));
  scene.apply(command::SetReadiness{replica, Readiness::ready, scene.now()});
  JobDescription user = for_cards(1);
  user.services->push_back({"llm"});
  user.held = true;
  const JobId user_id = scene.queue(user);
  scene.apply(command::SetReadiness{replica, Readiness::unused, scene.now()});
  scene.apply(report_of(replica, Cancelled{}, scene.now()));
  scene.apply(command::Release{user_id, scene.now()});
  scene.pass();
  REQUIRE(scene.cards(user_id) == Indexes{1});
  scene.apply(command::Wake{service, scene.now()});
  scene.pass();
  CHECK(scene.cards(service) == Indexes{0});
}

TEST_CASE("busy_gpus makes a job always wait, or never") {
  LiveScene waiting({with_outside_use({23}, BusyGpus::wait)});
  CHECK(waiting.waits(waiting.queue(for_cards(1))));
  LiveScene using_it({with_outside_use({23, 0}, BusyGpus::use)});
  CHECK(using_it.cards(using_it.queue(for_cards(1))) == Indexes{1});
  CHECK(using_it.cards(using_it.queue(for_cards(1))) == Indexes{0});
}

TEST_CASE("a job waits for a withdrawn card, and is refused for one that never worked") {
  PeerOffer offer = with_outside_use({0});
  Accelerator& card = offer.accelerators[0];
  Verdict expected = Verdict::waiting;
  SUBCASE("faulty") {
    card.usable = false;
    card.outage = DeviceOutage::faulty;
  }
  SUBCASE("drained") { card.drained = true; }
  SUBCASE("not probed yet") {
    offer.accelerators.clear();
    offer.awaits_gpus = true;
  }
  SUBCASE("never usable") {
    card.usable = false;
    expected = Verdict::never;
  }
  LiveScene scene({offer});
  CHECK(explain_new(scene.state, for_cards(1).requirement, true, scene.now()).verdict == expected);
  const JobId job = scene.queue(for_cards(1));
  CHECK(scene.waits(job));
  scene.report(PeerId{1}, with_outside_use({0}));
  scene.pass();
  CHECK(scene.cards(job) == Indexes{0});
}

TEST_CASE("a job with several GPUs prefers a machine that has not lost a card") {
  PeerOffer damaged = with_outside_use({0, 0, 0});
  damaged.accelerators[2].usable = false;
  damaged.accelerators[2].outage = DeviceOutage::faulty;
  LiveScene scene({damaged, with_outside_use({0, 0, 0})});
  CHECK(scene.where(scene.queue(for_cards(2))) == Names{"lab2"});
}

TEST_CASE("several GPUs are the best-connected set, and small jobs leave such sets whole") {
  LiveScene scene({with_two_pairs()});
  SUBCASE("one large job") { CHECK(scene.cards(scene.queue(for_cards(2))) == Indexes{0, 2}); }
  SUBCASE("two small jobs first") {
    CHECK(scene.cards(scene.queue(for_cards(1))) == Indexes{0});
    CHECK(scene.cards(scene.queue(for_cards(1))) == Indexes{2});
    CHECK(scene.cards(scene.queue(for_cards(2))) == Indexes{1, 3});
  }
}

TEST_CASE("without a topology, a job gets the lowest indexes") {
  LiveScene scene({with_outside_use({0, 0, 0, 0})});
  CHECK(scene.cards(scene.queue(for_cards(2))) == Indexes{0, 1});
}

TEST_CASE("unified GPU memory is charged to the host") {
  PeerOffer offer = machine(8, {64}, 64);
  offer.accelerators[0].unified_memory = true;
  LiveScene scene({offer});
  JobDescription on_gpu = for_cards(1);
  on_gpu.requirement.gpu_memory_bytes = 50 * gib;
  JobDescription on_cpu = for_cpus(1);
  on_cpu.requirement.memory_bytes = 50 * gib;
  SUBCASE("the GPU job is second") { std::swap(on_gpu, on_cpu); }
  SUBCASE("the GPU job is first") {}
  const JobId first = scene.queue(on_gpu);
  const JobId second = scene.queue(on_cpu);
  CHECK(scene.waits(second));
  scene.end(first);
  scene.pass();
  CHECK_FALSE(scene.waits(second));
}

TEST_CASE("a retry prefers another machine, then another card, and never waits for one") {
  LiveScene scene({with_outside_use({0, 0}), with_outside_use({0, 0})});
  JobDescription job = for_cards(1);
  job.retries = 9;
  const JobId id = scene.queue(job);
  std::vector<std::string> places;
  for (int attempt = 0; attempt < 5; ++attempt) {
    places.push_back(scene.where(id).at(0) + ":" + std::to_string(scene.cards(id).at(0)));
    scene.fail(id);
    scene.now_ms += 5000;
    scene.pass();
  }
  CHECK(places == Names{"lab1:0", "lab2:0", "lab1:1", "lab2:1", "lab1:0"});
}

TEST_CASE("an array pauses a card that fails it, which other jobs can still use") {
  LiveScene scene({with_outside_use({0, 0})});
  const JobId array = scene.queue(array_of(50, for_cards(1)));
  scene.fail(array, 0);
  scene.fail(array, 1);
  REQUIRE(scene.state.placed_of(array).size() == 1);
  CHECK(scene.pass().again_at == scene.now() + milliseconds(500));
  SUBCASE("another job gets it") { CHECK(scene.cards(scene.queue(for_cards(1))) == Indexes{0}); }
  SUBCASE("explain names it") {
    const Explanation explanation = explain_job(scene.state, array, scene.now()).explanation;
    CHECK(explanation.peers.at(0).why.find("cuda:0 avoided after 2 failures") != std::string::npos);
  }
  SUBCASE("it is used again when the other card is withdrawn") {
    PeerOffer offer = with_outside_use({0, 0});
    offer.accelerators[1].drained = true;
    scene.report(PeerId{1}, offer);
    scene.pass();
    CHECK(scene.state.placed_of(array).size() == 2);
  }
}

TEST_CASE("a machine on which neighbouring tasks failed together gets a distant one at once") {
  LiveScene scene({machine(8), machine(8)});
  const JobId array = scene.queue(array_of(100, for_cpus(1)));
  for (const AttemptId id : scene.state.placed_on(PeerId{2}))
    scene.apply(report_of(first_attempt(scene.state, id), Exited{1}, scene.now()));
  const Scheduler::Pass pass = scene.pass();
  REQUIRE(pass.places.size() == 1);
  CHECK(pass.places[0].placing.tasks == test::task(99));
  scene.start(array);
  scene.now_ms += 2000;
  CHECK(scene.pass().places.size() == 7);
}

TEST_CASE("a replica does not restart on a card that has lost its --gpu-memory") {
  LiveScene scene({with_outside_use({0, 0})});
  JobDescription job = test::as_service(for_cards(1), "llm", 1);
  job.requirement.gpu_memory_bytes = 20 * gib;
  const JobId service = scene.queue(job);
  scene.report(PeerId{1}, with_outside_use({8, 0}));
  scene.fail(service);
  CHECK(scene.cards(service) == Indexes{1});
}

TEST_CASE("a replica that keeps failing moves once to each untried place") {
  LiveScene scene({with_outside_use({0}), with_outside_use({0})});
  const JobId service = scene.queue(test::as_service(for_cards(1), "llm", 1));
  scene.fail(service);
  CHECK(scene.where(service) == Names{"lab1"});
  scene.fail(service);
  scene.apply(report_of(first_attempt(scene.state, scene.state.placed_of(service).at(0)),
                        Cancelled{}, scene.now()));
  CHECK(scene.where(service) == Names{"lab2"});
  scene.fail(service);
  CHECK(scene.pass().replacements.empty());
  CHECK(scene.where(service) == Names{"lab2"});
}

TEST_CASE("a gang whose node is given back is queued again") {
  LiveScene scene({with_outside_use({0}), with_outside_use({0})});
  JobDescription job = for_cards(1);
  job.shape = Gang{2, ""};
  const JobId id = scene.queue(job);
  for (const AttemptId node : scene.state.placed_of(id)) {
    command::Report report = report_of(first_attempt(scene.state, node), Cancelled{}, scene.now());
    report.ends.front().refusal = TasksEnd::Refusal::given_back;
    scene.apply(report);
  }
  CHECK(scene.state.find_job(id)->waiting_count == 2);
}

TEST_CASE("--exclude keeps a job off the named peers") {
  LiveScene scene({machine(1), machine(1)});
  JobDescription job = for_cpus(1);
  RequirementText text;
  text.exclude = {"other, lab1"};
  job.requirement = parse_requirement(text).value();
  CHECK(scene.where(scene.queue(job)) == Names{"lab2"});
  CHECK(scene.waits(scene.queue(job)));
  job.requirement.exclude->emplace_back("lab2");
  CHECK(explain_new(scene.state, job.requirement, true, scene.now())
            .headline.starts_with("never: --exclude leaves no peer"));
}

TEST_CASE("an invalid --exclude, or a client's own steering, is refused") {
  Requirement requirement;
  SUBCASE("empty name") { *requirement.exclude = {"lab1", ""}; }
  SUBCASE("too many") { requirement.exclude->assign(Requirement::max_excluded + 1, "lab1"); }
  SUBCASE("also in --on") { requirement.exclude->push_back(requirement.on = "lab1"); }
  SUBCASE("steering") { requirement.avoid->emplace(); }
  CHECK_FALSE(validate(requirement).ok());
}
}  // TEST_SUITE("steering")
