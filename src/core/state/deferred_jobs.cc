// The state machine's rule for command::BeginJobs.
#include "core/state/state_change.h"

namespace gpl {

Status apply(State& state, const command::BeginJobs& begin, Effect& effect) {
  auto& deferred = state.index.deferred;
  std::size_t count = 0;
  for (; count < begin.max_jobs && !deferred.empty() && deferred.begin()->first <= begin.at;
       ++count) {
    JobRecord& job = state.jobs.write(deferred.begin()->second);
    deferred.erase(deferred.begin());
    job.is_deferred = false;
    file_in_queue(state, job);
  }
  effect.changed = count > 0;
  return success();
}

}  // namespace gpl
