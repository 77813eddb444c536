#include "gpl/attempt/actor_socket.h"

#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "gpl/posix/error.h"
#include "gpl/posix/file.h"

namespace gpl::attempt {
namespace {

constexpr const char* actor_socket_name = "actor";

/// The directory's own path may be too long for a socket address.
sockaddr_un actor_address_in(int directory) {
  sockaddr_un address{};
  address.sun_family = AF_UNIX;
  const std::string path = "/proc/self/fd/" + std::to_string(directory) + "/" + actor_socket_name;
  path.copy(address.sun_path, sizeof address.sun_path - 1);
  return address;
}

}  // namespace

Result<posix::Fd> listen_on_actor_socket(int directory) {
  constexpr int backlog = 8;
  remove_actor_socket(directory);
  const sockaddr_un address = actor_address_in(directory);
  posix::Fd socket(::socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0));
  if (!socket.valid() ||
      ::bind(socket.get(), reinterpret_cast<const sockaddr*>(&address), sizeof address) != 0 ||
      ::listen(socket.get(), backlog) != 0)
    return posix::io_error("cannot create the actor's socket");
  return socket;
}

void remove_actor_socket(int directory) { ::unlinkat(directory, actor_socket_name, 0); }

Result<posix::Fd> connect_to_actor_socket(const std::string& directory) {
  const Result<posix::Fd> opened = posix::open_folder(directory);
  if (!opened.ok()) return opened.error();
  const sockaddr_un address = actor_address_in(opened.value().get());
  posix::Fd socket(::socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
  if (!socket.valid() ||
      ::connect(socket.get(), reinterpret_cast<const sockaddr*>(&address), sizeof address) != 0)
    return posix::io_error("cannot connect to the actor's socket");
  return socket;
}

}  // namespace gpl::attempt
