#include "client/session/child_peer.h"

#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cerrno>
#include <cstdlib>
#include <format>
#include <utility>

#include "gpl/client/private_queue.h"
#include "gpl/posix/error.h"
#include "gpl/posix/file.h"
#include "gpl/posix/random.h"
#include "gpl/posix/socket.h"
#include "gpl/posix/spawn.h"
#include "gpl/posix/this_process.h"

namespace gpl::client {
namespace {

/// The client's end of a socket pair. The peer stops at its EOF, and keeps the other end until it
/// exits.
struct Lifeline {
  ~Lifeline() {
    // A peer that needs longer finishes by itself.
    const timeval timeout{.tv_sec = 30, .tv_usec = 0};
    ::setsockopt(socket.get(), SOL_SOCKET, SO_RCVTIMEO, &timeout, sizeof timeout);
    ::shutdown(socket.get(), SHUT_WR);
    (void)posix::read_bytes(socket.get(), 1U << 20U);
  }
  posix::Fd socket;
};

Result<std::unique_ptr<Session>> connect_to_child(const std::string& directory,
                                                  std::shared_ptr<Lifeline> lifeline,
                                                  const Voice& voice) {
  Result<std::string> socket = config::socket_path(directory, "peer.sock");
  if (!socket.ok()) return std::move(socket).error();
  PeerPlace place;
  place.sockets = {std::move(socket).value()};
  place.queue_directory = directory;
  place.is_child_peer = true;
  place.start_peer = [directory, lifeline = std::move(lifeline)]() -> Result<bool> {
    return Error{Code::io, "the job's peer has exited. See " + directory + "/peer.log"};
  };
  return Session::connect(std::move(place), voice);
}

}  // namespace

Result<std::unique_ptr<Session>> open_child_peer(const config::Folders& folders, bool offers_all,
                                                 const Voice& voice) {
  const Result<std::uint64_t> drawn = posix::drawn_number();
  if (!drawn.ok()) return drawn.error();
  const std::string name = std::format("{:06x}", drawn.value() >> 40U);
  int ends[2];
  if (!posix::make_socket_pair(ends)) return posix::io_error("cannot create a socket");
  auto lifeline = std::make_shared<Lifeline>(posix::Fd(ends[0]));
  posix::Fd other(ends[1]);
  posix::Command command = posix::command_here(
      {posix::own_program(), "__service", "queue", offers_all ? "whole-child" : "child", name});
  command.working_folder = "/";
  posix::SpawnFailure failure;
  const pid_t starter = posix::spawn(command.argv.front(), command, {ends[1], ends[1], ends[1]},
                                     failure, posix::signals_not_by_default());
  other.reset();
  if (starter < 0) return queue_start_error(posix::errno_text(failure.errno_value));
  int status = 0;
  while (::waitpid(starter, &status, 0) < 0 && errno == EINTR) {
  }
  if (status == 0)
    return connect_to_child(folders.state + "/scratch/" + name, std::move(lifeline), voice);
  ::shutdown(ends[0], SHUT_WR);
  return queue_start_error(posix::read_bytes(ends[0], 1U << 20U).value_or(""));
}

Result<std::unique_ptr<Session>> join_child_peer(const Voice& voice) {
  const char* directory = std::getenv(child_peer_variable);
  if (directory == nullptr || ::access(directory, F_OK) != 0) return std::unique_ptr<Session>();
  return connect_to_child(directory, nullptr, voice);
}

}  // namespace gpl::client
