// One machine fails at a random moment in a burst of calls that wait in slots.

#include <string>
#include <utility>

#include "sim/operator.h"
#include "sim/scenarios.h"
#include "sim/stage.h"

namespace gpl::sim {
namespace {

/// `only_voter`: of two machines, the worker leads. It reboots slowly, and its network is late.
enum class BurstFault { loss, reboot, partition, only_voter };

struct BurstCounts {
  std::uint64_t lost = 0;
  std::uint64_t recalled = 0;
};

/// Each machine has one slot. Without slots, the failed machine
/// would cost one call. The ProcessChecker reports a call that starts twice.
std::optional<std::string> play_burst(std::uint64_t seed, BurstFault fault, Trace::Mode trace,
                                      BurstCounts& counts) {
  constexpr std::uint64_t call_count = 400;
  const bool is_pair = fault == BurstFault::only_voter;
  const std::size_t home = is_pair ? 2 : 1;
  Stage stage(is_pair ? 1 : 3, seed, trace, 0, [&](Setup& setup) {
    setup.readers = is_pair ? 1 : 0;
    setup.campaign = Campaign::fair_share;  // for the real scheduler and the newest release
    setup.workers = is_pair ? 2 : 3;
    setup.checks_per_pass = 2000;
    setup.commands_run = true;
    setup.has_slow_files = false;
  });
  Cluster& cluster = stage.cluster();
  Prng dice = stage.world().dice("burst");
  const std::size_t victim = is_pair ? 1 : 1 + seed % 3;
  const std::size_t leader = is_pair ? 1 : 1 + seed / 3 % 3;
  const auto state = [&]() -> const ClusterState& { return stage.replica(victim % 3 + 1).state(); };
  cluster.processes().forbid_repeats();
  for (const auto& worker : cluster.workers())
    worker->keeper().end_of = [&dice](const AttemptOrder&) {
      return SimKeeper::End{draw(dice, millis(1), millis(8)), Exited{0}};
    };
  stage.on_applied = [&](Machine& machine, const peer::AppliedEntry& entry) {
    for (const Command& command : entry.commands)
      if (const auto* recall = std::get_if<command::RecallCalls>(&command);
          recall != nullptr && &machine == &stage.machine(home))
        counts.recalled += recall->calls.size();
  };
  Operator operator_(cluster);
  if (is_pair) operator_.start();
  stage.elect(leader);
  stage.candidates({});
  stage.wait("all workers are up", secs(120), [&] {
    return stage.machine(victim % 3 + 1).up() && state().peers().size() == stage.size();
  });
  stage.run(secs(3));
  for (std::uint64_t i = 0; i < call_count; ++i) {
    command::Submit submit;
    submit.request = {1, i + 1};
    submit.submitter.peer = cluster.workers()[home - 1]->peer();
    submit.job.spec.command = {"simulated"};
    submit.job.requirement.cpus = 4;
    submit.job.caller_site = CallerSite::remote;
    submit.at = stage.machine(leader).clock().wall();
    stage.machine(leader).propose(std::move(submit));
  }
  stage.wait("the burst has begun", secs(20), [&] { return state().ends().size() >= 20; });
  stage.run(draw(dice, 1, millis(500)));

  SimWorker& failed = *cluster.workers()[victim - 1];
  if (fault == BurstFault::loss) failed.leave();
  if (fault == BurstFault::partition)
    stage.network().cut_off(failed.machine().endpoint());
  else
    failed.machine().die(Death::power_lost);
  if (fault == BurstFault::reboot) failed.machine().start_after(draw(dice, millis(1), secs(3)));
  if (is_pair) {
    stage.network().cut_off(failed.machine().endpoint());
    failed.machine().start_after(secs(30));
    stage.run(secs(60));
    stage.network().reconnect_all();
  }
  stage.wait("at most one call waits for the failed machine", secs(120),
             [&] { return state().ends().size() + 1 >= call_count; });
  stage.network().reconnect_all();
  if (fault != BurstFault::loss)
    stage.wait("all calls end", secs(60), [&] { return state().ends().size() == call_count; });
  stage.run(secs(15));
  std::uint64_t lost = 0;
  state().for_each_job([&](const JobRecord& job) {
    if (state().outcome_of(job.id, TaskId{}) != Outcome{Exited{0}}) ++lost;
  });
  stage.expect(lost <= (fault == BurstFault::partition ? 0 : 1),
               "only a running call is lost, not " + std::to_string(lost));
  counts.lost += lost;
  return stage.failure();
}

template <BurstFault Fault>
Played fail_during_bursts(Trace::Mode trace) {
  constexpr std::uint64_t seeds = 18;
  BurstCounts counts;
  for (std::uint64_t seed = 1; seed <= seeds; ++seed)
    if (const auto failure = play_burst(seed, Fault, trace, counts))
      return {"seed " + std::to_string(seed) + ": " + *failure, ""};
  if (counts.recalled == 0) return {"no call was recalled", ""};
  return {std::nullopt, std::to_string(seeds) + " bursts: " + std::to_string(counts.recalled) +
                            " calls recalled, " + std::to_string(counts.lost) + " lost"};
}

}  // namespace

std::vector<Scenario> call_scenarios() {
  return {{"loss-in-a-burst", fail_during_bursts<BurstFault::loss>},
          {"reboot-in-a-burst", fail_during_bursts<BurstFault::reboot>},
          {"only-voter-reboots-in-a-burst", fail_during_bursts<BurstFault::only_voter>},
          {"partition-in-a-burst", fail_during_bursts<BurstFault::partition>}};
}

}  // namespace gpl::sim
