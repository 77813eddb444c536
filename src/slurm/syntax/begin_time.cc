#include "gpl/slurm/syntax/begin_time.h"

#include <algorithm>
#include <chrono>
#include <ctime>
#include <optional>
#include <string>
#include <utility>

#include "gpl/core/text.h"

namespace gpl::slurm {
namespace {

/// Reads the "+2hours" of "now+2hours".
std::optional<Duration> read_time_offset(TextCursor in) {
  constexpr std::pair<std::string_view, std::int64_t> units[] = {
      {"seconds", 1}, {"minutes", 60}, {"hours", 3600}, {"days", 86400}, {"weeks", 604800}};
  in.take_while(is_whitespace);
  if (in.at_end()) return Duration{};
  const bool is_past = in.take('-');
  if (!is_past && !in.take('+')) return std::nullopt;
  in.take_while(is_whitespace);
  const auto count = number_in<std::uint32_t>(in.take_while(is_digit));
  for (const auto& [name, size] : units)
    if (count && name.starts_with(trimmed(in.rest())))
      return seconds(*count * (is_past ? -size : size));
  return std::nullopt;
}

/// Returns -1 if no digit follows.
int take_time_field(TextCursor& in, std::size_t max_digits = 2) {
  return number_in<int>(in.take_while(is_digit, max_digits)).value_or(-1);
}

/// Like `take_date`, this changes its arguments only if it returns true.
bool take_time_of_day(TextCursor& text, std::tm& time) {
  constexpr std::pair<std::string_view, int> named_hours[] = {
      {"midnight", 0}, {"elevenses", 11}, {"noon", 12}, {"fika", 15}, {"teatime", 16}};
  for (const auto& [name, hour] : named_hours)
    if (text.take(name)) {
      time.tm_hour = hour;
      return true;
    }
  TextCursor in = text;
  int hour = take_time_field(in);
  const int minute = in.take(':') ? take_time_field(in) : -1;
  const int second = in.take(':') ? take_time_field(in) : 0;
  if (std::min({hour, minute, second}) < 0 || hour > 23 || minute > 59 || second > 59) return false;
  in.take_while(is_whitespace);
  if (const bool is_pm = in.take("pm"); is_pm || in.take("am")) {
    if (hour > 12) return false;
    hour = hour % 12 + (is_pm ? 12 : 0);
  }
  time.tm_hour = hour;
  time.tm_min = minute;
  time.tm_sec = second;
  text = in;
  return true;
}

/// `time` starts as today.
bool take_date(TextCursor& text, std::tm& time, TimeDirection direction) {
  if (text.take("today")) return true;
  if (text.take("tomorrow")) {
    ++time.tm_mday;
    return true;
  }
  TextCursor in = text;
  int year = take_time_field(in, 4);
  const bool is_iso = year >= 1970 && in.take('-');
  if (!is_iso) in = text;
  const auto take_separator = [&] { return is_iso ? in.take('-') : in.take('/') || in.take('.'); };
  const int month = take_time_field(in);
  take_separator();
  const int day = take_time_field(in);
  if (!is_iso) {
    take_separator();
    const int given = take_time_field(in);
    const std::pair date(month - 1, day);
    const std::pair today(time.tm_mon, time.tm_mday);
    const int years_ahead =
        direction == TimeDirection::future ? int{date < today} : -int{today < date};
    year = given >= 0 ? 2000 + given : 1900 + time.tm_year + years_ahead;
  }
  if (month < 1 || day < 1 || !(std::chrono::year(year) / month / day).ok()) return false;
  time.tm_year = year - 1900;
  time.tm_mon = month - 1;
  time.tm_mday = day;
  text = in;
  return true;
}

Instant from_local_time(std::tm time) {
  time.tm_isdst = -1;
  return Instant{} + seconds(std::mktime(&time));
}

std::optional<Instant> read_slurm_time(TextCursor in, Instant now, TimeDirection direction) {
  if (in.take("now")) {
    const std::optional<Duration> offset = read_time_offset(in);
    return offset ? std::optional(now + *offset) : std::nullopt;
  }
  const std::time_t now_seconds = now.since_epoch_ms / 1000;
  std::tm time = {};
  ::localtime_r(&now_seconds, &time);
  time.tm_hour = time.tm_min = time.tm_sec = 0;
  bool has_date = false;
  bool has_time = false;
  while (!in.at_end()) {
    if (!has_time && take_time_of_day(in, time))
      has_time = true;
    else if (!has_date && take_date(in, time, direction))
      has_date = true;
    else if (in.at() == 0 || !(in.take('t') || in.take('-') || in.take(' ')))
      return std::nullopt;
  }
  if (!has_date && !has_time) return std::nullopt;
  if (!has_date && direction == TimeDirection::past && now < from_local_time(time)) --time.tm_mday;
  if (!has_date && direction == TimeDirection::future && from_local_time(time) + seconds(1) <= now)
    ++time.tm_mday;
  return from_local_time(time);
}

}  // namespace

Result<Instant> parse_slurm_time(std::string_view text, Instant now, TimeDirection direction) {
  const std::string lower = to_lower(trimmed(text));
  const std::optional<Instant> time = read_slurm_time(TextCursor(lower), now, direction);
  if (time && std::max(*time - now, now - *time) <= longest_duration) return *time;
  return Error{Code::invalid,
               "expected a time within 100 years, such as 16:00, now+1hour, tomorrow or "
               "2030-01-20T12:34:00, not " +
                   in_quotes(text)};
}

}  // namespace gpl::slurm
