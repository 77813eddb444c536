#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string_view>

#include "gpl/core/cluster_state.h"
#include "gpl/core/fair_progress.h"

namespace gpl {

/// What each person's services and unlimited sessions hold. Visits every assignment.
std::map<std::string_view, ResourceAmounts> permanent_uses(const ClusterState& state);

/// Each person's use during one pass, including the assignments that the state does not show yet.
/// Must not outlive a change of the state.
class QuotaLedger {
 public:
  QuotaLedger(const ClusterState& state, Earmarks& earmarks) : state_(state), earmarks_(earmarks) {}

  /// Whether the caps of the job's owner have room for `demand`.
  bool allows(const JobRecord& job, const ResourceAmounts& demand) const;
  /// The same for one task of a nested call. The job with the earmark may be waiting for its
  /// caller.
  bool allows_ignoring_earmarks(const JobRecord& job) const;
  void add(const JobRecord& job, const Allocation& allocation);
  /// Whether the job's owner has caps, and no earmark for this job or an earlier one.
  bool may_earmark(const JobRecord& job) const;
  /// Keeps the owner's later jobs from using the part of the caps that this job needs.
  void earmark(const JobRecord& job);
  std::uint64_t standing_of(std::string_view person, Instant now) const;
  /// Whether `allows` holds for the smallest assignment that the job could get.
  bool allows_least(const JobRecord& job) const;
  /// Whether the quota lets an exclusive job have all CPUs of this peer. True for other jobs.
  bool allows_machine(const JobRecord& job, PeerId peer) const;

 private:
  CurrentUse planned_for(std::string_view person) const;

  const ClusterState& state_;
  Earmarks& earmarks_;
  std::map<std::string_view, CurrentUse> planned_;
  std::optional<std::map<std::string_view, ResourceAmounts>> permanent_;
};

}  // namespace gpl
