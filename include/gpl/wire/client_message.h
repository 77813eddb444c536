#pragma once

#include <cstdint>

#include "gpl/core/one_of.h"
#include "gpl/wire/admin_message.h"
#include "gpl/wire/job_message.h"
#include "gpl/wire/load_message.h"
#include "gpl/wire/member_message.h"
#include "gpl/wire/output_message.h"
#include "gpl/wire/pool_message.h"
#include "gpl/wire/queue_message.h"
#include "gpl/wire/result_message.h"
#include "gpl/wire/service_message.h"
#include "gpl/wire/session_message.h"
#include "gpl/wire/status_message.h"
#include "gpl/wire/task_message.h"
#include "gpl/wire/tree_message.h"
#include "gpl/wire/usage_message.h"

/// The requests of a client and the responses of a peer, one in each frame. The client numbers its
/// requests, and responses carry that number.
namespace gpl::wire {

struct Questions
    : Alternatives<Hello, AskChunks, PutChunks, PutManifest, CommitTree, SubmitJob, Follow, Taken,
                   WaitFor, ListJobs, AskCluster, AskExplanation, CancelJob, HoldJob, ReleaseJob,
                   RerunJob, SignalTask, SendInput, ExecInTask, SignalExec, AskResults, FetchFile,
                   ForgetFiles, DrainPeer, ResumePeer, LeaveCluster, AskHealth, FollowAttempt,
                   FetchManifest, FetchChunks, AskJobNotes, ForgetPeer, KeepCopy, AskSecrets,
                   RecoverCluster, AskTree, AskParts, AskTransfers, AskData, FindEnvironment,
                   ModifyJob, WithdrawJob, ForgetJob, AskKeptJobs, WatchRoutes, WakeService,
                   OpenTunnel, TunnelData, InviteMember, RedeemTicket, EnrolMachine, RevokeMember,
                   RotateKey, AskMembers, AskAuditTrail, AskTrustedMachines, AskGangKey, SetQuota,
                   AskUsage, AddPool, ControlPool, AskPools, AskPoolLog, HandOver, AskLoad,
                   AskResources, KeepResources, AskStatistics, RecordCheckpoint, SetHistoryLimits,
                   AskTasks, AskQueue, RequeueJob, AskGrant, ProveDevice, ChangeRules, ClearHome> {
};
using Question = OneOf<Questions>;
struct ClientMessage {
  std::uint32_t question = 0;
  Question body;
};

struct Answers
    : Alternatives<Hello, Done, Refused, ChunksMissing, TreeKept, Submitted, Output, TaskEnded,
                   JobEnded, JobList, ClusterStatus, Explained, InputTaken, ExecEnded, Results,
                   FilePiece, Health, AttemptOver, TreePiece, ChunksAre, JobNotes, Again,
                   SecretsAre, PartsAre, Transfers, DataSets, EnvironmentFound, KeptJobs, Routes,
                   TunnelData, Invited, Members, AuditTrail, TrustedMachines, UsageReport, Pools,
                   PoolText, ClusterLoad, JobResources, QueueStatistics, HandingOver, TaskReport,
                   QueuePage> {};
using Answer = OneOf<Answers>;
struct PeerMessage {
  std::uint32_t question = 0;
  Answer body;
};

}  // namespace gpl::wire

extern template class gpl::OneOf<gpl::wire::Questions>;
extern template class gpl::OneOf<gpl::wire::Answers>;
