#pragma once

#include <functional>

#include "peer/clients/answering.h"
#include "peer/clients/handler_contexts.h"
#include "peer/cluster/cluster.h"
#include "peer/execution/execution.h"
#include "peer/storage/storage.h"

namespace gpl::peer {

/// Passes each request to its handler, together with the components that this handler uses. It also
/// owns the state that sessions share, and must outlive them. Used on the loop's thread.
class RequestRouter {
 public:
  /// `leave` removes this peer from its cluster and reports the result. After a success, the
  /// process exits.
  RequestRouter(const LocalPeer& local, Cluster& cluster, Storage& storage, JobResults& results,
                Execution& execution, std::function<void(std::function<void(Status)>)> leave,
                const std::function<bool()>& is_settling);
  RequestRouter(const RequestRouter&) = delete;
  RequestRouter& operator=(const RequestRouter&) = delete;

  LingeringFollowers& lingering() { return lingering_; }
  const SessionContext& session_context() const { return session_context_; }
  const NotificationContext& notification_context() const { return notification_context_; }

 private:
  void dispatch(ClientSession& session, const OpenQuestion& question, wire::Question& body);

  LingeringFollowers lingering_;
  CallOwners call_owners_;
  ReadBarrier reads_;
  JobDeletion deletion_;
  PoolDrivers pools_;
  QueueCounters counters_;
  Ticket ticket_;
  const PeerFollowContext peer_follow_context_;
  const FollowContext follow_context_;
  const WaitContext wait_context_;
  const SubmitContext submit_context_;
  const RerunContext rerun_context_;
  const ChangeContext change_context_;
  const CopyContext copy_context_;
  const CheckpointContext checkpoint_context_;
  const TaskContext task_context_;
  const RoutesContext routes_context_;
  const TunnelContext tunnel_context_;
  const ResultsContext results_context_;
  const HandoverContext handover_context_;
  const DownloadContext download_context_;
  const ForgetContext forget_context_;
  const StatusContext status_context_;
  const LoadContext load_context_;
  const StatisticsContext statistics_context_;
  const DataContext data_context_;
  const MembersContext members_context_;
  const RosterContext roster_context_;
  const UsageContext usage_context_;
  const PeersContext peers_context_;
  const LeaveContext leave_context_;
  const PoolsContext pools_context_;
  const TreesContext trees_context_;
  const NotificationContext notification_context_;
  const SessionContext session_context_;
};

}  // namespace gpl::peer
