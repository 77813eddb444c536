#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <set>
#include "gpl/core/cluster_state.h"
#include "gpl/net/connection.h"
#include "gpl/posix/loop.h"
#include "gpl/wire/client_message.h"
#include "peer/clients/answering.h"
#include "peer/clients/client_trees.h"
#include "peer/clients/handler_contexts.h"
#include "peer/clients/jobs/admission.h"
#include "peer/clients/members/admin_actions.h"
#include "peer/clients/read_budget.h"

namespace gpl::peer {

/// One connected client, of the Unix socket or the network, or another peer on behalf of its own
/// clients: hands its questions to those who answer them (answers.h), until it is gone. What it
/// asked for goes on without it; what it only looked at ends.
class ClientSession {
 public:
  /// `number`: of TreePins::next_client. `closed` is told once, and may drop this.
  ClientSession(const SessionContext& context, std::uint64_t number, Caller caller,
                std::function<void()> closed);
  ~ClientSession();
  ClientSession(const ClientSession&) = delete;
  ClientSession& operator=(const ClientSession&) = delete;

  /// Takes the socket. Code::io: then it is not used.
  Status adopt(posix::Fd socket);
  Status adopt(net::SecureSocket socket);
  /// Questions are left where they are for now: the peer does not know the cluster's state yet.
  void pause() { connection_->pause(); }
  void resume();
  /// For a request that deletes data which a new job may need. If this peer follows the log lazily,
  /// it starts to catch up, has the request repeated, and returns false.
  bool ensure_caught_up(const OpenQuestion& question);
  /// Applies a change of the roster. If the rights differ, all requests end and the session closes.
  void update_caller(Caller caller);

  // For those who answer.
  /// Of its pins in the store.
  std::uint64_t number() const { return number_; }
  const Caller& caller() const { return caller_; }
  const Submitter& submitter() const { return caller_.submitter; }
  bool has_every_right() const { return caller_.rights == Caller::Rights::all; }
  /// The logins that an administrator's device has used through ssh.
  const std::set<Submitter>& other_logins() const { return other_logins_; }
  bool owns(const JobRecord& job) const;
  /// The name to record with this client's jobs; "" if a remote client reported none.
  const std::string& user_name();
  /// By the Unix socket of the peer's own machine.
  bool came_from_here() const { return caller_.submitter.client.empty(); }
  /// Whether the client process descends from a keeper, or from the guard of a plain run.
  bool is_from_job();

  void answer(const OpenQuestion& question, wire::Answer answer);
  void refuse(const OpenQuestion& question, const Error& error) {
    answer(question, refusal(error));
  }
  /// Works on the question from now on, in place of what did before.
  template <class Work, class... Args>
  void work_on(const OpenQuestion& question, Args&&... args) {
    end(question);
    Answering& work =
        *(works_[question] = std::make_unique<Work>(*this, question, std::forward<Args>(args)...));
    work.begin();
  }
  /// Another peer answers it.
  void hand_on(const OpenQuestion& question, PeerId peer, wire::Question body);

  /// The state, or the question is refused since there is none.
  const ClusterState* state_for(const OpenQuestion& question);
  /// The state for a listing. Also refuses the request if this peer has never caught up.
  const ClusterState* complete_state_for(const OpenQuestion& question);
  /// A job that the asker may change, or the question is refused.
  const JobRecord* job_for(const OpenQuestion& question, JobId job, bool to_change);
  /// The same; what another peer asks it has looked at itself.
  bool may_change(const OpenQuestion& question, JobId job) {
    return caller_.is_peer || job_for(question, job, true) != nullptr;
  }
  /// Whether the client may connect to the job, or update it if it is a service. Refuses otherwise.
  bool may_use(const OpenQuestion& question, const JobRecord& job);
  /// The peer that a task of the job is placed on, if that is another one.
  std::optional<PeerId> worker_of(JobId job, std::optional<TaskId> task) const;
  /// The client takes what it is told too slowly for more.
  bool is_full() const;
  bool crosses_network() const { return is_through_ssh_ || connection_->crosses_network(); }
  void close_after_writing() { connection_->close_after_writing(); }
  /// Its connection is: it may come back by another one.
  bool is_gone() const { return !ticket_.is_held(); }

  /// For what comes back after this may be gone.
  template <class F>
  auto guarded(F f) const {
    return ticket_.guard(std::move(f));
  }

  ClientTrees trees;
  /// Where files are that were told of, but for those that are here.
  std::map<JobId, std::map<std::pair<TaskId, std::string>, PeerId>> far_files;
  /// While their peer is away: it is waited for once, and not for each of them.
  std::optional<Moment> files_given_up_at;
  std::map<Fence, std::uint64_t> input_taken;  ///< bytes of this client's, by each attempt
  std::size_t open_tunnels = 0;
  /// For the tunnels that this peer relays. They share no connection with file transfers.
  std::optional<FarSessions> tunnel_peers;

 private:
  Status adopted(Result<net::Connection> connection);
  net::Connection::Told told();
  void take(std::string_view payload);
  void greet(const OpenQuestion& question, const wire::Hello& hello);
  void identify_device(const wire::ProveDevice& message);
  OpenQuestion opened(std::uint32_t number, const wire::Question& body);
  bool is_about_another(const wire::Question& body);
  void end(std::uint32_t question);
  void start(const OpenQuestion& question, wire::Question& body);
  void start_read(ReadQueue::Request& read);
  void go_on();
  void close_soon();

  const SessionContext& context_;
  std::uint64_t number_;
  Caller caller_;
  std::string user_name_;
  std::function<void()> closed_;
  std::optional<net::Connection> connection_;
  bool greeted_ = false;
  bool is_through_ssh_ = false;
  std::optional<bool> is_from_job_;
  std::optional<auth::KeyPair> challenge_;
  std::set<Submitter> other_logins_;
  bool hello_is_due_ = false;  ///< by a deadline
  posix::Timer hello_deadline_;
  posix::Timer close_deadline_;
  ReadQueue reads_;
  Ticket ticket_;
  std::vector<std::unique_ptr<Answering>> ended_;  ///< until the end of the turn: may be in use
  std::map<std::uint32_t, std::unique_ptr<Answering>> works_;

  AdminActions actions_{*this};

  friend class AdminActions;
  friend class Answering;
  friend class ClientTrees;
  class CurrentRead;
  class WorkerRequest;
};

}  // namespace gpl::peer
