#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "gpl/core/pool_controller.h"
#include "gpl/engine/engine.h"
#include "peer/base/pool.h"
#include "peer/cluster/cluster.h"

namespace gpl::peer {

/// Drives the pools that were added through this peer: it performs the steps of their controllers.
/// Engine calls run on threads of their own, so a hung sbatch delays nothing else. Used on the
/// loop's thread.
class PoolDrivers {
 public:
  PoolDrivers(const LocalPeer& local, Cluster& cluster);
  ~PoolDrivers();
  PoolDrivers(const PoolDrivers&) = delete;
  PoolDrivers& operator=(const PoolDrivers&) = delete;

  void dry_run(const PoolRecord& pool, std::function<void(Result<engine::DryRun>)> done);
  /// Passes on the stderr of the pool's latest workers, each under a heading.
  void read_logs(const PoolRecord& pool, std::function<void(std::string)> done);

 private:
  struct Driver;

  void schedule(Duration delay);
  void step_all();
  void perform(Driver& driver, PoolStep step);
  template <class Work, class Done>
  void call_engine(Driver& driver, Work work, Done done);
  PoolTicket draw_ticket(const PoolDefinition& pool) const;
  std::string directory_of(const PoolRecord& pool) const;
  std::shared_ptr<engine::Engine> engine_for(const PoolRecord& pool) const;
  Pool& request_threads();

  const LocalPeer& local_;
  Cluster& cluster_;
  std::shared_ptr<std::atomic<bool>> is_stopping_ = std::make_shared<std::atomic<bool>>(false);
  std::optional<Pool> request_threads_;
  std::map<std::uint64_t, std::unique_ptr<Driver>> drivers_;
  Moment planned_at_;
  Moment next_step_at_;
  posix::Timer next_step_;
  Ticket ticket_;
};

}  // namespace gpl::peer
