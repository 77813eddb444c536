#pragma once

#include <cstdint>
#include <string>

/// The results of calls to Slurm or Kubernetes, in a form that is the same for both.
namespace gpl {

struct EngineSubmission {
  enum class Outcome : std::uint8_t {
    accepted,
    rejected,   ///< the engine certainly does not have it, and would reject it again
    postponed,  ///< the engine certainly does not have it, because of a quota or a submit limit
    unknown,    ///< a timeout or a lost connection: the engine may have it
  };
  Outcome outcome = Outcome::unknown;
  std::string engine_id = {};  ///< if accepted
  std::string message = {};    ///< otherwise
};

struct EngineAllocation {
  enum class Phase : std::uint8_t {
    pending,
    stuck,    ///< pending, and will not start without a change, such as a wrong image name
    running,  ///< the worker's program has been started
    other,    ///< suspended, completing, or a state that gpl does not know
    ended,    ///< the engine confirms that all processes have ended, or that none ever started
    lost,     ///< over for the engine, but its processes may still run, as after NODE_FAIL
  };
  std::uint64_t number = 0;
  std::string engine_id;
  Phase phase = Phase::other;
  /// Completes "allocation 12 is ...": "pending (Resources)", "running on node3", "over (TIMEOUT)".
  /// It enters the log when it changes, so it must not contain times or counters.
  std::string status = {};
  std::string log_tail = {};  ///< the end of the worker's stderr, if the phase is ended or lost
};

}  // namespace gpl
