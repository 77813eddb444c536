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

std::string format_quota_change(const QuotaChange& change) {
  std::vector<std::string> values;
  const auto add = [&](const std::string& name, std::optional<std::uint64_t> value, bool is_size) {
    if (!value) return;
    values.push_back(name + (value == no_cap ? "none"
                             : is_size       ? format_memory_size(*value)
                                             : std::to_string(*value)));
  };
  add("share ", change.settings.share, false);
  add("gpus ", change.settings.gpus, false);
  add("cpus ", change.settings.cpus, false);
  add("memory ", change.settings.memory_bytes, true);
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
