#include "gpl/core/accounts.h"

#include <algorithm>
#include <limits>
#include <utility>

namespace gpl {
namespace {

constexpr std::uint64_t decay_period_ms = 3'600'000;

/// Returns `sum + rate * time`, or the largest value if that overflows.
std::uint64_t accumulated(std::uint64_t sum, std::uint64_t rate, std::uint64_t time) {
  std::uint64_t result = 0;
  if (__builtin_mul_overflow(rate, time, &result) || __builtin_add_overflow(sum, result, &result))
    return std::numeric_limits<std::uint64_t>::max();
  return result;
}

/// (1 - 100/24287)^168 is one half. The loss is rounded up, so that usage reaches zero.
std::uint64_t decayed_by_an_hour(std::uint64_t cost) {
  constexpr std::uint64_t divisor = 24287;
  return cost - cost / divisor * 100 - (cost % divisor * 100 + divisor - 1) / divisor;
}

bool is_within_a_step(Instant a, Instant b) {
  return static_cast<std::uint64_t>(std::max(a, b).since_epoch_ms) -
             static_cast<std::uint64_t>(std::min(a, b).since_epoch_ms) <=
         static_cast<std::uint64_t>(UsageClock::max_step.count_ms);
}

Quota overridden(const Quota& base, const QuotaSettings& settings) {
  return {settings.share.value_or(base.share),
          {settings.gpus.value_or(base.caps.gpus), settings.cpus.value_or(base.caps.cpus),
           settings.memory_bytes.value_or(base.caps.memory_bytes)},
          JobLimits{settings.default_time_ms->value_or(base.job->default_time_ms),
                    settings.max_time_ms->value_or(base.job->max_time_ms),
                    settings.default_memory_bytes->value_or(base.job->default_memory_bytes)}};
}

/// Calls `visit` with each day and its part of the `time` that ends at `end`, newest first.
template <class Visit>
void split_into_days(Instant end, std::uint64_t time, Visit visit) {
  constexpr int max_days = 400;
  std::int64_t at = end.since_epoch_ms;
  for (int count = 0; time > 0 && at > 0 && count < max_days; ++count) {
    const Day day = (at - 1) / ms_per_day;
    const std::uint64_t part = std::min(time, static_cast<std::uint64_t>(at - day * ms_per_day));
    visit(day, part);
    time -= part;
    at = day * ms_per_day;
  }
}

void add_usage(DailyUsage& sum, const ResourceAmounts& held, std::uint64_t time) {
  sum.gpu_ms = accumulated(sum.gpu_ms, held.gpus, time);
  sum.cpu_ms = accumulated(sum.cpu_ms, held.cpus, time);
}

void add_measured(GpuTime& sum, const GpuTime& time) {
  sum.measured_ms = accumulated(sum.measured_ms, 1, time.measured_ms);
  sum.busy_ms = accumulated(sum.busy_ms, 1, std::min(time.busy_ms, time.measured_ms));
}

}  // namespace

std::uint64_t cost_of(const ResourceAmounts& amounts) {
  constexpr std::uint64_t cpus_per_gpu = 16;
  constexpr std::uint64_t bytes_per_cpu = std::uint64_t{8} << 30U;
  return amounts.gpus * cpus_per_gpu + std::max(amounts.cpus, amounts.memory_bytes / bytes_per_cpu);
}

std::set<std::string> Accounts::people() const {
  std::set<std::string> names;
  for (const auto& [person, account] : accounts_) names.insert(person);
  for (const auto& [person, use] : uses_) names.insert(person);
  return names;
}

Account Accounts::account_of(std::string_view person, Instant now) const {
  const auto found = accounts_.find(person);
  Account account = found != accounts_.end() ? found->second : Account{std::string(person)};
  charge_until(account, clock_.elapsed_ms + step_to(now));
  return account;
}

CurrentUse Accounts::use_of(std::string_view person) const {
  const auto found = uses_.find(person);
  return found != uses_.end() ? found->second : CurrentUse{};
}

Quota Accounts::default_quota() const { return overridden({}, defaults_); }

Quota Accounts::quota_of(std::string_view person) const {
  const auto found = accounts_.find(person);
  return found != accounts_.end() ? overridden(default_quota(), found->second.settings)
                                  : default_quota();
}

std::uint64_t Accounts::standing_of(std::string_view person, Instant now,
                                    const ResourceAmounts& planned) const {
  constexpr std::uint64_t lookahead_ms = 60'000;
  constexpr std::uint64_t precision = 1024;  // keeps small usage apart under large shares
  const CurrentUse use = use_of(person);
  const std::uint64_t cost =
      accumulated(account_of(person, now).decayed_cost,
                  cost_of(use.regular + use.preemptible + planned), lookahead_ms);
  return accumulated(0, cost, precision) / quota_of(person).share;
}

bool Accounts::has_usage_to_decay() const {
  return std::ranges::any_of(accounts_,
                             [](const auto& each) { return each.second.decayed_cost > 0; });
}

std::map<std::string, DailyUsage> Accounts::usage_in(DayRange days, Instant now) const {
  std::map<std::string, DailyUsage> sums;
  for (auto at = days_.lower_bound({days.first, ""});
       at != days_.end() && at->second.day <= days.last; ++at) {
    DailyUsage& sum = sums[at->second.person];
    add_usage(sum, {at->second.gpu_ms, at->second.cpu_ms}, 1);
    add_measured(sum.gpu_time, at->second.gpu_time);
  }
  const std::uint64_t step = step_to(now);
  for (const auto& use : uses_)
    if (const auto account = accounts_.find(use.first); account != accounts_.end())
      split_into_days(step > 0 ? now : clock_.last_at,
                      clock_.elapsed_ms + step - account->second.charged_until_ms,
                      [&](Day day, std::uint64_t part) {
                        if (days.first <= day && day <= days.last)
                          add_usage(sums[use.first], use.second.regular + use.second.preemptible,
                                    part);
                      });
  return sums;
}

std::optional<Day> Accounts::start_of_partial_record(Instant now) const {
  std::uint64_t total = 0;
  std::uint64_t recorded = 0;
  for (const auto& [person, account] : accounts_) total = accumulated(total, account.cpu_ms, 1);
  for (const auto& [key, row] : days_) recorded = accumulated(recorded, row.cpu_ms, 1);
  if (total <= recorded) return std::nullopt;
  return days_.empty() ? now.since_epoch_ms / ms_per_day : days_.begin()->second.day;
}

DailyUsage& Accounts::open_day(Day day, std::string_view person) {
  const std::pair key(day, std::string(person));
  if (days_.size() >= DailyUsage::max_rows && !days_.contains(key))
    days_.erase(days_.begin(), days_.lower_bound({days_.begin()->second.day + 1, ""}));
  return days_.try_emplace(key, DailyUsage{day, key.second}).first->second;
}

std::uint64_t Accounts::step_to(Instant at) const {
  if (at <= clock_.last_at || !is_within_a_step(at, clock_.last_at)) return 0;
  return static_cast<std::uint64_t>((at - clock_.last_at).count_ms);
}

void Accounts::observe(Instant at) {
  if (!is_charging() || clock_.last_at == Instant{}) {
    clock_.last_at = at;
  } else if (const std::uint64_t step = step_to(at); step > 0) {
    clock_.last_at = at;
    clock_.elapsed_ms += step;
  }
}

void Accounts::tick(Instant at, Duration elapsed, bool records_gaps) {
  if (!is_within_a_step(at, clock_.last_at)) {
    clock_.last_at = at;
    if (records_gaps) clock_.resumed_at = at;
  }
  clock_.undecayed_ms += static_cast<std::uint64_t>(elapsed.count_ms);
  for (; clock_.undecayed_ms >= decay_period_ms; clock_.undecayed_ms -= decay_period_ms) {
    for (const auto& [person, use] : uses_) charge(person);
    for (auto& [person, account] : accounts_)
      account.decayed_cost = decayed_by_an_hour(account.decayed_cost);
  }
}

void Accounts::charge_until(Account& account, std::uint64_t elapsed_ms) const {
  const CurrentUse use = use_of(account.person);
  const ResourceAmounts held = use.regular + use.preemptible;
  const std::uint64_t time = elapsed_ms - std::exchange(account.charged_until_ms, elapsed_ms);
  account.gpu_ms = accumulated(account.gpu_ms, held.gpus, time);
  account.cpu_ms = accumulated(account.cpu_ms, held.cpus, time);
  account.decayed_cost = accumulated(account.decayed_cost, cost_of(held), time);
}

void Accounts::charge(std::string_view person) {
  Account& account = open(person);
  if (const CurrentUse use = use_of(person); keeps_days_ && use != CurrentUse{})
    split_into_days(clock_.last_at, clock_.elapsed_ms - account.charged_until_ms,
                    [&](Day day, std::uint64_t part) {
                      add_usage(open_day(day, person), use.regular + use.preemptible, part);
                    });
  charge_until(account, clock_.elapsed_ms);
}

void Accounts::refund(std::string_view person, const ResourceAmounts& amounts, Instant since) {
  since = std::max({since, *clock_.resumed_at, Instant{}});
  if (since >= clock_.last_at) return;
  const auto time = static_cast<std::uint64_t>((clock_.last_at - since).count_ms);
  Account& account = open(person);
  account.gpu_ms -= std::min(account.gpu_ms, accumulated(0, amounts.gpus, time));
  account.cpu_ms -= std::min(account.cpu_ms, accumulated(0, amounts.cpus, time));
  split_into_days(clock_.last_at, time, [&](Day day, std::uint64_t part) {
    const auto found = days_.find({day, std::string(person)});
    if (found == days_.end()) return;
    DailyUsage& row = found->second;
    row.gpu_ms -= std::min(row.gpu_ms, accumulated(0, amounts.gpus, part));
    row.cpu_ms -= std::min(row.cpu_ms, accumulated(0, amounts.cpus, part));
  });
  // The charge of each earlier hour has decayed since.
  constexpr std::uint64_t max_hours = std::uint64_t{24} * 365;
  std::uint64_t cost = 0;
  for (std::uint64_t hours = std::min(time / decay_period_ms, max_hours); hours > 0; --hours)
    cost = decayed_by_an_hour(accumulated(cost, cost_of(amounts), decay_period_ms));
  account.decayed_cost -=
      std::min(account.decayed_cost, accumulated(cost, cost_of(amounts), time % decay_period_ms));
}

/// A person with an assignment gets an account even if the table is full.
Account& Accounts::open(std::string_view person) {
  if (const auto found = accounts_.find(person); found != accounts_.end()) return found->second;
  make_room();
  return accounts_.emplace(person, Account{std::string(person)}).first->second;
}

/// If the table is full, drops the idle account without settings that has the least usage.
bool Accounts::make_room() {
  if (accounts_.size() < max_people) return true;
  auto least = accounts_.end();
  for (auto at = accounts_.begin(); at != accounts_.end(); ++at)
    if (at->second.settings == QuotaSettings{} && !uses_.contains(at->first) &&
        (least == accounts_.end() || at->second.decayed_cost < least->second.decayed_cost))
      least = at;
  if (least == accounts_.end()) return false;
  accounts_.erase(least);
  return true;
}

void Accounts::add_gpu_time(std::string_view person, const GpuTime& time) {
  add_measured(*open(person).gpu_time, time);
  if (keeps_days_ && clock_.last_at > Instant{})
    add_measured(open_day(clock_.last_at.since_epoch_ms / ms_per_day, person).gpu_time, time);
}

void Accounts::add_use(const QueueName& owner, const ResourceAmounts& amounts) {
  const auto use = uses_.try_emplace(owner.person).first;
  ResourceAmounts& held = owner.is_preemptible ? use->second.preemptible : use->second.regular;
  held = held + amounts;
  if (use->second == CurrentUse{}) uses_.erase(use);
}

void Accounts::remove_use(const QueueName& owner, const ResourceAmounts& amounts) {
  add_use(owner, ResourceAmounts{} - amounts);  // unsigned arithmetic wraps around
}

Result<bool> Accounts::change_quota(const QuotaChange& change) {
  if (Status valid = validate(change); !valid.ok()) return valid.error();
  const QuotaSettings before = change.person ? account_of(*change.person, {}).settings : defaults_;
  QuotaSettings after = change.resets ? QuotaSettings{} : before;
  for (const auto field : {&QuotaSettings::share, &QuotaSettings::gpus, &QuotaSettings::cpus,
                           &QuotaSettings::memory_bytes})
    if (change.settings.*field) after.*field = change.settings.*field;
  for (const auto field : {&QuotaSettings::default_time_ms, &QuotaSettings::max_time_ms,
                           &QuotaSettings::default_memory_bytes})
    if (*(change.settings.*field)) after.*field = change.settings.*field;
  if (after == before) return false;
  if (!change.person) {
    defaults_ = after;
    return true;
  }
  const std::string& person = *change.person;
  if (!accounts_.contains(person) && !make_room())
    return Error{Code::too_large,
                 "at most " + std::to_string(max_people) +
                     " people can have a quota. Remove one with 'gpl quota NAME --reset'"};
  Account& account = open(person);
  account.settings = after;
  if (account == Account{person} && !uses_.contains(person)) accounts_.erase(person);
  return true;
}

std::vector<AccountsPart> Accounts::freeze() const {
  constexpr std::size_t accounts_per_part = 64;
  const AccountsPart empty{clock_, defaults_, {}};
  if (accounts_.empty() && days_.empty() && empty == AccountsPart{}) return {};
  std::vector<AccountsPart> parts{empty};
  for (const auto& [person, account] : accounts_) {
    if (parts.back().accounts.size() == accounts_per_part) parts.push_back(empty);
    parts.back().accounts.push_back(account);
  }
  constexpr std::size_t days_per_part = 256;
  for (const auto& [key, row] : days_) {
    if (parts.back().days->size() == days_per_part) parts.push_back(empty);
    parts.back().days->push_back(row);
  }
  return parts;
}

Status Accounts::restore(AccountsPart part) {
  constexpr std::uint64_t max_elapsed_ms = std::uint64_t{1} << 62U;
  const Error invalid{Code::invalid, "invalid snapshot: its accounts are damaged"};
  if (!validate(part.defaults).ok() || part.clock.undecayed_ms >= decay_period_ms ||
      part.clock.elapsed_ms > max_elapsed_ms ||
      (!accounts_.empty() && (part.clock != clock_ || part.defaults != defaults_)))
    return invalid;
  clock_ = part.clock;
  defaults_ = part.defaults;
  for (Account& account : part.accounts) {
    if (!validate(account.settings).ok() || account.charged_until_ms > clock_.elapsed_ms ||
        accounts_.lower_bound(account.person) != accounts_.end())
      return invalid;
    std::string person = account.person;
    accounts_.emplace(std::move(person), std::move(account));
  }
  for (const DailyUsage& row : *part.days)
    if (row.day < 0 || row.day > std::numeric_limits<Day>::max() / ms_per_day ||
        !days_.try_emplace({row.day, row.person}, row).second)
      return invalid;
  return success();
}

}  // namespace gpl
