#include "peer/clients/client_session.h"

#include <algorithm>
#include <utility>

#include "gpl/core/one_of.h"
#include "gpl/core/text.h"
#include "gpl/posix/clock.h"
#include "gpl/probe/machine.h"
#include "gpl/wire/codec.h"
#include "gpl/wire/frame.h"
#include "gpl/wire/hello.h"
#include "peer/clients/admission.h"
#include "peer/clients/answers.h"

namespace gpl::peer {
namespace {

constexpr Duration client_hello_within = seconds(5);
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
  if (caller_.rights == Caller::Rights::looking) options.queue_limit_bytes = observer_queue_bytes;
  return adopted(net::Connection::adopt(context_.local.loop, std::move(socket), options, told()));
}

void ClientSession::resume() {
  connection_->resume();
  if (hello_is_due_ && !greeted_)
    hello_deadline_ =
        context_.local.loop.after(client_hello_within, [this] { connection_->close(); });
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
  if (may_ask(body)) return dispatch(question, body);
  refuse(question,
         Error{Code::denied,
               caller_.rights == Caller::Rights::looking
                   ? "permission denied: an observer key can only view "
                     "status. Use a client key or the cluster key"
                   : "permission denied: this request needs the cluster key. This machine has only "
                     "a client key, or your account is not the worker's. Run the command on a "
                     "machine of the cluster, as the user who started its worker"});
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
  answer(question, wire::own_hello());
  const std::optional<FeatureLevel> level = wire::common_level(hello);
  if (!level) return connection_->close_after_writing();
  level_ = *level;
  if (!came_from_here()) user_name_ = hello.user->substr(0, JobDescription::max_submitted_by_bytes);
  greeted_ = true;
  hello_deadline_.cancel();
  connection_->set_frame_limit(caller_.rights == Caller::Rights::looking ? observer_frame_bytes
                                                                         : wire::frame_limit_bytes);
}

const std::string& ClientSession::user_name() {
  if (user_name_.empty() && came_from_here())
    user_name_ =
        probe::user_name(submitter().uid).substr(0, JobDescription::max_submitted_by_bytes);
  return user_name_;
}

bool ClientSession::may_ask(const wire::Question& body) const {
  const auto* chunks = std::get_if<wire::FetchChunks>(&body);
  const bool is_of_peers = std::holds_alternative<wire::FollowAttempt>(body) ||
                           std::holds_alternative<wire::FetchManifest>(body) ||
                           (chunks != nullptr && !*chunks->results) ||
                           std::holds_alternative<wire::AskParts>(body) ||
                           std::holds_alternative<wire::AskJobNotes>(body) ||
                           std::holds_alternative<wire::AskKeptJobs>(body) ||
                           std::holds_alternative<wire::KeepCopy>(body) ||
                           std::holds_alternative<wire::AskSecrets>(body);
  if (is_of_peers) return caller_.is_peer;
  if (std::holds_alternative<wire::AskHealth>(body)) return has_every_right() || came_from_here();
  if (std::holds_alternative<wire::AskData>(body)) return has_every_right();
  if (caller_.rights != Caller::Rights::looking) return true;
  return std::holds_alternative<wire::ListJobs>(body) ||
         std::holds_alternative<wire::AskCluster>(body) ||
         std::holds_alternative<wire::AskUsage>(body) ||
         std::holds_alternative<wire::AskExplanation>(body);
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
          [&](const wire::SetQuota& asked) { set_quota(*this, question, asked); },
          [&](const wire::AskUsage&) { report_usage(*this, question); },
          [&](const wire::AskHealth&) { tell_health(*this, question); },
          [&](wire::DrainPeer& asked) { drain_peer(*this, question, asked); },
          [&](wire::ResumePeer& asked) { resume_peer(*this, question, asked); },
          [&](wire::ForgetPeer& asked) { forget_peer(*this, question, asked); },
          [&](const wire::RecoverCluster&) { recover_cluster(*this, question); },
          [&](const wire::LeaveCluster& asked) { leave_cluster(*this, question, asked); }},
      body);
}

void ClientSession::answer(const OpenQuestion& question, wire::Answer answer) {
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
           Error{Code::denied, "permission denied: " + name +
                                   " belongs to another user. Only that user, the worker's account "
                                   "or a holder of the cluster key can do this"});
    return nullptr;
  }
  return job;
}

bool ClientSession::may_use(const OpenQuestion& question, const JobRecord& job) {
  if (!is_service(*job.description)) return may_change(question, job.id);
  if (has_every_right() || is_own(job, submitter())) return true;
  refuse(question, Error{Code::denied, "permission denied: service " + job.description->spec.name +
                                           " belongs to another user. Only that user, the worker's "
                                           "account or a holder of the cluster key can use it"});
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
