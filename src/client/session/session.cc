#include "gpl/client/session.h"

#include <fcntl.h>
#include <sodium/randombytes.h>
#include <unistd.h>

#include <algorithm>
#include <cassert>
#include <csignal>
#include <format>
#include <ranges>

#include "gpl/auth/device_proof.h"
#include "gpl/client/job_words.h"
#include "gpl/core/text.h"
#include "gpl/posix/machine_info.h"
#include "gpl/posix/spawn.h"
#include "gpl/probe/machine.h"
#include "gpl/wire/codec.h"

namespace gpl::client {
namespace {

constexpr Duration first_backoff = milliseconds(20);
constexpr Duration longest_backoff = milliseconds(500);
/// Sites ban addresses that connect to sshd too often.
constexpr Duration longest_ssh_backoff = seconds(10);
constexpr Duration dial_limit = seconds(2);
/// The head start of an address over the next one (RFC 8305 section 5).
constexpr Duration dial_stagger = milliseconds(250);
/// Most logins over a shared connection take less, and so cause no probe.
constexpr Duration probe_delay = seconds(1);
constexpr Duration probe_stagger = milliseconds(500);
constexpr Duration hello_limit = seconds(10);
constexpr Duration silence = seconds(1);  // of waiting that is not worth a word
constexpr int most_silent_looks = 3;

Duration sum(Duration one, Duration other) { return milliseconds(one.count_ms + other.count_ms); }

std::string request_key(const wire::Question& question) {
  return wire::encode(wire::ClientMessage{0, question});
}

/// A job must not be made twice, nor refused when it was made.
void note_asked_before(wire::Question& question) {
  if (auto* submit = std::get_if<wire::SubmitJob>(&question)) submit->again = true;
  if (auto* rerun = std::get_if<wire::RerunJob>(&question)) rerun->again = true;
  if (auto* cancel = std::get_if<wire::CancelJob>(&question)) cancel->kills = false;
}

Error version_mismatch(const wire::Hello& peer, bool is_private_queue) {
  const std::string version = printable(peer.version);
  std::string fix = "Install gpl " + version + " here";
  if (peer.newest_protocol < wire::protocol)
    fix = is_private_queue
              ? "Run 'gpl worker restart', which keeps its jobs"
              : "Install gpl " GPL_VERSION
                " on each machine of the cluster and run 'gpl worker restart' there. For ssh:// "
                "hosts, 'gpl init --upgrade' does both";
  return {Code::unsupported,
          std::format("{} runs gpl {}, but this command is gpl " GPL_VERSION ". {}",
                      is_private_queue ? "your private queue" : "the peer", version, fix)};
}

}  // namespace

Error refusal(const wire::Refused& refused) {
  Error error{refused.exit_code == 2 ? Code::invalid : Code::unsupported, refused.message};
  if (!refused.explanation) return error;
  const Explanation& why = *refused.explanation;
  // The headline has the reason only if it is the same for all peers that --on allows.
  constexpr std::size_t max_listed = 8;
  std::vector<std::string> lines;
  std::set<std::string> reasons;
  for (const PeerAnswer& peer : why.peers) {
    if (std::ranges::count(peer.fit.reasons, ReasonCode::other_peer, &Reason::code) > 0) continue;
    lines.push_back("\n  " + peer.peer + "  " + peer.why);
    reasons.insert(peer.why);
  }
  std::ranges::sort(lines);
  if (lines.size() > max_listed) {
    lines.resize(max_listed);
    lines.emplace_back("\n  for the other peers, pass --explain");
  }
  if (why.verdict == Verdict::never && reasons.size() > 1) error.message += joined(lines, "");
  if (!why.nearest.empty() && error.message.find(why.nearest) == std::string::npos) {
    error.message += "\nclosest match: " + why.nearest;
  }
  if (why.verdict == Verdict::never && error.message.find("--allow-pending") == std::string::npos) {
    error.message += "\nto queue the job until a suitable machine joins, pass --allow-pending";
  }
  return error;
}

Asked& Asked::operator=(Asked&& other) noexcept {
  if (this == &other) return *this;
  forget();
  session_ = std::exchange(other.session_, nullptr);
  number_ = other.number_;
  return *this;
}

void Asked::forget() {
  if (session_ != nullptr) session_->forget(number_);
}

void Asked::give_up() {
  forget();
  if (session_ != nullptr) session_->say(number_, wire::SignalExec{number_, 0});
}

Session::Session(std::unique_ptr<posix::Loop> loop, PeerPlace place, const Voice& voice)
    : loop_(std::move(loop)),
      place_(std::move(place)),
      places_(place_.sockets, place_.addresses, place_.ssh_hosts),
      voice_(voice),
      backoff_(first_backoff) {
  assert(place_.addresses.empty() || place_.proof);
}

Result<std::unique_ptr<Session>> Session::connect(PeerPlace place, const Voice& voice) {
  Result<std::unique_ptr<posix::Loop>> loop = posix::Loop::create();
  if (!loop.ok()) return std::move(loop).error();
  std::unique_ptr<Session> session(new Session(std::move(loop).value(), std::move(place), voice));
  session->dial();
  Status connected = session->run_until([&] { return session->greeted_; });
  if (!connected.ok()) return std::move(connected).error();
  return session;
}

Asked Session::ask(wire::Question question, Told told, Anew anew) {
  const std::uint32_t number = next_question_++;
  if (auto found = prefetched_.empty() ? decltype(prefetched_)::node_type()
                                       : prefetched_.extract(request_key(question)))
    for (wire::Answer& answer : found.mapped())
      loop_->post([this, number, answer = std::move(answer)]() mutable {
        deliver(number, std::move(answer));
      });
  else
    say(number, question);
  const wire::Course course(question);
  outstanding_.insert_or_assign(
      number,
      Outstanding{std::move(question), course, std::move(told), std::move(anew), greeted_, {}, {}});
  return {*this, number};
}

void Session::set_job(JobId job) { job_ = job; }

void Session::collect_for(Duration time) {
  if (!collecting_.pending()) collecting_ = loop_->after(time, [this] { send_collected(); });
}

void Session::send_collected() {
  collecting_.cancel();
  for (ByteChain& payload : std::exchange(collected_, {}))
    if (greeted_) connection_->send(std::move(payload));
}

void Session::prefetch(const std::vector<wire::Question>& questions) {
  prefetched_.clear();
  if (questions.size() < 2) return;
  std::vector<std::vector<wire::Answer>> answers(questions.size());
  std::vector<Asked> open;
  open.reserve(questions.size());
  for (std::size_t i = 0; i < questions.size(); ++i)
    open.push_back(ask(
        questions[i],
        [&answers, i](wire::Answer&& answer) { answers[i].push_back(std::move(answer)); },
        [&, i] {
          answers[i].clear();
          return questions[i];
        }));
  const auto is_open = [this](const Asked& asked) { return outstanding_.contains(asked.number()); };
  if (!run_until([&] { return std::ranges::none_of(open, is_open); }).ok()) return;
  for (std::size_t i = 0; i < questions.size(); ++i)
    prefetched_.emplace(request_key(questions[i]), std::move(answers[i]));
}

void Session::forget(std::uint32_t question) { outstanding_.erase(question); }

Status Session::run_until(const std::function<bool()>& done) {
  constexpr Duration long_enough = seconds(3600);
  while (!done()) {
    if (lost_) return *lost_;
    (void)loop_->run_one(long_enough);
  }
  return success();
}

Result<wire::Answer> Session::ask_once(wire::Question question) {
  std::optional<wire::Answer> answer;
  const Asked asked =
      ask(std::move(question), [&](wire::Answer&& told) { answer.emplace(std::move(told)); });
  Status waited = run_until([&] { return answer.has_value(); });
  if (!waited.ok()) return std::move(waited).error();
  return std::move(*answer);
}

Error Session::unexpected(const wire::Answer& answer) {
  if (const auto* refused = std::get_if<wire::Refused>(&answer)) return refusal(*refused);
  return Error{Code::io, "unexpected response from the peer (type " +
                             std::to_string(answer.index()) + "). Please report this as a bug"};
}

Status Session::do_it(wire::Question question) {
  Result<wire::Done> done = ask_for<wire::Done>(std::move(question));
  return done.ok() ? success() : Status(std::move(done).error());
}

void Session::insist(const wire::Question& question) {
  constexpr unsigned day_seconds = 86400;
  bool is_done = false;
  bool is_late = false;
  const Asked asked = ask(question, [&](wire::Answer&&) { is_done = true; });
  const posix::Timer limit = loop_->after(silence, [&] { is_late = true; });
  (void)run_until([&] { return is_done || is_late; });
  if (is_done) return;
  // The resolver of macOS can crash in a forked child.
  if (posix::is_macos()) place_.addresses = places_.numeric_addresses();
  if (const pid_t pid = ::fork(); pid != 0)
    return voice_.complain(
        "the cluster does not respond. " +
        (pid > 0 ? "Background process " + std::to_string(pid) + " will cancel " +
                       (job_ ? name_of_job(*job_) : "the job") + " when it responds again"
                 : std::string("The job may still be running. Stop it later with 'gpl cancel'")));
  ::setsid();
  posix::set_process_title("gpl-cancel");
  ::randombytes_close();  // On macOS, libsodium may have /dev/urandom open.
  posix::close_descriptors_but({});
  for (const int stream : {0, 1, 2}) ::close(stream);
  (void)posix::open_missing_stdio();
  sigset_t none;
  sigemptyset(&none);
  ::sigprocmask(SIG_SETMASK, &none, nullptr);
  ::alarm(day_seconds);
  place_.patience = place_.patience_again = seconds(day_seconds);
  const Result<std::unique_ptr<Session>> own = connect(place_, voice_);
  ::_exit(own.ok() && own.value()->do_it(question).ok() ? 0 : 1);
}

Status Session::flush(std::size_t at_most_bytes) {
  send_collected();
  return run_until([&] { return !greeted_ || connection_->queued_bytes() <= at_most_bytes; });
}

void Session::say(std::uint32_t question, wire::Question body) {
  if (!greeted_) return;
  ByteChain payload = wire::encode_chain(wire::ClientMessage{question, std::move(body)});
  if (payload.size() <= wire::frame_limit_bytes)
    return collecting_.pending() ? collected_.push_back(std::move(payload))
                                 : connection_->send(std::move(payload));
  wire::Refused refused;
  refused.message = "request too large: " + std::to_string(payload.size()) +
                    " bytes (the limit is " + std::to_string(wire::frame_limit_bytes) +
                    "). Put long argument lists into a file";
  loop_->post([this, question, refused] { deliver(question, wire::Answer(refused)); });
}

/// Starts the round's next attempt. Earlier ones continue, and the first to connect is used.
void Session::dial() {
  next_dial_.cancel();
  const bool is_alone = dials_.empty();
  if (!is_alone && !places_.has_next()) return;
  const std::optional<Places::Place> place = places_.next();
  if (!place) return try_later();
  if (is_alone) dialed_at_ = loop_->now();
  const auto done = [this, place](auto made) { dialed(*place, std::move(made)); };
  if (const auto* socket = std::get_if<std::string>(&*place)) {
    dialer_ = net::Dialer::unix_socket(*loop_, *socket, dial_limit, done);
    return;
  }
  Dial& attempt = dials_.emplace_back(*place);
  if (const auto* address = std::get_if<net::PeerAddress>(&*place)) {
    attempt.dialer.emplace(*loop_, *address, place_.proof->call(), dial_limit, done);
    next_dial_ = loop_->after(dial_stagger, [this] { dial(); });
    return;
  }
  Result<SshHost> host = place_.configure_ssh(std::get<SshAddress>(*place));
  if (!host.ok()) return dialed<posix::Fd>(*place, std::move(host).error());
  if (!is_alone) return probe(attempt, host.value());
  log_in(attempt, std::move(host).value());
  // A slow ssh may be at a prompt. Only a probe distinguishes that from a dead host.
  if (places_.has_next())
    next_dial_ = loop_->after(probe_delay, [this, &attempt] { probe(attempt, *ssh_); });
}

/// Ends the previous ssh first, so that two never prompt at once.
void Session::log_in(Dial& attempt, SshHost host) {
  attempt.runs_ssh = true;
  ssh_ = std::move(host);
  ssh_channel_.emplace(
      *loop_, *ssh_, connections_ == 0,
      [this, place = attempt.place](Result<posix::Fd> made) { dialed(place, std::move(made)); });
}

void Session::probe(Dial& attempt, const SshHost& host) {
  attempt.probe.emplace(*loop_, host, [this, &attempt, host](bool responds) {
    if (responds) {
      abandon_others(attempt.place);
      if (!attempt.runs_ssh) log_in(attempt, host);
    } else if (!attempt.runs_ssh) {
      return dialed<posix::Fd>(
          attempt.place, Error{Code::not_found, host.address().url() + ": sshd does not respond"});
    }
    attempt.probe.reset();
  });
  next_dial_ = loop_->after(probe_stagger, [this] { dial(); });
}

/// The others get another attempt if this place fails later.
void Session::abandon_others(const Places::Place& place) {
  next_dial_.cancel();
  for (const Dial& attempt : std::views::reverse(dials_))
    if (attempt.place != place) places_.put_back(attempt.place);
  dials_.remove_if([&](const Dial& attempt) { return attempt.place != place; });
}

template <class Socket>
void Session::dialed(Places::Place place, Result<Socket> socket) {
  if (socket.ok()) abandon_others(place);
  dials_.remove_if([&](const Dial& attempt) { return attempt.place == place; });
  places_.select(std::move(place));
  if (!socket.ok()) {
    const Duration elapsed = loop_->now() - std::exchange(dialed_at_, loop_->now());
    waited_ = sum(waited_, std::min(ssh() ? SshChannel::timeout : dial_limit, elapsed));
    return try_next(std::move(socket).error());
  }
  cluster_check_ = 0;
  local_peer_.reset();
  if constexpr (std::is_same_v<Socket, posix::Fd>)
    if (const auto peer = net::peer_credentials(socket.value().get()); peer.ok() && !ssh())
      local_peer_ = peer.value();
  net::Connection::Told told;
  told.frame = [this](std::string_view payload) { received(payload); };
  told.closed = [this](const net::Closing& closing) {
    if (greeted_) return disconnected();
    try_next(Error{Code::not_found,
                   places_.name() + ": the peer closed the connection (" + closing.message + ")"});
  };
  Result<net::Connection> connection =
      net::Connection::adopt(*loop_, std::move(socket).value(), {}, std::move(told));
  if (!connection.ok()) return give_up(std::move(connection).error());
  connection_.emplace(std::move(connection).value());
  hello_deadline_ = loop_->after(hello_limit, [this] {
    waited_ = sum(waited_, hello_limit);
    try_next(Error{Code::not_found, places_.name() + ": connected, but received no response"});
  });
  wire::Hello hello;
  // On the Unix socket, the peer gets the user from the kernel. There, this field marks an ssh
  // client.
  if (!places_.at_socket())
    hello.user = (probe::current_user().name + "@" + probe::host_name())
                     .substr(0, JobDescription::max_submitted_by_bytes);
  connection_->send(wire::encode(wire::ClientMessage{0, std::move(hello)}));
}

/// This place did not do: on to the round's next one.
void Session::try_next(Error why) {
  hello_deadline_.cancel();
  connection_.reset();
  if (lost_) return;
  places_.failed(std::move(why));
  dial();
}

/// Who answered will not have this client. At a socket that is the end: it is this machine's peer.
void Session::refused(Error why) {
  if (places_.at_socket()) return give_up(std::move(why));
  try_next(Error{why.code, places_.name() + ": " + why.message});
}

void Session::try_later() {
  const Duration patience = connections_ == 0 ? place_.patience : place_.patience_again;
  if (ssh() && job_ && places_.all_refused())
    return give_up({places_.why().code, places_.why().message + ". Reconnect to " +
                                            name_of_job(*job_) + " with 'gpl attach " +
                                            job_argument(*job_) + "'"});
  if (connections_ == 0 ? places_.refused() : places_.all_refused()) return give_up(places_.why());
  if (waited_ >= patience) return give_up(gone());
  waited_ = sum(waited_, backoff_);
  if (place_.start_peer) {
    const Result<bool> started = place_.start_peer();
    if (!started.ok()) return give_up(started.error());
    if (started.value()) {
      // A peer that crashes at every start must not be started for long.
      waited_ = sum(waited_, milliseconds(patience.count_ms / 10));
      retry_ = loop_->after({}, [this] { dial(); });
      return;
    }
  }
  if (waited_ > silence) say_waiting();
  retry_ = loop_->after(backoff_, [this] { dial(); });
  const Duration doubled = milliseconds(backoff_.count_ms * 2);
  backoff_ = ssh() ? std::clamp(doubled, longest_backoff, longest_ssh_backoff)
                   : std::min(longest_backoff, doubled);
}

void Session::say_waiting() {
  if (std::exchange(said_waiting_, true)) return;
  if (connections_ == 0) {
    voice_.say(places_.at_socket() ? "waiting for this machine's peer, which does not respond (" +
                                         places_.name() + ")"
                                   : "waiting for a peer of the cluster: " + places_.why().message);
  } else if (job_) {
    voice_.say("the peer does not respond. Waiting to reconnect; " + name_of_job(*job_) +
               " is not affected");
  } else {
    voice_.say("the peer does not respond. Waiting to reconnect");
  }
}

Error Session::gone() const {
  if (connections_ == 0) return places_.why();
  std::string words = "the peer has not responded for " + format_short(place_.patience_again);
  if (!places_.at_socket()) words += " (" + places_.why().message + ")";
  if (job_) {
    words += ". If its machine is up, " + name_of_job(*job_) +
             " is still running: reconnect later with 'gpl attach " + job_argument(*job_) + "'";
  }
  return Error{Code::not_found,
               words + ". If the peer has stopped, run 'gpl worker --detach' on its machine"};
}

/// Where else this session could go on, from who knows.
void Session::learn_peers() {
  cluster_ = ask(wire::AskCluster{}, [this](wire::Answer&& answer) {
    const auto* status = std::get_if<wire::ClusterStatus>(&answer);
    if (status == nullptr) return;
    place_.cluster = status->cluster;
    if (ssh()) return;
    std::vector<net::PeerAddress> addresses;
    for (const wire::PeerSummary& peer : status->peers) {
      // A link-local address holds on the link of the peer that told it.
      if (peer.address.empty() || peer.address.find('%') != std::string::npos) continue;
      Result<net::PeerAddress> address = net::parse_peer_address(peer.address);
      if (address.ok()) addresses.push_back(std::move(address).value());
    }
    places_.learn(addresses);
  });
}

/// A member checks each peer's key, so it must know a machine before it can fail over to it.
void Session::learn_machines() {
  learning_ = loop_->after(seconds(60), [this] { learn_machines(); });
  cluster_ = ask(wire::AskTrustedMachines{}, [this](wire::Answer&& answer) {
    const auto* trusted = std::get_if<wire::TrustedMachines>(&answer);
    if (trusted == nullptr) return;
    KnownMachines& known = *place_.proof->machines;
    // With a read-only state directory, the list still serves this session.
    (void)known.update(*trusted, std::get<net::PeerAddress>(places_.current()));
    places_.learn(known.addresses);
  });
}

/// Machines and processes that are gone end the connection. One that is stopped, or hangs, does
/// not.
void Session::listen() {
  listening_ = loop_->after(place_.listen_every, [this] { listen(); });
  silent_looks_ = std::exchange(has_spoken_, false) || outstanding_.empty() ? 0 : silent_looks_ + 1;
  if (silent_looks_ == 0) return;
  // The smallest question; nobody waits for what is answered.
  if (silent_looks_ <= most_silent_looks) return say(next_question_++, wire::ListJobs{});
  waited_ = sum(waited_, milliseconds(most_silent_looks * place_.listen_every.count_ms));
  disconnected();
}

void Session::received(std::string_view payload) {
  has_spoken_ = true;
  Result<wire::PeerMessage> message =
      wire::decode<wire::PeerMessage>(payload, connection_->frame_owner());
  if (!message.ok()) {
    return give_up(Error{Code::io, "cannot decode the peer's response: " + message.error().message +
                                       ". The peer may run an incompatible version of gpl"});
  }
  if (greeted_) return deliver(message.value().question, std::move(message.value().body));
  if (cluster_check_ == 0) return greet(message.value().body);
  if (message.value().question == cluster_check_) check_cluster(message.value().body);
}

void Session::greet(wire::Answer& answer) {
  if (const auto* no = std::get_if<wire::Refused>(&answer)) {
    const Error error{Code::denied, no->message};
    return *no->is_final ? give_up(error) : refused(error);
  }
  const auto* hello = std::get_if<wire::Hello>(&answer);
  if (hello == nullptr) {
    return refused(Error{Code::io, "the program at " + places_.name() + " is not a gpl peer"});
  }
  if (!hello->is_compatible()) return refused(version_mismatch(*hello, is_private_queue()));
  connection_->set_frame_limit(wire::frame_limit_bytes);
  peer_version_ = hello->version;
  const auto send = [this](wire::Question request) {
    connection_->send(wire::encode(wire::ClientMessage{next_question_, std::move(request)}));
    return next_question_++;
  };
  if (place_.device && !hello->challenge->empty())
    send(wire::ProveDevice{auth::bytes_of(place_.device->public_half),
                           auth::prove_device(*place_.device, *hello->challenge)});
  if (!ssh() || connections_ == 0 || places_.name() == settled_at_) return settle();
  cluster_check_ = send(wire::AskCluster{});
}

void Session::check_cluster(const wire::Answer& answer) {
  const auto* status = std::get_if<wire::ClusterStatus>(&answer);
  if (status == nullptr || status->cluster.empty())
    return try_next({Code::not_found, places_.name() + ": the peer is not ready"});
  if (place_.cluster.empty())
    return try_next({Code::not_found, places_.name() + ": it may belong to another cluster"});
  if (status->cluster != place_.cluster)
    return refused({Code::invalid, "the peer belongs to another cluster"});
  settle();
}

void Session::settle() {
  hello_deadline_.cancel();
  if (ssh() && connections_ > 0 && places_.name() != settled_at_)
    voice_.say(settled_at_ + " is unavailable, so this command continues through " +
               places_.name());
  settled_at_ = places_.name();
  greeted_ = true;
  ++connections_;
  waited_ = {};
  backoff_ = first_backoff;
  said_waiting_ = false;
  places_.settled();
  const bool uses_tcp = std::holds_alternative<net::PeerAddress>(places_.current());
  if (connections_ == 1 && uses_tcp && !place_.proof->machines)
    learning_ = loop_->after(place_.before_learning, [this] { learn_peers(); });
  for (const auto& [number, asked] : outstanding_) ask_anew(number);
  // A job's number would name another job in another cluster.
  if (place_.ssh_hosts.size() > 1 && place_.cluster.empty()) learn_peers();
  if (uses_tcp && place_.proof->machines && place_.proof->purpose == auth::Purpose::client)
    learn_machines();
  silent_looks_ = 0;
  listen();
}

void Session::ask_anew(std::uint32_t question) {
  Outstanding& asked = outstanding_.at(question);
  asked.ask_again.cancel();
  if (!greeted_) return;  // all are asked once there is a connection
  if (asked.anew) asked.question = asked.anew();
  if (std::exchange(asked.sent, true)) note_asked_before(asked.question);
  say(question, asked.question);
}

/// Counted in tries, as all waiting here.
void Session::put_off(std::uint32_t question, const std::string& why) {
  Outstanding& asked = outstanding_.at(question);
  // As long again as it has been put off already.
  const Duration pause = std::clamp(asked.put_off, first_backoff, longest_backoff);
  if (asked.put_off <= silence && sum(asked.put_off, pause) > silence && !why.empty())
    voice_.say("waiting: " + why);
  asked.put_off = sum(asked.put_off, pause);
  asked.ask_again = loop_->after(pause, [this, question] { ask_anew(question); });
}

void Session::deliver(std::uint32_t question, wire::Answer&& answer) {
  const auto found = outstanding_.find(question);
  if (found == outstanding_.end()) return;
  if (const auto* again = std::get_if<wire::Again>(&answer)) {
    if (found->second.course.may_be_asked_again()) return put_off(question, again->why);
    answer =
        wire::Refused{125, "the request may or may not have been carried out: " + again->why, {}};
  }
  if (auto* full = std::get_if<wire::Refused>(&answer);
      full != nullptr && !full->full_peer.is_default() && may_change_peer()) {
    tried_peers_.insert(*std::exchange(full->full_peer, {}));
    held_refusals_.insert_or_assign(question, std::move(*full));
    alternatives_ =
        ask(wire::AskCluster{}, [this](wire::Answer&& cluster) { change_peer(cluster); });
    return;
  }
  found->second.put_off = {};
  if (const auto* submitted = std::get_if<wire::Submitted>(&answer);
      submitted != nullptr && !submitted->note->empty() && notes_.insert(*submitted->note).second)
    voice_.say(printable(*submitted->note));
  // Taken out for the call: what is told may forget the question, or ask another one.
  const bool last = found->second.course.is_last(answer);
  Told told = std::move(found->second.told);
  if (last) outstanding_.erase(found);
  told(std::move(answer));
  if (last) return;
  const auto still = outstanding_.find(question);
  if (still != outstanding_.end()) still->second.told = std::move(told);
}

bool Session::may_change_peer() const {
  constexpr std::size_t max_changes = 3;
  return !ssh() && tried_peers_.size() <= max_changes;
}

/// The open requests are repeated on the new connection, as after any loss of one.
void Session::change_peer(const wire::Answer& cluster) {
  const auto* status = std::get_if<wire::ClusterStatus>(&cluster);
  std::vector<wire::PeerSummary> peers;
  if (status != nullptr && !held_refusals_.empty()) peers = status->peers;
  std::stable_partition(peers.begin(), peers.end(), [this](const wire::PeerSummary& peer) {
    return peer.view.name == preferred_peer_;
  });
  for (const wire::PeerSummary& peer : peers) {
    Result<net::PeerAddress> address = net::parse_peer_address(peer.address);
    if (!address.ok() || peer.view.unreachable_since || *peer.is_ephemeral || peer.part.empty() ||
        peer.view.closed == disk_full_word || !tried_peers_.insert(peer.id).second)
      continue;
    // Over the network this user is another submitter, so 'last' and 'all' would miss the job.
    if (places_.at_socket()) {
      for (auto& [question, refused] : held_refusals_)
        refused.message += ". To use " + peer.view.name + " instead, pass --peers " + peer.address +
                           " to this and later commands";
      tried_peers_.clear();
      break;
    }
    voice_.say("the peer's disk is full, so this command continues through " +
               printable(peer.view.name));
    places_.prefer(std::move(address).value());
    return disconnected();
  }
  for (auto& [question, refused] : std::exchange(held_refusals_, {}))
    deliver(question, std::move(refused));
}

void Session::disconnected() {
  held_refusals_.clear();
  collected_.clear();
  greeted_ = false;
  listening_.cancel();
  hello_deadline_.cancel();
  connection_.reset();
  if (lost_) return;
  try_later();
}

void Session::give_up(Error error) {
  // Before the first connection, the search for a cluster continues at the next place.
  if (error.code == Code::not_found && connections_ > 0) error.code = Code::unreachable;
  if (!lost_) lost_ = std::move(error);
  greeted_ = false;
  listening_.cancel();
  retry_.cancel();
  next_dial_.cancel();
  hello_deadline_.cancel();
  if (connection_) connection_->close();
}

}  // namespace gpl::client
