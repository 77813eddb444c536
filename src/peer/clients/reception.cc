#include "peer/clients/reception.h"

#include <unistd.h>

#include <algorithm>

#include "gpl/config/folders.h"
#include "gpl/config/job_accounts.h"
#include "gpl/config/membership_file.h"
#include "gpl/config/system_worker.h"
#include "gpl/posix/clock.h"

namespace gpl::peer {
namespace {

constexpr std::ptrdiff_t most_sessions_of_a_key = 256;

/// Anyone can generate key pairs, so these callers share one limit of sessions for each kind.
bool is_anonymous(const Caller& caller) {
  return caller.rights == Caller::Rights::none || caller.rights == Caller::Rights::joining ||
         (caller.rights == Caller::Rights::looking && caller.submitter.person->empty());
}

/// An isolated job connects as its owner, and keeps running after that owner has lost access.
Caller with_owners_access(Caller job, const Roster& roster) {
  if (has_access(job.submitter, roster, posix::wall_clock())) return job;
  job.rights = Caller::Rights::none;
  job.refusal.message = "the owner of this job no longer has access to the cluster";
  return job;
}

/// Applies the roster to a caller on a Unix socket.
void apply_roster(Caller& caller, const Roster& roster, const LocalPeer& local) {
  if (caller.rights == Caller::Rights::own) caller = with_owners_access(caller, roster);
  if (caller.rights == Caller::Rights::none) return;
  if (roster.is_worker(local.identity.peer)) {
    caller.submitter.account->clear();  // only an administrator's machine vouches for a user
    caller.rights = caller.rights == Caller::Rights::all ? Caller::Rights::worker_account
                                                         : Caller::Rights::looking;
    return;
  }
  if (!roster.is_in_use() || caller.rights != Caller::Rights::all ||
      caller.submitter.uid != ::geteuid())
    return;
  // The peer's account may have joined as a person.
  if (const auto joined = config::read_membership(local.state_folder).value_or(std::nullopt))
    if (const auto member = admit_member(roster, joined->device, posix::wall_clock()); member.ok())
      caller.submitter.person = member.value()->name;
}

}  // namespace

Reception::Reception(const SessionContext& context) : context_(context) {
  ClusterEvents& events = context.events;
  events.client_connected.subscribe(
      ticket_, [this](net::SecureSocket& socket) { accept(std::move(socket)); });
  events.state_suspended.subscribe(ticket_, [this] { pause(); });
  events.state_restored.subscribe(ticket_, [this](const ClusterState&) { resume(); });
  events.access_changed.subscribe(ticket_, [this] {
    for (const auto& [number, session] : sessions_)
      if (session->caller().remote)
        session->update_caller(identify(*session->caller().remote));
      else if (session->caller().rights == Caller::Rights::own)
        session->update_caller(with_owners_access(session->caller(), context_.mesh.roster()));
  });
  events.log_closed.subscribe(ticket_, [this] { resume(); });
  events.caught_up.subscribe(ticket_, [this] { admit_waiting(); });
  events.tick.subscribe(ticket_, [this] {
    if (std::ranges::any_of(sessions_,
                            [](const auto& each) { return !each.second->caller().is_peer; }))
      context_.replicated.note_client();
  });
}

Status Reception::listen() {
  Result<std::string> path = config::socket_path(context_.local.state_folder, "peer.sock");
  if (!path.ok()) return std::move(path).error();
  if (Status listening = listen_on(path.value(), 0600); !listening.ok()) return listening;
  // Without systemd, nothing may have created the directory.
  if (!config::is_system_state(context_.local.state_folder) ||
      ::access(config::system_runtime_directory, W_OK) != 0)
    return success();
  return listen_on(config::system_socket, 0660);
}

Status Reception::listen_on(const std::string& path, mode_t mode) {
  auto made = net::Listener::listen_unix(
      context_.local.loop, path, mode,
      {[this](posix::Fd socket, const net::PeerAddress&) { accept(std::move(socket)); },
       [this](const std::string& note) { context_.local.note(note); }});
  if (!made.ok()) return std::move(made).error();
  listeners_.push_back(std::move(made).value());
  return success();
}

/// The peer's owner and root may do everything.
void Reception::accept(posix::Fd socket) {
  const Result<net::Credentials> who = net::peer_credentials(socket.get());
  if (!who.ok()) return context_.local.note(who.error().message);
  const uid_t uid = who.value().uid;
  if (config::is_reserved_id(uid) && config::is_system_state(context_.local.state_folder)) {
    // A job acts for its owner, but never as an administrator.
    if (const auto owner = config::owner_of_account(uid, context_.local.identity.peer))
      begin_session({*owner, Caller::Rights::own, false},
                    [&](ClientSession& session) { return session.adopt(std::move(socket)); });
    return;
  }
  const bool is_owner = uid == 0 || uid == ::geteuid();
  Caller caller{{"", context_.local.identity.peer, uid},
                is_owner ? Caller::Rights::all : Caller::Rights::own};
  caller.pid = who.value().pid;
  const auto begin = [this, held = std::make_shared<posix::Fd>(std::move(socket))](Caller known) {
    begin_session(std::move(known),
                  [&](ClientSession& session) { return session.adopt(std::move(*held)); });
  };
  if (is_owner || !config::is_system_state(context_.local.state_folder))
    return begin(std::move(caller));
  if (!local_users_) local_users_.emplace(context_.local.loop);
  local_users_->identify(std::move(caller), begin);
}

void Reception::accept(net::SecureSocket socket) {
  const auth::Established& session = socket.session;
  begin_session(identify({auth::bytes_of(session.remote_static), session.role, session.purpose,
                          session.is_signed}),
                [&](ClientSession& asking) { return asking.adopt(std::move(socket)); });
}

Caller Reception::identify(const RemoteIdentity& remote) const {
  return identify_caller(remote, context_.mesh.roster(), context_.local.identity.peer,
                         posix::wall_clock());
}

void Reception::begin_session(Caller caller, const std::function<Status(ClientSession&)>& adopt) {
  if (!caller.remote) apply_roster(caller, context_.mesh.roster(), context_.local);
  // A shell's loop in the background has some; a thousand of one key would lock all others out.
  if (!caller.submitter.client.empty()) {
    const auto of_same_key =
        std::count_if(sessions_.begin(), sessions_.end(), [&](const auto& each) {
          const Caller& other = each.second->caller();
          return is_anonymous(caller) ? is_anonymous(other) && other.rights == caller.rights
                                      : other.submitter.client == caller.submitter.client;
        });
    if (of_same_key >= most_sessions_of_a_key)
      return context_.local.tell("refused a connection: too many connections with client key " +
                                 caller.submitter.client);
  }
  const bool is_client = !caller.is_peer && caller.rights != Caller::Rights::none;
  if (is_client) context_.replicated.note_client();
  const std::uint64_t number = context_.pins.next_client();
  auto session =
      std::make_unique<ClientSession>(context_, number, std::move(caller), [this, number] {
        last_close_ = context_.local.loop.now();
        sessions_.erase(number);
      });
  if (Status adopted = adopt(*session); !adopted.ok())
    return context_.local.note(adopted.error().message);
  const bool waits = is_client && answers() && context_.replicated.consensus().is_catching_up();
  if (waits) waiting_.push_back(number);
  answers() && !waits ? session->resume() : session->pause();
  sessions_.emplace(number, std::move(session));
}

void Reception::admit_waiting() {
  for (const std::uint64_t number : std::exchange(waiting_, {}))
    if (const auto session = sessions_.find(number); session != sessions_.end() && answers())
      session->second->resume();
}

/// While it is being opened there is nothing to answer with; while it cannot be, there is why.
bool Reception::answers() const {
  return context_.replicated.is_ready() ||
         (context_.replicated.is_open() && context_.replicated.consensus().failure());
}

void Reception::pause() {
  for (const auto& [number, session] : sessions_) session->pause();
}

void Reception::resume() {
  for (const auto& [number, session] : sessions_) session->resume();
}

}  // namespace gpl::peer
