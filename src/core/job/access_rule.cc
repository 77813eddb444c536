#include "gpl/core/access_rule.h"

#include <algorithm>
#include <limits>
#include <tuple>

#include "gpl/core/quota.h"
#include "gpl/core/text.h"

namespace gpl {
namespace {

bool applies_to_device(const AccessRule& rule, std::string_view device) {
  return rule.device.empty() || rule.device == device;
}

/// Maintenance comes first, and a loan overrides a longer ownership.
const AccessRule* find_governing_rule(const AccessRules& rules, std::string_view device,
                                      Instant at) {
  const auto precedence = [](const AccessRule& rule) {
    return std::tuple(!rule.is_maintenance(),
                      rule.until.value_or(Instant{std::numeric_limits<std::int64_t>::max()}),
                      rule.device.empty(), ~rule.number);
  };
  const AccessRule* first = nullptr;
  for (const AccessRule& rule : rules)
    if (applies_to_device(rule, device) && rule.is_active(at) &&
        (first == nullptr || precedence(rule) < precedence(*first)))
      first = &rule;
  return first;
}

/// The first time after `at` at which a rule starts or ends.
std::optional<Instant> next_rule_change(const AccessRules& rules, Instant at) {
  std::optional<Instant> next;
  for (const AccessRule& rule : rules)
    for (const Instant time : {rule.from, rule.until.value_or(at)})
      if (time > at) next = std::min(next.value_or(time), time);
  return next;
}

}  // namespace

Status validate(const AccessRule& rule) {
  constexpr std::size_t max_device_bytes = 64;
  constexpr Instant latest{longest_duration.count_ms * 10};
  std::size_t bytes = 0;
  for (const std::string& person : rule.people) {
    if (Status valid = validate(QuotaChange{person, {}}); !valid.ok())
      return Error{Code::invalid, "--for: " + valid.error().message};
    bytes += person.size() + 1;
  }
  if (bytes > AccessRule::max_people_bytes)
    return Error{Code::invalid, "--for is limited to " +
                                    counted(AccessRule::max_people_bytes, "byte") + " of names"};
  if (rule.reason.size() > AccessRule::max_reason_bytes)
    return Error{Code::invalid,
                 "--reason is limited to " + counted(AccessRule::max_reason_bytes, "byte")};
  if (rule.device.size() > max_device_bytes || rule.by.size() > AccessRule::max_reason_bytes)
    return Error{Code::invalid, "the name of the GPU or of the author is too long"};
  if (rule.from < Instant{} || std::max(rule.from, rule.until.value_or(Instant{})) > latest)
    return Error{Code::invalid, "--from and --until must lie between the years 1970 and 2900"};
  if (rule.has_ended(rule.from))
    return Error{Code::invalid, "--until must be later than --from, and in the future"};
  return success();
}

bool has_card_rule(const AccessRules& rules) {
  return std::ranges::any_of(rules, [](const AccessRule& rule) { return !rule.device.empty(); });
}

const AccessRule* find_barring_rule(const AccessRules& rules, std::string_view device,
                                    const Claimant& claimant, Instant now) {
  for (std::optional<Instant> at = now; at && (!claimant.span || *at - now < *claimant.span);
       at = next_rule_change(rules, *at))
    if (const AccessRule* rule = find_governing_rule(rules, device, *at);
        rule != nullptr &&
        (rule->is_maintenance() ||
         (!claimant.yields && !std::ranges::contains(rule->people, claimant.person))))
      return rule;
  return nullptr;
}

Access access_to(const AccessRules& rules, std::string_view device, const Claimant& claimant,
                 Instant now) {
  if (find_barring_rule(rules, device, claimant, now) != nullptr) return Access::barred;
  const AccessRule* rule = find_governing_rule(rules, device, now);
  if (rule == nullptr) return Access::shared;
  return std::ranges::contains(rule->people, claimant.person) ? Access::own : Access::guest;
}

bool admits_later(AccessRules rules, std::string_view device, const Claimant& claimant,
                  Instant now) {
  std::erase_if(rules, [](const AccessRule& rule) { return rule.is_maintenance() && !rule.until; });
  for (std::optional<Instant> at = now; at; at = next_rule_change(rules, *at))
    if (find_barring_rule(rules, device, claimant, *at) == nullptr) return true;
  return false;
}

std::string format_rule(const AccessRule& rule, Instant now) {
  constexpr std::size_t max_names = 4;
  std::vector<std::string> names = rule.people;
  if (names.size() > max_names) {
    names.resize(max_names - 1);
    names.push_back(std::to_string(rule.people.size() - names.size()) + " more");
  }
  return (rule.is_maintenance() ? "reserved for maintenance" : "reserved for " + in_words(names)) +
         (rule.reason.empty() ? "" : " (" + rule.reason + ")") +
         (rule.from > now ? ", starts in " + format_short(rule.from - now) : "") +
         (rule.until ? ", ends in " + format_short(*rule.until - now) : "");
}

}  // namespace gpl
