#include "peer/clients/client_session.h"

#include <algorithm>
#include <utility>

#include "gpl/core/one_of.h"
#include "gpl/core/text.h"
#include "gpl/core/worker_role.h"
#include "gpl/posix/clock.h"
#include "gpl/probe/machine.h"
#include "gpl/wire/codec.h"
#include "gpl/wire/frame.h"
#include "gpl/wire/hello.h"
#include "peer/clients/admission.h"
#include "peer/clients/answers.h"
#include "peer/execution/gang_keys.h"

namespace gpl::peer {
namespace {

constexpr Duration client_hello_within = seconds(5);
constexpr Duration join_timeout = seconds(90);
constexpr std::size_t observer_frame_bytes = std::size_t{64} * 1024;  // its questions are short
constexpr std::size_t observer_queue_bytes = std::size_t{2} * 1024 * 1024;

constexpr Duration notes_within = seconds(1);

/// A question that another peer answers. What that says is handed on as it comes.
class RelayedAnswer : public Answering {
 public:
  RelayedAnswer(ClientSession& session, OpenQuestion question, PeerId peer, wire::Question body)
      : Answering(session, std::move(question)), peer_(peer), body_(std::move(body)) {}
  ~RelayedAnswer() override { context().cluster.far().forget(number_); }

  void begin() override {
    number_ = context().cluster.far().ask(
        peer_, body_, [this](Result<wire::Answer> answer) { told(std::move(answer)); });
  }
  void taken(std::uint64_t bytes) override {
    context().cluster.far().say(number_, wire::Taken{0, bytes});
  }
  void signal(std::int32_t number) override {
    context().cluster.far().say(number_, wire::SignalExec{0, number});
  }
  bool input(wire::SendInput& more) override {
    context().cluster.far().say(number_, std::move(more));
    return true;
  }

 private:
  /// A peer that cannot be reached refuses it, in words that name it. What it puts off is put off
  /// here: the client asks again, and by then another peer may be the one to ask.
  void told(Result<wire::Answer> said) {
    if (said.ok()) return answer(std::move(said).value());
    const std::string why =
        "peer " + context().cluster.names().of(peer_) + ": " + said.error().message;
    if (said.error().code == Code::busy) return answer(wire::Again{why});
    answer(wire::Refused{125, why, {}});
  }

  PeerId peer_;
  wire::Question body_;
  FarSessions::Number number_ = 0;
};

}  // namespace

/// Dispatches a worker's request once the state shows that its jobs need it. The worker may have
/// learned of its assignment before this peer.
class ClientSession::WorkerRequest : public Answering {
 public:
  WorkerRequest(ClientSession& session, OpenQuestion question, wire::Question body)
      : Answering(session, std::move(question)), body_(std::move(body)) {}

  void begin() override {
    constexpr int max_polls = 300;
    const ClusterState* state = context().cluster.replicated().state();
    if (state != nullptr && is_needed_by_worker(*state, session().caller().worker, body_)) {
      session().end(question());
      return session().dispatch(question(), body_);
    }
    if (++polls_ > max_polls || (state != nullptr && !context().cluster.consensus().may_lag()))
      return refuse({Code::denied, "permission denied: no job of this worker needs that"});
    poll_ = context().local.loop.after(milliseconds(10), guarded([this] { begin(); }));
  }

