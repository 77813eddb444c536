#pragma once

// A batch system whose nodes are the cluster's spare machines. Until the faults stop, it has
// outages, loses replies, cancels allocations and misreports nodes as failed.

#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "gpl/core/engine_report.h"
#include "sim/cluster.h"
#include "sim/operator.h"

namespace gpl::sim {

class SimEngine {
 public:
  SimEngine(Cluster& cluster, Operator& admin, const PoolDefinition& pool);

  EngineSubmission submit(std::uint64_t number, const std::string& ticket);
  Result<std::vector<EngineAllocation>> poll(const std::vector<PoolAllocation>& known);
  void cancel(std::uint64_t number);
  /// Call it several times a second.
  void tick();

  /// Describes an allocation that is still pending or running.
  std::optional<std::string> find_active() const;
  bool is_running(PeerId worker) const;
  bool has_left_cleanly(PeerId worker) const { return left_cleanly_.contains(worker); }

 private:
  struct Job {
    std::string ticket;
    Micros visible_at = 0;
    Micros start_at = 0;
    EngineAllocation::Phase phase = EngineAllocation::Phase::pending;
    std::optional<std::size_t> node = {};
    PeerId worker = {};
    Micros redeem_at = 0;
    bool is_member = false;
    std::optional<Micros> kill_at = {};
    std::optional<Micros> forgotten_at = {};
  };

  bool chance(std::uint64_t one_in);
  SimWorker& worker_of(const Job& job) { return *cluster_.workers()[*job.node]; }
  void start(Job& job);
  void redeem(Job& job);
  void run(Job& job);
  void terminate(Job& job);
  void end(Job& job, EngineAllocation::Phase phase);

  Cluster& cluster_;
  World& world_;
  Operator& admin_;
  PoolDefinition pool_;
  Prng dice_;
  std::map<std::uint64_t, Job> jobs_;
  std::set<PeerId> left_cleanly_;
  Micros down_until_ = 0;
};

}  // namespace gpl::sim
