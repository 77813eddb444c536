#include "core/state/early_release.h"

#include <algorithm>

namespace gpl {

bool has_gpu_successor(const ClusterState& state, const JobRecord& job, const Outcome& outcome) {
  if (requests_requeue(outcome) || (job.description->retries > 0 && outcome != Outcome{Exited{0}}))
    return true;
  // The array's next task takes the cards, unless its limit is reached.
  if (job.waiting_count > 0 && std::holds_alternative<Array>(job.description->shape))
    return state.placings_left(job.id) == 0;
  constexpr std::size_t max_examined = 1024;
  return state.has_dependents(job.id) &&
         std::ranges::any_of(state.off_the_queue(max_examined), [&](JobId id) {
           const JobDescription& other = *state.find_job(id)->description;
           return other.requirement.gpus > 0 &&
                  std::ranges::count(other.after, job.id, &Dependency::job) > 0;
         });
}

}  // namespace gpl
