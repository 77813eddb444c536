#pragma once

#include <cstddef>
#include <functional>
#include <memory>
#include <string>

#include "gpl/artifact/chunk_store.h"
#include "gpl/wire/client_message.h"
#include "peer/base/disk_reserve.h"
#include "peer/base/job_news.h"
#include "peer/base/local_peer.h"
#include "peer/base/loop_delay.h"
#include "peer/base/pool.h"
#include "peer/clients/jobs/call_owners.h"
#include "peer/clients/jobs/job_deletion.h"
#include "peer/clients/output/lingering_followers.h"
#include "peer/clients/read_budget.h"
#include "peer/clients/status/queue_counters.h"
#include "peer/cluster/cluster_events.h"
#include "peer/cluster/links/far_sessions.h"
#include "peer/cluster/links/mesh.h"
#include "peer/cluster/log_keys.h"
#include "peer/cluster/peer_names.h"
#include "peer/cluster/read_barrier.h"
#include "peer/cluster/replicated_state.h"
#include "peer/cluster/roster_sync.h"
#include "peer/execution/checkpoints.h"
#include "peer/execution/ended_attempts.h"
#include "peer/execution/gpus/live_cards.h"
#include "peer/execution/grant_exchange.h"
#include "peer/execution/handover/adoptions.h"
#include "peer/execution/job_pythons.h"
#include "peer/execution/keeper_link.h"
#include "peer/execution/lender.h"
#include "peer/execution/measurement/gpu_monitor.h"
#include "peer/execution/measurement/job_monitor.h"
#include "peer/execution/output/output_feed.h"
#include "peer/execution/output/output_sources.h"
#include "peer/execution/placer.h"
#include "peer/execution/services/job_ports.h"
#include "peer/pools/pool_drivers.h"
#include "peer/results/file_copies.h"
#include "peer/results/loose_files.h"
#include "peer/results/replicator.h"
#include "peer/results/result_reader.h"
#include "peer/results/result_search.h"
#include "peer/results/result_store.h"
#include "peer/results/shared_fetches.h"
#include "peer/results/tree_copies.h"
#include "peer/storage/data_sets.h"
#include "peer/storage/input_eviction.h"
#include "peer/storage/job_secrets.h"
#include "peer/storage/job_trees.h"
#include "peer/storage/local_attempts.h"
#include "peer/storage/recent_uploads.h"
#include "peer/storage/stored_variables.h"
#include "peer/storage/tree_intake.h"
#include "peer/storage/tree_pulls.h"

