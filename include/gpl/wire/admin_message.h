#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "gpl/core/access_rule.h"
#include "gpl/core/added.h"
#include "gpl/core/id.h"
#include "gpl/core/time.h"

/// Administering peers and the cluster.
namespace gpl::wire {

/// Nothing new is placed on this peer. Answered with Done once nothing runs there (`wait`), or at
/// once. "": the peer that is asked.
struct DrainPeer {
  std::string peer;
  bool wait = true;
  Added<std::string> device = {};                ///< only this card, such as "cuda:1"
  Added<std::optional<Duration>> deadline = {};  ///< from now; see gpl/core/eviction.h
  Added<bool> lists_jobs = {};  ///< a JobList with the remaining jobs precedes the last response
  Added<std::string> by = {};   ///< only from a peer that passes the request on
};
struct ResumePeer {
  std::string peer;
  Added<std::string> device = {};
};
/// The peer that is asked leaves the cluster for good, and its process ends after Done. Refused
/// while it has jobs, unless these are to be ended.
struct LeaveCluster {
  bool end_jobs = false;
  Added<bool> force = {};  ///< even if an unfinished job loses data
};
/// A peer that is unreachable is given up, and every attempt there is lost. Answered with
/// Done.
struct ForgetPeer {
  std::string peer;  ///< its name, or its id in hex
};
/// The peer that is asked takes the cluster over, whose other voters are gone for good. Answered
/// with Done, or Refused while there is a leader.
struct RecoverCluster {};

/// Only for administrators. See command::SetHistoryLimits. Answered with Done or Refused.
struct SetHistoryLimits {
  std::optional<Duration> age;
  std::optional<std::uint64_t> jobs;
};

/// Only for administrators. See command::ChangeRules. The peer sets the rule's author, and its
/// start if that has passed. Answered with Done or Refused.
struct ChangeRules {
  std::string peer;  ///< its name, or its id in hex
  std::vector<std::uint32_t> removed;
  std::optional<AccessRule> added;
};

/// Precedes the last response to LeaveCluster.
struct HandingOver {
  std::uint64_t items = 0;        ///< that other peers still have to copy
  std::vector<std::string> lost;  ///< what they could not copy, and is deleted next
  struct Kept {
    JobId id;  ///< in the private queue
    std::string label;
    bool has_value = false;  ///< of a spawned call
  };
  std::vector<Kept> kept = {};
};

}  // namespace gpl::wire
