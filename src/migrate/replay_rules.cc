#include "gpl/migrate/replay_rules.h"

namespace gpl::migrate {

ReplayRules rules_of_level(std::uint32_t level) {
  // Level 1 is gpl 0.1.0, and level 2 was never used.
  const bool before_0_2 = level < 3;
  const bool before_0_3 = level < 4;
  const bool before_0_4 = level < 5;
  const bool before_0_5 = level < current_level;
  return {.job = {.has_no_rows = before_0_2,
                  .follows_unstarted = before_0_2,
                  .has_fixed_pause = before_0_2,
                  .has_fixed_task_limit = before_0_3,
                  .has_no_failure_history = before_0_3,
                  .has_no_run_record = before_0_3,
                  .ignores_restarts = before_0_3,
                  .keeps_nodes = before_0_3,
                  .hides_given = before_0_3,
                  .hides_spawn = before_0_4,
                  .saves_no_edits = before_0_4},
          .records_job_level = before_0_5 && !before_0_2,
          .has_first_wording = before_0_2,
          .has_no_accounts = before_0_2,
          .has_no_usage_gaps = before_0_3,
          .has_no_refunds = before_0_3,
          .has_no_daily_totals = before_0_4,
          .renames_only_live = before_0_3,
          .has_one_copy = before_0_3,
          .drops_earlier_files = before_0_3,
          .copies_only_live = before_0_4,
          .has_short_grace = before_0_5};
}

}  // namespace gpl::migrate
