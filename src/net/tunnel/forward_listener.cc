#include "gpl/net/forward_listener.h"

#include <unistd.h>

#include <optional>

#include "gpl/net/tunnel_end.h"
#include "gpl/posix/socket.h"
#include "gpl/posix/tcp_sockets.h"

namespace gpl::net {

Status ForwardListener::listen(const PeerAddress& wanted) {
  if (!wanted.host.empty()) return add(wanted);
  if (Status v4 = add({"127.0.0.1", wanted.port}); !v4.ok()) return v4;
  // Many programs try ::1 first for "localhost". The machine may have no IPv6.
  Status v6 = add({"::1", address().port});
  if (v6.ok() || v6.error().code != Code::busy || wanted.port == 0) return success();
  listeners_.clear();
  return v6;
}

Status ForwardListener::add(const PeerAddress& wanted) {
  Result<Listener> listener = Listener::listen_tcp(
      loop_, wanted,
      {[this](posix::Fd socket, const PeerAddress&) { admit(std::move(socket)); },
       [this](const std::string& text) { warn(text); }});
  if (!listener.ok()) return listener.error();
  listeners_.push_back(std::move(listener).value());
  return success();
}

void ForwardListener::admit(posix::Fd socket) {
  reset_on_close(socket.get());
  if (!is_loopback_host(address().host)) return accepted_(std::move(socket));
  const std::optional<uid_t> user = posix::user_at_other_end(socket.get(), true);
  if (user == ::geteuid() || (user && other_users_.contains(*user)))
    return accepted_(std::move(socket));
  if (!user && posix::has_unread_data(socket.get())) dropped_();
  const std::string rule =
      "port " + std::to_string(address().port) + " is only for the user who forwards it";
  if (user)
    warn("refused a connection from user ID " + std::to_string(*user) + ": " + rule);
  else if (!posix::can_see_all_sockets() &&
           posix::remote_end_of(socket.get()) == posix::RemoteEnd::open)
    warn(
        "refused a connection that came from another user, or was closed before its user could be "
        "checked: " +
        rule);
  else if (posix::has_unread_data(socket.get()))
    warn(
        "dropped the data of a connection that was closed before its user could be checked. Make "
        "the program wait for a response, or for the server to close");
}

bool ForwardListener::is_abandoned(int socket) const {
  const posix::RemoteEnd end = posix::remote_end_of(socket);
  if (end == posix::RemoteEnd::open) return false;
  // After a half-close, the program still waits for the response.
  return end == posix::RemoteEnd::reset || listeners_.empty() ||
         (is_loopback_host(address().host) && !posix::user_at_other_end(socket));
}

void ForwardListener::warn(const std::string& text) {
  const Moment now = loop_.now();
  std::erase_if(warned_at_, [&](const auto& each) { return now - each.second >= seconds(60); });
  if (warned_at_.try_emplace(text, now).second) warn_(text);
}

}  // namespace gpl::net
