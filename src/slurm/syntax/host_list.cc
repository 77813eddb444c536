#include "gpl/slurm/syntax/host_list.h"

#include <algorithm>
#include <cstdint>
#include <format>
#include <optional>
#include <utility>

#include "gpl/core/text.h"

namespace gpl::slurm {
namespace {

using HostNames = std::vector<std::string>;

bool separates_hosts(char c) { return c == ',' || is_whitespace(c); }

std::string host_number(std::uint64_t number, std::size_t width) {
  return std::format("{:0{}}", number, width);
}

Error host_list_too_large() {
  return Error{Code::invalid, "a host list can have at most " + std::to_string(max_listed_hosts) +
                                  " names of up to " + std::to_string(max_host_name_bytes) +
                                  " bytes"};
}

/// Reads plain text or one pair of brackets, and returns the texts that it stands for.
Result<HostNames> take_host_part(TextCursor& in) {
  const std::string_view plain =
      in.take_while([](char c) { return !separates_hosts(c) && c != '[' && c != ']'; });
  if (!plain.empty()) return HostNames{std::string(plain)};
  const Error malformed{Code::invalid, "expected a host list such as n[01-03,7],login"};
  HostNames numbers;
  for (bool has_more = in.take('['); has_more; has_more = in.take(',')) {
    const std::string_view digits = in.take_while(is_digit, max_host_name_bytes);
    const auto first = number_in<std::uint32_t>(digits);
    const auto last = in.take('-') ? number_in<std::uint32_t>(in.take_while(is_digit)) : first;
    if (!first || !last || *first > *last) return malformed;
    if (numbers.size() + (*last - *first) >= max_listed_hosts) return host_list_too_large();
    for (std::uint64_t number = *first; number <= *last; ++number)
      numbers.push_back(host_number(number, digits.size()));
  }
  if (numbers.empty() || !in.take(']')) return malformed;
  return numbers;
}

struct NumberedHost {
  explicit NumberedHost(std::string_view name)
      : prefix(name.substr(0, name.find_last_not_of("0123456789") + 1)),
        digits(name.substr(prefix.size())),
        number(number_in<std::uint32_t>(digits)) {}

  std::string_view prefix;
  std::string_view digits;
  std::optional<std::uint64_t> number;
};

}  // namespace

Result<HostNames> expand_host_list(std::string_view text) {
  HostNames all;
  TextCursor in(text);
  for (in.take_while(separates_hosts); !in.at_end(); in.take_while(separates_hosts)) {
    HostNames names = {""};
    while (!in.at_end() && !separates_hosts(in.rest().front())) {
      const Result<HostNames> parts = take_host_part(in);
      if (!parts.ok()) return parts.error();
      if (all.size() + names.size() * parts.value().size() > max_listed_hosts)
        return host_list_too_large();
      for (const std::string& head : std::exchange(names, {}))
        for (const std::string& part : parts.value())
          if (names.emplace_back(head + part).size() > max_host_name_bytes)
            return host_list_too_large();
    }
    all.insert(all.end(), names.begin(), names.end());
  }
  return all;
}

std::string compress_host_list(const HostNames& names) {
  HostNames groups;
  for (auto next = names.begin(); next != names.end();) {
    const NumberedHost head(*next);
    const auto end = std::find_if(next, names.end(), [&](const std::string& name) {
      const NumberedHost host(name);
      return !host.number || host.prefix != head.prefix;
    });
    if (end - next < 2) {
      groups.push_back(*next++);
      continue;
    }
    HostNames ranges;
    while (next != end) {
      const NumberedHost first(*next++);
      const std::size_t width = first.digits.size();
      std::uint64_t last = first.number.value_or(0);
      for (; next != end && NumberedHost(*next).digits == host_number(last + 1, width); ++next)
        ++last;
      ranges.emplace_back(first.digits);
      if (last != first.number) ranges.back() += "-" + host_number(last, width);
    }
    groups.push_back(std::string(head.prefix) + "[" + joined(ranges, ",") + "]");
  }
  return joined(groups, ",");
}

}  // namespace gpl::slurm
