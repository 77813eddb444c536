#pragma once

#include <compare>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "gpl/core/result.h"
#include "gpl/core/time.h"

/// Who may use a machine or a card, and when. Users know a rule as a reservation
/// (`gpl peers reserve`). See docs/internals/scheduler.md.
namespace gpl {

struct AccessRule {
  static constexpr std::size_t max_of_peer = 32;
  static constexpr std::size_t max_people_bytes = 2048;  ///< with a separator for each name
  static constexpr std::size_t max_reason_bytes = 200;
  std::uint32_t number = 0;         ///< unique on its machine; the state machine sets it
  std::string device;               ///< Accelerator::id; "": the whole machine
  std::vector<std::string> people;  ///< as `person_of` names them; empty: maintenance
  Instant from;
  std::optional<Instant> until = {};
  std::string reason = {};
  std::string by = {};

  bool is_maintenance() const { return people.empty(); }
  bool has_ended(Instant now) const { return until && *until <= now; }
  bool is_active(Instant now) const { return from <= now && !has_ended(now); }
  friend bool operator==(const AccessRule&, const AccessRule&) = default;
};
using AccessRules = std::vector<AccessRule>;

/// The facts about a job that rules examine.
struct Claimant {
  std::string person;
  /// The time from its start until its processes are gone. For a job that yields, the time that it
  /// needs to stop. Absent if there is no limit.
  std::optional<Duration> span = {};
  bool yields = false;  ///< only maintenance keeps it out
  friend bool operator==(const Claimant&, const Claimant&) = default;
};

/// How a place treats a claimant. The scheduler prefers lower values.
enum class Access : std::uint8_t { own, shared, guest, barred };

/// Returns Code::invalid, naming the option and its limit.
Status validate(const AccessRule& rule);
bool has_card_rule(const AccessRules& rules);

// In these functions, `device` is a card's ID, or "" for a job without cards.

/// Returns the rule that keeps the claimant from starting now, or null.
const AccessRule* find_barring_rule(const AccessRules& rules, std::string_view device,
                                    const Claimant& claimant, Instant now);
Access access_to(const AccessRules& rules, std::string_view device, const Claimant& claimant,
                 Instant now);
/// Whether the rules admit the claimant at some later time. Maintenance is expected to end.
bool admits_later(AccessRules rules, std::string_view device, const Claimant& claimant,
                  Instant now);

/// Returns a text such as "reserved for ana and bob (deadline), starts in 2h, ends in 3d".
std::string format_rule(const AccessRule& rule, Instant now);

}  // namespace gpl
