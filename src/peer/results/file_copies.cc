#include "peer/results/file_copies.h"

#include <algorithm>
#include <iterator>
#include <utility>
#include <vector>

#include "gpl/core/irreplaceable.h"
#include "gpl/core/job.h"
#include "gpl/core/text.h"
#include "peer/base/job_news.h"

namespace gpl::peer {
namespace {

constexpr std::size_t max_file_transfers = 4;
constexpr std::size_t max_attempts_per_transfer = 1000;
constexpr std::size_t max_arriving_attempts = 10'000;

Holding holding_of_copy(const AttemptResults* copy, CopyKind kind) {
  const auto has = [&](FilePresence presence) {
    return std::ranges::count(copy->presence, presence) > 0;
  };
  if (copy == nullptr || (kind == CopyKind::all_files && has(FilePresence::not_copied)))
    return Holding::absent;
  // Dropping this item would also take all files off the record, and may lose them.
  if (kind == CopyKind::files && copy->has_all_files) return Holding::whole;
  return has(FilePresence::damaged) ? Holding::damaged : Holding::whole;
}

bool is_all_fetched(const AttemptResults& results) {
  for (std::size_t file = 0; file < results.files.size(); ++file)
    if (results.presence[file] == FilePresence::stored &&
        results.use_of(file) == wire::FileUse::none)
      return false;
  return true;
}

}  // namespace

FileCopies::FileCopies(const Dependencies& dependencies, ClusterEvents& events)
    : deps_(dependencies) {
  events.job_forgotten.subscribe(ticket_, [this](JobId job) { remove_copies(job); });
  events.state_restored.subscribe(ticket_, [this](const ClusterState& state) {
    for (const JobId job : deps_.copy.results.jobs())
      if (is_forgotten(state, job)) remove_copies(job);
  });
  deps_.copy.results.copy_lost.subscribe(ticket_,
                                         [this](JobId job) { changed.publish(job, all_task_ids); });
}

Holding FileCopies::holding(const CopyItem& item, TaskId task) const {
  const Fence attempt = item.attempt_at(task);
  const AttemptResults* results = deps_.copy.results.find(item.job, attempt);
  if (item.origin != deps_.copy.download.local.identity.peer) {
    const Holding copy = holding_of_copy(results, item.kind);
    return copy != Holding::whole && arriving_.contains(attempt) ? Holding::arriving : copy;
  }
  if (results != nullptr)
    return std::ranges::contains(results->presence, FilePresence::stored) ? Holding::whole
                                                                          : Holding::absent;
  const LocalAttempt* own = deps_.attempts.find(attempt);
  const bool may_collect = !deps_.attempts.complete() || (own != nullptr && !own->collected);
  return may_collect ? Holding::unknown : Holding::absent;
}

bool FileCopies::is_saturated() const { return arriving_.size() >= max_arriving_attempts; }

void FileCopies::fetch(const CopyItem& item, TaskId task, PeerId source) {
  const Fence attempt = item.attempt_at(task);
  if (!arriving_.insert(attempt).second) return;
  waiting_[{item.job, item.kind, item.origin, source}].insert(attempt);
  if (!next_start_.pending())
    next_start_ = deps_.copy.download.local.loop.after({}, [this] { start_transfers(); });
}

void FileCopies::start_transfers() {
  for (auto at = waiting_.begin();
       at != waiting_.end() && transfers_.size() < max_file_transfers;) {
    auto& [route, attempts] = *at;
    if (const auto [entry, is_new] = transfers_.try_emplace(route.job); is_new) {
      Transfer& transfer = entry->second;
      transfer.route = route;
      while (!attempts.empty() && transfer.attempts.size() < max_attempts_per_transfer)
        transfer.attempts.insert(attempts.extract(attempts.begin()));
      transfer.copy = std::make_unique<ResultCopy>(
          deps_.copy,
          route.kind == CopyKind::files ? ResultCopy::Kind::first : ResultCopy::Kind::all,
          ResultCopy::Origin{route.job, route.worker, route.source}, transfer.attempts,
          [this, job = route.job](const Status& status) { finished(job, status); });
    }
    at = attempts.empty() ? waiting_.erase(at) : std::next(at);
  }
}

void FileCopies::finished(JobId job, const Status& status) {
  const auto ended = transfers_.extract(job);
  const Transfer& transfer = ended.mapped();
  for (auto [use, end] = pending_uses_.equal_range(job); use != end; ++use)
    deps_.copy.results.record_use(use->second);
  pending_uses_.erase(job);
  const Code code = status.ok() ? Code::not_found : status.error().code;
  if (!status.ok() && code != Code::busy)
    deps_.copy.download.local.note("cannot keep a second copy of the output files of " +
                                   name_of_job(job) + ": " + status.error().message);
  const CopyFailure failure = code == Code::busy ? CopyFailure::interrupted
                              : code == Code::too_large || code == Code::io ? CopyFailure::no_room
                                                                            : CopyFailure::refused;
  for (const Fence& attempt : transfer.attempts) {
    arriving_.erase(attempt);
    const Route& route = transfer.route;
    if (holding_of_copy(deps_.copy.results.find(job, attempt), route.kind) != Holding::whole)
      failed.publish({job, route.kind, attempt, route.source}, failure);
    changed.publish(job, {attempt.task, attempt.task});
  }
  next_start_ = deps_.copy.download.local.loop.after({}, [this] { start_transfers(); });
}

void FileCopies::record_use(const wire::ForgetFiles& report) {
  if (transfers_.contains(report.job)) pending_uses_.emplace(report.job, report);
}

void FileCopies::cancel(JobId job) {
  const auto forget = [this](const std::set<Fence>& attempts) {
    for (const Fence& attempt : attempts) arriving_.erase(attempt);
  };
  pending_uses_.erase(job);
  for (auto at = waiting_.lower_bound({job, CopyKind::output, {}, {}});
       at != waiting_.end() && at->first.job == job; at = waiting_.erase(at))
    forget(at->second);
  if (const auto transfer = transfers_.extract(job)) {
    forget(transfer.mapped().attempts);
    next_start_ = deps_.copy.download.local.loop.after({}, [this] { start_transfers(); });
  }
}

void FileCopies::remove_copies(JobId job) {
  cancel(job);
  deps_.copy.results.forget_value(job);
  const ClusterState* state = deps_.replicated.known_state();
  std::vector<Fence> copies;
  // The leader may not have heard of these files. Those that stay are evicted when they expire.
  for (const AttemptResults* results : deps_.copy.results.of_job(job)) {
    // A recovery may have followed the worker's loss, or its return to a backup.
    const bool has_worker = state != nullptr && state->find_peer(results->worker) != nullptr &&
                            results->attempt.epoch == state->epoch();
    if (results->is_received() &&
        !is_irreplaceable({.has_other_copy = has_worker, .is_fetched = is_all_fetched(*results)}))
      copies.push_back(results->attempt);
  }
  for (const Fence& attempt : copies) deps_.copy.results.remove_copy(job, attempt);
}

}  // namespace gpl::peer
