#include "startup/worker_process.h"

#include <csignal>

#include "gpl/config/folders.h"
#include "gpl/net/dialer.h"
#include "gpl/net/listener.h"
#include "gpl/peer/peer.h"

namespace gpl::startup {

pid_t listening_peer(const std::string& state_directory) {
  const Result<std::string> path = config::socket_path(state_directory, "peer.sock");
  const auto loop = posix::Loop::create();
  pid_t pid = 0;
  if (!path.ok() || !loop.ok()) return pid;
  const net::Dialer dialer = net::Dialer::unix_socket(
      *loop.value(), path.value(), seconds(2), [&](const Result<posix::Fd>& socket) {
        if (const auto who =
                socket.ok() ? net::peer_credentials(socket.value().get()) : socket.error();
            who.ok())
          pid = who.value().pid;
        loop.value()->stop();
      });
  loop.value()->run();
  return pid;
}

Status stop_process(pid_t pid, const std::string& state_directory) {
  if (::kill(pid, SIGTERM) != 0)
    return Error{Code::not_found, "you have no worker running on this machine"};
  if (peer::Peer::await_end(state_directory, seconds(30))) return success();
  return Error{
      Code::busy,
      "the worker (process " + std::to_string(pid) +
          ") has not exited within 30 s. You can kill it with SIGKILL; no jobs or data are lost"};
}

}  // namespace gpl::startup
