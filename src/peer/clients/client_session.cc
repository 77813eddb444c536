#include "peer/clients/client_session.h"

#include <algorithm>
#include <utility>

#include "gpl/auth/device_proof.h"
#include "gpl/core/owner.h"
#include "gpl/core/text.h"
#include "gpl/core/unknown_queue.h"
#include "gpl/core/worker_role.h"
#include "gpl/posix/descendants.h"
#include "gpl/probe/machine.h"
#include "gpl/wire/codec.h"
#include "gpl/wire/frame.h"
#include "peer/clients/jobs/admission.h"
#include "peer/clients/members/device_history.h"

namespace gpl::peer {
namespace {

constexpr Duration client_hello_within = seconds(5);
constexpr Duration join_timeout = seconds(90);
constexpr std::size_t observer_frame_bytes = std::size_t{64} * 1024;  // its questions are short
constexpr std::size_t observer_queue_bytes = std::size_t{2} * 1024 * 1024;

/// A question that another peer answers. What that says is handed on as it comes.
class RelayedAnswer : public AnsweringWith<SessionContext> {
 public:
  RelayedAnswer(ClientSession& session, OpenQuestion question, const SessionContext& context,
                PeerId peer, wire::Question body)
      : AnsweringWith(session, std::move(question), context), peer_(peer), body_(std::move(body)) {}
  ~RelayedAnswer() override { context().far.forget(number_); }

  void begin() override {
    number_ = context().far.ask(peer_, body_,
                                [this](Result<wire::Answer> answer) { told(std::move(answer)); });
  }
  void taken(std::uint64_t bytes) override { context().far.say(number_, wire::Taken{0, bytes}); }
  void signal(std::int32_t number) override {
    context().far.say(number_, wire::SignalExec{0, number});
  }
  bool input(wire::SendInput& more) override {
    context().far.say(number_, std::move(more));
    return true;
  }

 private:
  /// A peer that cannot be reached refuses it, in words that name it. What it puts off is put off
  /// here: the client asks again, and by then another peer may be the one to ask.
  void told(Result<wire::Answer> said) {
    if (said.ok()) return answer(std::move(said).value());
    const std::string why = "peer " + context().names.of(peer_) + ": " + said.error().message;
    if (said.error().code == Code::busy) return answer(wire::Again{why});
    answer(wire::Refused{125, why, {}});
  }

  PeerId peer_;
  wire::Question body_;
  FarSessions::Number number_ = 0;
};

Error outdated_client(const wire::Hello& hello) {
  return {Code::unsupported,
          "the peer runs gpl " GPL_VERSION ", but this client is gpl " + hello.version +
              ". Upgrade the client: install gpl " GPL_VERSION
              ", or in a Python environment run 'pip install gpulayer-" GPL_VERSION "-*.whl'"};
}

template <class... Requests>
bool holds_any(const wire::Question& request) {
  return (std::holds_alternative<Requests>(request) || ...);
}

/// Whether the response depends on what earlier commands have done to the replicated state. A
/// request about a single job follows the ListJobs that has selected the job.
bool needs_current_state(const wire::Question& request) {
  using namespace wire;
  // Without a query, it only tests that the peer responds.
  if (const auto* list = std::get_if<ListJobs>(&request)) return !list->queries.empty();
  return holds_any<AskQueue, AskCluster, AskExplanation, AskStatistics, AskLoad, AskData, AskUsage,
                   AskMembers, AskAuditTrail, AskTrustedMachines, InviteMember, RevokeMember,
                   SetQuota, AskPools, AskPoolLog, ControlPool, ClearHome, DrainPeer, ResumePeer,
                   ForgetPeer, ChangeRules, LeaveCluster>(request);
}

}  // namespace

/// Dispatches a client's request once the state is current, or once it is clear that no leader will
/// confirm that.
class ClientSession::CurrentRead : public AnsweringWith<SessionContext> {
 public:
  CurrentRead(ClientSession& session, OpenQuestion question, const SessionContext& context,
              wire::Question body)
      : AnsweringWith(session, std::move(question), context), body_(std::move(body)) {}

  void begin() override {
    context().reads.await(guarded([this](bool is_current) {
      // Tools that poll `squeue` take an unlisted job for a completed one.
      if (!is_current && std::holds_alternative<wire::AskQueue>(body_) &&
          context().replicated.state() != nullptr)
        return refuse({Code::io,
                       "the cluster's leader has not confirmed that this peer's list of jobs is "
                       "current. See 'gpl peers'"});
      session().end(question());
      context().dispatch(session(), question(), body_);
    }));
  }

