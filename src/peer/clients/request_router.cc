#include "peer/clients/request_router.h"

#include <utility>
#include <variant>

#include "gpl/core/grid.h"
#include "gpl/core/one_of.h"
#include "gpl/posix/clock.h"
#include "peer/clients/answers.h"
#include "peer/execution/gang_keys.h"

namespace gpl::peer {

RequestRouter::RequestRouter(const LocalPeer& local, Cluster& cluster, Storage& storage,
                             JobResults& results, Execution& execution,
                             std::function<void(std::function<void(Status)>)> leave,
                             const std::function<bool()>& is_settling)
    : lingering_(local.loop),
      call_owners_(local, cluster.replicated(), cluster.far()),
      reads_(local.loop, cluster.replicated(), cluster.events()),
      deletion_(local, cluster, storage, results.store(), execution),
      pools_(local, cluster),
      counters_(cluster.replicated(), cluster.events()),
      peer_follow_context_{execution.replicator(), execution.ended(), execution.output_sources(),
                           lingering_},
      follow_context_{local,
                      cluster.news(),
                      cluster.names(),
                      cluster.mesh(),
                      cluster.far(),
                      cluster.replicated(),
                      storage.attempts(),
                      execution.ended(),
                      execution.output_sources(),
                      peer_follow_context_,
                      call_owners_},
      wait_context_{local, cluster.news(), cluster.replicated()},
      submit_context_{local,
                      cluster.replicated(),
                      storage.disk(),
                      storage.pool(),
                      storage.secrets(),
                      storage.pulls(),
                      storage.trees(),
                      storage.eviction(),
                      execution.tree_copies(),
                      execution.lender(),
                      execution.placer(),
                      ticket_,
                      follow_context_,
                      cluster.log_keys()},
      rerun_context_{local, cluster.mesh(), cluster.far(), storage.trees(), submit_context_},
      change_context_{cluster.mesh(), cluster.replicated()},
      copy_context_{storage.secrets(), storage.trees(), cluster.log_keys(), storage.variables()},
      checkpoint_context_{local, storage.pool(), storage.bulk(), cluster.replicated()},
      task_context_{storage.attempts(), execution.keeper(), execution.calls()},
      routes_context_{cluster.news(), cluster.mesh(), cluster.replicated()},
      tunnel_context_{local,
                      cluster.names(),
                      cluster.mesh(),
                      cluster.replicated(),
                      execution.keeper(),
                      execution.ports()},
      results_context_{local,
                       cluster.news(),
                       cluster.replicated(),
                       storage.attempts(),
                       results.reader(),
                       results.store(),
                       results.loose_file_sources(),
                       results.search_dependencies()},
      handover_context_{local, cluster.mesh(), execution.adoptions(), execution.lender(),
                        execution.grants()},
      download_context_{local,
                        cluster.names(),
                        cluster.mesh(),
                        cluster.far(),
                        cluster.replicated(),
                        storage.attempts(),
                        results.download_dependencies().fetches,
                        results.reader(),
                        results.store(),
                        results.loose_file_sources()},
      forget_context_{local,
                      cluster.names(),
                      cluster.mesh(),
                      cluster.far(),
                      cluster.replicated(),
                      execution.file_copies(),
                      results.store(),
                      deletion_},
      status_context_{
          local,
          cluster.names(),
          cluster.mesh(),
          cluster.replicated(),
          storage.attempts(),
          execution.keeper(),
          execution.watch(),
          execution.ports(),
          execution.replicator(),
          execution.lender(),
          execution.checkpoints(),
          results.store(),
          call_owners_,
          [&execution](const Fence& attempt) { return execution.attempt_folder(attempt); }},
      load_context_{local,
                    cluster.loop_delay(),
                    cluster.names(),
                    cluster.mesh(),
                    cluster.replicated(),
                    storage.pool(),
                    execution.job_monitor(),
                    execution.gpu_monitor(),
                    storage.disk(),
                    status_context_},
      statistics_context_{local, cluster.replicated(), counters_, storage.pool(),
                          execution.replicator()},
      data_context_{local,          cluster.names(),    cluster.mesh(),     cluster.replicated(),
                    storage.data(), execution.lender(), execution.pythons()},
      members_context_{local, cluster.mesh(), cluster.replicated()},
      roster_context_{local,
                      cluster.names(),
                      cluster.mesh(),
                      cluster.replicated(),
                      cluster.roster_sync(),
                      members_context_},
      usage_context_{cluster.replicated()},
      peers_context_{local,
                     cluster.news(),
                     cluster.mesh(),
                     cluster.replicated(),
                     execution.cards(),
                     execution.lender(),
                     execution.gpu_monitor(),
                     [&cluster] { return cluster.recover(); },
                     status_context_,
                     usage_context_},
      leave_context_{local,
                     cluster.news(),
                     cluster.replicated(),
                     storage.attempts(),
                     execution.replicator(),
                     execution.lender(),
                     results.store(),
                     storage.trees(),
                     storage.store(),
                     storage.pool(),
                     [&execution] { return execution.far_followers(); },
                     std::move(leave)},
      pools_context_{local, cluster.names(), cluster.replicated(), pools_},
      trees_context_{local,
                     storage.disk(),
                     storage.pool(),
                     storage.pins(),
                     storage.pulls(),
                     storage.trees(),
                     storage.eviction(),
                     storage.store(),
                     storage.uploads(),
                     storage.variables()},
      notification_context_{local,
                            cluster.events(),
                            cluster.replicated(),
                            storage.attempts(),
                            execution.keeper(),
                            execution.calls(),
                            status_context_},
      session_context_{local,
                       cluster.events(),
                       cluster.names(),
                       cluster.mesh(),
                       cluster.far(),
                       cluster.replicated(),
                       reads_,
                       cluster.log_keys(),
                       storage.pins(),
                       storage.pulls(),
                       ticket_,
                       is_settling,
                       trees_context_,
                       call_owners_,
                       [this](ClientSession& session, const OpenQuestion& question,
                              wire::Question& body) { dispatch(session, question, body); }} {}

void RequestRouter::dispatch(ClientSession& session, const OpenQuestion& question,
                             wire::Question& body) {
  const auto now = [] { return posix::wall_clock(); };
  const auto change = [&](JobId job, Command command) {
    change_job(change_context_, session, question, job, std::move(command));
  };
  const auto by = [&](JobId job) {
    return actor_for(session_context_.local, session, change_context_.replicated.known_job(job));
  };
  std::visit(
      Overloaded{
          [](const wire::Hello&) {},
          [](const wire::TunnelData&) {},
          [](const wire::Taken&) {},
          [](const wire::ProveDevice&) {},
          [](const wire::SignalExec&) {},
          [&](wire::AskChunks& asked) { session.trees.ask(question, asked); },
          [&](wire::PutChunks& asked) { session.trees.put(asked); },
          [&](wire::PutManifest& asked) { session.trees.put(asked); },
          [&](const wire::CommitTree&) { session.trees.commit(question); },
          [&](const wire::FetchManifest& asked) { session.trees.fetch(question, asked); },
          [&](wire::FetchChunks& asked) {
            if (session.caller().is_peer) peer_follow_context_.replicator.note_served();
            *asked.results ? fetch_result_chunks(download_context_, session, question, asked)
                           : session.trees.fetch(question, asked);
          },
          [&](const wire::AskTree& asked) { session.trees.look_for(question, asked); },
          [&](const wire::AskParts& asked) { session.trees.tell_parts(question, asked); },
          [&](const wire::AskTransfers& asked) {
            wire::Transfers found{trees_context_.pulls.served(asked.trees)};
            if (*asked.job && trees_context_.pulls.is_receiving(**asked.job))
              found.transfers.emplace_back();
            session.answer(question, std::move(found));
          },
          [&](const wire::AskData& asked) { tell_data(data_context_, session, question, asked); },
          [&](const wire::FindEnvironment& asked) {
            find_environment(data_context_, session, question, asked);
          },
          [&](const wire::KeepCopy& asked) { keep_copy(copy_context_, session, question, asked); },
          [&](const wire::RecordCheckpoint& asked) {
            record_checkpoint(checkpoint_context_, session, question, asked);
          },
          [&](const wire::AskGrant& asked) {
            if (handover_context_.grants.grant(asked))
              return session.answer(question, wire::Done{});
            session.refuse(question, {Code::not_found, "the call may not start yet"});
          },
          [&](const wire::HandOver& asked) {
            adopt_results(handover_context_, session, question, asked);
          },
          [&](const wire::AskSecrets& asked) {
            tell_secrets(copy_context_, session, question, asked);
          },
          [&](wire::SubmitJob& asked) { submit_job(submit_context_, session, question, asked); },
          [&](const wire::RerunJob& asked) { rerun_job(rerun_context_, session, question, asked); },
          [&](const wire::CancelJob& asked) {
            // An entry can be applied twice, so that of a first cancellation must not kill.
            const ClusterState* known = change_context_.replicated.known_state();
            const bool kills = *asked.kills && known != nullptr &&
                               std::ranges::any_of(known->placed_of(asked.job), [&](AttemptId id) {
                                 return !cancelled_tasks(*known->find_job(asked.job),
                                                         *known->find_placed(id), asked.tasks)
                                             .empty();
                               });
            const Actor actor = by(asked.job);
            const JobRecord* job = change_context_.replicated.known_job(asked.job);
            const bool prunes = asked.tasks && actor.name.empty() && job != nullptr &&
                                grid_of(*job->description) != nullptr;
            change(asked.job, command::Cancel{asked.job, asked.tasks, now(), actor, kills, prunes});
          },
          [&](const wire::RequeueJob& asked) {
            change(asked.job,
                   command::Requeue{asked.job, asked.tasks, asked.holds, now(), by(asked.job)});
          },
          [&](const wire::HoldJob& asked) {
            change(asked.job, command::Hold{asked.job, now(), by(asked.job), asked.locks});
          },
          [&](const wire::ReleaseJob& asked) {
            change(asked.job, command::Release{asked.job, now(), by(asked.job)});
          },
          [&](const wire::ModifyJob& asked) {
            change(asked.job,
                   command::Modify{asked.job, asked.change, now(), by(asked.job), asked.locks});
          },
          [&](const wire::WithdrawJob& asked) {
            withdraw_job(change_context_, session, question, asked);
          },
          [&](const wire::ForgetJob& asked) {
            forget_job(forget_context_, session, question, asked);
          },
          [&](wire::Follow& asked) { follow_job(follow_context_, session, question, asked); },
          [&](wire::FollowAttempt& asked) {
            follow_attempt(peer_follow_context_, session, question, asked);
          },
          [&](wire::WaitFor& asked) { wait_for_jobs(wait_context_, session, question, asked); },
          [&](wire::SignalTask& asked) { signal_task(task_context_, session, question, asked); },
          [&](wire::SendInput& asked) { send_input(task_context_, session, question, asked); },
          [&](wire::ExecInTask& asked) { exec_in_task(task_context_, session, question, asked); },
          [&](wire::WatchRoutes& asked) {
            watch_routes(routes_context_, session, question, asked);
          },
          [&](const wire::WakeService& asked) {
            wake_service(routes_context_, session, question, asked);
          },
          [&](const wire::OpenTunnel& asked) {
            open_tunnel(tunnel_context_, session, question, asked);
          },
          [&](wire::AskResults& asked) {
            tell_results(results_context_, session, question, asked);
          },
          [&](wire::AskTasks& asked) { report_tasks(results_context_, session, question, asked); },
          [&](wire::FetchFile& asked) { fetch_file(download_context_, session, question, asked); },
          [&](wire::ForgetFiles& asked) {
            forget_files(forget_context_, session, question, asked);
          },
          [&](wire::ListJobs& asked) { list_jobs(status_context_, session, question, asked); },
          [&](wire::AskQueue& asked) { list_queue(status_context_, session, question, asked); },
          [&](const wire::AskJobNotes& asked) {
            tell_notes(status_context_, session, question, asked);
          },
          [&](wire::AskKeptJobs& asked) {
            tell_kept_jobs(results_context_, session, question, asked);
          },
          [&](const wire::AskCluster&) { tell_cluster(status_context_, session, question); },
          [&](const wire::AskExplanation& asked) {
            tell_explanation(status_context_, session, question, asked);
          },
          [&](const wire::InviteMember& asked) {
            invite_member(roster_context_, session, question, asked);
          },
          [&](const wire::RedeemTicket& asked) {
            redeem_ticket(roster_context_, session, question, asked);
          },
          [&](const wire::EnrolMachine& asked) {
            enrol_machine(roster_context_, session, question, asked);
          },
          [&](const wire::RevokeMember& asked) {
            revoke_member(roster_context_, session, question, asked);
          },
          [&](const wire::RotateKey& asked) {
            rotate_key(roster_context_, session, question, asked);
          },
          [&](const wire::AskMembers&) { tell_members(members_context_, session, question); },
          [&](const wire::AskAuditTrail&) {
            tell_audit_trail(members_context_, session, question);
          },
          [&](const wire::AskTrustedMachines&) {
            tell_trusted_machines(members_context_, session, question);
          },
          [&](const wire::AskGangKey& asked) {
            session.answer(question,
                           wire::SecretsAre{
                               {{"", own_gang_key(session_context_.mesh.options(), asked.gang)}}});
          },
          [&](const wire::SetQuota& asked) { set_quota(usage_context_, session, question, asked); },
          [&](const wire::SetHistoryLimits& asked) {
            set_history_limits(usage_context_, session, question, asked);
          },
          [&](const wire::AddPool& asked) { add_pool(pools_context_, session, question, asked); },
          [&](const wire::ControlPool& asked) {
            control_pool(pools_context_, session, question, asked);
          },
          [&](const wire::AskPools&) { list_pools(session, question); },
          [&](const wire::AskPoolLog& asked) {
            read_pool_log(pools_context_, session, question, asked);
          },
          [&](const wire::AskUsage& asked) { report_usage(session, question, asked); },
          [&](const wire::ChangeRules& asked) {
            change_rules(peers_context_, session, question, asked);
          },
          [&](const wire::ClearHome& asked) {
            clear_home(data_context_, session, question, asked);
          },
          [&](const wire::AskLoad& asked) { report_load(load_context_, session, question, asked); },
          [&](const wire::AskResources& asked) {
            report_resources(load_context_, session, question, asked);
          },
          [&](const wire::KeepResources& asked) {
            keep_resources(load_context_, session, question, asked);
          },
          [&](const wire::AskStatistics&) {
            report_statistics(statistics_context_, session, question);
          },
          [&](const wire::AskHealth&) { tell_health(status_context_, session, question); },
          [&](wire::DrainPeer& asked) { drain_peer(peers_context_, session, question, asked); },
          [&](wire::ResumePeer& asked) { resume_peer(peers_context_, session, question, asked); },
          [&](wire::ForgetPeer& asked) { forget_peer(peers_context_, session, question, asked); },
          [&](const wire::RecoverCluster&) { recover_cluster(peers_context_, session, question); },
          [&](const wire::LeaveCluster& asked) {
            leave_cluster(leave_context_, session, question, asked);
          }},
      body);
}

}  // namespace gpl::peer
