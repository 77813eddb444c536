#include "peer/clients/members/permissions.h"

#include <algorithm>
#include <type_traits>

#include "gpl/core/consumers.h"
#include "gpl/core/environment_builds.h"
#include "gpl/core/job_paths.h"
#include "gpl/core/session_edits.h"
#include "gpl/core/worker_role.h"

namespace gpl::peer {
namespace {

using Rights = Caller::Rights;

/// A set of kinds of callers.
namespace audience {
constexpr unsigned observer = 1, user = 2, admin = 4, peer = 8, worker = 16, worker_account = 32,
                   joiner = 64;
constexpr unsigned admins = admin | peer;
constexpr unsigned users = user | admins;
constexpr unsigned members = observer | worker_account | users;
}  // namespace audience

template <class T, class... Types>
constexpr bool is_one_of = (std::is_same_v<T, Types> || ...);

/// A new type of request does not compile until it is listed here.
template <class T>
unsigned audience_of(const T& request) {
  using namespace wire;
  if constexpr (is_one_of<T, Hello, ProveDevice, Taken, SignalExec, TunnelData>)
    return ~0U;  // they only continue a request
  else if constexpr (is_one_of<T, ListJobs, AskQueue, AskCluster, AskExplanation, AskMembers,
                               AskTrustedMachines, AskUsage, AskPools, AskStatistics>)
    return audience::members;
  else if constexpr (is_one_of<T, AskLoad, AskResources>)
    return audience::members | audience::worker;
  else if constexpr (is_one_of<T, AskChunks, PutChunks, PutManifest, CommitTree, AskTree,
                               FindEnvironment, SubmitJob, RerunJob, WithdrawJob, CancelJob,
                               HoldJob, RequeueJob, ReleaseJob, ModifyJob, ForgetJob, Follow,
                               WaitFor, SignalTask, SendInput, ExecInTask, FetchFile, ForgetFiles,
                               WatchRoutes, WakeService, AskTasks, ClearHome>)
    return audience::users;
  else if constexpr (is_one_of<T, AskTransfers>)
    return audience::users | (*request.job && request.trees.empty() ? audience::worker : 0U);
  else if constexpr (is_one_of<T, AskResults>)
    return audience::users | audience::worker;
  else if constexpr (is_one_of<T, OpenTunnel>)
    return audience::users | audience::worker | audience::worker_account;
  else if constexpr (is_one_of<T, FetchChunks>)
    return (*request.results ? audience::users : audience::peer) | audience::worker;
  else if constexpr (is_one_of<T, FetchManifest, AskParts, AskJobNotes, KeepCopy, AskSecrets,
                               AskGangKey, AskGrant>)
    return audience::peer | audience::worker;
  else if constexpr (is_one_of<T, HandOver, KeepResources, RecordCheckpoint>)
    return audience::worker;
  else if constexpr (is_one_of<T, FollowAttempt, AskKeptJobs>)
    return audience::peer;
  else if constexpr (is_one_of<T, DrainPeer, ResumePeer, LeaveCluster, AskHealth>)
    return audience::admins | audience::worker_account;
  else if constexpr (is_one_of<T, AskData, ForgetPeer, RecoverCluster, AskPoolLog>)
    return audience::admins;
  else if constexpr (is_one_of<T, InviteMember, EnrolMachine, RevokeMember, RotateKey,
                               AskAuditTrail, SetQuota, SetHistoryLimits, AddPool, ControlPool,
                               ChangeRules>)
    return audience::admin;
  else {
    static_assert(is_one_of<T, RedeemTicket>);
    return audience::joiner;
  }
}

unsigned kind_of(const Caller& caller) {
  switch (caller.rights) {
    case Rights::all:
      return caller.is_peer ? audience::peer : audience::admin;
    case Rights::own:
      return audience::user;
    case Rights::looking:
      return audience::observer;
    case Rights::worker:
      return audience::worker;
    case Rights::worker_account:
      return audience::worker_account;
    case Rights::joining:
      return audience::joiner;
    case Rights::none:
      break;
  }
  return 0;
}

const char* reason_for_denial(const Caller& caller) {
  const bool is_local = caller.submitter.client.empty();
  const bool is_member = !caller.submitter.person->empty();
  if (caller.rights == Rights::own)
    return is_member
               ? "only an administrator can do this"
               : "this request needs the cluster key or the role admin. This machine has only a "
                 "client key, or your account is not the worker's. Run the command on a machine of "
                 "the cluster, as the user who started its worker";
  if (caller.rights == Rights::looking && !is_local)
    return is_member ? "an observer can only view status. Ask an administrator for the role user"
                     : "an observer key can only view status. Use a client key or the cluster key";
  if (is_local && caller.rights != Rights::all)
    return "this machine has the role worker, so it can only run jobs and view status. To use the "
           "cluster from here, pass a ticket in your own name to 'gpl join'. A job here cannot "
           "make nested calls: make them from the main program, or run the job on another machine "
           "with --on or --exclude";
  return "this request is not allowed on this kind of connection";
}

bool has_source_from(const JobRecord& job, JobId producer, const std::string& path) {
  return std::ranges::any_of(*job.description->spec.inputs, [&](const JobInput& input) {
    return std::ranges::any_of(*input.layers, [&](const InputLayer& layer) {
      return layer.job == producer && layer.is_source && is_at_or_below(path, layer.path);
    });
  });
}

bool needs_chunks(const JobRecord& job, const wire::ResultChunks& chunks) {
  if (!*chunks.source) return consumes(job, chunks.job);
  return !chunks.locations.empty() &&
         std::ranges::all_of(chunks.locations, [&](const wire::ChunkLocation& location) {
           return has_source_from(job, chunks.job, location.path);
         });
}

bool is_needed_for(const ClusterState& state, const JobRecord& job, const wire::Question& request) {
  if (const auto* manifest = std::get_if<wire::FetchManifest>(&request))
    return uses_tree(job, manifest->tree);
  if (const auto* results = std::get_if<wire::AskResults>(&request))
    return *results->source ? has_source_from(job, results->job, *results->below)
                            : consumes(job, results->job);
  if (const auto* chunks = std::get_if<wire::FetchChunks>(&request))
    return needs_chunks(job, chunks->results->value());
  if (const auto* secrets = std::get_if<wire::AskSecrets>(&request))
    return secrets->request == job.request ||
           secrets->request == source_of_secrets(state, job).request;
  if (const auto* copy = std::get_if<wire::KeepCopy>(&request))
    return copy->request == job.request && takes_checkpoints(job) && copy->secrets.empty();
  if (const auto* transfers = std::get_if<wire::AskTransfers>(&request))
    return *transfers->job == job.id && is_gang(*job.description);
  const auto* key = std::get_if<wire::AskGangKey>(&request);
  const PlacedTasks* first = key != nullptr ? state.find_placed(key->gang.attempt) : nullptr;
  const GangTry* gang = job.gang_at(first != nullptr ? first->tasks.front().first : TaskId{});
  return key != nullptr && gang != nullptr && gang->name == key->gang;
}

bool has_run_job(const ClusterState& state, PeerId worker, JobId id) {
  const JobRecord* job = state.find_job(id);
  return job != nullptr &&
         (std::ranges::count(*job->attempt_peers, worker, &JobWorker::id) > 0 ||
          runs_job(state, worker, [&](const JobRecord& each) { return each.id == id; }));
}

bool may_hand_over(const ClusterState& state, PeerId worker, const wire::HandOver& request) {
  const auto is_assigned = [&](const wire::HandedAttempt& each) {
    const PlacedTasks* placed = state.find_under_way(each.attempt);
    return placed != nullptr && placed->peer == worker && placed->job == request.job;
  };
  return state.roster().is_ephemeral(worker) &&
         request.attempts.size() <= wire::HandOver::max_attempts &&
         std::ranges::all_of(request.attempts, is_assigned);
}

}  // namespace

Caller identify_caller(const RemoteIdentity& remote, const Roster& roster, PeerId self,
                       Instant now) {
  Caller caller{
      {auth::name_of(auth::key_of_bytes(remote.key)), self, 0}, Rights::none, false, remote};
  const MemberRecord* listed = roster.find(remote.key);
  const auto refused = [&](const std::string& message, bool is_final) {
    caller.refusal = {125, message, {}, is_final};
    return caller;
  };
  if (remote.purpose != auth::Purpose::client && remote.purpose != auth::Purpose::join) {
    const Result<MemberRole> role = admit_machine(roster, remote.key, remote.is_signed, now);
    if (!role.ok()) return refused(role.error().message, false);
    caller.is_peer = true;
    caller.rights = role.value() == MemberRole::worker ? Rights::worker : Rights::all;
    if (caller.rights == Rights::worker) caller.worker = listed->peer;
    return caller;
  }
  if (roster.is_worker(self))
    return refused("a machine with the role worker serves no clients", false);
  if (remote.purpose == auth::Purpose::join) {
    caller.rights = Rights::joining;
  } else if (remote.role != auth::Role::member && !roster.key_retired_at) {
    caller.rights = remote.role == auth::Role::peer     ? Rights::all
                    : remote.role == auth::Role::client ? Rights::own
                                                        : Rights::looking;
  } else if (remote.role != auth::Role::member && listed == nullptr) {
    return refused(retired_key_error().message, true);
  } else {
    const Result<const MemberRecord*> member = admit_member(roster, remote.key, now);
    // Another peer may already know a device that this one does not.
    if (!member.ok()) return refused(member.error().message, listed != nullptr);
    const MemberRole role = member.value()->role;
    caller.rights = role == MemberRole::admin  ? Rights::all
                    : role == MemberRole::user ? Rights::own
                                               : Rights::looking;
    if (!member.value()->is_machine()) caller.submitter.person = member.value()->name;
  }
  return caller;
}

bool has_access(const Submitter& owner, const Roster& roster, Instant now) {
  const auto may_submit = [&](const MemberRecord& member) {
    return member.name == *owner.person && member.is_current(now) &&
           (member.role == MemberRole::user || member.role == MemberRole::admin);
  };
  return !owner.person->empty()  ? std::ranges::any_of(roster.members, may_submit)
         : !owner.client.empty() ? !roster.key_retired_at
                                 : !roster.is_revoked(owner.peer);
}

Status check_permission(const Caller& caller, const wire::Question& request) {
  const unsigned allowed = std::visit([](const auto& one) { return audience_of(one); }, request);
  const bool is_local_check =
      std::holds_alternative<wire::AskHealth>(request) && caller.submitter.client.empty();
  if ((allowed & kind_of(caller)) != 0 || is_local_check) return success();
  return Error{Code::denied, std::string("permission denied: ") + reason_for_denial(caller)};
}

bool is_needed_by_worker(const ClusterState& state, PeerId worker, const wire::Question& request) {
  // Only a manifest reveals the hashes of chunks. The other two return counts.
  const auto* chunks = std::get_if<wire::FetchChunks>(&request);
  if ((chunks != nullptr && !*chunks->results) || std::holds_alternative<wire::AskParts>(request) ||
      std::holds_alternative<wire::AskJobNotes>(request))
    return true;
  if (std::holds_alternative<wire::RecordCheckpoint>(request)) return true;  // its handler checks
  // The worker's own users may view status.
  if (std::holds_alternative<wire::AskLoad>(request) ||
      std::holds_alternative<wire::AskResources>(request))
    return true;
  if (const auto* kept = std::get_if<wire::KeepResources>(&request))
    return state.roster().is_ephemeral(worker) && has_run_job(state, worker, kept->job);
  if (const auto* tunnel = std::get_if<wire::OpenTunnel>(&request)) {
    const PlacedTasks* placed = state.find_under_way(tunnel->attempt);
    return placed == nullptr || (tunnel->port == 0 && uses_service(state, worker, placed->job));
  }
  if (const auto* grant = std::get_if<wire::AskGrant>(&request)) {
    // Its handler checks that both attempts are in one slot.
    const PlacedTasks* placed = state.find_under_way(grant->next);
    return placed == nullptr || placed->peer == worker;
  }
  if (const auto* handover = std::get_if<wire::HandOver>(&request))
    return may_hand_over(state, worker, *handover);
  return runs_job(state, worker,
                  [&](const JobRecord& job) { return is_needed_for(state, job, request); });
}

bool needs_content(const ClusterState& state, PeerId worker, const wire::AskResults& request) {
  return runs_job(state, worker, [&](const JobRecord& job) {
    return *request.source ? has_source_from(job, request.job, *request.below)
                           : consumes(job, request.job);
  });
}

}  // namespace gpl::peer
