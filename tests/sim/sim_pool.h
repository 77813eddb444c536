#pragma once

// The product's PoolController in the process of the first machine, and the pool's administrator.

#include <optional>
#include <string>

#include "gpl/core/pool_controller.h"
#include "sim/sim_engine.h"

namespace gpl::sim {

class SimPool {
 public:
  SimPool(Cluster& cluster, Operator& admin);

  /// Requires a leader. Describes a job, worker or allocation that has not ended.
  std::optional<std::string> unsettled();
  /// No task was lost with a worker that left in good order, or failed because of a signal.
  void check_outcomes();

 private:
  void tick();
  void administer(const ClusterState& state);
  void drive();
  void perform(const PoolStep& step);
  /// Ends the step after a delay, unless the driving peer has died by then.
  void reply(std::function<void(Moment)> deliver);
  const ClusterState& leader_state();

  Cluster& cluster_;
  World& world_;
  Prng dice_;
  PoolRecord removed_;  ///< the pool without allocations
  SimEngine engine_;
  std::optional<PoolController> controller_;
  std::map<RequestId, OnLoss> policies_;  ///< the state drops them when a job ends
  std::uint64_t process_ = 0;
  bool is_busy_ = false;
  bool was_added_ = false;
  bool is_known_ = false;  ///< the driving process has seen the pool
};

}  // namespace gpl::sim
