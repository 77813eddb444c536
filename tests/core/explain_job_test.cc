#include <doctest/doctest.h>

#include "gpl/core/explain.h"
#include "scheduler_scene.h"

TEST_SUITE("explain job") {

using namespace gpl;
using namespace gpl::scheduler_test;

namespace {

Allocation one_cpu() { return {1, 0, {}, ""}; }
Allocation a_card(int index = 0) { return {1, 0, {{{AcceleratorKind::cuda, index, ""}, {}}}, ""}; }

struct Explained : Scene {
  using Scene::Scene;
  JobExplanation of(JobId job) const { return explain_job(state, job, now()); }
  std::string headline(JobId job) const { return of(job).explanation.headline; }
  Verdict verdict(JobId job) const { return of(job).explanation.verdict; }
};

}  // namespace

TEST_CASE("a job that waits is told what for, how long, and how many are in front") {
  Explained scene({machine(4), machine(8, {24})});
  const JobId running = scene.run(with_limit(seconds(3600), for_cards(1)), PeerId{2}, a_card());
  scene.now_ms += 180'000;
  JobDescription big = for_cards(1);
  const JobId front = scene.submit(big);
  const JobId behind = scene.submit(big);
  REQUIRE(running == JobId{1});
  CHECK(scene.headline(front) ==
        "waiting: lab2 can run it when job 1 ends (running 3m, at most 57m more)");
  CHECK(scene.headline(behind) ==
        "waiting: lab2 can run it when job 1 ends (running 3m); "
        "1 job is ahead in the queue");
  CHECK(scene.verdict(behind) == Verdict::waiting);
  CHECK(scene.of(front).position == 1);
  CHECK(scene.of(behind).position == 2);
  CHECK(scene.of(behind).explanation.peers.size() == 2);
}

TEST_CASE("a job that waits for processors is told who has them, for how long and until when") {
  Explained scene({machine(2)});
  scene.run(with_limit(seconds(3600), for_cpus(2)), PeerId{1}, {2, 0, {}, ""});
  scene.now_ms += 180'000;
  scene.submit(for_cpus(2));
  const JobId job = scene.submit(for_cpus(2));
  CHECK(scene.headline(job) ==
        "waiting: lab1 can run it when job 1 ends (running 3m); 1 job is ahead "
        "in the queue");
  CHECK(scene.of(job).explanation.peers[0].fit.reasons[0].text ==
        "CPUs: 2 requested, 0 of 2 free (2 held by job 1 for 3m)");
}

TEST_CASE("since when is not told when one job has the processors and another the memory") {
  Explained scene({machine(2, {}, 4)});
  scene.run(for_cpus(2), PeerId{1}, {2, 0, {}, ""});
  scene.run(for_cpus(1), PeerId{1}, {0, 4 * gib, {}, ""});
  JobDescription both = for_cpus(1);
  both.requirement.memory_bytes = gib;
  CHECK(scene.headline(scene.submit(both)) ==
        "waiting: lab1 can run it when job 1 ends and job 2 ends");
}

TEST_CASE("those in front are those of higher priority, and the older of equals") {
  Explained scene({machine(1)});
  scene.run_on_cpus(1, PeerId{1});
  const JobId job = scene.submit(for_cpus(1));
  scene.submit(with_priority(-1, for_cpus(1)));
  scene.submit(for_cpus(1));
  CHECK(scene.of(job).position == 1);
  scene.submit(with_priority(1, for_cpus(1)));
  scene.submit(with_priority(2, for_cpus(1)));
  CHECK(scene.of(job).position == 3);
  CHECK(scene.headline(job) ==
        "waiting: lab1 can run it when job 1 ends (running 0s); 2 jobs are ahead in the queue");
}

TEST_CASE("a job that fits and has not been placed is told that its turn has not come") {
  Explained scene({machine(8)});
  const JobId first = scene.submit(for_cpus(8));
  const JobId second = scene.submit(for_cpus(1));
  CHECK(scene.verdict(first) == Verdict::waiting);
  CHECK(scene.headline(first) == "waiting: lab1 can run it, and it is first in the queue");
  CHECK(scene.headline(second) ==
        "waiting: lab1 can run it, but other jobs go first; 1 job is ahead in the queue");
}

TEST_CASE("starts are estimated up to the first job without a time limit") {
  Explained scene({machine(8, {24})});
  const JobDescription hour = with_limit(seconds(3600), for_cards(1));
  scene.run(hour, PeerId{1}, a_card());
  const JobId array = scene.submit(array_of(3, hour));
  const JobId endless = scene.submit(for_cards(1));
  const JobId last = scene.submit(hour);
  const auto starts = estimate_starts(scene.state, scene.now());
  CHECK((starts.at(array).at == scene.now() + seconds(3600)));
  CHECK((starts.at(endless).at == scene.now() + seconds(14400)));
  CHECK(!starts.contains(last));
}

TEST_CASE("an estimate backfills a job only if it ends before the large job starts") {
  Explained scene({machine(8, {24, 24})});
  scene.run(with_limit(seconds(100), for_cards(1)), PeerId{1}, a_card(0));
  scene.run(with_limit(seconds(10), for_cards(1)), PeerId{1}, a_card(1));
  scene.submit(with_limit(seconds(100), for_cards(2)));
  const JobId slow = scene.submit(with_limit(seconds(91), for_cards(1)));
  const JobId quick = scene.submit(with_limit(seconds(90), for_cards(1)));
  const auto starts = estimate_starts(scene.state, scene.now());
  CHECK((starts.at(slow).at == scene.now() + seconds(200)));
  CHECK((starts.at(quick).at == scene.now() + seconds(10)));
}

TEST_CASE("an estimate allows for a requested grace period, and for one that is being used") {
  Explained scene({machine(8, {24})});
  JobDescription job = with_limit(seconds(100), for_cards(1));
  scene.run(job, PeerId{1}, a_card());
  job.spec.stop->emplace().grace = seconds(60);
  const JobId first = scene.submit(job);
  const JobId second = scene.submit(job);
  scene.now_ms += 103'000;
  const auto starts = estimate_starts(scene.state, scene.now());
  CHECK((starts.at(first).at == scene.now() + seconds(27)));
  CHECK((starts.at(second).at == scene.now() + seconds(187)));
}

TEST_CASE("one waiting job is estimated to start in the pause before each retry") {
  Explained scene({machine(8, {24})});
  JobDescription retried = with_limit(seconds(100), for_cards(1));
  retried.retries = 2;
  scene.run(retried, PeerId{1}, a_card());
  for (const int expected_s : {100, 210, 320, 330}) {
    const JobId job = scene.submit(with_limit(seconds(10), for_cards(1)));
    CHECK((estimate_starts(scene.state, scene.now()).at(job).at ==
           scene.now() + seconds(expected_s)));
  }
}

TEST_CASE("jobs that hold both CPUs and cards are named once, whatever the order of their cards") {
  Explained scene({machine(2, {24, 24})});
  scene.run(for_cards(1), PeerId{1}, a_card(1));
  scene.now_ms += 1000;
  scene.run(for_cards(1), PeerId{1}, a_card(0));
  for (const int cards : {1, 2}) {
    const std::string text = scene.headline(scene.submit(for_cards(cards)));
    CHECK(text.find("job 2") != std::string::npos);
    CHECK(text.find("job 2") == text.rfind("job 2"));
  }
}

TEST_CASE("a job beside a free card is told for which job it is reserved") {
  Explained scene({machine(8, {24, 24})});
  scene.run(for_cards(1), PeerId{1}, a_card());
  scene.submit(for_cards(2));
  CHECK(scene.headline(scene.submit(for_cards(1)))
            .starts_with("waiting: the free resources of lab1 are reserved for job 2"));
}

TEST_CASE("a GPU job that lacks only a CPU is listed as waiting for that") {
  Explained scene({machine(2, {24})});
  scene.run_on_cpus(2, PeerId{1});
  const JobId job = scene.submit(for_cards(1));
  CHECK(why_it_waits(scene.state, job, scene.now()).text == "waiting for 1 CPU on lab1");
}

TEST_CASE("parents that hold the GPUs for each other's children are named") {
  Explained scene({machine(8, {24, 24})});
  JobDescription first = for_cards(1);
  JobDescription second = first;
  first.parent = scene.run(for_cards(1), PeerId{1}, a_card(0));
  second.parent = scene.run(for_cards(1), PeerId{1}, a_card(1));
  const JobId child = scene.submit(second);
  CHECK(scene.of(child).explanation.blocking_job.is_default());
  scene.submit(first);
  CHECK(scene.headline(child).starts_with("waiting: it was submitted from job 2, and parents"));
}

TEST_CASE("parents are not named if one of their children will start") {
  Explained scene({machine(8, {24, 24, 24})});
  JobDescription large = for_cards(2);
  JobDescription small = for_cards(1);
  large.parent = scene.run(for_cards(1), PeerId{1}, a_card(0));
  small.parent = scene.run(for_cards(1), PeerId{1}, a_card(1));
  scene.run(for_cards(1), PeerId{1}, a_card(2));
  scene.submit(small);
  CHECK(scene.of(scene.submit(large)).explanation.blocking_job.is_default());
}

TEST_CASE("an array is named once it has a queued child for each running task") {
  Explained scene({machine(8, {24, 24})});
  JobDescription nested = for_cards(1);
  nested.parent = scene.submit(array_of(2, for_cards(1)));
  scene.pass();
  const JobId child = scene.submit(nested);
  CHECK(scene.of(child).explanation.blocking_job.is_default());
  scene.submit(nested);
  CHECK(scene.headline(child).starts_with("waiting: it was submitted from job 1, and parents"));
}

TEST_CASE("the longest wait includes the running job's own grace period") {
  Explained scene({machine(8, {24})});
  JobDescription slow = with_limit(seconds(60), for_cards(1));
  slow.spec.stop->emplace().grace = seconds(600);
  scene.run(slow, PeerId{1}, a_card());
  CHECK(scene.headline(scene.submit(for_cards(1))).ends_with("at most 11m more)"));
}

TEST_CASE("a parent is named only while no other machine could run its child") {
  Explained scene({machine(8, {24})});
  JobDescription nested = for_cards(1);
  nested.parent = scene.run(for_cards(1), PeerId{1}, a_card());
  const JobId child = scene.submit(nested);
  CHECK(
      scene.headline(child).starts_with("waiting: it was submitted from job 1, which holds a GPU"));
  scene.run(for_cards(1), scene.add(machine(8, {24})), a_card());
  CHECK(scene.of(child).explanation.blocking_job.is_default());
}

TEST_CASE("too many GPUs for one machine are suggested as nodes") {
  const Explained scene({machine(8, {24, 24}), machine(8, {24, 24})});
  const auto advice = [&](const JobDescription& job) {
    return suggest_nodes(job, explain_new(scene.state, job.requirement, true, scene.now()));
  };
  CHECK(advice(for_cards(4)).ends_with("--nodes 2 --gpus 2"));
  CHECK(advice(for_cards(6)).empty());
}

TEST_CASE("an array at its limit waits for its own tasks") {
  Explained scene({machine(8)});
  JobDescription array = array_of(5, for_cpus(1));
  std::get<Array>(array.shape).limit = 1;
  const JobId job = scene.submit(array);
  scene.pass();
  CHECK(scene.headline(job) ==
        "waiting: the array has reached its limit of concurrent tasks; 1 task in progress");
  CHECK(*scene.of(job).explanation.started_tasks == 1);
}

TEST_CASE("a job that runs is told where and since when") {
  Explained scene({machine(8)});
  const JobId job = scene.submit(for_cpus(1));
  scene.pass();
  CHECK(scene.headline(job) == "starting on lab1");
  scene.start(job);
  scene.now_ms += 180'000;
  CHECK(scene.headline(job) == "running on lab1 for 3m");
  CHECK(scene.verdict(job) == Verdict::fits);
  CHECK(scene.of(job).position == 0);
  scene.apply(command::Cancel{job, std::nullopt, scene.now()});
  CHECK(scene.headline(job) == "running on lab1 for 3m, being cancelled");
}

TEST_CASE("an assigned job names the holder that has since locked its card") {
  Explained scene;
  PeerOffer offer = machine(8, {24, 24, 24});
  const PeerId peer = scene.add(offer);
  const JobId job = scene.submit(for_cards(1));
  const JobId array = scene.submit(array_of(2, for_cards(1)));
  scene.pass();
  for (const std::size_t card : {0U, 2U}) {
    DeviceHold& lock = offer.accelerators[card].foreign_holds->emplace_back();
    lock.index = offer.accelerators[card].index;
    lock.holder = "local job 7";
  }
  scene.report(peer, offer);
  CHECK(scene.headline(job) == "waiting on lab1 for cuda:0, which is in use by local job 7");
  CHECK(scene.headline(array) ==
        "2 tasks running on lab1; at least one is waiting on lab1 for cuda:2, which is in use by "
        "local job 7");
}

TEST_CASE("where a job runs is told as doubtful while its peer is out of reach") {
  Explained scene({machine(8)});
  const JobId job = scene.run(for_cpus(1), PeerId{1}, one_cpu());
  scene.apply(command::PeerDown{PeerId{1}, scene.now()});
  scene.now_ms += 20'000;
  CHECK(scene.headline(job) ==
        "running on lab1 for 20s. Its current state is unknown, because lab1 has been unreachable "
        "for 20s");
}

TEST_CASE("the tasks of an array are told by their number and peers") {
  Explained scene({machine(2), machine(1)});
  const JobId job = scene.submit(array_of(3, for_cpus(1)));
  scene.pass();
  CHECK(scene.headline(job) == "3 tasks running on lab1 and lab2");
}

TEST_CASE("a job that has ended is told how") {
  Explained scene({machine(8)});
  const JobId job = scene.run(for_cpus(1), PeerId{1}, one_cpu());
  scene.end(job);
  scene.now_ms += 60'000;
  CHECK(scene.headline(job) == "ended 1m ago: exit code 0");
  const JobId lost = scene.run(for_cpus(1), PeerId{1}, one_cpu());
  const Fence fence = first_attempt(scene.state, scene.state.placed_of(lost).front());
  scene.apply(report_of(fence, FailedToStart{2, 127, "no such file"}, scene.now()));
  CHECK(scene.headline(lost) == "ended 0s ago: failed to start: no such file");
  CHECK(scene.of(lost).position == 0);
}

TEST_CASE("a held job and a blocked one say so") {
  Explained scene({machine(8)});
  JobDescription held = for_cpus(1);
  held.held = true;
  const JobId first = scene.submit(held);
  JobDescription blocked = for_cpus(1);
  blocked.after = {{first, After::ok}, {scene.run_on_cpus(1, PeerId{1}), After::fail}};
  const JobId third = scene.submit(blocked);
  CHECK(scene.verdict(first) == Verdict::held);
  CHECK(scene.headline(first) == "held: release it with 'gpl release 1'");
  CHECK(scene.verdict(third) == Verdict::blocked);
  CHECK(scene.headline(third) == "blocked: waiting until job 1 succeeds and job 2 fails");
  CHECK(scene.of(third).position == 0);
  CHECK(name_of(Verdict::held) == "held");
  CHECK(name_of(Verdict::blocked) == "blocked");
}

TEST_CASE("a job that no known peer could run is told so") {
  Explained scene({machine(8)});
  const JobId job = scene.submit(for_cpus(9));
  CHECK(scene.verdict(job) == Verdict::never);
  CHECK(scene.headline(job) == "never: lab1 cannot run this job: CPUs: 9 requested, 8 offered");
  CHECK(headline_without_verdict(scene.of(job).explanation) ==
        "lab1 cannot run this job: CPUs: 9 requested, 8 offered");
  CHECK(scene.of(job).explanation.nearest ==
        "lab1 could run it if 8 CPUs are enough (the job requests 9)");
}

TEST_CASE("a new job is told that it can never run only once all peers have reported") {
  Explained scene({machine(8)});
  const Requirement asked = for_cpus(9).requirement;
  const Explanation early = explain_new(scene.state, asked, false, scene.now());
  CHECK(early.verdict == Verdict::waiting);
  CHECK(early.headline == "waiting: some peers have not reported their resources yet");
  CHECK(explain_new(scene.state, asked, true, scene.now()).verdict == Verdict::never);
  CHECK(explain_new(scene.state, {}, false, scene.now()).verdict == Verdict::fits);
}

TEST_CASE("a new job asks for a processor even if it does not say so") {
  Explained scene({machine(1)});
  scene.run_on_cpus(1, PeerId{1});
  CHECK(explain_new(scene.state, {}, true, scene.now()).verdict == Verdict::waiting);
}

TEST_CASE("an array with several running tasks is not said to block its child") {
  Explained scene({machine(8, {24, 24})});
  JobDescription nested = for_cards(1);
  nested.parent = scene.submit(array_of(2, for_cards(1)));
  REQUIRE(scene.pass().places.size() == 2);
  CHECK(scene.headline(scene.submit(nested)).find("neither can finish") == std::string::npos);
}

}  // TEST_SUITE("explain job")
