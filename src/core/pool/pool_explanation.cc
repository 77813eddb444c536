#include "core/pool/pool_explanation.h"

#include <algorithm>
#include <set>

#include "core/pool/future_worker.h"
#include "gpl/core/scheduler.h"
#include "gpl/core/text.h"

namespace gpl {
namespace {

struct PoolProgress {
  enum class Kind { starting, waiting, full };
  Kind kind;
  std::string text;
};

PoolProgress progress_of(const ClusterState& state, const PoolRecord& pool) {
  using Kind = PoolProgress::Kind;
  const std::string& name = pool.definition.name;
  const std::string see_logs = ". See 'gpl pool logs " + name + "'";
  if (pool.is_paused)
    return {Kind::waiting, pool.failures == PoolRecord::max_failures
                               ? "paused because its workers failed to start" + see_logs
                               : "paused. Run 'gpl pool resume " + name + "'"};
  if (const PeerRecord* driver = state.find_peer(pool.driver); driver != nullptr && driver->down_at)
    return {Kind::waiting, "its peer " + driver->offer.name + " is unreachable"};
  if (!pool.engine_problem.empty()) return {Kind::waiting, pool.engine_problem};
  if (const auto next = std::ranges::find_if(pool.allocations, is_awaited);
      next != pool.allocations.end())
    return {Kind::starting, name_of(*next) + " is " + next->status};
  if (pool.allocations.size() >= pool.definition.max_workers)
    return {Kind::full, "at its limit of " + counted(pool.definition.max_workers, "worker")};
  if (pool.failures > 0)
    return {Kind::waiting, "a worker failed to start, and another will be requested" + see_logs};
  return {Kind::waiting, "a worker has to be started"};
}

void rule_out(PeerAnswer& answer, Reason reason) {
  answer.why = (answer.fit.fits() ? "" : answer.why + "; ") + reason.text;
  answer.fits = PeerAnswer::Fits::no;
  answer.fit.placement.reset();
  answer.fit.reasons.push_back(std::move(reason));
}

}  // namespace

void add_pool_answers(const ClusterState& state, const Requirement& asked,
                      const std::optional<Duration>& time_limit, const JobRecord* job, Instant now,
                      std::vector<PeerAnswer>& answers) {
  std::set<PeerId> possible;
  auto next = answers.begin();
  for (const PeerId peer : state.peers()) {
    PeerAnswer& answer = *next++;
    if (const PeerOffer& offer = state.find_peer(peer)->offer;
        !has_time_for(offer, time_limit, now))
      rule_out(answer,
               lack_of_time(*time_limit, std::max(*(*offer.ephemeral)->ends_at, now) - now));
    if (answer.fits != PeerAnswer::Fits::no) possible.insert(peer);
  }
  for (const PoolRecord* pool : state.pools()) {
    if (pool->is_removed || (job != nullptr && !job->may_run_on_ephemeral())) continue;
    PeerAnswer& answer = answers.emplace_back();
    answer.peer = "pool " + pool->definition.name;
    answer.fit = FutureWorker(*pool).fit(asked, time_limit, now);
    // This reason makes the client upload the environment, which the first worker may lack.
    if (job == nullptr && !pool->sample && asked.python && !asked.python->travels)
      rule_out(answer, {ReasonCode::environment_stayed,
                        "the Python environment was not uploaded with the job", "environment"});
    answer.why.clear();
    std::uint32_t& workers = answer.pool_workers->emplace(0);
    if (answer.fit.fits()) {
      PoolProgress progress = progress_of(state, *pool);
      answer.fits = PeerAnswer::Fits::soon;
      answer.fit.placement.reset();
      answer.fit.reasons = {{.code = progress.kind == PoolProgress::Kind::starting
                                         ? ReasonCode::pool
                                         : ReasonCode::closed,
                             .text = std::move(progress.text),
                             .subject = "pool",
                             .passes = true,
                             .remedies = {{"it has started a worker"}}}};
      workers = pool->definition.max_workers;
      for (const PoolAllocation& allocation : pool->allocations)
        if (possible.contains(allocation.worker)) --workers;
    }
    for (const Reason& reason : answer.fit.reasons)
      answer.why += (answer.why.empty() ? "" : "; ") + reason.text;
    if (answer.fits == PeerAnswer::Fits::no && pool->sample &&
        FutureWorker({pool->id, pool->definition, pool->expected, pool->driver})
            .fit(asked, time_limit, now)
            .fits())
      answer.why += " (as on its last worker; 'gpl pool resume " + pool->definition.name +
                    "' lets it try another)";
  }
}

std::optional<Wait> wait_for_pool(const ClusterState& state, const JobRecord& job, Instant now) {
  if (!job.may_run_on_ephemeral()) return std::nullopt;
  std::optional<Wait> wait;
  for (const PoolRecord* pool : state.pools()) {
    const PoolProgress progress = progress_of(state, *pool);
    if (pool->is_removed || progress.kind == PoolProgress::Kind::full ||
        !FutureWorker(*pool)
             .fit(asked_in_cluster(job.description->requirement), job.description->spec.time_limit,
                  now)
             .fits())
      continue;
    const bool is_starting = progress.kind == PoolProgress::Kind::starting;
    if (!wait || is_starting)
      wait =
          Wait{JobReason::pool, "waiting for pool " + pool->definition.name + ": " + progress.text};
    if (is_starting) break;
  }
  return wait;
}

}  // namespace gpl
