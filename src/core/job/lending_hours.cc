#include "gpl/core/lending_hours.h"

#include <algorithm>
#include <cassert>
#include <cstddef>
#include <format>

#include "gpl/core/text.h"

namespace gpl {
namespace {

/// Nobody writes more; what a peer says when it is closed names all of them.
constexpr std::size_t most_times = 24;

Error refused_hours(const TextCursor& in, std::string_view why, std::size_t at) {
  return Error{Code::invalid, in_quotes(in.text()) + " is not a list of hours: " +
                                  std::string(why) + ", at column " + std::to_string(at + 1) +
                                  ". Use ranges such as 20:00-08:00, separated by commas"};
}

Result<int> take_time(TextCursor& in) {
  in.take_while(is_whitespace);
  const std::size_t start = in.at();
  const auto hour = number_in<int>(in.take_while(is_digit, 2));
  if (!hour) return refused_hours(in, "expected a time such as 08:00", start);
  if (!in.take(':')) return refused_hours(in, "expected ':' and minutes", in.at());
  const std::size_t minute_at = in.at();
  const std::string_view digits = in.take_while(is_digit, 2);
  if (digits.size() < 2) return refused_hours(in, "expected two digits for the minutes", minute_at);
  const int minute = *number_in<int>(digits);
  if (minute > 59) return refused_hours(in, "minutes must be between 00 and 59", minute_at);
  if (*hour > 24 || (*hour == 24 && minute > 0))
    return refused_hours(in, "the time must be between 00:00 and 24:00", start);
  return *hour * 60 + minute;
}

Result<DayTimes> take_times(TextCursor& in) {
  in.take_while(is_whitespace);
  const std::size_t start = in.at();
  const Result<int> begin = take_time(in);
  if (!begin.ok()) return begin.error();
  if (begin.value() == minutes_of_day)
    return refused_hours(in, "a range cannot start at 24:00 (use 00:00)", start);
  in.take_while(is_whitespace);
  if (!in.take('-')) return refused_hours(in, "expected '-' and an end time", in.at());
  in.take_while(is_whitespace);
  const std::size_t end_at = in.at();
  const Result<int> end = take_time(in);
  if (!end.ok()) return end.error();
  if (end.value() == begin.value())
    return refused_hours(in, "the range is empty (a whole day is 00:00-24:00)", end_at);
  return DayTimes{begin.value(), end.value() == 0 ? minutes_of_day : end.value()};
}

std::string time_of(int minute) { return std::format("{:02}:{:02}", minute / 60, minute % 60); }

bool contains(const DayTimes& times, int minute) {
  if (times.begin < times.end) return times.begin <= minute && minute < times.end;
  return times.begin <= minute || minute < times.end;
}

}  // namespace

Result<LendingHours> parse_lending_hours(std::string_view text) {
  TextCursor in(text);
  LendingHours hours;
  for (;;) {
    if (hours.times.size() == most_times)
      return refused_hours(in, "more than " + std::to_string(most_times) + " ranges", in.at());
    const Result<DayTimes> times = take_times(in);
    if (!times.ok()) return times.error();
    hours.times.push_back(times.value());
    in.take_while(is_whitespace);
    if (in.at_end()) return hours;
    if (!in.take(',')) return refused_hours(in, "expected ',' or the end", in.at());
  }
}

std::string in_words(const LendingHours& hours) {
  assert(!hours.times.empty());
  std::vector<std::string> parts;
  for (const DayTimes& times : hours.times)
    parts.push_back("from " + time_of(times.begin) + " to " + time_of(times.end));
  return in_words(parts);
}

bool is_open(const LendingHours& hours, int minute) {
  assert(0 <= minute && minute < minutes_of_day);
  return hours.times.empty() ||
         std::any_of(hours.times.begin(), hours.times.end(),
                     [&](const DayTimes& times) { return contains(times, minute); });
}

}  // namespace gpl
