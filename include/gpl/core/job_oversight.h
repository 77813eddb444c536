#pragma once

#include <cstddef>
#include <string>
#include <vector>

#include "gpl/core/job.h"
#include "gpl/core/time.h"

/// The changes that people other than its owner have made to a job.
namespace gpl {

/// The author of a command, as the peer that proposes it has authenticated them.
struct Actor {
  std::string name = {};  ///< "": the job's owner, or gpl itself
  bool is_admin = false;
  friend bool operator==(const Actor&, const Actor&) = default;
};

struct JobAction {
  static constexpr std::size_t max_text_bytes = 200;
  std::string by;
  std::string action;  ///< the name of the command, such as "cancel", or of an EvictionCause
  std::string detail;  ///< the tasks, the new values, or the machine
  Instant at;
  friend bool operator==(const JobAction&, const JobAction&) = default;
};

struct JobOversight {
  static constexpr std::size_t max_actions = 8;
  std::vector<JobAction> actions = {};  ///< the latest, oldest first
  bool is_hold_locked = false;          ///< only an administrator can release the job
  JobChange ceilings = {};              ///< only an administrator can exceed these values
  friend bool operator==(const JobOversight&, const JobOversight&) = default;
};

/// Returns a text such as "cancelled by ana" or "changed by ana: priority 5".
std::string format_action(const JobAction& action);
/// Returns the latest action of this kind, or null. `oversight` may be null.
const JobAction* find_action(const JobOversight* oversight, std::string_view action);
/// Returns " by NAME" for that action, or "".
std::string format_author(const JobOversight* oversight, std::string_view action);
/// Says who has held a job, and who can release it.
std::string format_hold(JobId job, const JobOversight* oversight);
/// Returns a text such as "time limit 2h, priority 5".
std::string format_change(const JobChange& change);

}  // namespace gpl
