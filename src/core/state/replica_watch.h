#pragma once

#include <optional>

#include "gpl/core/cluster_state.h"

namespace gpl {

struct WorkerView;

/// Tracks the readiness, use and draining of one running replica for its Worker.
class ReplicaWatch {
 public:
  struct Context {
    const WorkerView& view;
    const PlacedTasks& placed;
    bool is_in_use;   ///< it has a connection
    Moment& wake_at;  ///< is lowered to the time of the next change
  };

  void probed(bool is_ready);
  /// It got its first connection or lost its last. Returns whether that changes a decision.
  bool used(Moment now);
  /// Whether it is draining and must be stopped now.
  bool has_drained(const Context& context, Duration timeout);
  /// Returns a report if the state does not show its condition.
  std::optional<command::SetReadiness> readiness_change(const Context& context);

 private:
  bool is_on_trial(const Context& context, const JobRecord& job);

  bool is_ready_ = false;
  bool is_unused_ = false;
  std::optional<Moment> ready_since_;
  std::optional<Moment> used_at_;  ///< its last connection closed, or it became ready
  std::optional<Moment> draining_since_;
};

}  // namespace gpl
