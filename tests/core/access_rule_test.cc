#include "gpl/core/access_rule.h"

#include <doctest/doctest.h>

#include "gpl/core/claimant.h"
#include "gpl/core/eviction.h"
#include "gpl/core/explain.h"
#include "gpl/core/fair_share.h"
#include "scheduler_scene.h"

namespace gpl::scheduler_test::pooling {
namespace {

JobDescription of(const std::string& person, JobDescription job = for_cpus(1)) {
  job.submitted_by = person;
  return job;
}
JobDescription as_guest(JobDescription job) {
  job.preemptible = true;
  return job;
}

struct Pooled : Scene {
  explicit Pooled(const std::vector<PeerOffer>& offers) : Scene(offers) {}
  /// The times are seconds from now.
  AccessRule rule(std::vector<std::string> people, std::int64_t from = 0, std::int64_t until = 0,
                  const std::string& device = "") const {
    return {0,
            device,
            std::move(people),
            now() + seconds(from),
            until > 0 ? std::optional(now() + seconds(until)) : std::nullopt,
            "",
            "root"};
  }
  void reserve(const AccessRule& added) {
    apply(command::ChangeRules{PeerId{1}, {}, added, now()});
  }
  JobId queue(JobDescription job) {
    const JobId id = submit(std::move(job));
    pass();
    start(id);
    return id;
  }
  void wait(std::int64_t count) {
    now_ms += count * 1000;
    pass();
  }
  void stop(JobId job) {
    apply(report_of(first_attempt(state, state.placed_of(job).front()), Cancelled{15}, now()));
  }
  bool is_stopping(JobId job) const {
    return *state.find_placed(state.placed_of(job).front())->is_preempted;
  }
  bool refuses(const Command& command) { return state.apply(command).refused.has_value(); }
  const AccessRules& rules() const { return *state.find_peer(PeerId{1})->rules; }
};

JobChange new_limit(std::int64_t count) {
  JobChange change;
  change.time_limit = seconds(count);
  return change;
}

}  // namespace

TEST_SUITE("access rules") {

TEST_CASE("a reserved machine runs others' jobs only if they are preemptible, and they yield") {
  Pooled lab({machine(1)});
  lab.reserve(lab.rule({"ana"}));
  const JobId barred = lab.queue(of("bob"));
  CHECK(lab.waits(barred));
  CHECK(why_it_waits(lab.state, barred, lab.now()).reason == JobReason::reserved);
  const JobId guest = lab.queue(as_guest(of("bob")));
  REQUIRE_FALSE(lab.waits(guest));
  lab.restore_snapshot();
  const JobId own = lab.queue(of("ana"));
  REQUIRE(lab.is_stopping(guest));
  lab.stop(guest);
  lab.pass();
  CHECK_FALSE(lab.waits(own));
  CHECK_FALSE(lab.state.find_job(guest)->has_ended());
}

TEST_CASE("an owner's job prefers the owner's machine, and a guest's job a shared one") {
  Pooled lab({machine(2), machine(2)});
  lab.reserve(lab.rule({"ana"}));
  CHECK(lab.where(lab.queue(as_guest(of("bob")))) == Names{"lab2"});
  CHECK(lab.where(lab.queue(of("ana"))) == Names{"lab1"});
}

TEST_CASE("a card's rule leaves the other cards and the CPUs shared") {
  Pooled lab({machine(8, {16, 16})});
  lab.reserve(lab.rule({"ana"}, 0, 0, "cuda:0"));
  CHECK(lab.claims(lab.queue(of("bob", for_cards(1)))).front().device.index == 1);
  CHECK(lab.waits(lab.queue(of("bob", for_cards(1)))));
  CHECK_FALSE(lab.waits(lab.queue(of("bob"))));
  CHECK(lab.claims(lab.queue(of("ana", for_cards(1)))).front().device.index == 0);
}

TEST_CASE("a loan overrides ownership until it ends") {
  Pooled lab({machine(4)});
  lab.reserve(lab.rule({"ana"}));
  lab.reserve(lab.rule({"bob"}, 0, 600));
  const JobId own = lab.queue(of("ana"));
  CHECK(lab.waits(own));
  const JobId too_long = lab.queue(with_limit(seconds(700), of("bob")));
  CHECK(lab.waits(too_long));
  CHECK(explain(asked_by(lab.state, *lab.state.find_job(too_long)), {lab.state.view_of(PeerId{1})},
                lab.now())
            .peers.at(0)
            .fit.reasons.at(0)
            .remedies.at(0)
            .change.find("--time-limit") != std::string::npos);
  CHECK_FALSE(lab.waits(lab.queue(with_limit(seconds(500), of("bob")))));
  lab.wait(600);
  CHECK_FALSE(lab.waits(own));
}

TEST_CASE("maintenance stops jobs in time, while short jobs fill the gap") {
  Pooled lab({machine(8)});
  const JobId plain = lab.queue(of("ana"));
  JobDescription resumable = of("ana");
  resumable.on_loss = OnLoss::retry;
  const JobId restarted = lab.queue(resumable);
  lab.reserve(lab.rule({}, 600, 900));
  const JobId late = lab.queue(with_limit(seconds(595), of("bob")));
  CHECK(lab.waits(late));
  CHECK_FALSE(lab.waits(lab.queue(with_limit(seconds(500), of("bob")))));
  const std::int64_t grace = stop_time_of(resumable).count_ms / 1000;
  lab.wait(600 - grace);
  CHECK_FALSE(lab.is_stopping(plain));
  lab.wait(1);
  for (const JobId job : {plain, restarted}) {
    REQUIRE(lab.is_stopping(job));
    lab.restore_snapshot();
    lab.stop(job);
  }
  CHECK(lab.state.ended(plain).front().outcome ==
        Outcome{TimedOut{15, {}, EvictionCause::maintenance}});
  CHECK(format_action(lab.state.find_job(plain)->oversight->get()->actions.back()) ==
        "stopped for maintenance by root: lab1");
  lab.wait(100);
  CHECK(lab.waits(lab.queue(as_guest(of("bob")))));
  CHECK(lab.waits(restarted));
  lab.wait(300);
  CHECK_FALSE(lab.waits(restarted));
  CHECK_FALSE(lab.waits(late));
}

TEST_CASE(
    "maintenance leaves a job alone whose limit ends first, whatever the lead of its signal") {
  Pooled lab({machine(1)});
  lab.reserve(lab.rule({}, 600));
  JobDescription warned = with_limit(seconds(500), of("bob"));
  StopOptions& stop = warned.spec.stop->emplace();
  stop.signal = 10;
  stop.lead = seconds(400);
  const JobId job = lab.queue(warned);
  lab.wait(450);
  CHECK_FALSE(lab.is_stopping(job));
  lab.wait(151);
  CHECK(lab.is_stopping(job));
}

TEST_CASE("short tasks are not batched past the start of a rule") {
  Pooled lab({machine(1)});
  const JobId job = lab.submit(array_of(10'000, with_limit(seconds(5), of("bob"))));
  const auto run_batch = [&] {
    const TaskRange tasks = lab.pass().places.at(0).placing.tasks;
    const PlacedTasks placed = *lab.state.find_placed(lab.state.placed_of(job).front());
    lab.apply(
        command::Report{placed.name, {{tasks, Exited{0}}}, lab.now(), milliseconds(1), lab.now()});
    return tasks.count();
  };
  run_batch();
  run_batch();
  REQUIRE(run_batch() > 1);
  lab.reserve(lab.rule({}, 40));
  CHECK(run_batch() == 1);
}

TEST_CASE("who cancels one task is not named for the whole job") {
  Pooled lab({});
  const JobId job = lab.submit(array_of(3, of("bob")));
  lab.apply(command::Cancel{job, TaskRange{TaskId{1}, TaskId{1}}, lab.now(), Actor{"root", true}});
  lab.apply(command::Cancel{job, std::nullopt, lab.now()});
  CHECK(format_author(lab.state.find_job(job)->oversight->get(), "cancel").empty());
}

TEST_CASE("an owner cannot extend a job into a reservation") {
  Pooled lab({machine(1)});
  lab.reserve(lab.rule({"ana"}, 600));
  const JobId job = lab.queue(with_limit(seconds(100), of("bob")));
  CHECK_FALSE(lab.refuses(command::Modify{job, new_limit(500), lab.now()}));
  CHECK(lab.refuses(command::Modify{job, new_limit(700), lab.now()}));
  CHECK(lab.refuses(command::Modify{job, new_limit(0), lab.now()}));
}

TEST_CASE("rules are validated, replaced and limited") {
  Pooled lab({machine(1)});
  const auto is_refused = [&](const AccessRule& rule) {
    return lab.refuses(command::ChangeRules{PeerId{1}, {}, rule, lab.now()});
  };
  CHECK(is_refused(lab.rule({"ana"}, 0, 0, "cuda:0")));
  CHECK(is_refused(lab.rule({"ana"}, 20, 10)));
  CHECK(is_refused(lab.rule({""})));
  lab.reserve(lab.rule({"ana"}));
  lab.reserve(lab.rule({"ana", "bob"}));
  REQUIRE(lab.rules().size() == 1);
  for (std::int64_t hour = 1; lab.rules().size() < AccessRule::max_of_peer; ++hour)
    lab.reserve(lab.rule({}, hour * 3600, hour * 3600 + 60));
  CHECK(is_refused(lab.rule({"cy"}, 5)));
  lab.apply(command::ChangeRules{PeerId{1}, {lab.rules().front().number}, {}, lab.now()});
  CHECK(std::ranges::all_of(lab.rules(), &AccessRule::is_maintenance));
}

TEST_CASE("only an administrator lifts a lock") {
  Pooled lab({machine(1)});
  const Actor admin{"root", true};
  const JobId job = lab.submit(of("bob"));
  CHECK(lab.refuses(command::Hold{job, lab.now(), {}, true}));
  lab.apply(command::Hold{job, lab.now(), admin, true});
  lab.apply(command::Modify{job, new_limit(60), lab.now(), admin, true});
  lab.restore_snapshot();
  CHECK(lab.refuses(command::Release{job, lab.now()}));
  CHECK(lab.refuses(command::Modify{job, new_limit(0), lab.now()}));
  CHECK(lab.refuses(command::Modify{job, new_limit(61), lab.now()}));
  CHECK_FALSE(lab.refuses(command::Modify{job, new_limit(30), lab.now()}));
  CHECK_FALSE(lab.refuses(command::Modify{job, new_limit(60), lab.now()}));
  lab.apply(command::Release{job, lab.now(), admin});
  lab.apply(command::Modify{job, new_limit(90), lab.now(), admin});
  CHECK_FALSE(lab.refuses(command::Modify{job, new_limit(0), lab.now()}));
  CHECK(lab.state.find_job(job)->oversight->get()->actions.size() == 4);
}

TEST_CASE("daily totals split at midnight, and add up to the account") {
  Pooled lab({machine(2)});
  const auto tick = [&](int minutes) {
    for (int i = 0; i < minutes; ++i) {
      lab.now_ms += 60'000;
      lab.apply(command::UsageTick{seconds(60), lab.now()});
    }
  };
  lab.now_ms = 100 * ms_per_day - 600'000;
  lab.apply(command::UsageTick{Duration{}, lab.now()});
  const JobId job = lab.queue(of("ana", for_cpus(2)));
  tick(30);
  const auto minutes_in = [&](Day first, Day last) {
    return lab.state.accounts().usage_in({first, last}, lab.now())["ana"].cpu_ms / 60'000;
  };
  CHECK(minutes_in(100, 100) == 40);
  lab.end(job);
  tick(5);
  lab.restore_snapshot();
  CHECK(minutes_in(99, 99) == 20);
  CHECK(minutes_in(100, 100) == 40);
  CHECK(minutes_in(101, 200) == 0);
  CHECK(lab.state.accounts().account_of("ana", lab.now()).cpu_ms == 60 * 60'000);
  CHECK_FALSE(lab.state.accounts().start_of_partial_record(lab.now()));
}

}  // TEST_SUITE("access rules")

}  // namespace gpl::scheduler_test::pooling