 private:
  wire::Question body_;
};

/// Dispatches a worker's request once the state shows that its jobs need it. The worker may have
/// learned of its assignment before this peer.
class ClientSession::WorkerRequest : public AnsweringWith<SessionContext> {
 public:
  WorkerRequest(ClientSession& session, OpenQuestion question, const SessionContext& context,
                wire::Question body)
      : AnsweringWith(session, std::move(question), context), body_(std::move(body)) {}

  void begin() override {
    constexpr int max_polls = 300;
    const ClusterState* state = context().replicated.state();
    if (state != nullptr && is_needed_by_worker(*state, session().caller().worker, body_)) {
      session().end(question());
      return context().dispatch(session(), question(), body_);
    }
    if (++polls_ > max_polls || (state != nullptr && !context().replicated.consensus().may_lag()))
      return refuse({Code::denied, "permission denied: no job of this worker needs that"});
    poll_ = context().local.loop.after(milliseconds(10), guarded([this] { begin(); }));
  }

 private:
  wire::Question body_;
  int polls_ = 0;
  posix::Timer poll_;
};

ClientSession::ClientSession(const SessionContext& context, std::uint64_t number, Caller caller,
                             std::function<void()> closed)
    : trees(*this, context.trees),
      context_(context),
      number_(number),
      caller_(std::move(caller)),
      closed_(std::move(closed)),
      reads_({context.local.loop, context.read_budget,
              [this] { return connection_->queued_bytes(); },
              [this](ReadQueue::Request& read) { start_read(read); }}) {}

ClientSession::~ClientSession() {
  actions_.record_pending();
  ticket_.drop();
  for (const auto& [question, work] : works_) work->end();
  works_.clear();
  context_.call_owners.forget(number_);
  context_.pulls.release(number_);
}

net::Connection::Told ClientSession::told() {
  return {
      [this](std::string_view payload) { take(payload); },
      [this](const net::Closing& closing) {
        if (closing.cause == net::CloseCause::peer || closing.cause == net::CloseCause::cut_short)
          context_.call_owners.abandon(number_, crosses_network() || !came_from_here());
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

bool ClientSession::ensure_caught_up(const OpenQuestion& question) {
  context_.replicated.note_client();
  if (!context_.replicated.is_open() || !context_.replicated.consensus().is_catching_up())
    return true;
  answer(question, wire::Again{});
  return false;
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
  auto message = wire::decode<wire::ClientMessage>(payload, connection_->frame_owner());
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
  if (const auto* proof = std::get_if<wire::ProveDevice>(&body)) return identify_device(*proof);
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
  // A job would be judged against a cluster without resources.
  if (context_.is_settling() && (std::holds_alternative<wire::SubmitJob>(body) ||
                                 std::holds_alternative<wire::AskExplanation>(body)))
    return answer(question, wire::Again{"the worker is still starting"});
  if (const Status allowed = check_permission(caller_, body); !allowed.ok())
    return refuse(question, allowed.error());
  if (!ReadQueue::applies_to(body)) return start(question, body);
  if (reads_.declines(body)) return answer(question, wire::Again{});
  reads_.add({question, std::move(body)});
}

void ClientSession::start(const OpenQuestion& question, wire::Question& body) {
  if (caller_.rights == Caller::Rights::worker)
    return work_on<WorkerRequest>(question, context_, std::move(body));
  actions_.requested(question, body);
  if (!caller_.is_peer && needs_current_state(body))
    return work_on<CurrentRead>(question, context_, std::move(body));
  context_.dispatch(*this, question, body);
}

void ClientSession::start_read(ReadQueue::Request& read) {
  // A client may have used the number again meanwhile.
  works_.contains(read.first) ? reads_.finished(read.first) : start(read.first, read.second);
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
  if (!hello.is_compatible()) {
    // The side with the later release knows the upgrade step, and words the message.
    hello.newest_protocol > wire::protocol ? answer(question, wire::Hello{})
                                           : refuse(question, outdated_client(hello));
    return close_soon();
  }
  if (caller_.rights == Caller::Rights::none) {
    answer(question, caller_.refusal);
    return close_soon();
  }
  wire::Hello own;
  is_through_ssh_ = !caller_.remote && !hello.user->empty();
  if (is_through_ssh_)
    own.challenge = auth::bytes_of(challenge_.emplace(auth::draw_key_pair()).public_half);
  answer(question, std::move(own));
  if (!came_from_here()) user_name_ = hello.user->substr(0, JobDescription::max_submitted_by_bytes);
  greeted_ = true;
  hello_deadline_.cancel();
  if (caller_.rights == Caller::Rights::joining) {
    close_deadline_ = context_.local.loop.after(join_timeout, [this] { close_soon(); });
    return;  // a ticket fits the frame limit of a hello
  }
  connection_->set_frame_limit(caller_.rights == Caller::Rights::looking ? observer_frame_bytes
                                                                         : wire::frame_limit_bytes);
  // An import may take longer than a client waits for the hello.
  if (const auto& start = context_.local.start_imports;
      start && start(guarded([this] { connection_->resume(); })))
    connection_->pause();
}

/// A false proof leaves the caller with the jobs of its login.
void ClientSession::identify_device(const wire::ProveDevice& message) {
  const std::optional<auth::KeyPair> challenge = std::exchange(challenge_, std::nullopt);
  if (!challenge || !auth::verify_device(*challenge, message.key, message.proof)) return;
  caller_.submitter.device = auth::name_of(auth::key_of_bytes(message.key));
  const ClusterState* state = context_.replicated.known_state();
  if (state == nullptr) return;
  DeviceHistory history = find_device_history(*state, *submitter().device);
  // A quota that an administrator has set for this login still applies.
  if (const std::string name = user_name();
      history.person != name && state->accounts().account_of(name, {}).settings == QuotaSettings())
    caller_.submitter.counted_as = history.person;
  // The device may have lost those logins since, so they must not add any right.
  if (has_every_right()) other_logins_ = std::move(history.logins);
}

bool ClientSession::owns(const JobRecord& job) const {
  return is_own(job, submitter(), other_logins_);
}

bool ClientSession::is_from_job() {
  constexpr int max_depth = 64;
  pid_t pid = caller_.pid;
  for (int depth = 0; !is_from_job_; ++depth, pid = posix::parent_of(pid).value_or(0))
    if (pid <= 1 || depth == max_depth)
      is_from_job_ = false;
    else if (const auto name = posix::process_name(pid);
             name == "gpl-keeper" || name == "gpl-guard-host")
      is_from_job_ = true;
  return *is_from_job_;
}

const std::string& ClientSession::user_name() {
  if (!submitter().person->empty()) return *submitter().person;
  const ClusterState* state = context_.replicated.state();
  if (!caller_.user_name.empty()) {
    // A quota that is stored under a directory user's number still applies.
    user_name_ = "uid " + std::to_string(submitter().uid);
    const ClusterState* known = context_.replicated.known_state();
    const bool has_old_quota =
        known != nullptr &&
        known->accounts().account_of(user_name_, {}).settings != QuotaSettings();
    return has_old_quota ? user_name_ : caller_.user_name;
  }
  // An isolated job connects as its owner, whose name on another machine only that job records.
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

void ClientSession::answer(const OpenQuestion& question, wire::Answer answer) {
  reads_.finished(question);
  actions_.answered(question, answer);
  const wire::PeerMessage message{question, std::move(answer)};
  ByteChain payload = wire::encode_chain(message);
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
  work_on<RelayedAnswer>(question, context_, peer, std::move(body));
}

const ClusterState* ClientSession::state_for(const OpenQuestion& question) {
  const ClusterState* state = context_.replicated.state();
  if (state == nullptr)
    refuse(question, context_.replicated.consensus().failure().value_or(
                         Error{Code::busy, "the peer is starting"}));
  return state;
}

const ClusterState* ClientSession::complete_state_for(const OpenQuestion& question) {
  const ClusterState* state = state_for(question);
  if (state == nullptr || context_.replicated.consensus().has_caught_up()) return state;
  if (context_.replicated.consensus().leader() == PeerId{})
    refuse(question, unknown_queue_error());
  else
    answer(question, wire::Again{"the peer is catching up with the leader"});
  return nullptr;
}

const JobRecord* ClientSession::job_for(const OpenQuestion& question, JobId id, bool to_change) {
  const ClusterState* state = state_for(question);
  if (state == nullptr) return nullptr;
  const JobRecord* job = state->find_job(id);
  const std::string name = name_of_job(id);
  if (job == nullptr && !is_forgotten(*state, id) && context_.replicated.consensus().may_lag()) {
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
      uses_service(*context_.replicated.state(), context_.local.identity.peer, job.id);
  if (has_every_right() || caller_.is_peer || is_for_local_job || is_own(job, submitter()))
    return true;
  refuse(question,
         Error{Code::denied,
               "permission denied: service " + job.description->spec.name +
                   " belongs to another user. Only that user or an administrator can use it"});
  return false;
}

std::optional<PeerId> ClientSession::worker_of(JobId job, std::optional<TaskId> task) const {
  const ClusterState* state = context_.replicated.state();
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
