// Three people with shares 1:1:2 keep a cluster busy with jobs of mixed sizes.

#include <algorithm>
#include <array>
#include <cmath>
#include <map>

#include "sim/operator.h"
#include "sim/quota_checker.h"
#include "sim/scenarios.h"
#include "sim/stage.h"

namespace gpl::sim {

namespace {

struct Competitor {
  std::string name;
  std::uint64_t share = 1;
  std::uint64_t gang_one_in = 1;
  double used = 0;  ///< sampled from the assignments, in GPU-seconds or CPU-seconds
};

command::Submit draw_competing_job(const Competitor& person, bool uses_gpus, Prng& dice) {
  command::Submit submit;
  submit.request = {dice.next(), dice.next()};
  JobDescription& job = submit.job;
  job.spec.command = {"simulated"};
  job.submitted_by = person.name;
  if (dice.one_in(person.gang_one_in))
    job.shape = Gang{static_cast<std::uint32_t>(dice.between(2, 4)), ""};
  else if (dice.one_in(4))
    job.shape = Array{{TaskId{0}, TaskId{dice.between(1, 9)}}, std::nullopt};
  if (uses_gpus) job.requirement.gpus = !is_gang(job) && dice.one_in(3) ? 2 : 1;
  job.requirement.cpus = uses_gpus ? job.requirement.gpus : static_cast<int>(dice.between(1, 4));
  return submit;
}

Played compete_for(bool uses_gpus, Trace::Mode trace) {
  constexpr std::size_t backlog = 4;
  constexpr Micros length = secs(7200);
  constexpr Duration max_gang_wait = seconds(1800);
  Stage stage(1, 1, trace, 0, [](Setup& setup) {
    setup.campaign = Campaign::fair_share;
    setup.readers = 3;
    setup.workers = 4;
    setup.checks_per_pass = 2000;
    setup.commands_run = true;
    setup.election_timeout = seconds(5);
    setup.heartbeat = seconds(1);
  });
  const auto state = [&]() -> const ClusterState& { return stage.replica(1).state(); };
  const auto propose = [&](auto command) {
    command.at = stage.machine(1).clock().wall();
    stage.cluster().machine(0).propose(std::move(command));
  };
  Operator operator_(stage.cluster());
  operator_.start();
  stage.elect(1);
  stage.wait("all workers are up", secs(120), [&] { return state().peers().size() == 4; });
  if (stage.failure()) return {stage.failure(), ""};
  std::array people{Competitor{"ana", 1, 20}, Competitor{"bob", 1, 3}, Competitor{"eve", 2, 8}};
  for (const Competitor& person : people)
    propose(command::SetQuota{{person.name, {person.share}}, {}});

  Prng dice = stage.world().dice("competitors");
  std::set<JobId> gangs;
  Duration longest_wait;
  while (stage.now() < length && !stage.failure()) {
    stage.run(secs(1));
    std::map<std::string, std::size_t> queued;
    for (const JobId id : state().placeable()) {
      const JobRecord& job = *state().find_job(id);
      ++queued[*job.description->submitted_by];
      if (!is_gang(*job.description)) continue;
      gangs.insert(id);
      longest_wait = std::max(longest_wait, stage.machine(1).clock().wall() - job.submitted_at);
    }
    auto uses = count_use(state());
    for (Competitor& person : people) {
      const ResourceAmounts& use = uses[person.name].regular;
      person.used += static_cast<double>(uses_gpus ? use.gpus : use.cpus);
      if (queued[person.name] < backlog) propose(draw_competing_job(person, uses_gpus, dice));
    }
  }

  const double per_share = (people[0].used + people[1].used + people[2].used) / 4;
  std::string figures;
  for (const Competitor& person : people) {
    const double ratio = person.used / (per_share * static_cast<double>(person.share));
    figures += person.name + " " + std::to_string(std::lround(100 * ratio)) + "%, ";
    stage.expect(std::abs(ratio - 1) <= 0.05, "all are within 5% of their shares: " + figures);
  }
  figures += std::to_string(gangs.size()) + " gangs waited at most " + format_short(longest_wait);
  stage.expect(gangs.size() >= 20 && longest_wait < max_gang_wait, "no gang starves: " + figures);
  return {stage.failure(), "of their shares: " + figures};
}

}  // namespace

std::vector<Scenario> fair_share_scenarios() {
  return {{"fair-share-of-gpus", [](Trace::Mode trace) { return compete_for(true, trace); }},
          {"fair-share-of-cpus", [](Trace::Mode trace) { return compete_for(false, trace); }}};
}

}  // namespace gpl::sim