 private:
  wire::Question body_;
  int polls_ = 0;
  posix::Timer poll_;
};

Answering::Answering(ClientSession& session, OpenQuestion question)
    : session_(session), question_(std::move(question)) {}

ClientContext& Answering::context() const { return session_.context(); }

void Answering::answer(wire::Answer answer) {
  if (ticket_.is_held()) session_.answer(question_, std::move(answer));
}

void Answering::refuse(const Error& error) { answer(refusal(error)); }

void Answering::read_descriptions(const std::vector<JobId>& jobs,
                                  std::function<void(JobHistory::Descriptions)> told) {
  JobHistory::Descriptions whole;
  std::vector<JobId> abridged;
  for (const JobId id : jobs) {
    const JobRecord* job = context().cluster.replicated().state()->find_job(id);
    if (job != nullptr && !job->is_abridged)
      whole.emplace(id, *job->description);
    else if (job != nullptr)
      abridged.push_back(id);
  }
  reading_ = context().local.loop.after(seconds(10),
                                        [this] { answer(wire::Again{"the peer's disk is slow"}); });
  context().cluster.consensus().history().read(
      abridged, guarded([this, whole = std::move(whole),
                         told = std::move(told)](JobHistory::Descriptions read) mutable {
        reading_.cancel();
        whole.merge(read);
        told(std::move(whole));
      }));
}

void Answering::ask_notes(JobId job, const std::vector<PeerId>& peers,
                          std::function<void(const Notes&)> told) const {
  ask_each(peers, wire::AskJobNotes{job}, notes_within, [told = std::move(told)](const Said& said) {
    Notes notes;
    for (const auto& [peer, answer] : said)
      if (const auto* known = std::get_if<wire::JobNotes>(&answer)) notes.emplace(peer, *known);
    told(notes);
  });
}

void Answering::ask_each(const std::vector<PeerId>& peers, const wire::Question& question,
                         Duration within, std::function<void(const Said&)> told) const {
  struct Round {
    Said said;
    std::size_t awaited;
    std::function<void(const Said&)> told;
    posix::Timer limit;

    void end() {
      if (const auto tell = std::exchange(told, nullptr)) tell(said);
    }
  };
  if (peers.empty()) return told({});
  const auto round = std::make_shared<Round>(Round{{}, peers.size(), std::move(told), {}});
  for (const PeerId peer : peers)
    static_cast<void>(context().cluster.far().ask(
        peer, question, guarded([round, peer](const Result<wire::Answer>& said) {
          if (said.ok()) round->said.emplace(peer, said.value());
          if (--round->awaited == 0) round->end();
        })));
  round->limit = context().local.loop.after(within, guarded([late = std::weak_ptr(round)] {
                                              if (const auto open = late.lock()) open->end();
                                            }));
}

ClientSession::ClientSession(ClientContext& context, std::uint64_t number, Caller caller,
                             std::function<void()> closed)
    : context_(context), number_(number), caller_(std::move(caller)), closed_(std::move(closed)) {}

ClientSession::~ClientSession() {
  actions_.record_pending();
  ticket_.drop();
  for (const auto& [question, work] : works_) work->end();
  works_.clear();
  context_.storage.pulls().release(number_);
}

net::Connection::Told ClientSession::told() {
  return {[this](std::string_view payload) { take(payload); },
          [this](const net::Closing& closing) {
            static_cast<void>(closing);
            closed_();
          },
          [this](bool high) {
            if (!high) go_on();
          }};
}

Status ClientSession::adopted(Result<net::Connection> connection) {
  if (!connection.ok()) return std::move(connection).error();
  connection_.emplace(std::move(connection).value());
  return success();
}

Status ClientSession::adopt(posix::Fd socket) {
  return adopted(net::Connection::adopt(context_.local.loop, std::move(socket), {}, told()));
}

/// Who has a key may still be up to no good, and holds a descriptor.
Status ClientSession::adopt(net::SecureSocket socket) {
  hello_is_due_ = true;
  net::ConnectionOptions options;
  if (caller_.rights == Caller::Rights::looking || caller_.rights == Caller::Rights::joining)
    options.queue_limit_bytes = observer_queue_bytes;
  return adopted(net::Connection::adopt(context_.local.loop, std::move(socket), options, told()));
}

void ClientSession::resume() {
  connection_->resume();
  if (hello_is_due_ && !greeted_)
    hello_deadline_ =
        context_.local.loop.after(client_hello_within, [closed = closed_] { closed(); });
}

void ClientSession::update_caller(Caller caller) {
  if (greeted_ && caller_.rights == Caller::Rights::none) return;
  const bool is_other_person =
      !submitter().person->empty() && caller.submitter.person != submitter().person;
  const bool must_close = greeted_ && (caller.rights != caller_.rights || is_other_person);
  caller_ = std::move(caller);
  if (!must_close) return;
  caller_.rights = Caller::Rights::none;
  while (!works_.empty()) end(works_.begin()->first);
  close_soon();
}

/// A client that does not read must not keep its connection.
void ClientSession::close_soon() {
  connection_->close_after_writing();
  close_deadline_ = context_.local.loop.after(seconds(1), [closed = closed_] { closed(); });
}

bool ClientSession::is_full() const {
  return connection_->queued_bytes() > net::ConnectionOptions{}.high_water_bytes;
}

void ClientSession::take(std::string_view payload) {
  auto message = wire::decode<wire::ClientMessage>(payload);
  if (!message.ok()) {
    refuse(0, message.error());
    return connection_->close_after_writing();
  }
  wire::Question& body = message.value().body;
  const std::uint32_t number = message.value().question;
  const auto* hello = std::get_if<wire::Hello>(&body);
  if (greeted_ == (hello != nullptr)) {
    refuse(number,
           Error{Code::invalid,
                 "protocol error: Hello must be the first message and must be sent only once"});
    return connection_->close_after_writing();
  }
  if (hello != nullptr) return greet(number, *hello);
  if (auto* data = std::get_if<wire::TunnelData>(&body)) {
    if (const auto work = works_.find(number); work != works_.end())
      work->second->tunnel_data(*data);
    return;
  }
  if (is_about_another(body)) return;
  // One that has the number already is not done, and goes on.
  if (const auto other = works_.find(number); other != works_.end()) {
    auto* more = std::get_if<wire::SendInput>(&body);
    if (more == nullptr || !other->second->input(*more))
      connection_->send(wire::encode(wire::PeerMessage{
          number,
          refusal(Error{Code::invalid,
                        "protocol error: a request with this number is still in progress"})}));
    return;
  }
  const OpenQuestion question = opened(number, body);
  // A job that is admitted now would silently lose every field above the first feature level.
  if (context_.is_settling() && (std::holds_alternative<wire::SubmitJob>(body) ||
                                 std::holds_alternative<wire::AskExplanation>(body)))
    return answer(question, wire::Again{"the worker is still starting"});
  if (const Status allowed = check_permission(caller_, body); !allowed.ok())
    return refuse(question, allowed.error());
  if (caller_.rights == Caller::Rights::worker)
    return work_on<WorkerRequest>(question, std::move(body));
  actions_.requested(number, body);
  dispatch(question, body);
}

/// One that everybody has let go of without an answer is to be asked again.
OpenQuestion ClientSession::opened(std::uint32_t number, const wire::Question& body) {
  if (wire::Course(body).is_silent()) return number;
  return {number, body, guarded([this, number] {
            context_.local.loop.at_end_of_turn(
                guarded([this, number] { answer(number, wire::Again{}); }));
          })};
}

void ClientSession::greet(const OpenQuestion& question, const wire::Hello& hello) {
  const std::optional<FeatureLevel> level = wire::common_level(hello);
  if (caller_.rights == Caller::Rights::none) {
    level_ = level.value_or(first_feature_level);
    answer(question, caller_.refusal);
    return close_soon();
  }
  answer(question, wire::own_hello());
  if (!level) return connection_->close_after_writing();
  level_ = *level;
  if (!came_from_here()) user_name_ = hello.user->substr(0, JobDescription::max_submitted_by_bytes);
  is_through_ssh_ = !caller_.remote && !hello.user->empty();
  greeted_ = true;
  hello_deadline_.cancel();
  if (caller_.rights == Caller::Rights::joining) {
    close_deadline_ = context_.local.loop.after(join_timeout, [this] { close_soon(); });
    return;  // a ticket fits the frame limit of a hello
  }
  connection_->set_frame_limit(caller_.rights == Caller::Rights::looking ? observer_frame_bytes
                                                                         : wire::frame_limit_bytes);
}

const std::string& ClientSession::user_name() {
  if (!submitter().person->empty()) return *submitter().person;
  // An isolated job connects as its owner, whose name on another machine only that job records.
  const ClusterState* state = context_.cluster.replicated().state();
  const PeerId self = context_.local.identity.peer;
  if (user_name_.empty() && state != nullptr && !caller_.remote &&
      (!came_from_here() || submitter().peer != self))
    for (const AttemptId id : state->placed_on(self))
      if (const JobRecord& job = *state->find_job(state->find_placed(id)->job);
          is_own(job, submitter()))
        user_name_ = *job.description->submitted_by;
  if (user_name_.empty() && came_from_here())
    user_name_ =
        probe::user_name(submitter().uid).substr(0, JobDescription::max_submitted_by_bytes);
  return user_name_;
}

/// What is said about an open question: it may be over by now.
bool ClientSession::is_about_another(const wire::Question& body) {
  const auto* taken = std::get_if<wire::Taken>(&body);
  const auto* signal = std::get_if<wire::SignalExec>(&body);
  if (taken == nullptr && signal == nullptr) return false;
  const std::uint32_t number = taken != nullptr ? taken->question : signal->question;
  if (signal != nullptr && signal->signal == 0) {  // the client has no interest in it any more
    end(number);
  } else if (const auto work = works_.find(number); work != works_.end()) {
    taken != nullptr ? work->second->taken(taken->bytes) : work->second->signal(signal->signal);
  }
  return true;
}

void ClientSession::dispatch(const OpenQuestion& question, wire::Question& body) {
  const auto now = [] { return posix::wall_clock(); };
  const auto change = [&](JobId job, Command command) {
    change_job(*this, question, job, std::move(command));
  };
  std::visit(
      Overloaded{
          [](const wire::Hello&) {},
          [](const wire::TunnelData&) {},
          [](const wire::Taken&) {},
          [](const wire::SignalExec&) {},
          [&](wire::AskChunks& asked) { trees.ask(question, asked); },
          [&](wire::PutChunks& asked) { trees.put(asked); },
          [&](wire::PutManifest& asked) { trees.put(asked); },
          [&](const wire::CommitTree&) { trees.commit(question); },
          [&](const wire::FetchManifest& asked) { trees.fetch(question, asked); },
          [&](wire::FetchChunks& asked) {
            if (caller().is_peer) context_.execution.replicator().note_served();
            *asked.results ? fetch_result_chunks(*this, question, asked)
                           : trees.fetch(question, asked);
          },
          [&](const wire::AskTree& asked) { trees.look_for(question, asked); },
          [&](const wire::AskParts& asked) { trees.tell_parts(question, asked); },
          [&](const wire::AskTransfers& asked) {
            answer(question, wire::Transfers{context_.storage.pulls().served(asked.trees)});
          },
          [&](const wire::AskData& asked) { tell_data(*this, question, asked); },
          [&](const wire::FindEnvironment& asked) { find_environment(*this, question, asked); },
          [&](const wire::KeepCopy& asked) { keep_copy(*this, question, asked); },
          [&](const wire::HandOver& asked) { adopt_results(*this, question, asked); },
          [&](const wire::AskSecrets& asked) { tell_secrets(*this, question, asked); },
          [&](wire::SubmitJob& asked) { submit_job(*this, question, asked); },
          [&](const wire::RerunJob& asked) { rerun_job(*this, question, asked); },
          [&](const wire::CancelJob& asked) {
            change(asked.job, command::Cancel{asked.job, asked.tasks, now()});
          },
          [&](const wire::HoldJob& asked) {
            change(asked.job, command::Hold{asked.job, now()});
          },
          [&](const wire::ReleaseJob& asked) {
            change(asked.job, command::Release{asked.job, now()});
          },
          [&](const wire::ModifyJob& asked) {
            change(asked.job, command::Modify{asked.job, asked.change, now()});
          },
          [&](const wire::WithdrawJob& asked) { withdraw_job(*this, question, asked); },
          [&](const wire::ForgetJob& asked) { forget_job(*this, question, asked); },
          [&](wire::Follow& asked) { follow_job(*this, question, asked); },
          [&](wire::FollowAttempt& asked) { follow_attempt(*this, question, asked); },
          [&](wire::WaitFor& asked) { wait_for_jobs(*this, question, asked); },
          [&](wire::SignalTask& asked) { signal_task(*this, question, asked); },
          [&](wire::SendInput& asked) { send_input(*this, question, asked); },
          [&](wire::ExecInTask& asked) { exec_in_task(*this, question, asked); },
          [&](wire::WatchRoutes& asked) { watch_routes(*this, question, asked); },
          [&](const wire::WakeService& asked) { wake_service(*this, question, asked); },
          [&](const wire::OpenTunnel& asked) { open_tunnel(*this, question, asked); },
          [&](wire::AskResults& asked) { tell_results(*this, question, asked); },
          [&](wire::FetchFile& asked) { fetch_file(*this, question, asked); },
          [&](wire::ForgetFiles& asked) { forget_files(*this, question, asked); },
          [&](wire::ListJobs& asked) { list_jobs(*this, question, asked); },
          [&](const wire::AskJobNotes& asked) { tell_notes(*this, question, asked); },
          [&](wire::AskKeptJobs& asked) { tell_kept_jobs(*this, question, asked); },
          [&](const wire::AskCluster&) { tell_cluster(*this, question); },
          [&](const wire::AskExplanation& asked) { tell_explanation(*this, question, asked); },
          [&](const wire::InviteMember& asked) { invite_member(*this, question, asked); },
          [&](const wire::RedeemTicket& asked) { redeem_ticket(*this, question, asked); },
          [&](const wire::EnrolMachine& asked) { enrol_machine(*this, question, asked); },
          [&](const wire::RevokeMember& asked) { revoke_member(*this, question, asked); },
          [&](const wire::RotateKey& asked) { rotate_key(*this, question, asked); },
          [&](const wire::AskMembers&) { tell_members(*this, question); },
          [&](const wire::AskAuditTrail&) { tell_audit_trail(*this, question); },
          [&](const wire::AskTrustedMachines&) { tell_trusted_machines(*this, question); },
          [&](const wire::AskGangKey& asked) {
            answer(question, wire::SecretsAre{{{"", own_gang_key(context_.cluster.mesh().options(),
                                                                 asked.gang)}}});
          },
          [&](const wire::SetQuota& asked) { set_quota(*this, question, asked); },
          [&](const wire::AddPool& asked) { add_pool(*this, question, asked); },
          [&](const wire::ControlPool& asked) { control_pool(*this, question, asked); },
          [&](const wire::AskPools&) { list_pools(*this, question); },
          [&](const wire::AskPoolLog& asked) { read_pool_log(*this, question, asked); },
          [&](const wire::AskUsage&) { report_usage(*this, question); },
          [&](const wire::AskLoad& asked) { report_load(*this, question, asked); },
          [&](const wire::AskResources& asked) { report_resources(*this, question, asked); },
          [&](const wire::KeepResources& asked) { keep_resources(*this, question, asked); },
          [&](const wire::AskStatistics&) { report_statistics(*this, question); },
          [&](const wire::AskHealth&) { tell_health(*this, question); },
          [&](wire::DrainPeer& asked) { drain_peer(*this, question, asked); },
          [&](wire::ResumePeer& asked) { resume_peer(*this, question, asked); },
          [&](wire::ForgetPeer& asked) { forget_peer(*this, question, asked); },
          [&](const wire::RecoverCluster&) { recover_cluster(*this, question); },
          [&](const wire::LeaveCluster& asked) { leave_cluster(*this, question, asked); }},
      body);
}

void ClientSession::answer(const OpenQuestion& question, wire::Answer answer) {
  actions_.answered(question, answer);
  const wire::PeerMessage message{question, std::move(answer)};
  Result<std::string> encoded = wire::encode_reply(message, level_);
  if (!encoded.ok())
    return refuse(question, Error{Code::unsupported, "this client is too old for the response: " +
                                                         encoded.error().message +
                                                         ". Upgrade it to gpl " GPL_VERSION});
  std::string payload = std::move(encoded).value();
  if (payload.size() > wire::frame_limit_bytes)
    return refuse(question,
                  Error{Code::too_large, "response too large (" + format_file_size(payload.size()) +
                                             "). Select fewer jobs or files"});
  connection_->send(std::move(payload));
  if (question.answered(message.body)) end(question);
}

/// What works on it may be what says so: it goes at the end of the turn.
void ClientSession::end(std::uint32_t question) {
  auto node = works_.extract(question);
  if (node.empty()) return;
  node.mapped()->end();
  if (ended_.empty()) context_.local.loop.at_end_of_turn(guarded([this] { ended_.clear(); }));
  ended_.push_back(std::move(node.mapped()));
}

void ClientSession::go_on() {
  std::vector<std::uint32_t> questions;
  for (const auto& [question, work] : works_) questions.push_back(question);
  for (const std::uint32_t question : questions)
    if (const auto work = works_.find(question); work != works_.end()) work->second->go_on();
}

void ClientSession::hand_on(const OpenQuestion& question, PeerId peer, wire::Question body) {
  work_on<RelayedAnswer>(question, peer, std::move(body));
}

bool ClientSession::keeper_answers(const OpenQuestion& question) {
  const bool answers = context_.execution.keeper().connected();
  if (!answers)
    refuse(question,
           Error{Code::busy,
                 "the worker's job supervisor (keeper) is still starting. Try again in a moment"});
  return answers;
}

const ClusterState* ClientSession::state_for(const OpenQuestion& question) {
  const ClusterState* state = context_.cluster.replicated().state();
  if (state == nullptr)
    refuse(question, context_.cluster.consensus().failure().value_or(
                         Error{Code::busy, "the peer is starting"}));
  return state;
}

const JobRecord* ClientSession::job_for(const OpenQuestion& question, JobId id, bool to_change) {
  const ClusterState* state = state_for(question);
  if (state == nullptr) return nullptr;
  const JobRecord* job = state->find_job(id);
  const std::string name = name_of_job(id);
  if (job == nullptr && !is_forgotten(*state, id) && context_.cluster.consensus().may_lag()) {
    refuse(question, Error{Code::busy, "this peer has no record of " + name + " yet"});
  } else if (job == nullptr) {
    refuse(question, Error{Code::not_found, "there is no " + name});
  } else if (to_change && !has_every_right() && !is_own(*job, submitter())) {
    refuse(question,
           Error{Code::denied,
                 "permission denied: " + name +
                     " belongs to another user. Only that user or an administrator can do this"});
    return nullptr;
  }
  return job;
}

bool ClientSession::may_use(const OpenQuestion& question, const JobRecord& job) {
  if (!is_service(*job.description)) return may_change(question, job.id);
  // A worker reaches the replicas on its own machine through its own socket.
  const bool is_for_local_job =
      caller_.rights == Caller::Rights::worker_account &&
      uses_service(*context_.cluster.replicated().state(), context_.local.identity.peer, job.id);
  if (has_every_right() || caller_.is_peer || is_for_local_job || is_own(job, submitter()))
    return true;
  refuse(question,
         Error{Code::denied,
               "permission denied: service " + job.description->spec.name +
                   " belongs to another user. Only that user or an administrator can use it"});
  return false;
}

std::optional<PeerId> ClientSession::worker_of(JobId job, std::optional<TaskId> task) const {
  const ClusterState* state = context_.cluster.replicated().state();
  if (caller_.is_peer || state == nullptr) return std::nullopt;
  for (const AttemptId id : state->placed_of(job)) {
    const PlacedTasks& placed = *state->find_placed(id);
    if (has_task(placed.tasks, task.value_or(TaskId{})) &&
        placed.peer != context_.local.identity.peer)
      return placed.peer;
  }
  return std::nullopt;
}

}  // namespace gpl::peer
