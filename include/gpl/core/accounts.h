#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "gpl/core/added.h"
#include "gpl/core/peer_view.h"
#include "gpl/core/quota.h"
#include "gpl/core/result.h"
#include "gpl/core/time.h"

namespace gpl {

/// The time for which assignments are charged. It follows the timestamps in the log, but only
/// forwards and in small steps, so that a machine with a wrong clock cannot move it far.
struct UsageClock {
  static constexpr Duration max_step = seconds(90);
  Instant last_at;  ///< the last timestamp that was accepted
  std::uint64_t elapsed_ms = 0;
  std::uint64_t undecayed_ms = 0;    ///< reported by the leader; less than an hour
  Added<Instant> resumed_at = {};    ///< the end of the latest gap that was not charged
  friend bool operator==(const UsageClock&, const UsageClock&) = default;
};

/// One person's settings and usage.
struct Account {
  std::string person;  ///< "": the common account of jobs without a name
  QuotaSettings settings = {};
  std::uint64_t gpu_ms = 0;
  std::uint64_t cpu_ms = 0;
  std::uint64_t decayed_cost = 0;      ///< `cost_of` times milliseconds; halves in seven days
  std::uint64_t charged_until_ms = 0;  ///< a value of UsageClock::elapsed_ms
  Added<GpuTime> gpu_time = {};
  friend bool operator==(const Account&, const Account&) = default;
};

/// A day in UTC, counted from 1970-01-01.
using Day = std::int64_t;
inline constexpr std::int64_t ms_per_day = 86'400'000;

/// Both days are included.
struct DayRange {
  Day first = 0;
  Day last = 0;
};

/// One person's usage on one day.
struct DailyUsage {
  static constexpr std::size_t max_rows = 50'000;  ///< then the oldest day is dropped
  Day day = 0;
  std::string person;
  std::uint64_t gpu_ms = 0;
  std::uint64_t cpu_ms = 0;
  GpuTime gpu_time = {};
  friend bool operator==(const DailyUsage&, const DailyUsage&) = default;
};

/// A part of a snapshot. Each part repeats the clock and the defaults.
struct AccountsPart {
  UsageClock clock;
  QuotaSettings defaults;
  std::vector<Account> accounts;               ///< by person
  Added<std::vector<DailyUsage>> days = {};    ///< by day and person
  friend bool operator==(const AccountsPart&, const AccountsPart&) = default;
};

/// The resources that a person's assignments hold.
struct CurrentUse {
  ResourceAmounts regular;  ///< counts against the caps
  ResourceAmounts preemptible;
  friend bool operator==(const CurrentUse&, const CurrentUse&) = default;
};

/// Each person has a queue for regular jobs and one for preemptible jobs.
struct QueueName {
  bool is_preemptible = false;
  std::string person;
  friend auto operator<=>(const QueueName&, const QueueName&) = default;
};
/// The placeable jobs. No queue is empty.
using PersonalQueues = std::map<QueueName, std::set<QueuePlace>>;

/// Returns 16 for each GPU, plus the number of CPUs or of 8 GiB of memory, whichever is larger.
std::uint64_t cost_of(const ResourceAmounts& amounts);

/// The accounting part of the replicated state. It uses only integers, so all peers agree on it.
class Accounts {
 public:
  static constexpr std::size_t max_people = 10'000;

  /// Everybody with settings, usage or an assignment.
  std::set<std::string> people() const;
  /// Includes running work up to `now`. An unknown person has an empty account.
  Account account_of(std::string_view person, Instant now) const;
  CurrentUse use_of(std::string_view person) const;
  Quota quota_of(std::string_view person) const;
  Quota default_quota() const;
  /// The sort key of fair share; lower goes first. It is the decayed usage, plus one more minute of
  /// the current use and of `planned`, divided by the share.
  std::uint64_t standing_of(std::string_view person, Instant now,
                            const ResourceAmounts& planned = {}) const;
  bool is_charging() const { return !uses_.empty(); }
  bool has_usage_to_decay() const;
  /// Each person's sums over these days, including running work up to `now`.
  std::map<std::string, DailyUsage> usage_in(DayRange days, Instant now) const;
  /// Returns the first day on record, if the accounts also have usage from before that day.
  std::optional<Day> start_of_partial_record(Instant now) const;

  const UsageClock& clock() const { return clock_; }
  void set_clock(const UsageClock& clock) { clock_ = clock; }
  /// Call it before each command.
  void start_daily_totals() { keeps_days_ = true; }
  /// Advances the clock to a command's timestamp, if that is plausible.
  void observe(Instant at);
  /// Adopts the leader's time of day, and decays all usage by `elapsed`, which is not negative.
  /// `records_gaps`: whether to set UsageClock::resumed_at.
  void tick(Instant at, Duration elapsed, bool records_gaps = false);
  /// Charges the person's current use up to the clock. Call it before that use changes.
  void charge(std::string_view person);
  /// Takes back the charge for holding `amounts` from `since` until now. Call `charge` first.
  void refund(std::string_view person, const ResourceAmounts& amounts, Instant since);
  void add_gpu_time(std::string_view person, const GpuTime& time);
  void add_use(const QueueName& owner, const ResourceAmounts& amounts);
  void remove_use(const QueueName& owner, const ResourceAmounts& amounts);
  /// Returns whether anything changed. An error changes nothing.
  Result<bool> change_quota(const QuotaChange& change);

  /// Empty if nothing was ever recorded. Current use is left out: it follows from the assignments.
  std::vector<AccountsPart> freeze() const;
  /// Takes the parts in order. Returns Code::invalid for a damaged one.
  Status restore(AccountsPart part);

 private:
  std::uint64_t step_to(Instant at) const;
  void charge_until(Account& account, std::uint64_t elapsed_ms) const;
  Account& open(std::string_view person);
  bool make_room();
  DailyUsage& open_day(Day day, std::string_view person);

  UsageClock clock_;
  QuotaSettings defaults_;
  std::map<std::string, Account, std::less<>> accounts_;
  std::map<std::string, CurrentUse, std::less<>> uses_;  ///< without empty ones
  std::map<std::pair<Day, std::string>, DailyUsage> days_;
  bool keeps_days_ = false;
};

}  // namespace gpl
