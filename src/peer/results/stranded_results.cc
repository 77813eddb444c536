#include "peer/results/stranded_results.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "peer/base/job_news.h"
#include "peer/results/salvage.h"

namespace gpl::peer {

bool is_stranded_uncollected(const ClusterState& state, const ResultStore& results,
                             const LocalAttempt& attempt) {
  return attempt.fence.epoch < state.epoch() && attempt.ran_on == PeerId{} &&
         attempt.job != JobId{} && is_forgotten(state, attempt.job) &&
         (!attempt.outcome || attempt.started_at) && !attempt.collected &&
         results.find(attempt.job, attempt.fence) == nullptr;
}

StrandedResults::StrandedResults(const LocalPeer& local, Cluster& cluster, Storage& storage,
                                 ResultStore& results, attempt::LocalRunWriter write_local_runs)
    : local_(local),
      cluster_(cluster),
      storage_(storage),
      results_(results),
      write_local_runs_(std::move(write_local_runs)) {
  cluster.events().tick.subscribe(ticket_, [this] { reconcile(); });
}

void StrandedResults::reconcile() {
  const ClusterState* state = cluster_.replicated().known_state();
  if (state == nullptr || state->epoch() == checked_epoch_ || !write_local_runs_ ||
      !cluster_.consensus().has_caught_up() || !storage_.attempts().complete())
    return;
  // Attempts that were running are stopped and collected first.
  for (const Fence& fence : storage_.attempts().all())
    if (const LocalAttempt& local = *storage_.attempts().find(fence);
        is_stranded_uncollected(*state, results_, local) && !local.not_collected)
      return;
  checked_epoch_ = state->epoch();
  const auto is_from_earlier_epoch = [&](const AttemptResults* results) {
    return results->attempt.epoch < state->epoch();
  };
  const SalvageSources sources{local_, results_, storage_.attempts(), storage_.trees()};
  std::vector<JobHoldings> holdings;
  for (const JobId job : results_.jobs())
    if (is_forgotten(*state, job) &&
        std::ranges::any_of(results_.of_job(job), is_from_earlier_epoch))
      if (auto held = find_holdings(sources, *state, job)) holdings.push_back(*std::move(held));
  if (holdings.empty()) return;
  storage_.pool().ask(
      ticket_,
      [holdings = std::move(holdings), &store = storage_.store(), write = write_local_runs_,
       self = local_.identity.peer]() -> Result<std::vector<JobId>> {
        const auto jobs = select_salvage(holdings, store);
        if (!jobs.ok()) return jobs.error();
        if (const auto runs = write(self, jobs.value()); !runs.ok()) return runs.error();
        std::vector<JobId> kept;
        for (const attempt::SalvagedJob& job : jobs.value()) kept.push_back(job.job);
        return kept;
      },
      [this](const Result<std::vector<JobId>>& kept) { remove_originals(kept); },
      Pool::Length::lengthy);
}

void StrandedResults::remove_originals(const Result<std::vector<JobId>>& kept) {
  if (!kept.ok()) {
    local_.note("cannot keep the files of discarded jobs as local runs yet: " +
                kept.error().message);
    retry_ = local_.loop.after(seconds(600), [this] { checked_epoch_ = 0; });
    return;
  }
  for (const JobId job : kept.value()) {
    local_.note("the recovered cluster does not know " + name_of_job(job) +
                ". Its output files are now a local run: see 'gpl history' on this machine");
    results_.remove_job(job, {}, ticket_.guard([this](const Status& removed) {
      if (!removed.ok()) local_.note(removed.error().message);
    }));
  }
}

}  // namespace gpl::peer
