// The state machine's rules for command::ChangeRules and command::Evict.
#include <algorithm>
#include <limits>
#include <utility>

#include "core/state/gang_change.h"
#include "core/state/oversight_change.h"
#include "core/state/service_change.h"
#include "gpl/core/eviction.h"
#include "gpl/core/text.h"

namespace gpl {

static bool replaces_rule(const AccessRule& added, const AccessRule& earlier, Instant now) {
  return added.device == earlier.device &&
         std::max(added.from, now) == std::max(earlier.from, now) &&
         (added.people == earlier.people ||
          (added.is_maintenance() == earlier.is_maintenance() && added.until == earlier.until));
}

Status apply(State& state, const command::ChangeRules& change, Effect& effect) {
  const PeerRecord* peer = state.peers.find(change.peer);
  if (peer == nullptr) return no_such_peer(change.peer);
  AccessRules rules = *peer->rules;
  const std::uint32_t last_number = rules.empty() ? 0 : rules.back().number;
  std::erase_if(rules, [&](const AccessRule& rule) {
    return rule.has_ended(change.at) || std::ranges::count(change.removed, rule.number) > 0 ||
           (change.added && replaces_rule(*change.added, rule, change.at));
  });
  if (const std::optional<AccessRule>& added = change.added) {
    if (Status valid = validate(*added); !valid.ok()) return valid;
    if (added->has_ended(change.at)) return Error{Code::invalid, "--until is in the past"};
    if (!added->device.empty() &&
        std::ranges::count(peer->offer.accelerators, added->device, &Accelerator::id) == 0)
      return Error{Code::not_found, peer->offer.name + " offers no " + printable(added->device)};
    if (rules.size() >= AccessRule::max_of_peer ||
        last_number == std::numeric_limits<std::uint32_t>::max())
      return Error{Code::too_large, "a machine can have at most " +
                                        counted(AccessRule::max_of_peer, "reservation") +
                                        ". Remove one with 'gpl peers unreserve'"};
    rules.emplace_back(*added).number = last_number + 1;
  }
  effect.changed = rules != *peer->rules;
  if (!effect.changed) return success();
  ++state.index.peer_changes;
  state.index.peers_with_rules.erase(change.peer);
  if (!rules.empty()) state.index.peers_with_rules.insert(change.peer);
  state.peers.write(change.peer).rules = std::move(rules);
  return success();
}

Status apply(State& state, const command::Evict& evict, Effect& effect) {
  if (evict.cause == EvictionCause::none) return Error{Code::invalid, "an eviction needs a cause"};
  const PlacedTasks* placed = find_placing(state, evict.placing);
  effect.changed = placed != nullptr && can_evict(*placed);
  if (!effect.changed) return success();
  const std::shared_ptr<const JobDescription> job = state.jobs.find(placed->job)->description;
  const std::vector<AttemptId> nodes = placed_with(state, *placed);
  const bool ends = !restarts_after_eviction(*job) &&
                    (!is_gang(*job) || std::ranges::any_of(nodes, [&](AttemptId id) {
                      return state.placed.find(id)->begun.has_value();
                    }));
  record_action(state, placed->job,
                {evict.by, std::string(enumerator_name(evict.cause)),
                 state.peers.find(placed->peer)->offer.name, evict.at});
  if (is_service(*job)) {
    StateChange change(state, effect.applied, evict.at);
    ServiceChange(change).evict(evict.placing.attempt);
    return success();
  }
  for (const AttemptId id : nodes) {
    PlacedTasks& node = state.placed.write(id);
    node.is_preempted = true;
    node.eviction = ends ? evict.cause : EvictionCause::none;
  }
  return success();
}

}  // namespace gpl
