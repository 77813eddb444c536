// Cards that fill, fail and recover, and places that fail a job's tasks.

#include <algorithm>
#include <functional>
#include <string>
#include <utility>

#include "sim/operator.h"
#include "sim/scenarios.h"
#include "sim/stage.h"

namespace gpl::sim {

namespace {

constexpr std::uint64_t gibibyte = std::uint64_t{1} << 30U;

/// A cluster whose workers have 2, 1, 2 and 1 cards of 8 GiB.
class GpuLab {
 public:
  /// `fate`: how an attempt ends, by the number of its worker.
  using Fate = std::function<SimKeeper::End(std::size_t worker, const AttemptOrder&)>;

  GpuLab(std::size_t workers, Trace::Mode trace, const Fate& fate, bool has_slow_files = false)
      : stage(1, 1, trace, 0,
              [&](Setup& setup) {
                setup.campaign = Campaign::fair_share;
                setup.readers = workers - 1;
                setup.workers = workers;
                setup.checks_per_pass = 2000;
                setup.commands_run = true;
                setup.samples_cards = true;
                setup.has_slow_files = has_slow_files;
              }),
        operator_(stage.cluster()) {
    for (std::size_t number = 0; number < workers; ++number)
      stage.cluster().workers()[number]->keeper().end_of =
          [fate, number](const AttemptOrder& order) { return fate(number, order); };
    operator_.start();
    stage.elect(1);
    stage.wait("all workers are up", secs(120), [&] { return state().peers().size() == workers; });
    stage.run(secs(5));
  }

  const ClusterState& state() { return stage.replica(1).state(); }
  SimCards::Card& card(std::size_t worker, int index) {
    return stage.cluster().workers()[worker]->cards()[index];
  }

  JobId submit(std::uint64_t tasks, int gpus, int cpus, std::uint32_t retries) {
    JobDescription job;
    job.shape = Array{{TaskId{0}, TaskId{tasks - 1}}, std::nullopt};
    job.requirement.gpus = gpus;
    job.requirement.cpus = cpus;
    job.retries = retries;
    return submit(std::move(job));
  }

  JobId submit(JobDescription job) {
    command::Submit submit;
    submit.request = {1, ++requests_};
    submit.job = std::move(job);
    submit.job.spec.command = {"simulated"};
    submit.at = stage.machine(1).clock().wall();
    const JobId id = state().next_job();
    stage.cluster().machine(0).propose(std::move(submit));
    return id;
  }

  /// Returns an empty record if the job does not end in time.
  JobRecord finish(JobId id, Micros limit) {
    const bool has_ended = stage.wait("the job has ended", limit, [&] {
      return state().find_job(id) != nullptr && state().find_job(id)->has_ended();
    });
    return has_ended ? *state().find_job(id) : JobRecord();
  }

  Stage stage;

