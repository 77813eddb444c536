#include "peer/clients/reception.h"

#include <unistd.h>

#include <algorithm>

#include "gpl/probe/folders.h"

namespace gpl::peer {
namespace {

constexpr std::ptrdiff_t most_sessions_of_a_key = 256;

Caller::Rights rights_of(auth::Role role) {
  switch (role) {
    case auth::Role::peer:
      return Caller::Rights::all;
    case auth::Role::client:
      return Caller::Rights::own;
    case auth::Role::observer:
      return Caller::Rights::looking;
  }
  return Caller::Rights::looking;
}

}  // namespace

Status Reception::listen() {
  Result<std::string> path = probe::socket_path(parts_.state_folder, "peer.sock");
  if (!path.ok()) return std::move(path).error();
  auto made = net::Listener::listen_unix(
      parts_.loop, path.value(), 0600,
      {[this](posix::Fd socket, const net::PeerAddress&) { accept(std::move(socket)); },
       [this](const std::string& note) { parts_.note(note); }});
  if (!made.ok()) return std::move(made).error();
  listener_.emplace(std::move(made).value());
  return success();
}

/// The peer's owner and root may do everything.
void Reception::accept(posix::Fd socket) {
  const Result<net::Credentials> who = net::peer_credentials(socket.get());
  if (!who.ok()) return parts_.note(who.error().message);
  const uid_t uid = who.value().uid;
  const bool is_owner = uid == 0 || uid == ::geteuid();
  begin_session({{"", parts_.identity.peer, uid},
                 is_owner ? Caller::Rights::all : Caller::Rights::own,
                 false},
                [&](ClientSession& session) { return session.adopt(std::move(socket)); });
}

void Reception::accept(net::SecureSocket socket) {
  const auth::Established& session = socket.session;
  Caller caller;
  caller.submitter = {auth::name_of(session.remote_static), parts_.identity.peer, 0};
  caller.rights = rights_of(session.role);
  // A callback this peer has dialled itself: the role is its own, and who asks is the far end.
  caller.is_peer = session.purpose != auth::Purpose::client;
  begin_session(std::move(caller),
                [&](ClientSession& asking) { return asking.adopt(std::move(socket)); });
}

void Reception::begin_session(Caller caller, const std::function<Status(ClientSession&)>& adopt) {
  // A shell's loop in the background has some; a thousand of one key would lock all others out.
  if (!caller.submitter.client.empty()) {
    // A static pair of its own is drawn in no time: of observers all count.
    const bool looks = caller.rights == Caller::Rights::looking;
    const auto of_same_key =
        std::count_if(sessions_.begin(), sessions_.end(), [&](const auto& each) {
          const Caller& other = each.second->caller();
          return looks ? other.rights == Caller::Rights::looking
                       : other.submitter.client == caller.submitter.client;
        });
    if (of_same_key >= most_sessions_of_a_key)
      return tell_("a client has too many connections: key " + caller.submitter.client);
  }
  const std::uint64_t number = parts_.next_client();
  auto session = std::make_unique<ClientSession>(parts_, number, std::move(caller),
                                                 [this, number] { sessions_.erase(number); });
  if (Status adopted = adopt(*session); !adopted.ok()) return parts_.note(adopted.error().message);
  answers() ? session->resume() : session->pause();
  sessions_.emplace(number, std::move(session));
}

/// While it is being opened there is nothing to answer with; while it cannot be, there is why.
bool Reception::answers() const {
  return parts_.state_ready || (parts_.consensus && parts_.consensus->failure());
}

void Reception::pause() {
  parts_.state_ready = false;
  for (const auto& [number, session] : sessions_) session->pause();
}

void Reception::resume() {
  for (const auto& [number, session] : sessions_) session->resume();
}

}  // namespace gpl::peer
