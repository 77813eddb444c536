// The state machine's rule for command::SetHistoryLimits.
#include "core/state/state_change.h"
#include "gpl/core/run_record.h"

namespace gpl {

Status validate(const HistoryLimits& limits) {
  if (limits.age < HistoryLimits::min_age || limits.age > HistoryLimits::max_age)
    return Error{Code::invalid, "--keep must be from 1h to 3650d"};
  if (limits.jobs < HistoryLimits::min_jobs || limits.jobs > HistoryLimits::max_jobs)
    return Error{Code::invalid, "--keep-jobs must be a number from 1000 to 200000"};
  return success();
}

Status apply(State& state, const command::SetHistoryLimits& set, Effect& effect) {
  HistoryLimits& current = *state.counters.history;
  const HistoryLimits limits{set.age.value_or(current.age), set.jobs.value_or(current.jobs),
                             *current.is_age_set || *set.marks_age};
  if (Status valid = validate(limits); !valid.ok()) return valid;
  effect.changed = limits != current;
  current = limits;
  return success();
}

}  // namespace gpl
