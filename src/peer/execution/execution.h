#pragma once

#include <cstddef>
#include <functional>
#include <string>

#include "gpl/config/configuration.h"
#include "gpl/core/attempt.h"
#include "gpl/peer/offer.h"
#include "peer/base/local_peer.h"
#include "peer/base/pool.h"
#include "peer/cluster/cluster.h"
#include "peer/execution/assignments.h"
#include "peer/execution/checkpoints.h"
#include "peer/execution/crash_relay.h"
#include "peer/execution/ended_attempts.h"
#include "peer/execution/eviction_notices.h"
#include "peer/execution/gpus/live_cards.h"
#include "peer/execution/grant_exchange.h"
#include "peer/execution/handover/adoptions.h"
#include "peer/execution/handover/handover.h"
#include "peer/execution/housekeeping.h"
#include "peer/execution/job_inputs.h"
#include "peer/execution/job_pythons.h"
#include "peer/execution/keeper_link.h"
#include "peer/execution/keeper_news.h"
#include "peer/execution/lender.h"
#include "peer/execution/measurement/gpu_monitor.h"
#include "peer/execution/measurement/idle_limits.h"
#include "peer/execution/measurement/job_monitor.h"
#include "peer/execution/measurement/stall_limits.h"
#include "peer/execution/neighbours.h"
#include "peer/execution/output/output_feed.h"
#include "peer/execution/output/output_sources.h"
#include "peer/execution/placer.h"
#include "peer/execution/preparation/gang_starts.h"
#include "peer/execution/preparation/prefetcher.h"
#include "peer/execution/preparation/preparation.h"
#include "peer/execution/services/job_ports.h"
#include "peer/execution/services/service_addresses.h"
#include "peer/results/file_copies.h"
#include "peer/results/job_results.h"
#include "peer/results/mirrors.h"
#include "peer/results/output_copies.h"
#include "peer/results/replicator.h"
#include "peer/results/result_eviction.h"
#include "peer/results/tree_copies.h"
#include "peer/storage/storage.h"

namespace gpl::peer {

struct ExecutionOptions {
  std::string program;  ///< the executable that is started as the keeper
  config::Configuration configuration = {};
  Lending lending = {};
  std::size_t max_delivered_jobs = 1000;  ///< see EndedAttempts
  std::string visible_cards = {};         ///< see PeerOptions
};

/// Owns the components that place tasks, run them through the keeper, and serve their output. Used
/// on the loop's thread. It must outlive all client sessions and followers.
class Execution {
 public:
  /// `probed` is called once, when this machine's offer is known.
  Execution(const LocalPeer& local, Cluster& cluster, Storage& storage, JobResults& results,
            const ExecutionOptions& options, std::function<void()> probed);
  Execution(const Execution&) = delete;
  Execution& operator=(const Execution&) = delete;

  /// Finds the output copies of earlier processes (blocking). Call it before the log is opened.
  void restore();
  /// Connects to the keeper and probes the machine. Call it after the log is opened.
  void start();

  /// The directory with an attempt's output: its own if it ran here, otherwise that of the copy.
  std::string attempt_folder(const Fence& attempt) const;
  /// The number of other peers' clients that are attached to an array and still lack output from
  /// here.
  std::size_t far_followers() const { return far_followers_; }
  const OutputSources& output_sources() const { return output_sources_; }
  KeeperLink& keeper() { return keeper_; }
  OutputWatch& watch() { return watch_; }
  KeeperCalls& calls() { return calls_; }
  JobPorts& ports() { return ports_; }
  Mirrors& mirrors() { return mirrors_; }
  FileCopies& file_copies() { return file_copies_; }
  TreeCopies& tree_copies() { return tree_copies_; }
  Replicator& replicator() { return replicator_; }
  Neighbours& neighbours() { return neighbours_; }
  LiveCards& cards() { return cards_; }
  Lender& lender() { return lender_; }
  const GpuMonitor& gpu_monitor() const { return gpu_monitor_; }
  JobMonitor& job_monitor() { return job_monitor_; }
  JobPythons& pythons() { return pythons_; }
  Preparation& preparation() { return preparation_; }
  Adoptions& adoptions() { return adoptions_; }
  EndedAttempts& ended() { return ended_; }
  Checkpoints& checkpoints() { return checkpoints_; }
  Assignments& assignments() { return assignments_; }
  GrantExchange& grants() { return grants_; }
  Placer& placer() { return placer_; }

 private:
  const LocalPeer& local_;
  CrashRelay crashes_;
  KeeperLink keeper_;
  OutputWatch watch_;
  KeeperCalls calls_;
  JobPorts ports_;
  ServiceAddresses service_addresses_;
  OwnRecords records_;
  Mirrors mirrors_;
  OutputCopies output_copies_;
  FileCopies file_copies_;
  TreeCopies tree_copies_;
  Replicator replicator_;
  ResultEviction eviction_;
  Neighbours neighbours_;
  LiveCards cards_;
  Lender lender_;
  GpuMonitor gpu_monitor_;
  JobMonitor job_monitor_;
  IdleLimits idle_limits_;
  StallLimits stall_limits_;
  EvictionNotices eviction_notices_;
  JobPythons pythons_;
  JobInputs inputs_;
  FetchFaults fetch_faults_;
  AttemptFiles attempt_files_;
  AttemptStarts attempt_starts_;
  JobValues values_;
  Preparation preparation_;
  Prefetcher prefetcher_;
  GangStarts gang_starts_;
  Adoptions adoptions_;
  Handover handover_;
  EndedAttempts ended_;
  Checkpoints checkpoints_;
  Assignments assignments_;
  GrantExchange grants_;
  Housekeeping housekeeping_;
  KeeperNews keeper_news_;
  Placer placer_;
  std::size_t far_followers_ = 0;
  OutputSources output_sources_;
  Ticket ticket_;
};

}  // namespace gpl::peer
