#include "peer/results/result_eviction.h"

#include <algorithm>
#include <cstddef>
#include <tuple>

#include "gpl/core/irreplaceable.h"

namespace gpl::peer {
namespace {

constexpr Duration eviction_search_interval = seconds(10);

}  // namespace

/// The original of a copy may be lost unless its worker responds.
bool ResultEviction::has_original(PeerId worker, JobId job, const Fence& attempt,
                                  CopyKind kind) const {
  return deps_.keeps_originals(worker) && !is_deleted_on_worker(*deps_.state(), job, attempt, kind);
}

std::optional<ResultEviction::Reason> ResultEviction::early_reason(
    const AttemptResults& results) const {
  const bool is_spare = results.is_copy() &&
                        has_original(results.worker, results.job, results.attempt, CopyKind::files);
  if (!is_irreplaceable({.has_other_copy = is_spare})) return Reason::copy;
  for (std::size_t file = 0; file < results.files.size(); ++file)
    if (results.presence[file] == FilePresence::stored &&
        !is_irreplaceable({.is_fetched = results.use_of(file) != wire::FileUse::none}))
      return Reason::used;
  return std::nullopt;
}

void ResultEviction::check(const std::function<Duration(JobId)>& age_of) {
  if (deps_.state() == nullptr) return;
  if (deps_.mirrors != nullptr && deps_.mirrors->next_after({}) != nullptr)
    evict_output(*deps_.state());
  if (!candidates_.empty() || rest_.pending()) return;
  const DiskSpace space = deps_.space();
  if (!space.is_short()) return;
  rest_ = deps_.loop.after(eviction_search_interval, [] {});
  for (const JobId job : deps_.results.jobs()) {
    const bool expired = !is_irreplaceable({.age = age_of(job)}, deps_.state()->history_limits());
    if (!expired && !space.is_under_pressure()) continue;
    for (const AttemptResults* results : deps_.results.of_job(job)) {
      if (const std::optional<Reason> reason = early_reason(*results))
        candidates_.push_back({*reason, results->kept_until, job, results->attempt});
      if (expired)
        candidates_.push_back({Reason::expired, results->kept_until, job, results->attempt});
    }
  }
  std::ranges::stable_sort(candidates_, {}, [](const Candidate& candidate) {
    return std::tuple(candidate.reason == Reason::expired, candidate.kept_until);
  });
  evict_next();
}

/// Continues with the oldest copies. A job without rows may have no originals left.
void ResultEviction::evict_output(const ClusterState& state) {
  constexpr std::size_t max_examined = 5000;
  constexpr std::size_t max_evicted = 500;
  Mirrors& mirrors = *deps_.mirrors;
  DiskSpace space = deps_.space();
  std::size_t evicted = 0;
  for (std::size_t examined = 0; examined < max_examined && evicted < max_evicted; ++examined) {
    const MirrorSubject* copy = mirrors.next_after(last_examined_);
    if (copy == nullptr || !space.is_under_pressure()) {
      last_examined_ = {};
      return;
    }
    last_examined_ = copy->fence;
    const JobRecord* job = state.find_job(copy->job);
    if (copy->is_adopted || job == nullptr || job->rules->has_no_rows ||
        mirrors.state_of(copy->fence) != Mirrors::CopyState::whole ||
        !deps_.keeps_originals(copy->worker) || deps_.is_being_read(*copy) ||
        is_irreplaceable({output_kind(*job),
                          has_original(copy->worker, job->id, copy->fence, CopyKind::output)}))
      continue;
    space.free_bytes += mirrors.stored_bytes(copy->fence);
    mirrors.discard(last_examined_);
    ++evicted;
  }
}

void ResultEviction::evict_next() {
  const ClusterState* state = deps_.state();
  const DiskSpace space = deps_.space();
  if (state == nullptr || !space.is_short()) candidates_.clear();
  for (; !candidates_.empty(); candidates_.pop_front()) {
    const auto [reason, kept_until, job, attempt] = candidates_.front();
    const AttemptResults* results = deps_.results.find(job, attempt);
    if (results == nullptr || state->has_dependents(job)) continue;
    if (reason != Reason::expired &&
        (!space.is_under_pressure() || early_reason(*results) != reason))
      continue;
    reason == Reason::used ? deps_.results.evict_used(job, attempt)
                           : deps_.results.remove(job, attempt);
    return deps_.results.after_removals(ticket_.guard([this] {
      candidates_.pop_front();
      evict_next();
    }));
  }
}

}  // namespace gpl::peer
