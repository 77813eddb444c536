#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "gpl/core/cluster_state.h"

/// The GPU idle limit: which attempts are warned and stopped because another job waits for GPUs
/// that they do not use.
namespace gpl {

/// A desktop keeps a card at 1 or 2 %.
inline constexpr std::uint32_t max_idle_percent = 2;

/// Whether the assignment is past its limit and is not stopping yet. In a gang, that must hold for
/// every node.
bool is_past_idle_limit(const ClusterState& state, const PlacedTasks& placed);

/// Returns the assignments past their limit that must stop for queued jobs to start, each with the
/// job that needs it. Workers with the same state get the same result, so one waiting job does not
/// stop an attempt on each of them.
std::map<AttemptId, JobId> plan_idle_stops(const ClusterState& state, Instant now);

/// Returns the text for the status of an idle or stopping assignment, and "" for any other.
std::string format_idleness(const ClusterState& state, const PlacedTasks& placed);
/// Returns "time limit reached", or the same for another limit or an eviction.
std::string format_timeout(const TimedOut& outcome);
/// Returns the name of that other limit or of the eviction's cause, and "" for the time limit.
std::string timeout_reason(const TimedOut& outcome);

/// Times the idleness of one worker's attempts. A new instance starts every count from zero,
/// because the load before it is unknown.
class GpuIdleWatch {
 public:
  /// Utilization in percent by device ID. A card with unknown load has no entry.
  using Loads = std::map<std::string, std::uint32_t>;
  struct Actions {
    std::vector<command::SetGpuIdleness> reports;  ///< repeated until the state shows them
    std::vector<std::pair<Fence, std::string>> warnings;
  };

  /// `worker_limit` is the setting gpu_idle_limit.
  GpuIdleWatch(PeerId self, std::optional<Duration> worker_limit)
      : self_(self), worker_limit_(worker_limit) {}

  /// Takes one sample. More than 10 s since the previous one count as unknown load.
  Actions step(const ClusterState& state, const Clocks& clocks, const Loads& loads);

 private:
  struct IdlePeriod {
    Moment since;
    bool is_announced = false;
    std::optional<Moment> stop_at = {};  ///< as the owner was warned
  };

  std::optional<Duration> limit_of(const ClusterState& state, const PlacedTasks& placed) const;
  static void warn_or_stop(const PlacedTasks& placed, Moment now, IdlePeriod& period,
                           GpuIdleness& wanted, Actions& actions);

  PeerId self_;
  std::optional<Duration> worker_limit_;
  Moment sampled_at_;
  std::map<PlacingName, IdlePeriod> periods_;
};

}  // namespace gpl