 private:
  Operator operator_;
  std::uint64_t requests_ = 0;
};

bool is_on_first_card(std::size_t worker, const AttemptOrder& order) {
  return worker == 0 && order.allocation.devices.front().device.index == 0;
}

Played sweep_beside_a_bad_place(bool is_card, Trace::Mode trace) {
  GpuLab lab(is_card ? 3 : 4, trace, [&](std::size_t worker, const AttemptOrder& order) {
    const bool is_bad = is_card ? is_on_first_card(worker, order) : worker == 0;
    return is_bad ? SimKeeper::End{millis(20), Exited{1}} : SimKeeper::End{secs(5), Exited{0}};
  });
  if (is_card) lab.card(2, 1).is_lost = true;  // which leaves four
  lab.stage.run(secs(5));
  std::string figures = "tasks lost of 100:";
  for (const std::uint32_t retries : {0U, 1U}) {
    const JobRecord job =
        lab.finish(lab.submit(100, is_card ? 1 : 0, is_card ? 1 : 4, retries), secs(190));
    figures +=
        " " + std::to_string(job.failed_count) + " with --retries " + std::to_string(retries);
    lab.stage.expect(job.failed_count <= (retries == 0 ? 5 : 0), "few tasks are lost: " + figures);
    const std::vector<FailingPlace> places = failing_places(job);
    lab.stage.expect(places.size() == 1 &&
                         places[0].peer == lab.stage.cluster().workers()[0]->peer() &&
                         places[0].device == (is_card ? "cuda:0" : ""),
                     "the summary names the place");
  }
  return {lab.stage.failure(), figures};
}

Played fail_everywhere(Trace::Mode trace) {
  int code = 0;
  GpuLab lab(3, trace, [&](std::size_t, const AttemptOrder&) {
    return SimKeeper::End{millis(200), Exited{code}};
  });
  const auto time_array = [&] {
    const Micros start = lab.stage.now();
    const JobRecord job = lab.finish(lab.submit(300, 1, 1, 0), secs(120));
    lab.stage.expect(job.ended_count == 300 && failing_places(job).empty(), "no place is blamed");
    return lab.stage.now() - start;
  };
  const Micros good = time_array();
  code = 1;
  const Micros bad = time_array();
  const std::string figures = in_ms(bad) + " failing, " + in_ms(good) + " succeeding";
  lab.stage.expect(bad < good + good / 10, "failures cost no time: " + figures);
  return {lab.stage.failure(), figures};
}

Played fail_by_chance(Trace::Mode trace) {
  Prng dice(1);
  std::uint64_t fails_one_in = 0;
  GpuLab lab(3, trace, [&](std::size_t, const AttemptOrder&) {
    return SimKeeper::End{secs(1), Exited{fails_one_in > 0 && dice.one_in(fails_one_in) ? 1 : 0}};
  });
  const auto time_array = [&] {
    const Micros start = lab.stage.now();
    lab.finish(lab.submit(1000, 1, 1, 0), secs(600));
    return lab.stage.now() - start;
  };
  const Micros good = time_array();
  fails_one_in = 3;
  const Micros mixed = time_array();
  const std::string figures = in_ms(mixed) + " if a third fail, " + in_ms(good) + " if none do";
  lab.stage.expect(mixed < good + good / 10, "no card is dropped: " + figures);
  return {lab.stage.failure(), figures};
}

Played fill_fail_and_recover(Trace::Mode trace) {
  std::uint64_t starts = 0;
  GpuLab lab(2, trace, [&](std::size_t worker, const AttemptOrder& order) {
    if (is_on_first_card(worker, order)) ++starts;
    return SimKeeper::End{millis(300), Exited{0}};
  });
  const JobId id = lab.submit(1000, 1, 1, 0);
  const auto is_used_after = [&](Micros delay) {
    lab.stage.run(delay);
    starts = 0;
    lab.stage.run(secs(10));
    return starts > 0;
  };
  lab.stage.expect(is_used_after(secs(1)), "the card is used");
  lab.card(0, 0).outside_bytes = 7 * gibibyte;
  lab.stage.expect(!is_used_after(secs(3)), "a filled card gets no task");
  lab.card(0, 0).outside_bytes = 0;
  lab.stage.expect(is_used_after(secs(5)), "an emptied card is used again");
  lab.card(0, 0).is_lost = true;
  lab.stage.expect(!is_used_after(secs(3)), "a lost card gets no task");
  lab.card(0, 0).is_lost = false;
  lab.stage.expect(is_used_after(secs(5)), "a recovered card is used again");
  const JobRecord job = lab.finish(id, secs(200));
  lab.stage.expect(job.failed_count == 0, "returned tasks use no attempt");
  return {lab.stage.failure(), "1000 tasks succeeded"};
}

Played change_memory_every_second(Trace::Mode trace) {
  GpuLab lab(1, trace, [](std::size_t, const AttemptOrder&) { return SimKeeper::End{}; });
  const std::uint64_t before = lab.stage.replica(1).applied_index();
  Prng dice(1);
  for (int second = 0; second < 600; ++second) {
    lab.card(0, 0).outside_bytes = dice.below(8 * gibibyte);
    lab.card(0, 1).outside_bytes = static_cast<std::uint64_t>(second % 40) * gibibyte / 5;
    lab.stage.run(secs(1));
  }
  const std::uint64_t entries = lab.stage.replica(1).applied_index() - before;
  const std::string figures = std::to_string(entries) + " log entries for two cards in ten minutes";
  lab.stage.expect(entries > 0 && entries <= 70, "the log grows slowly: " + figures);
  return {lab.stage.failure(), figures};
}

Played stream_small_jobs(Trace::Mode trace) {
  constexpr Duration max_wait = seconds(180);
  Prng dice(1);
  GpuLab lab(
      3, trace,
      [&](std::size_t, const AttemptOrder&) {
        return SimKeeper::End{secs(1) * static_cast<Micros>(dice.between(5, 15)), Exited{0}};
      },
      true);
  int large_jobs = 0;
  Duration longest_wait;
  for (int second = 0; second < 1800 && !lab.stage.failure(); ++second) {
    int regular = 0, preemptible = 0;
    for (const JobId id : lab.state().placeable()) {
      const JobRecord& queued = *lab.state().find_job(id);
      if (is_gang(*queued.description) || queued.description->requirement.gpus > 1)
        longest_wait =
            std::max(longest_wait, lab.stage.machine(1).clock().wall() - queued.submitted_at);
      else
        ++(*queued.description->preemptible ? preemptible : regular);
    }
    JobDescription job;
    job.requirement.cpus = 1;
    job.requirement.gpus = 1;
    if (second % 100 == 50 && second < 1600) {
      job.requirement.gpus = 2;
      if (++large_jobs % 2 == 0) job.shape = Gang{2, ""};
      lab.submit(job);
    } else if (regular < 3 || preemptible < 2) {
      job.preemptible = regular >= 3;
      lab.submit(job);
    }
    lab.stage.run(secs(1));
  }
  const Figures& counts = lab.stage.world().figures();
  const std::string figures = std::to_string(large_jobs) + " large jobs waited at most " +
                              format_short(longest_wait) + ", " +
                              std::to_string(counts.of(Figure::preemptions)) + " preemptions, " +
                              std::to_string(counts.of(Figure::early_releases)) + " early releases";
  lab.stage.expect(longest_wait > Duration{} && longest_wait < max_wait,
                   "large jobs wait, but none starves: " + figures);
  lab.stage.expect(counts.of(Figure::preemptions) > 0 && counts.of(Figure::early_releases) > 0,
                   "jobs are preempted and cards are released early: " + figures);
  return {lab.stage.failure(), figures};
}

}  // namespace

std::vector<Scenario> gpu_scenarios() {
  return {{"sweep-with-a-bad-card",
           [](Trace::Mode mode) { return sweep_beside_a_bad_place(true, mode); }},
          {"sweep-with-a-bad-machine",
           [](Trace::Mode mode) { return sweep_beside_a_bad_place(false, mode); }},
          {"sweep-that-fails-everywhere", fail_everywhere},
          {"sweep-that-fails-by-chance", fail_by_chance},
          {"large-jobs-among-small-ones", stream_small_jobs},
          {"cards-fill-fail-and-recover", fill_fail_and_recover},
          {"gpu-memory-changes-every-second", change_memory_every_second}};
}

}  // namespace gpl::sim
