#include "gpl/core/text.h"

#include <algorithm>
#include <array>
#include <cstddef>
#include <format>
#include <limits>
#include <optional>
#include <utility>

namespace gpl {
namespace {

std::size_t edits_between(std::string_view from, std::string_view to) {
  // Three rows of the table are enough: a swap looks back two.
  std::vector<std::size_t> before(to.size() + 1), last(to.size() + 1), row(to.size() + 1);
  for (std::size_t j = 0; j <= to.size(); ++j) row[j] = j;
  for (std::size_t i = 1; i <= from.size(); ++i) {
    std::swap(before, last);
    std::swap(last, row);
    row[0] = i;
    for (std::size_t j = 1; j <= to.size(); ++j) {
      const std::size_t replaced = last[j - 1] + (from[i - 1] == to[j - 1] ? 0 : 1);
      row[j] = std::min({last[j] + 1, row[j - 1] + 1, replaced});
      const bool swapped = i > 1 && j > 1 && from[i - 1] == to[j - 2] && from[i - 2] == to[j - 1];
      if (swapped) row[j] = std::min(row[j], before[j - 2] + 1);
    }
  }
  return row[to.size()];
}

}  // namespace

std::string to_lower(std::string_view text) {
  std::string lower(text);
  for (char& c : lower) c = to_lower(c);
  return lower;
}

std::string_view trimmed(std::string_view text) {
  while (!text.empty() && is_whitespace(text.front())) text.remove_prefix(1);
  while (!text.empty() && is_whitespace(text.back())) text.remove_suffix(1);
  return text;
}

std::string in_quotes(std::string_view text) {
  constexpr std::size_t longest = 80;
  std::string out = "'";
  for (const char c : text.substr(0, longest)) {
    if (c >= ' ' && c <= '~') {
      out += c;
    } else {
      out += std::format("\\x{:02x}", static_cast<unsigned char>(c));
    }
  }
  if (text.size() > longest) out += "...";
  return out + "'";
}

std::string hex(std::uint64_t number) { return std::format("{:016x}", number); }

std::string words_of(std::string_view type) {
  const std::size_t scope = type.rfind("::");
  std::string words;
  for (const char c : type.substr(scope == std::string_view::npos ? 0 : scope + 2)) {
    if (is_upper(c) && !words.empty()) words += ' ';
    words += to_lower(c);
  }
  return words;
}

std::string counted(std::uint64_t count, std::string_view noun) {
  return std::to_string(count) + " " + std::string(noun) + (count == 1 ? "" : "s");
}

std::string name_of_job(JobId id) { return "job " + std::to_string(id.value); }

std::string joined(const std::vector<std::string>& parts, std::string_view between) {
  std::string text;
  for (std::size_t i = 0; i < parts.size(); ++i) {
    if (i > 0) text += between;
    text += parts[i];
  }
  return text;
}

bool has_word(std::string_view list, std::string_view word) {
  return std::ranges::count(split(list, ' '), word) > 0;
}

std::vector<std::string_view> split(std::string_view text, char between) {
  std::vector<std::string_view> pieces;
  for (;;) {
    const std::size_t end = text.find(between);
    pieces.push_back(text.substr(0, end));
    if (end == std::string_view::npos) return pieces;
    text.remove_prefix(end + 1);
  }
}

std::string in_words(const std::vector<std::string>& parts) {
  std::string text;
  for (std::size_t i = 0; i < parts.size(); ++i) {
    if (i > 0) text += i + 1 == parts.size() ? " and " : ", ";
    text += parts[i];
  }
  return text;
}

void add_same(std::vector<SameWords>& list, std::string subject, std::string words) {
  const auto same = std::find_if(list.begin(), list.end(),
                                 [&](const SameWords& each) { return each.words == words; });
  if (same != list.end()) return same->subjects.push_back(std::move(subject));
  list.push_back({{std::move(subject)}, std::move(words)});
}

std::string subjects_of(const SameWords& same) {
  std::vector<std::pair<std::string, int>> times;
  for (const std::string& subject : same.subjects) {
    const auto known = std::find_if(times.begin(), times.end(),
                                    [&](const auto& each) { return each.first == subject; });
    if (known == times.end()) {
      times.emplace_back(subject, 1);
    } else {
      ++known->second;
    }
  }
  std::vector<std::string> shown;
  shown.reserve(times.size());
  for (const auto& [subject, count] : times) {
    shown.push_back(count == 1 ? subject : subject + " x" + std::to_string(count));
  }
  return joined(shown, ", ");
}

std::optional<std::string> nearest(std::string_view word,
                                   const std::vector<std::string>& candidates) {
  // Nobody mistypes a word this long, and a hostile one would cost its square.
  constexpr std::size_t longest_word = 64;
  // Of one letter nothing is left to recognise after an edit.
  if (word.size() < 2 || word.size() > longest_word) return std::nullopt;
  std::size_t fewest = std::max<std::size_t>(1, word.size() / 3) + 1;
  std::optional<std::string> found;
  for (const std::string& candidate : candidates) {
    if (candidate.size() > word.size() + fewest) continue;
    const std::size_t edits = edits_between(word, candidate);
    if (edits >= fewest) continue;
    fewest = edits;
    found = candidate;
  }
  return found;
}

namespace {

struct SizeUnit {
  std::string_view name;
  std::uint64_t bytes;
};

constexpr std::uint64_t kibi = 1024;
constexpr std::array<SizeUnit, 9> size_units = {{{"", 1},
                                                 {"K", 1'000},
                                                 {"M", 1'000'000},
                                                 {"G", 1'000'000'000},
                                                 {"T", 1'000'000'000'000},
                                                 {"Ki", kibi},
                                                 {"Mi", kibi* kibi},
                                                 {"Gi", kibi* kibi* kibi},
                                                 {"Ti", kibi* kibi* kibi* kibi}}};

constexpr std::uint64_t largest = std::numeric_limits<std::uint64_t>::max();

/// `at` counts from 0, the message from 1.
Error refused_size(std::string_view text, std::string_view why, std::size_t at) {
  return Error{
      Code::invalid,
      "'" + std::string(text) + "' is not a size: " + std::string(why) + ", at column " +
          std::to_string(at + 1) +
          ". Use a number of bytes, 512M or 1.5G (powers of 1000), or 16Gi (powers of 1024)"};
}

Error too_large(std::string_view text) {
  return Error{Code::invalid, "size '" + std::string(text) + "' is too large: the limit is " +
                                  std::to_string(largest) + " bytes"};
}

/// number * unit_bytes, or nothing when 64 bits do not hold it.
std::optional<std::uint64_t> whole_bytes(std::string_view digits, std::uint64_t unit_bytes) {
  const auto number = number_in<std::uint64_t>(digits);
  if (!number || *number > largest / unit_bytes) return std::nullopt;
  return *number * unit_bytes;
}

/// 0.DIGITS * unit_bytes, rounded down. From the last digit up, since a floor of floors of
/// tenths is the floor of the whole: exact for any number of digits, and below unit_bytes.
std::uint64_t fraction_bytes(std::string_view digits, std::uint64_t unit_bytes) {
  std::uint64_t bytes = 0;
  for (std::size_t i = digits.size(); i-- > 0;)
    bytes = (static_cast<std::uint64_t>(digits[i] - '0') * unit_bytes + bytes) / 10;
  return bytes;
}

/// bytes / unit in tenths, rounded to the nearest.
std::uint64_t tenths_of(std::uint64_t bytes, std::uint64_t unit) {
  const std::uint64_t rest_tenths = (bytes % unit * 10 + unit / 2) / unit;
  return bytes / unit * 10 + rest_tenths;
}

std::string with_one_decimal(std::uint64_t tenths) {
  return std::to_string(tenths / 10) + "." + std::to_string(tenths % 10);
}

}  // namespace

Result<std::uint64_t> parse_size(std::string_view text) {
  TextCursor in(text);
  const std::string_view whole = in.take_while(is_digit);
  if (whole.empty())
    return refused_size(text, text.empty() ? "it is empty" : "it has no number", 0);
  std::string_view fraction;
  if (in.take('.')) {
    fraction = in.take_while(is_digit);
    if (fraction.empty()) return refused_size(text, "a digit is missing after '.'", in.at());
  }
  std::string name = to_lower(trimmed(in.rest()));
  if (name.ends_with('b')) name.pop_back();
  for (const SizeUnit& unit : size_units) {
    if (to_lower(unit.name) != name) continue;
    if (unit.bytes == 1 && !fraction.empty())
      return refused_size(text, "a fraction needs a unit", in.at());
    const auto bytes = whole_bytes(whole, unit.bytes);
    const std::uint64_t rest = fraction_bytes(fraction, unit.bytes);
    if (!bytes || rest > largest - *bytes) return too_large(text);
    return *bytes + rest;
  }
  return refused_size(text, "'" + std::string(in.rest()) + "' is not a unit (K M G T, Ki Mi Gi Ti)",
                      in.at());
}

std::string format_memory_size(std::uint64_t bytes) {
  if (bytes < kibi) return std::to_string(bytes) + " B";
  constexpr std::array<SizeUnit, 3> shown = {
      {{"KiB", kibi}, {"MiB", kibi * kibi}, {"GiB", kibi * kibi * kibi}}};
  std::size_t i = 0;
  // What would round to 1024.0 is the next unit's 1.0.
  while (i + 1 < shown.size() && tenths_of(bytes, shown[i].bytes) >= kibi * 10) ++i;
  return with_one_decimal(tenths_of(bytes, shown[i].bytes)) + " " + std::string(shown[i].name);
}

std::string format_file_size(std::uint64_t bytes) {
  if (bytes < 1000) return std::to_string(bytes) + " B";
  constexpr std::array<SizeUnit, 4> shown = {
      {{"KB", 1'000}, {"MB", 1'000'000}, {"GB", 1'000'000'000}, {"TB", 1'000'000'000'000}}};
  std::size_t i = 0;
  // From 10 on it is shown whole, so 999.5 would show as 1000: that is the next unit's 1.
  while (i + 1 < shown.size() && tenths_of(bytes, shown[i].bytes) >= 9995) ++i;
  const std::uint64_t tenths = tenths_of(bytes, shown[i].bytes);
  const bool whole = tenths >= 100 || tenths % 10 == 0;
  return (whole ? std::to_string((tenths + 5) / 10) : with_one_decimal(tenths)) + " " +
         std::string(shown[i].name);
}

std::string hex_of_bytes(std::string_view bytes) {
  std::string digits;
  for (const char byte : bytes)
    for (const unsigned shift : {4U, 0U})
      digits += "0123456789abcdef"[static_cast<unsigned>(byte) >> shift & 15U];
  return digits;
}

std::string bytes_in_hex(std::string_view digits) {
  std::string bytes;
  for (; digits.size() >= 2; digits.remove_prefix(2)) {
    const auto byte = number_in<unsigned char>(digits.substr(0, 2), 16);
    if (!byte) break;
    bytes += static_cast<char>(*byte);
  }
  return bytes;
}

}  // namespace gpl
