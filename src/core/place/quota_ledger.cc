#include "core/place/quota_ledger.h"

#include <string>

#include "core/place/exclusive_demand.h"
#include "core/place/room.h"
#include "core/state/state.h"
#include "gpl/core/fair_share.h"

namespace gpl {

CurrentUse QuotaLedger::planned_for(std::string_view person) const {
  const auto found = planned_.find(person);
  return found != planned_.end() ? found->second : CurrentUse{};
}

bool QuotaLedger::allows(const JobRecord& job, const ResourceAmounts& demand) const {
  const std::string_view person = person_of(job);
  const ResourceAmounts caps = state_.accounts().quota_of(person).caps;
  if (*job.description->preemptible || caps == Quota{}.caps) return true;
  ResourceAmounts used = state_.accounts().use_of(person).regular + planned_for(person).regular;
  if (const auto mark = earmarks_.find(person);
      mark != earmarks_.end() && mark->second.job < place_of(job))
    used = used + mark->second.amounts;
  return fits_caps(caps, used, demand);
}

bool QuotaLedger::allows_least(const JobRecord& job) const {
  return state_.accounts().quota_of(person_of(job)).caps == Quota{}.caps ||
         allows(job, least_demand_of(state_, *job.description, job.refused_by));
}

bool QuotaLedger::allows_machine(const JobRecord& job, PeerId peer) const {
  return !*job.description->requirement.is_exclusive ||
         allows(job,
                exclusive_demand_of(*job.description, state_.find_peer(peer)->offer.host.cpus));
}

bool QuotaLedger::allows_ignoring_earmarks(const JobRecord& job) const {
  const std::string_view person = person_of(job);
  return *job.description->preemptible ||
         fits_caps(state_.accounts().quota_of(person).caps,
                   state_.accounts().use_of(person).regular + planned_for(person).regular,
                   least_demand_of(state_, *job.description, job.refused_by));
}

void QuotaLedger::add(const JobRecord& job, const Allocation& allocation) {
  CurrentUse& use = planned_[person_of(job)];
  ResourceAmounts& amounts = *job.description->preemptible ? use.preemptible : use.regular;
  amounts = amounts + amounts_of(allocation);
  if (const auto mark = earmarks_.find(person_of(job));
      mark != earmarks_.end() && mark->second.job.job == job.id)
    earmarks_.erase(mark);
}

bool QuotaLedger::may_earmark(const JobRecord& job) const {
  const auto mark = earmarks_.find(person_of(job));
  return (mark == earmarks_.end() || place_of(job) < mark->second.job) &&
         !*job.description->preemptible &&
         state_.accounts().quota_of(person_of(job)).caps != Quota{}.caps;
}

std::map<std::string_view, ResourceAmounts> permanent_uses(const ClusterState& state) {
  std::map<std::string_view, ResourceAmounts> uses;
  for (const PeerId peer : state.peers())
    for (const AttemptId id : state.placed_on(peer)) {
      const PlacedTasks& placed = *state.find_placed(id);
      const JobRecord& job = *state.find_job(placed.job);
      if (!is_service(*job.description) && !is_unlimited_session(state, placed)) continue;
      ResourceAmounts& use = uses[person_of(job)];
      use = use + amounts_of(placed.allocation);
    }
  return uses;
}

void QuotaLedger::earmark(const JobRecord& job) {
  if (!may_earmark(job)) return;
  const std::string_view person = person_of(job);
  if (!permanent_) permanent_ = permanent_uses(state_);
  // A job that needs the part of a service or session must not block the others.
  const ResourceAmounts demand = least_demand_of(state_, *job.description, job.refused_by);
  if (fits_caps(state_.accounts().quota_of(person).caps, (*permanent_)[person], demand))
    earmarks_[std::string(person)] = {place_of(job), demand};
}

std::uint64_t QuotaLedger::standing_of(std::string_view person, Instant now) const {
  const CurrentUse planned = planned_for(person);
  return state_.accounts().standing_of(person, now, planned.regular + planned.preemptible);
}

}  // namespace gpl
