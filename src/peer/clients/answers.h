#pragma once

#include "gpl/wire/client_message.h"
#include "peer/clients/client_session.h"
#include "peer/clients/status/job_filter.h"

/// Who answers which question: each function begins with one, and may take what it says. Those that
/// take a while have an Answering in the same source.
namespace gpl::peer {

// follow_answer.cc, peer_follow_answer.cc and wait_answer.cc: output and outcomes.
void follow_job(const FollowContext& context, ClientSession& session, const OpenQuestion& question,
                wire::Follow& asked);
void follow_stored_output(const PeerFollowContext& context, ClientSession& session,
                          const OpenQuestion& question, wire::Follow& asked);
void follow_attempt(const PeerFollowContext& context, ClientSession& session,
                    const OpenQuestion& question, wire::FollowAttempt& asked);
void wait_for_jobs(const WaitContext& context, ClientSession& session, const OpenQuestion& question,
                   wire::WaitFor& asked);

// submit_answer.cc, rerun_answer.cc, change_answer.cc and copy_answer.cc: new and changed jobs.
/// `has_tree` is a peer that holds the job's trees, if this one may not.
void submit_job(const SubmitContext& context, ClientSession& session, const OpenQuestion& question,
                wire::SubmitJob& asked, std::optional<PeerId> has_tree = {});
void rerun_job(const RerunContext& context, ClientSession& session, const OpenQuestion& question,
               const wire::RerunJob& asked);
void change_job(const ChangeContext& context, ClientSession& session, const OpenQuestion& question,
                JobId job, Command command);
void withdraw_job(const ChangeContext& context, ClientSession& session,
                  const OpenQuestion& question, const wire::WithdrawJob& asked);
void keep_copy(const CopyContext& context, ClientSession& session, const OpenQuestion& question,
               const wire::KeepCopy& asked);
void tell_secrets(const CopyContext& context, ClientSession& session, const OpenQuestion& question,
                  const wire::AskSecrets& asked);
void record_checkpoint(const CheckpointContext& context, ClientSession& session,
                       const OpenQuestion& question, const wire::RecordCheckpoint& asked);

// task_answer.cc: what goes into tasks that run.
void signal_task(const TaskContext& context, ClientSession& session, const OpenQuestion& question,
                 wire::SignalTask& asked);
void send_input(const TaskContext& context, ClientSession& session, const OpenQuestion& question,
                wire::SendInput& asked);
void exec_in_task(const TaskContext& context, ClientSession& session, const OpenQuestion& question,
                  wire::ExecInTask& asked);

// routes_answer.cc and tunnel_answer.cc: port forwarding.
void watch_routes(const RoutesContext& context, ClientSession& session,
                  const OpenQuestion& question, wire::WatchRoutes& asked);
void wake_service(const RoutesContext& context, ClientSession& session,
                  const OpenQuestion& question, const wire::WakeService& asked);
void open_tunnel(const TunnelContext& context, ClientSession& session, const OpenQuestion& question,
                 const wire::OpenTunnel& asked);

// results_answer.cc: lists of output files.
void tell_results(const ResultsContext& context, ClientSession& session,
                  const OpenQuestion& question, wire::AskResults& asked);
void tell_kept_jobs(const ResultsContext& context, ClientSession& session,
                    const OpenQuestion& question, wire::AskKeptJobs& asked);

// tasks_answer.cc: the state and metrics of each task.
void report_tasks(const ResultsContext& context, ClientSession& session,
                  const OpenQuestion& question, wire::AskTasks& asked);

// handover_answer.cc: the results of ephemeral workers.
void adopt_results(const HandoverContext& context, ClientSession& session,
                   const OpenQuestion& question, const wire::HandOver& asked);

// download_answer.cc: the content of output files.
/// Requires `asked.results`.
void fetch_result_chunks(const DownloadContext& context, ClientSession& session,
                         const OpenQuestion& question, wire::FetchChunks& asked);
void fetch_file(const DownloadContext& context, ClientSession& session,
                const OpenQuestion& question, wire::FetchFile& asked);

// forget_answer.cc: downloaded and deleted output files.
void forget_job(const ForgetContext& context, ClientSession& session, const OpenQuestion& question,
                const wire::ForgetJob& asked);
void forget_files(const ForgetContext& context, ClientSession& session,
                  const OpenQuestion& question, wire::ForgetFiles& asked);

// status_answer.cc: what is to be known.
void list_jobs(const StatusContext& context, ClientSession& session, const OpenQuestion& question,
               wire::ListJobs& asked);
void tell_notes(const StatusContext& context, ClientSession& session, const OpenQuestion& question,
                const wire::AskJobNotes& asked);
void tell_cluster(const StatusContext& context, ClientSession& session,
                  const OpenQuestion& question);
void tell_explanation(const StatusContext& context, ClientSession& session,
                      const OpenQuestion& question, const wire::AskExplanation& asked);
void tell_health(const StatusContext& context, ClientSession& session,
                 const OpenQuestion& question);
/// A known job in detail, without asking other peers. `whole` is as in ListingContext.
wire::JobSummary summarise_here(const StatusContext& context, const ClusterState& state, JobId job,
                                const JobDescription* whole);
/// The result caches user names, so keep it for one request only.
UserOf displayed_user_of(const StatusContext& context);

// queue_answer.cc: the listing behind Slurm's commands.
void list_queue(const StatusContext& context, ClientSession& session, const OpenQuestion& question,
                wire::AskQueue& request);

// load_answer.cc and statistics_answer.cc: measurements.
void report_load(const LoadContext& context, ClientSession& session, const OpenQuestion& question,
                 const wire::AskLoad& asked);
void report_resources(const LoadContext& context, ClientSession& session,
                      const OpenQuestion& question, const wire::AskResources& asked);
void keep_resources(const LoadContext& context, ClientSession& session,
                    const OpenQuestion& question, const wire::KeepResources& asked);
void report_statistics(const StatisticsContext& context, ClientSession& session,
                       const OpenQuestion& question);

// data_answer.cc: what lies on the peers for jobs to use.
void tell_data(const DataContext& context, ClientSession& session, const OpenQuestion& question,
               const wire::AskData& asked);
void clear_home(const DataContext& context, ClientSession& session, const OpenQuestion& question,
                const wire::ClearHome& asked);
void find_environment(const DataContext& context, ClientSession& session,
                      const OpenQuestion& question, const wire::FindEnvironment& asked);

// members/roster_answer.cc and members/member_listing.cc: members and keys.
void invite_member(const RosterContext& context, ClientSession& session,
                   const OpenQuestion& question, const wire::InviteMember& asked);
void redeem_ticket(const RosterContext& context, ClientSession& session,
                   const OpenQuestion& question, const wire::RedeemTicket& asked);
void enrol_machine(const RosterContext& context, ClientSession& session,
                   const OpenQuestion& question, const wire::EnrolMachine& asked);
void revoke_member(const RosterContext& context, ClientSession& session,
                   const OpenQuestion& question, const wire::RevokeMember& asked);
void rotate_key(const RosterContext& context, ClientSession& session, const OpenQuestion& question,
                const wire::RotateKey& asked);
void tell_members(const MembersContext& context, ClientSession& session,
                  const OpenQuestion& question);
void tell_trusted_machines(const MembersContext& context, ClientSession& session,
                           const OpenQuestion& question);
void tell_audit_trail(const MembersContext& context, ClientSession& session,
                      const OpenQuestion& question);

// usage_answer.cc: quotas and usage.
void set_quota(const UsageContext& context, ClientSession& session, const OpenQuestion& question,
               const wire::SetQuota& asked);
void set_history_limits(const UsageContext& context, ClientSession& session,
                        const OpenQuestion& question, const wire::SetHistoryLimits& asked);
void report_usage(ClientSession& session, const OpenQuestion& question,
                  const wire::AskUsage& asked);
/// Responds once the command has been applied or refused.
void propose_setting(const UsageContext& context, ClientSession& session,
                     const OpenQuestion& question, Command command);

// peer_answer.cc: peers come and go.
void drain_peer(const PeersContext& context, ClientSession& session, const OpenQuestion& question,
                wire::DrainPeer& asked);
void resume_peer(const PeersContext& context, ClientSession& session, const OpenQuestion& question,
                 wire::ResumePeer& asked);
void change_rules(const PeersContext& context, ClientSession& session, const OpenQuestion& question,
                  const wire::ChangeRules& asked);
void forget_peer(const PeersContext& context, ClientSession& session, const OpenQuestion& question,
                 wire::ForgetPeer& asked);
void recover_cluster(const PeersContext& context, ClientSession& session,
                     const OpenQuestion& question);
void leave_cluster(const LeaveContext& context, ClientSession& session,
                   const OpenQuestion& question, const wire::LeaveCluster& asked);

// pool_answer.cc
void add_pool(const PoolsContext& context, ClientSession& session, const OpenQuestion& question,
              const wire::AddPool& asked);
void control_pool(const PoolsContext& context, ClientSession& session, const OpenQuestion& question,
                  const wire::ControlPool& asked);
void list_pools(ClientSession& session, const OpenQuestion& question);
void read_pool_log(const PoolsContext& context, ClientSession& session,
                   const OpenQuestion& question, const wire::AskPoolLog& asked);

}  // namespace gpl::peer
