#include "peer/results/stranded_results.h"

#include <algorithm>
#include <memory>
#include <utility>
#include <vector>

#include "gpl/core/irreplaceable.h"
#include "peer/base/job_news.h"
#include "peer/results/kept_jobs.h"
#include "peer/results/void_log.h"

namespace gpl::peer {
namespace {

/// Whether the recovered cluster has this checkpoint or a successor, or no longer needs one.
bool is_checkpoint_recovered(const ClusterState& state, const JobRecord& job,
                             const command::Checkpoint& held) {
  return state.outcome_of(job.id, held.attempt.task) == Outcome{Exited{0}} ||
         std::ranges::any_of(job.checkpoints, [&](const command::Checkpoint& known) {
           // An attempt of a later epoch may have started from an older checkpoint.
           return known.tree == held.tree ||
                  (known.attempt.task == held.attempt.task &&
                   known.attempt.epoch == held.attempt.epoch && known.at >= held.at);
         });
}

/// Without the job's name and submission time, the kept job neither hides nor replaces another.
void mark_discarded(JobRecord& job) {
  JobDescription description = *job.description;
  description.spec.name = "discarded-job-" + std::to_string(job.id.value);
  job.description = std::make_shared<const JobDescription>(std::move(description));
  job.submitted_at = {};
}

}  // namespace

bool is_stranded_uncollected(const ClusterState& state, const ResultStore& results,
                             const LocalAttempt& attempt) {
  return attempt.fence.epoch < state.epoch() && attempt.ran_on == PeerId{} &&
         attempt.job != JobId{} && is_forgotten(state, attempt.job) &&
         (!attempt.outcome || attempt.started_at) && !attempt.collected &&
         results.find(attempt.job, attempt.fence) == nullptr;
}

StrandedResults::StrandedResults(const LocalPeer& local, Cluster& cluster, Storage& storage,
                                 ResultStore& results)
    : local_(local), cluster_(cluster), storage_(storage), results_(results) {
  cluster.events().tick.subscribe(ticket_, [this] { reconcile(); });
  cluster.events().joining_epoch.subscribe(ticket_, [this](std::uint64_t epoch, Status& may_join) {
    if (local_.is_ephemeral) return;
    const Status held = hold_logged_items(local_.state_folder, epoch, storage_.store());
    if (held.ok()) return;
    const Code code = held.error().code;
    const std::string message =
        "cannot keep the checkpoints and values of discarded jobs: " + held.error().message;
    // A damaged log would fail at every start.
    if (code == Code::invalid || code == Code::unsupported) return local_.note(message);
    may_join = Error{code, message + ". Correct this, and start the worker again"};
  });
}

void StrandedResults::reconcile() {
  const ClusterState* state = cluster_.replicated().known_state();
  if (state == nullptr || is_busy_ || state->epoch() == checked_epoch_ ||
      !cluster_.consensus().has_caught_up() || !storage_.attempts().complete())
    return;
  // Attempts that were running are stopped and collected first.
  for (const Fence& fence : storage_.attempts().all())
    if (const LocalAttempt& local = *storage_.attempts().find(fence);
        is_stranded_uncollected(*state, results_, local) && !local.not_collected)
      return;
  checked_epoch_ = state->epoch();
  is_busy_ = true;
  storage_.pool().ask(
      ticket_,
      [directory = local_.state_folder, &store = storage_.store()] {
        return read_held_items(directory, store);
      },
      [this, epoch = checked_epoch_](Result<std::vector<JobHoldings>> logged) {
        salvage(epoch, std::move(logged));
      },
      Pool::Length::lengthy);
}

void StrandedResults::salvage(std::uint64_t epoch, Result<std::vector<JobHoldings>> logged) {
  const ClusterState* state = cluster_.replicated().known_state();
  if (state == nullptr || state->epoch() != epoch || !cluster_.consensus().has_caught_up()) {
    is_busy_ = false;
    checked_epoch_ = 0;
    return;
  }
  // Output files do not depend on the old log.
  const bool releases = logged.ok();
  if (!releases) retry_later(logged.error());
  std::vector<JobHoldings> holdings;
  if (releases) holdings = std::move(logged).value();
  for (JobHoldings& held : holdings) {
    if (const JobRecord* known = state->find_job(held.job.id)) {
      if (!held.job.has_ended() || state->outcome_of(known->id, TaskId{}) == held.outcome)
        held.value_directory.clear();
      std::erase_if(held.checkpoints, [&](const JobHoldings::Checkpoint& each) {
        return is_checkpoint_recovered(*state, *known, each.saved);
      });
    }
    held.is_value_irreplaceable = is_irreplaceable(
        {.kind = ItemKind::spawned_value, .is_fetched = results_.is_value_fetched(held.job.id)});
    mark_discarded(held.job);
  }
  const auto is_from_earlier_epoch = [&](const AttemptResults* results) {
    return results->attempt.epoch < epoch;
  };
  const SalvageSources sources{local_, results_, storage_.attempts(), storage_.trees()};
  for (const JobId job : results_.jobs()) {
    if (!is_forgotten(*state, job) ||
        std::ranges::none_of(results_.of_job(job), is_from_earlier_epoch))
      continue;
    std::optional<JobHoldings> files = find_holdings(sources, *state, job);
    if (!files) continue;
    const auto same =
        std::ranges::find(holdings, job, [](const JobHoldings& each) { return each.job.id; });
    if (same == holdings.end())
      holdings.push_back(*std::move(files));
    else
      same->attempts = std::move(files->attempts);
  }
  storage_.pool().ask(
      ticket_,
      [holdings = std::move(holdings), &store = storage_.store(), directory = local_.state_folder,
       epoch, releases, self = local_.identity.peer]() -> Result<std::vector<JobId>> {
        const auto jobs = select_salvage(holdings, store);
        if (!jobs.ok()) return jobs.error();
        if (!jobs.value().empty())
          if (const auto ids = keep_jobs(directory, self, jobs.value()); !ids.ok())
            return ids.error();
        // If the release fails, the next start keeps them twice.
        if (releases) (void)release_held_items(directory, epoch, store);
        std::vector<JobId> kept;
        for (const attempt::SalvagedJob& job : jobs.value()) kept.push_back(job.job);
        return kept;
      },
      [this](const Result<std::vector<JobId>>& kept) { remove_originals(kept); },
      Pool::Length::lengthy);
}

void StrandedResults::retry_later(const Error& error) {
  local_.note("cannot keep the results of discarded jobs yet: " + error.message);
  retry_ = local_.loop.after(seconds(600), [this] { checked_epoch_ = 0; });
}

void StrandedResults::remove_originals(const Result<std::vector<JobId>>& kept) {
  is_busy_ = false;
  if (!kept.ok()) return retry_later(kept.error());
  const ClusterState* state = cluster_.replicated().known_state();
  for (const JobId job : kept.value()) {
    local_.note("the recovered cluster does not know the latest results of " + name_of_job(job) +
                ". They are now in the private queue: see 'gpl history' on this machine");
    if (state == nullptr || !is_forgotten(*state, job)) continue;
    results_.remove_job(job, {}, ticket_.guard([this](const Status& removed) {
      if (!removed.ok()) local_.note(removed.error().message);
    }));
  }
}

}  // namespace gpl::peer
