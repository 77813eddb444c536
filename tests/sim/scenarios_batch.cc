// Deferred and exclusive batch jobs are requeued at random, after a change of leader.

#include "sim/scenarios.h"
#include "sim/stage.h"

namespace gpl::sim {
namespace {

command::Submit draw_batch_job(Instant begin, Prng& dice) {
  command::Submit submit;
  submit.request = {dice.next(), dice.next()};
  JobDescription& job = submit.job;
  job.spec.command = {"simulated"};
  job.tree = ContentId(32, 't');
  BatchScript& batch = job.spec.batch->emplace();
  batch.requeue = RequeuePolicy::allowed;
  *batch.begin = begin;
  job.requirement.is_exclusive = dice.one_in(3);
  if (dice.one_in(4))
    job.shape = Gang{2, ""};
  else if (dice.one_in(3))
    job.shape = Array{{TaskId{0}, TaskId{5}}, std::nullopt};
  return submit;
}

Played requeue_deferred_jobs(Trace::Mode trace) {
  constexpr std::uint64_t job_count = 30;
  Stage stage(3, 1, trace, 0, [](Setup& setup) {
    setup.campaign = Campaign::fair_share;  // for the real scheduler and the newest release
    setup.workers = 3;
    setup.checks_per_pass = 2000;
    setup.commands_run = true;
  });
  std::size_t leader = 1;
  const auto state = [&]() -> const ClusterState& { return stage.replica(leader).state(); };
  const auto propose = [&](auto command) {
    command.at = stage.machine(leader).clock().wall();
    stage.cluster().machine(leader - 1).propose(std::move(command));
  };
  stage.elect(leader);
  stage.wait("all workers are up", secs(120), [&] { return state().peers().size() == 3; });
  if (stage.failure()) return {stage.failure(), ""};
  Prng dice = stage.world().dice("batch jobs");
  const Instant begin =
      std::max(stage.machine(1).clock().wall(), stage.machine(2).clock().wall()) + seconds(300);
  for (std::uint64_t i = 0; i < job_count; ++i) propose(draw_batch_job(begin, dice));
  stage.wait("all jobs are queued", secs(20), [&] { return state().job_count() == job_count; });
  stage.run(secs(1));
  stage.loses = [&](const raft::Message& message) { return stage.number_of(message.from) == 1; };
  leader = 2;
  stage.elect(leader);
  stage.loses = nullptr;
  stage.wait("a job is assigned", secs(20000), [&] { return state().next_attempt().value > 1; });
  stage.expect(stage.machine(leader).clock().wall() >= begin, "no job begins early");
  for (int round = 0; round < 300 && !stage.failure(); ++round) {
    stage.run(millis(30));
    for (std::uint64_t job = 1; job <= job_count; ++job)
      if (dice.one_in(state().placed_of(JobId{job}).empty() ? job_count : 4))
        propose(command::Requeue{JobId{job}, {}, false, {}});
  }
  stage.wait("all jobs end", secs(7200), [&] { return state().ends().size() == job_count; });
  std::uint32_t restarts = 0;
  state().for_each_job([&](const JobRecord& job) {
    restarts += state().try_of(job.id, {}) - 1;
    for (const EndedTasks& ended : state().ended(job.id))
      stage.expect(std::holds_alternative<Exited>(ended.outcome), "every task runs to its end");
  });
  stage.expect(restarts > 0, "some jobs were requeued");
  return {stage.failure(), std::to_string(restarts) + " restarts"};
}

}  // namespace

std::vector<Scenario> batch_scenarios() {
  return {{"requeue-deferred-jobs", requeue_deferred_jobs}};
}

}  // namespace gpl::sim