/// The components that each request handler uses, named after its source file. RequestRouter owns
/// these structs. `is_settling` says whether this peer is new, so that the state may still lack its
/// offer. `ticket` guards work that continues after its session has ended.
namespace gpl::peer {

class ClientSession;
class OpenQuestion;

struct PeerFollowContext {
  Replicator& replicator;
  EndedAttempts& ended;
  const OutputSources& output_sources;
  LingeringFollowers& lingering;
};

struct FollowContext {
  const LocalPeer& local;
  JobNews& news;
  PeerNames& names;
  Mesh& mesh;
  FarSessions& far;
  ReplicatedState& replicated;
  LocalAttempts& attempts;
  EndedAttempts& ended;
  const OutputSources& output_sources;
  const PeerFollowContext& peer_follow;
  CallOwners& call_owners;
};

struct WaitContext {
  const LocalPeer& local;
  JobNews& news;
  ReplicatedState& replicated;
};

struct SubmitContext {
  const LocalPeer& local;
  ReplicatedState& replicated;
  DiskReserve& disk;
  Pool& pool;
  JobSecrets& secrets;
  TreePulls& pulls;
  JobTrees& trees;
  InputEviction& eviction;
  TreeCopies& tree_copies;
  Lender& lender;
  Placer& placer;
  const Ticket& ticket;
  const FollowContext& follow;
  const LogKeys& log_keys;
};

struct RerunContext {
  const LocalPeer& local;
  Mesh& mesh;
  FarSessions& far;
  JobTrees& trees;
  const SubmitContext& submit;
};

struct ChangeContext {
  Mesh& mesh;
  ReplicatedState& replicated;
};

struct CopyContext {
  JobSecrets& secrets;
  JobTrees& trees;
  LogKeys& log_keys;
  StoredVariables& variables;
};

struct CheckpointContext {
  const LocalPeer& local;
  Pool& pool;
  FarSessions& bulk;
  ReplicatedState& replicated;
};

struct TaskContext {
  LocalAttempts& attempts;
  KeeperLink& keeper;
  KeeperCalls& calls;
};

struct RoutesContext {
  JobNews& news;
  Mesh& mesh;
  ReplicatedState& replicated;
};

struct TunnelContext {
  const LocalPeer& local;
  PeerNames& names;
  Mesh& mesh;
  ReplicatedState& replicated;
  KeeperLink& keeper;
  JobPorts& ports;
};

struct ResultsContext {
  const LocalPeer& local;
  JobNews& news;
  ReplicatedState& replicated;
  LocalAttempts& attempts;
  ResultReader& reader;
  ResultStore& results;
  const LooseFileSources& loose_files;
  const ResultSearch::Dependencies& search;
};

struct HandoverContext {
  const LocalPeer& local;
  Mesh& mesh;
  Adoptions& adoptions;
  const Lender& lender;
  GrantExchange& grants;
};

struct DownloadContext {
  const LocalPeer& local;
  PeerNames& names;
  Mesh& mesh;
  FarSessions& far;
  ReplicatedState& replicated;
  LocalAttempts& attempts;
  SharedFetches& fetches;
  ResultReader& reader;
  ResultStore& results;
  const LooseFileSources& loose_files;
};

struct ForgetContext {
  const LocalPeer& local;
  PeerNames& names;
  Mesh& mesh;
  FarSessions& far;
  ReplicatedState& replicated;
  FileCopies& file_copies;
  ResultStore& results;
  JobDeletion& deletion;
};

struct StatusContext {
  const LocalPeer& local;
  PeerNames& names;
  Mesh& mesh;
  ReplicatedState& replicated;
  LocalAttempts& attempts;
  KeeperLink& keeper;
  OutputWatch& watch;
  JobPorts& ports;
  Replicator& replicator;
  Lender& lender;
  Checkpoints& checkpoints;
  ResultStore& results;
  const CallOwners& call_owners;
  std::function<std::string(const Fence&)> attempt_folder;
};

struct LoadContext {
  const LocalPeer& local;
  const LoopDelay& loop_delay;
  PeerNames& names;
  Mesh& mesh;
  ReplicatedState& replicated;
  Pool& pool;
  JobMonitor& job_monitor;
  const GpuMonitor& gpu_monitor;
  const DiskReserve& disk;
  const StatusContext& status;
};

struct StatisticsContext {
  const LocalPeer& local;
  ReplicatedState& replicated;
  QueueCounters& counters;
  const Pool& pool;
  const Replicator& replicator;
};

struct DataContext {
  const LocalPeer& local;
  PeerNames& names;
  Mesh& mesh;
  const ReplicatedState& replicated;
  DataSets& data;
  Lender& lender;
  JobPythons& pythons;
};

struct MembersContext {
  const LocalPeer& local;
  Mesh& mesh;
  ReplicatedState& replicated;
};

struct RosterContext {
  const LocalPeer& local;
  PeerNames& names;
  Mesh& mesh;
  ReplicatedState& replicated;
  RosterSync& roster_sync;
  const MembersContext& members;
};

struct UsageContext {
  ReplicatedState& replicated;
};

struct PeersContext {
  const LocalPeer& local;
  JobNews& news;
  Mesh& mesh;
  ReplicatedState& replicated;
  LiveCards& cards;
  Lender& lender;
  const GpuMonitor& gpu_monitor;
  std::function<Status()> recover;
  const StatusContext& status;
  const UsageContext& settings;
};

struct LeaveContext {
  const LocalPeer& local;
  JobNews& news;
  ReplicatedState& replicated;
  LocalAttempts& attempts;
  Replicator& replicator;
  Lender& lender;
  ResultStore& results;
  JobTrees& trees;
  const artifact::ChunkStore& store;
  Pool& pool;
  std::function<std::size_t()> far_followers;
  std::function<void(std::function<void(Status)>)> leave;
};

struct PoolsContext {
  const LocalPeer& local;
  PeerNames& names;
  ReplicatedState& replicated;
  PoolDrivers& pools;
};

struct TreesContext {
  const LocalPeer& local;
  DiskReserve& disk;
  Pool& pool;
  TreePins& pins;
  TreePulls& pulls;
  JobTrees& trees;
  InputEviction& eviction;
  artifact::ChunkStore& chunks;
  RecentUploads& uploads;
  StoredVariables& variables;
};

struct NotificationContext {
  const LocalPeer& local;
  ClusterEvents& events;
  ReplicatedState& replicated;
  LocalAttempts& attempts;
  KeeperLink& keeper;
  KeeperCalls& calls;
  const StatusContext& status;
};

/// For sessions themselves, and for accepting them.
struct SessionContext {
  const LocalPeer& local;
  ClusterEvents& events;
  PeerNames& names;
  Mesh& mesh;
  FarSessions& far;
  ReplicatedState& replicated;
  ReadBarrier& reads;
  LogKeys& log_keys;
  TreePins& pins;
  TreePulls& pulls;
  const Ticket& ticket;
  std::function<bool()> is_settling;
  const TreesContext& trees;
  CallOwners& call_owners;
  std::function<void(ClientSession&, const OpenQuestion&, wire::Question&)> dispatch;
  std::shared_ptr<ReadBudget> read_budget = std::make_shared<ReadBudget>();
};

}  // namespace gpl::peer
