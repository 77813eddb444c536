// Ana owns the first machine, bob owns a card of it, and the third is due for maintenance. Leaders
// crash and clocks step meanwhile.

#include <algorithm>
#include <functional>

#include "sim/operator.h"
#include "sim/scenarios.h"
#include "sim/stage.h"

namespace gpl::sim {

namespace {

class PooledLab {
 public:
  PooledLab(std::uint64_t seed, Trace::Mode trace)
      : stage_(3, seed, trace, 0,
               [](Setup& setup) {
                 setup.campaign = Campaign::fair_share;  // for the real scheduler
                 setup.workers = 3;
                 setup.checks_per_pass = 2000;
                 setup.commands_run = true;
                 setup.unkillable_one_in = 1'000'000'000;
               }),
        operator_(stage_.cluster()),
        dice_(stage_.world().dice("groups")) {}

  /// With `steps_clocks`, no machine knows the true time, so only each decision is checked.
  std::optional<std::string> play(bool steps_clocks) {
    if (!set_up()) return stage_.failure();
    for (int second = 0; second < 900 && !stage_.failure(); ++second) {
      stage_.run(secs(1));
      if (leader() == nullptr) continue;
      if (leader()->replica().state().placeable().size() < 12) submit(draw_job());
      if (steps_clocks && dice_.one_in(40))
        stage_.machine(dice_.between(1, 3))
            .clock()
            .set_wall(static_cast<std::int64_t>(dice_.below(800'000)) - 400'000);
      if (!steps_clocks) check_maintenance();
      if (second % 75 == 74 || (second > 270 && second < 300 && dice_.one_in(20))) crash_leader();
    }
    for (std::size_t number = 1; number <= 3; ++number) stage_.machine(number).clock().set_wall(0);
    stage_.wait("all jobs have ended", secs(3600), [&] {
      return leader() != nullptr && std::ranges::all_of(jobs_, [&](JobId id) {
               const JobRecord* job = leader()->replica().state().find_job(id);
               return job == nullptr || job->has_ended();
             });
    });
    stage_.expect(guests > 0 && evictions > 0,
                  "guests have run, and maintenance has stopped a job");
    return stage_.failure();
  }

  std::uint64_t guests = 0;
  std::uint64_t gap_fillers = 0;
  std::uint64_t evictions = 0;
  std::uint64_t crashes = 0;

 private:
  Machine* leader() {
    for (std::size_t number = 1; number <= 3; ++number)
      if (stage_.machine(number).leads()) return &stage_.machine(number);
    return nullptr;
  }
  PeerId peer(std::size_t index) { return stage_.cluster().workers()[index]->peer(); }

  bool set_up() {
    for (const auto& worker : stage_.cluster().workers())
      worker->keeper().end_of = [this](const AttemptOrder& order) {
        const bool is_long = order.description.spec.name == "long" && stage_.now() < secs(900);
        return SimKeeper::End{
            is_long ? secs(1000) : secs(static_cast<std::int64_t>(dice_.between(2, 25))),
            Exited{0}};
      };
    for (std::size_t number = 1; number <= 3; ++number) stage_.machine(number).clock().set_wall(0);
    operator_.start();
    stage_.elect(1);
    stage_.candidates({});
    if (!stage_.wait("all workers are up", secs(120), [&] {
          const ClusterState& state = stage_.replica(1).state();
          return state.peers().size() == 3;
        }))
      return false;
    JobDescription earlier;
    earlier.spec.name = "long";
    earlier.on_loss = dice_.one_in(2) ? OnLoss::retry : OnLoss::wait;
    earlier.requirement.on = stage_.replica(1).state().find_peer(peer(2))->offer.name;
    submit(earlier);
    stage_.run(secs(5));
    const Instant now = leader()->clock().wall();
    maintenance_ = {0, "", {}, now + seconds(300), now + seconds(480), "", "root"};
    leader()->propose(command::ChangeRules{peer(0), {}, AccessRule{0, "", {"ana"}, now}, now});
    leader()->propose(
        command::ChangeRules{peer(0), {}, AccessRule{0, "cuda:1", {"bob"}, now}, now});
    leader()->propose(command::ChangeRules{peer(2), {}, maintenance_, now});
    stage_.run(secs(2));
    stage_.on_applied = [this](Machine& machine, const peer::AppliedEntry& entry) {
      if (entry.index > checked_) check_entry(entry, machine.replica().state());
      checked_ = std::max(checked_, entry.index);
    };
    return true;
  }

  JobDescription draw_job() {
    JobDescription job;
    job.submitted_by = dice_.one_in(3) ? "ana" : dice_.one_in(2) ? "bob" : "cy";
    job.preemptible = dice_.one_in(3);
    job.requirement.gpus = static_cast<int>(dice_.below(2));
    job.requirement.cpus = static_cast<int>(dice_.between(1, 2));
    if (dice_.one_in(2))
      job.spec.time_limit = seconds(static_cast<std::int64_t>(dice_.between(30, 200)));
    if (dice_.one_in(5)) job.shape = Array{{TaskId{0}, TaskId{3}}, std::nullopt};
    if (dice_.one_in(12)) job.shape = Gang{2, ""};
    return job;
  }

  void submit(JobDescription job) {
    job.spec.command = {"simulated"};
    leader()->propose(
        command::Submit{
            {dice_.next(), dice_.next()}, {}, std::move(job), {}, leader()->clock().wall()},
        [this](const Result<Applied>& applied) {
          if (applied.ok() && applied.value().job) jobs_.push_back(*applied.value().job);
        });
  }

  void crash_leader() {
    Machine* machine = leader();
    machine->die(Death::killed);
    machine->start_after(secs(8));
    ++crashes;
    crashed_at_ = machine->clock().wall();
  }

  void check_entry(const peer::AppliedEntry& entry, const ClusterState& state) {
    for (std::size_t i = 0; i < entry.commands.size(); ++i) {
      if (std::holds_alternative<command::Evict>(entry.commands[i])) ++evictions;
      const Instant at = std::visit([](const auto& each) { return each.at; }, entry.commands[i]);
      for (const AttemptId id : entry.results[i].placed)
        if (const PlacedTasks* placed = state.find_placed(id))
          check_assignment(*placed, *state.find_job(placed->job)->description, at);
    }
  }

  /// States the three rules again, without the functions that the scheduler uses.
  void check_assignment(const PlacedTasks& placed, const JobDescription& job, Instant at) {
    const std::string name = gpl::name_of_job(placed.job);
    if (placed.peer == peer(0)) {
      const bool has_bobs_card =
          !placed.allocation.devices.empty() && placed.allocation.devices.front().device.index == 1;
      const bool is_owner = *job.submitted_by == (has_bobs_card ? "bob" : "ana");
      // A clock that was set back may precede the rules' start.
      stage_.expect(is_owner || *job.preemptible || at < maintenance_.from + seconds(-300),
                    name + " runs on another's machine only if it is preemptible");
      if (!is_owner) ++guests;
    }
    if (placed.peer != peer(2) || at >= *maintenance_.until) return;
    stage_.expect(at < maintenance_.from, name + " does not start during maintenance");
    if (*job.preemptible) return;
    stage_.expect(job.spec.time_limit && at + *job.spec.time_limit <= maintenance_.from,
                  name + " starts before maintenance only if it ends in time");
    ++gap_fillers;
  }

  /// A killed process takes up to 5 s to go. A restart and an election may precede its grace
  /// period.
  void check_maintenance() {
    const Instant now = leader()->clock().wall();
    if (now > std::max(maintenance_.from + seconds(6), crashed_at_ + seconds(30)) &&
        now < *maintenance_.until)
      stage_.expect(leader()->replica().state().placed_on(peer(2)).empty(),
                    "nothing runs during maintenance");
  }

  Stage stage_;
  Operator operator_;
  Prng dice_;
  AccessRule maintenance_;
  Instant crashed_at_;
  std::vector<JobId> jobs_;
  raft::Index checked_ = 0;
};

Played pool_machines(bool steps_clocks, Trace::Mode trace) {
  std::uint64_t guests = 0;
  std::uint64_t gap_fillers = 0;
  std::uint64_t evictions = 0;
  std::uint64_t crashes = 0;
  for (std::uint64_t seed = 1; seed <= 6; ++seed) {
    PooledLab lab(seed, trace);
    if (const auto failure = lab.play(steps_clocks))
      return {"seed " + std::to_string(seed) + ": " + *failure, ""};
    guests += lab.guests;
    gap_fillers += lab.gap_fillers;
    evictions += lab.evictions;
    crashes += lab.crashes;
  }
  if (gap_fillers == 0) return {"no job has filled the gap before maintenance", ""};
  return {std::nullopt, std::to_string(guests) + " guests, " + std::to_string(gap_fillers) +
                            " jobs before maintenance, " + std::to_string(evictions) +
                            " evictions, " + std::to_string(crashes) + " leader crashes"};
}

}  // namespace

std::vector<Scenario> reservation_scenarios() {
  return {{"reservations-across-leaders",
           [](Trace::Mode trace) { return pool_machines(false, trace); }},
          {"reservations-across-clock-steps",
           [](Trace::Mode trace) { return pool_machines(true, trace); }}};
}

}  // namespace gpl::sim
