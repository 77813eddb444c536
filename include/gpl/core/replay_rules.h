#pragma once

#include <cstdint>

/// The rules under which earlier releases applied log entries. Every flag is false for a current
/// entry or job. Only src/migrate sets them: see docs/internals/changing-formats.md.
namespace gpl {

/// The level of a state that follows the current rules. The entry that sets it is the *cut*.
inline constexpr std::uint32_t current_level = 6;

/// The rules that a job keeps for as long as its record exists. They are stored in snapshots.
struct JobRules {
  /// It has no StoredTasks and no `attempt_peers`, so any member may hold its output and files.
  bool has_no_rows = false;
  bool follows_unstarted = false;  ///< `--after JOB:fail` is also met by a job that never ran
  bool has_fixed_pause = false;    ///< after a refusal, however often that happens
  bool has_fixed_task_limit = false;
  bool has_no_failure_history = false;
  bool has_no_run_record = false;
  bool ignores_restarts = false;  ///< an actor is rebuilt regardless of its `restarts`
  bool keeps_nodes = false;       ///< giving back a node would cancel the gang
  bool hides_given = false;       ///< CheckpointWish::is_given is never set
  bool hides_spawn = false;       ///< its abridged description does not show a spawned call
  bool saves_no_edits = false;    ///< although it is a development session
  friend bool operator==(const JobRules&, const JobRules&) = default;
};

/// The rules for the entries before the cut.
struct ReplayRules {
  JobRules job;                      ///< of a job that is submitted under these rules
  bool records_job_level = false;    ///< in JobRecord::submitted_at_level
  bool has_first_wording = false;    ///< of the messages in outcomes
  bool has_no_accounts = false;      ///< usage is not charged
  bool has_no_usage_gaps = false;    ///< UsageClock::resumed_at is not set
  bool has_no_refunds = false;       ///< for an end that was reported late
  bool has_no_daily_totals = false;  ///< of usage
  bool renames_only_live = false;    ///< an ended job cannot be renamed
  bool has_one_copy = false;         ///< a new copy of a result replaces the recorded one
  bool drops_earlier_files = false;  ///< JobRecord::earlier_attempts stays empty
  bool copies_only_live = false;     ///< copies of an ended job's inputs are not recorded
  bool has_short_grace = false;      ///< access rules assume a default grace period of 10 s
};

/// Returns the rules of a level up to `current_level`.
using RulesOfLevel = ReplayRules (*)(std::uint32_t level);

}  // namespace gpl
