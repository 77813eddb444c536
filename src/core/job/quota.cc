#include "gpl/core/quota.h"

#include <algorithm>
#include <vector>

#include "gpl/core/text.h"

namespace gpl {
namespace {

bool exceeds_cap(std::uint64_t cap, std::uint64_t used, std::uint64_t demand) {
  return cap != no_cap && demand > cap - std::min(cap, used);
}

}  // namespace

ResourceAmounts operator+(const ResourceAmounts& a, const ResourceAmounts& b) {
  return {a.gpus + b.gpus, a.cpus + b.cpus, a.memory_bytes + b.memory_bytes};
}

ResourceAmounts operator-(const ResourceAmounts& a, const ResourceAmounts& b) {
  return {a.gpus - b.gpus, a.cpus - b.cpus, a.memory_bytes - b.memory_bytes};
}

Status validate(const QuotaSettings& settings) {
  constexpr std::uint64_t max = QuotaSettings::max_count;
  if (settings.share == 0U || settings.share > max)
    return Error{Code::invalid, "--share must be between 1 and " + std::to_string(max)};
  if (settings.gpus > max && settings.gpus != no_cap)
    return Error{Code::invalid, "--gpus must be at most " + std::to_string(max) + ", or 'none'"};
  if (settings.cpus > max && settings.cpus != no_cap)
    return Error{Code::invalid, "--cpus must be at most " + std::to_string(max) + ", or 'none'"};
  if (settings.memory_bytes > QuotaSettings::max_memory_bytes && settings.memory_bytes != no_cap)
    return Error{Code::invalid, "--memory must be at most 1024 TiB, or 'none'"};
  const auto is_outside = [](const std::optional<std::uint64_t>& value, std::uint64_t largest) {
    return value == 0U || (value > largest && value != no_cap);
  };
  constexpr auto max_ms = static_cast<std::uint64_t>(longest_duration.count_ms);
  if (is_outside(*settings.default_time_ms, max_ms) || is_outside(*settings.max_time_ms, max_ms))
    return Error{Code::invalid, "a time must be above 0 and at most 36500 days, or 'none'"};
  if (is_outside(*settings.default_memory_bytes, QuotaSettings::max_memory_bytes))
    return Error{Code::invalid, "--default-memory must be above 0 and at most 1024 TiB, or 'none'"};
  return success();
}

Status validate(const QuotaChange& change) {
  if (const auto& name = change.person;
      name &&
      (name->empty() || name->size() > QuotaChange::max_name_bytes ||
       std::ranges::any_of(*name, [](unsigned char c) { return c < ' ' || c == 127 || c == '@'; })))
    return Error{Code::invalid, in_quotes(*name) + " is not a valid name: expected 1 to " +
                                    std::to_string(QuotaChange::max_name_bytes) +
                                    " bytes without '@' or control characters"};
  return validate(change.settings);
}

std::string format_time_limit(std::uint64_t ms) {
  return ms > static_cast<std::uint64_t>(longest_duration.count_ms)
             ? "none"
             : format_duration(milliseconds(static_cast<std::int64_t>(ms)));
}

std::string format_memory_limit(std::uint64_t bytes) {
  return bytes == no_cap ? "none" : format_memory_size(bytes);
}

std::string format_quota_change(const QuotaChange& change) {
  std::vector<std::string> values;
  const auto add = [&](const std::string& name, std::optional<std::uint64_t> value, auto format) {
    if (value) values.push_back(name + format(*value));
  };
  const auto count = [](std::uint64_t n) { return n == no_cap ? "none" : std::to_string(n); };
  add("share ", change.settings.share, count);
  add("gpus ", change.settings.gpus, count);
  add("cpus ", change.settings.cpus, count);
  add("memory ", change.settings.memory_bytes, format_memory_limit);
  add("default time ", *change.settings.default_time_ms, format_time_limit);
  add("max time ", *change.settings.max_time_ms, format_time_limit);
  add("default memory ", *change.settings.default_memory_bytes, format_memory_limit);
  return (change.resets ? "reset " : "set ") +
         (change.person ? "the quota of " + printable(*change.person) : "the default quota") +
         (values.empty() ? "" : ": " + joined(values, ", "));
}

bool fits_caps(const ResourceAmounts& caps, const ResourceAmounts& used,
               const ResourceAmounts& demand) {
  return demand.cpus == 0 ||
         !(exceeds_cap(caps.gpus, used.gpus, demand.gpus) ||
           exceeds_cap(caps.cpus, used.cpus, demand.cpus) ||
           exceeds_cap(caps.memory_bytes, used.memory_bytes, demand.memory_bytes));
}

std::string format_exceeded_cap(const ResourceAmounts& caps, const ResourceAmounts& used,
                                const ResourceAmounts& demand) {
  const auto details = [](std::uint64_t in_use, std::uint64_t requested, const auto& format) {
    return " (" + (in_use > 0 ? format(in_use) + " in use, " : "") + format(requested) +
           " requested)";
  };
  const auto number = [](std::uint64_t value) { return std::to_string(value); };
  if (exceeds_cap(caps.gpus, used.gpus, demand.gpus))
    return counted(caps.gpus, "GPU") + details(used.gpus, demand.gpus, number);
  if (exceeds_cap(caps.cpus, used.cpus, demand.cpus))
    return counted(caps.cpus, "CPU") + details(used.cpus, demand.cpus, number);
  return format_memory_size(caps.memory_bytes) + " of memory" +
         details(used.memory_bytes, demand.memory_bytes, format_memory_size);
}

}  // namespace gpl
